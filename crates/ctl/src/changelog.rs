//! Derives a release's version bump and release notes from its commits.
//!
//! Commits are parsed as [Conventional Commits](https://www.conventionalcommits.org/en/v1.0.0/). Others count as patch
//! changes.

use perf::report::escape_markdown;
use std::fmt::Write as _;

/// A commit in a release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Commit {
    pub(crate) sha: String,
    pub(crate) subject: String,
    pub(crate) body: String,
}

/// The part of a version to increment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub(crate) enum Bump {
    /// 1.2.3 becomes 1.2.4
    Patch,
    /// 1.2.3 becomes 1.3.0
    Minor,
    /// 1.2.3 becomes 2.0.0
    Major,
}

/// The sections of the release notes, in order, with their commit types.
const SECTIONS: [(&str, &[&str]); 4] =
    [("Breaking", &[]), ("New", &["feat"]), ("Fixed", &["fix"]), ("Faster", &["perf"])];

/// A parsed commit subject.
struct Subject<'a> {
    /// The type, such as `feat`, or empty.
    kind: &'a str,
    is_breaking: bool,
    /// The description, prefixed with its scope.
    text: String,
}

impl Commit {
    fn parse_subject(&self) -> Subject<'_> {
        let whole = || Subject { kind: "", is_breaking: false, text: self.subject.clone() };
        let Some((head, text)) = self.subject.split_once(": ") else { return whole() };
        let (head, marked) = head.strip_suffix('!').map_or((head, false), |it| (it, true));
        let (kind, scope) = match head.split_once('(') {
            Some((kind, scope)) => (kind, scope.strip_suffix(')')),
            None => (head, None),
        };
        if kind.is_empty() || !kind.bytes().all(|it| it.is_ascii_lowercase()) {
            return whole();
        }
        let text = scope.map_or_else(|| text.to_owned(), |scope| format!("{scope}: {text}"));
        let is_breaking = marked || self.body.lines().any(|it| it.starts_with("BREAKING CHANGE:"));
        Subject { kind, is_breaking, text }
    }
}

/// Returns the bump that these commits require.
pub(crate) fn bump(commits: &[Commit]) -> Bump {
    let of = |it: &Commit| match it.parse_subject() {
        it if it.is_breaking => Bump::Major,
        it if it.kind == "feat" => Bump::Minor,
        _ => Bump::Patch,
    };
    commits.iter().map(of).max().unwrap_or(Bump::Patch)
}

/// Returns the next version, or `None` if `last` is not `X.Y.Z`. Before 1.0.0, a breaking change bumps the minor
/// version.
pub(crate) fn next(last: &str, bump: Bump) -> Option<String> {
    let (prefix, numbers) = last.strip_prefix('v').map_or(("", last), |it| ("v", it));
    let mut parts = numbers.split('.').map(str::parse::<u64>);
    let (major, minor, patch) = (parts.next()?.ok()?, parts.next()?.ok()?, parts.next()?.ok()?);
    if parts.next().is_some() {
        return None;
    }
    let (major, minor, patch) = match bump {
        Bump::Major if major > 0 => (major + 1, 0, 0),
        Bump::Major | Bump::Minor => (major, minor + 1, 0),
        Bump::Patch => (major, minor, patch + 1),
    };
    Some(format!("{prefix}{major}.{minor}.{patch}"))
}

/// Renders release notes in Markdown, with breaking changes first.
pub(crate) fn notes(name: &str, commits: &[Commit]) -> String {
    let read: Vec<_> = commits.iter().map(|it| (it, it.parse_subject())).collect();
    let part_of = |it: &Subject<'_>| {
        let known = SECTIONS.iter().position(|part| part.1.contains(&it.kind));
        if it.is_breaking { 0 } else { known.unwrap_or(SECTIONS.len()) }
    };
    let mut notes = format!("# {}\n", escape_markdown(name));
    for n in 0..=SECTIONS.len() {
        let mut there = read.iter().filter(|it| part_of(&it.1) == n).peekable();
        if there.peek().is_some() {
            let _ = write!(notes, "\n## {}\n\n", SECTIONS.get(n).map_or("Other", |it| it.0));
        }
        for (commit, it) in there {
            let _ = writeln!(notes, "- {} ({})", list_item(&it.text), &commit.sha[..commit.sha.len().min(8)]);
        }
    }
    if commits.is_empty() {
        notes += "\nNo changes.\n";
    }
    notes
}

/// Escapes the text of a list item, including a start that Markdown would read as a nested list or a code block.
fn list_item(text: &str) -> String {
    let mut text = escape_markdown(text).trim_start().to_owned();
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let markers = if digits == 0 { ['-', '+'] } else { ['.', ')'] };
    if text[digits..].strip_prefix(markers).is_some_and(|rest| rest.is_empty() || rest.starts_with(' ')) {
        text.insert(digits, '\\');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit(sha: &str, subject: &str, body: &str) -> Commit {
        Commit { sha: sha.to_owned(), subject: subject.to_owned(), body: body.to_owned() }
    }

    #[test]
    fn bumps_version_by_commit_type() {
        for (subject, body, last, expect) in [
            ("fix: a typo", "", "1.2.3", "1.2.4"),
            ("whatever: an unknown type", "", "1.2.3", "1.2.4"),
            ("Merge pull request #7", "", "v1.2.3", "v1.2.4"),
            ("feat(api): sorting", "", "1.2.3", "1.3.0"),
            ("feat!: no more XML", "", "1.2.3", "2.0.0"),
            ("fix: rounding", "It was wrong.\n\nBREAKING CHANGE: totals differ", "1.2.3", "2.0.0"),
            ("feat!: no more XML", "", "0.2.3", "0.3.0"),
        ] {
            assert_eq!(next(last, bump(&[commit("a", subject, body)])).as_deref(), Some(expect), "{subject}");
        }
        for none in ["", "1.2", "1.2.3.4", "1.2.x", "2026-12-24"] {
            assert_eq!(next(none, Bump::Patch), None, "{none}");
        }
    }

    #[test]
    fn commit_subjects_stay_text_in_markdown() {
        for (subject, expected) in [
            ("feat: a Vec<String> for __init__ <!-- soon", r"a Vec\<String\> for \_\_init\_\_ \<!-- soon"),
            ("fix(*): [a](b) `c` &lt; $x$", r"\*: \[a\](b) \`c\` \&lt; \$x\$"),
            ("fix: # heading", r"\# heading"),
            ("fix:      - item", r"\- item"),
            ("12. item", r"12\. item"),
            ("1.2 is\tout", "1.2 is out"),
        ] {
            let notes = notes("1.0_rc_1", &[commit("abc", subject, "")]);
            assert!(notes.starts_with("# 1.0\\_rc\\_1\n"), "{notes}");
            assert!(notes.ends_with(&format!("\n- {expected} (abc)\n")), "{notes}");
        }
    }

    #[test]
    fn notes_list_breaking_changes_first() {
        let commits = [
            commit("1111111111", "fix(api): rounding", ""),
            commit("2222222222", "Merge pull request #7", ""),
            commit("3333333333", "feat: sorting", ""),
            commit("4444444444", "refactor!: no more XML", ""),
        ];
        let expect = "\
# 1.4.0

## Breaking

- no more XML (44444444)

## New

- sorting (33333333)

## Fixed

- api: rounding (11111111)

## Other

- Merge pull request \\#7 (22222222)
";
        assert_eq!(notes("1.4.0", &commits), expect);
        assert_eq!(notes("1.4.1", &[]), "# 1.4.1\n\nNo changes.\n");
    }
}
