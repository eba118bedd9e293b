//! Chooses the version of a base image from a range in npm's, Python's or Poetry's syntax.

use std::cmp::Ordering;

/// Returns the first of `preferred` that the range allows, or else a version that the range names. All of `preferred`
/// have the same number of parts, and each stands for its latest release.
pub(super) fn choose(range: &str, preferred: &[&str]) -> String {
    let precision = preferred.first().map_or(1, |it| numbers(it).len());
    let alternatives: Vec<_> = range.split("||").map(clauses).collect();
    let is_allowed = |version: &Vec<u32>| {
        alternatives.iter().any(|all| all.iter().all(|(operator, bound)| satisfies(version, operator, bound)))
    };
    let named = alternatives.iter().flatten().filter_map(|it| it.1.get(..precision).map(<[u32]>::to_vec));
    let candidates: Vec<Vec<u32>> = preferred.iter().copied().map(numbers).chain(named).collect();
    let chosen = candidates.iter().find(|it| is_allowed(it)).or_else(|| candidates.last());
    chosen.into_iter().flatten().map(u32::to_string).collect::<Vec<_>>().join(".")
}

/// Returns the numbers that a version starts with, such as `[20, 1]` for `20.1.x`.
pub(super) fn numbers(version: &str) -> Vec<u32> {
    version.split('.').map_while(|it| it.parse().ok()).collect()
}

/// Splits `>= 3.9, <4` into operators and versions.
fn clauses(range: &str) -> Vec<(String, Vec<u32>)> {
    let (mut clauses, mut operator) = (Vec::new(), String::new());
    for word in range.split([',', ' ']) {
        let version = word.trim_start_matches(['<', '>', '=', '!', '~', '^']);
        operator.push_str(&word[..word.len() - version.len()]);
        if !version.is_empty() {
            clauses.push((std::mem::take(&mut operator), numbers(version.trim_start_matches('v'))));
        }
    }
    clauses
}

fn satisfies(version: &[u32], operator: &str, bound: &[u32]) -> bool {
    let latest = version.iter().copied().chain(std::iter::repeat(u32::MAX));
    let order = latest.take(bound.len()).cmp(bound.iter().copied());
    let shares = |parts: usize| version.iter().zip(bound).take(parts).all(|(ours, theirs)| ours == theirs);
    match operator {
        ">=" => order != Ordering::Less,
        ">" => order == Ordering::Greater,
        "<=" => order != Ordering::Greater,
        "<" => order == Ordering::Less,
        "!=" => order != Ordering::Equal,
        "^" => order != Ordering::Less && shares(1),
        "~=" => order != Ordering::Less && shares(bound.len().saturating_sub(1)),
        _ => shares(bound.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chooses_a_major_version_of_node() {
        for (range, expect) in [
            ("", "24"),
            ("*", "24"),
            ("lts/iron", "24"),
            (">= 18", "24"),
            ("20.x", "20"),
            ("v16.20.2", "16"),
            ("^22.11.0", "22"),
            (">=18 <23", "22"),
            ("^18 || ^20", "20"),
            ("18 - 20", "20"),
            (">=26", "26"),
        ] {
            assert_eq!(choose(range, &["24", "22", "20"]), expect, "{range}");
        }
    }

    #[test]
    fn chooses_a_minor_version_of_python() {
        for (range, expect) in [
            (">=3.9", "3.13"),
            ("^3.10", "3.13"),
            ("~=3.10", "3.13"),
            ("~=3.10.4", "3.10"),
            ("~3.12", "3.12"),
            (">=3.9,<3.13", "3.12"),
            ("==3.11.*", "3.11"),
            ("3.9.18", "3.9"),
            (">=3.14", "3.14"),
        ] {
            assert_eq!(choose(range, &["3.13", "3.12"]), expect, "{range}");
        }
    }
}
