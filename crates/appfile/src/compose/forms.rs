//! Normalizes Compose's alternative notations: string or list, list or map, sizes and durations.

use crate::{Data, Field, Node};
use serde_json::json;
use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};
use std::time::Duration;

/// Returns a value or a list of values as a list.
pub(super) fn items(node: &Node) -> Vec<Node> {
    match &node.data {
        Data::List(items) => items.clone(),
        Data::Null => Vec::new(),
        _ => vec![node.clone()],
    }
}

/// Returns the items of a list, or nothing for any other value.
pub(super) fn list(node: &Node) -> &[Node] {
    if let Data::List(items) = &node.data { items } else { &[] }
}

/// Indexes a map by name.
pub(super) fn index(map: Option<&Node>) -> BTreeMap<&str, &Node> {
    map.and_then(Node::fields).unwrap_or_default().iter().map(|it| (it.name.as_str(), &it.node)).collect()
}

/// Returns the entries of `extra_hosts`, in any form, as `name:address`.
pub(super) fn hosts(node: &Node) -> Vec<Node> {
    let mut hosts = Vec::new();
    for Field { name, at, node } in pairs(node) {
        let (name, addresses) = match name.split_once(':') {
            Some((name, address)) if node.is_null() => (name, address.to_owned()),
            _ => (name.as_str(), texts(&node).join(",")),
        };
        hosts.extend(addresses.split(',').map(|it| Node::text(at, format!("{name}:{}", it.trim_matches(['[', ']'])))));
    }
    hosts
}

/// Returns a string or a list of strings as a list.
pub(super) fn texts(node: &Node) -> Vec<String> {
    items(node).iter().filter_map(Node::as_written).map(str::to_owned).collect()
}

/// Reads a map or a list of `NAME=value`. A bare name has a null value.
pub(super) fn pairs(node: &Node) -> Vec<Field> {
    let pair = |it: &Node| {
        let text = it.as_written()?;
        let (name, node) = match text.split_once('=') {
            Some((name, value)) => (name, Node::text(it.at, value)),
            None => (text, Node::new(it.at, Data::Null)),
        };
        Some(Field { name: name.to_owned(), at: it.at, node })
    };
    match &node.data {
        Data::Map(fields) => fields.clone(),
        _ => items(node).iter().filter_map(pair).collect(),
    }
}

/// Converts `50M`, `1.5gb` or a number of bytes to an app file size, rounded up to at least 1 MiB.
pub(super) fn amount(node: &Node) -> Option<String> {
    let text = node.as_written()?.trim().to_ascii_lowercase();
    let (number, unit) = text.split_at(text.find(|it: char| !it.is_ascii_digit() && it != '.').unwrap_or(text.len()));
    let number: f64 = number.parse().ok()?;
    let bytes = match unit.trim().trim_end_matches('b').trim_end_matches('i') {
        "" => number,
        "k" => number * 1024.0,
        "m" => number * 1_048_576.0,
        "g" => number * 1_073_741_824.0,
        "t" => number * 1_099_511_627_776.0,
        _ => return None,
    };
    let mebibytes = (bytes / 1_048_576.0).ceil().max(1.0) as u64;
    crate::size(&json!(mebibytes))?.as_str().map(str::to_owned)
}

/// Parses a Go duration, such as `1m30s` or `1.5h`.
pub(super) fn duration(node: &Node) -> Option<Duration> {
    let mut rest = node.as_written().map(str::trim).filter(|it| !it.is_empty())?;
    let is_digit = |it: char| it.is_ascii_digit() || it == '.';
    let mut total = Duration::ZERO;
    while !rest.is_empty() {
        let (number, after) = rest.split_at(rest.find(|it| !is_digit(it)).unwrap_or(rest.len()));
        let (unit, after) = after.split_at(after.find(is_digit).unwrap_or(after.len()));
        let unit_seconds = match unit {
            "ns" => 1e-9,
            "us" | "µs" => 1e-6,
            "ms" => 1e-3,
            "s" | "" => 1.0,
            "m" => 60.0,
            "h" => 3600.0,
            "d" => 86_400.0,
            "w" => 604_800.0,
            _ => return None,
        };
        total = total.checked_add(Duration::try_from_secs_f64(number.parse::<f64>().ok()? * unit_seconds).ok()?)?;
        rest = after;
    }
    Some(total)
}

/// Parses a duration and rounds it up to whole seconds.
pub(super) fn seconds(node: &Node) -> Option<u64> {
    duration(node).map(|it| it.as_secs().saturating_add(u64::from(it.subsec_nanos() > 0)))
}

/// Converts a duration to app file notation.
pub(super) fn time(node: &Node) -> Option<String> {
    seconds(node).map(crate::time)
}

/// Parses a boolean in any spelling that Compose accepts.
pub(super) fn boolean(node: &Node) -> Option<bool> {
    match node.as_written()?.to_ascii_lowercase().as_str() {
        "true" | "yes" | "y" | "on" => Some(true),
        "false" | "no" | "n" | "off" => Some(false),
        _ => None,
    }
}

pub(super) fn is_true(node: &Node) -> bool {
    boolean(node) == Some(true)
}

/// Converts text to a valid app, secret or volume name: lowercase letters, digits and single hyphens.
pub(super) fn name(text: &str) -> String {
    let words = text.split(|it: char| !it.is_ascii_alphanumeric()).filter(|it| !it.is_empty());
    words.map(str::to_ascii_lowercase).collect::<Vec<_>>().join("-")
}

/// Removes `.` and `..` from a path without accessing the file system.
pub(super) fn normalize_path(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for it in path.components() {
        match it {
            Component::CurDir => {}
            Component::ParentDir => drop(plain.pop()),
            it => plain.push(it),
        }
    }
    plain
}

/// Returns `path` as seen from `dir`, without accessing the file system.
pub fn relative_path(path: &Path, dir: &Path) -> String {
    let (path, dir) = (normalize_path(path), normalize_path(dir));
    let shared = path.components().zip(dir.components()).take_while(|(a, b)| a == b).count();
    let up = dir.components().skip(shared).map(|_| Component::ParentDir);
    let relative: PathBuf = up.chain(path.components().skip(shared)).collect();
    if relative.as_os_str().is_empty() { ".".to_owned() } else { relative.display().to_string() }
}

/// Returns whether the Compose file defines a health check for the service.
pub(super) fn has_check(service: &Node) -> bool {
    service.get("healthcheck").is_some_and(|it| it.get("test").is_some() && !is_check_disabled(it))
}

/// Returns whether a `healthcheck` turns the check off.
pub(super) fn is_check_disabled(check: &Node) -> bool {
    let test = check.get("test").filter(|it| it.as_written().is_none()).map(texts).unwrap_or_default();
    check.get("disable").is_some_and(is_true) || test.first().is_some_and(|it| it == "NONE")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn converts_sizes_durations_and_names() {
        let node = |yaml: &str| crate::parse(yaml).unwrap();
        for (yaml, expect) in
            [("50M", "50MiB"), ("1.5gb", "1.5GiB"), ("1000000", "1MiB"), ("64mib", "64MiB"), ("2g", "2GiB")]
        {
            assert_eq!(amount(&node(yaml)).as_deref(), Some(expect), "{yaml}");
        }
        assert_eq!(amount(&node("much")), None);
        assert_eq!(
            ["1m30s", "500ms", "0s", "2h", "1.5m"].map(|it| time(&node(it)).unwrap()),
            ["90s", "1s", "0s", "2h", "90s"]
        );
        assert_eq!(["My_App", "a.b", "--x--"].map(name), ["my-app", "a-b", "x"]);
    }
}
