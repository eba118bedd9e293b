//! Describes the changes to an app's files without repeating their content.
//!
//! Each file is one field. Its value is a summary such as `120 bytes, mode 0755`. If a text file changes, the lines
//! from its first to its last difference follow the summary.

use crate::v2::MountedFile;
use crate::v3::FieldChange;
use serde::Deserialize as _;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Precedes the container path in the path of a file's [`FieldChange`].
pub const FILES_PATH: &str = "/files";

/// Compares the `files` fields of two definitions.
pub(super) fn changes(before: Option<&Value>, after: Option<&Value>) -> Vec<FieldChange> {
    if before == after {
        return Vec::new();
    }
    let read = |files: Option<&Value>| {
        files.and_then(|files| BTreeMap::<String, MountedFile>::deserialize(files).ok()).unwrap_or_default()
    };
    let (before, after) = (read(before), read(after));
    let paths: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
    let change = |path: &String| {
        let (old, new) = (before.get(path), after.get(path));
        let texts = old.and_then(|it| it.content.as_deref()).zip(new.and_then(|it| it.content.as_deref()));
        let (old_lines, new_lines) = texts.map(|(old, new)| differing_lines(old, new)).unwrap_or_default();
        (old != new).then(|| FieldChange {
            path: format!("{FILES_PATH}{path}"),
            before: old.map(|file| describe(file, &old_lines)),
            after: new.map(|file| describe(file, &new_lines)),
        })
    };
    paths.into_iter().filter_map(change).collect()
}

fn describe(file: &MountedFile, lines: &str) -> Value {
    let size = if file.size() == 1 { "1 byte".to_owned() } else { format!("{} bytes", file.size()) };
    let summary = match &file.base64 {
        _ if file.is_directory() => "directory".to_owned(),
        Some(encoded) => {
            let mut checksum = flate2::Crc::new();
            checksum.update(encoded.as_bytes());
            format!("binary, {size}, checksum {:08x}", checksum.sum())
        }
        None => size,
    };
    let mode = file.mode.as_ref().map(|mode| format!(", mode {mode}")).unwrap_or_default();
    let separator = if lines.is_empty() { "" } else { "\n" };
    format!("{summary}{mode}{separator}{lines}").into()
}

/// Returns two texts without the lines that they share at the start and at the end.
fn differing_lines(old: &str, new: &str) -> (String, String) {
    let (old, new): (Vec<&str>, Vec<&str>) = (old.split_inclusive('\n').collect(), new.split_inclusive('\n').collect());
    let start = old.iter().zip(&new).take_while(|(old, new)| old == new).count();
    let (old, new) = (&old[start..], &new[start..]);
    let end = old.iter().rev().zip(new.iter().rev()).take_while(|(old, new)| old == new).count();
    (old[..old.len() - end].concat(), new[..new.len() - end].concat())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn describes_each_changed_file_once() {
        let before = json!({ "files": {
            "/a.conf": { "content": "a\nb\nc\n" }, "/gone": { "directory": true }, "/same": { "content": "x" },
            "/logo": { "base64": "AP8=" }, "/run": { "content": "x" },
        } });
        let after = json!({ "files": {
            "/a.conf": { "content": "a\nB\nb2\nc\n" }, "/new": { "content": "text" }, "/same": { "content": "x" },
            "/logo": { "base64": "AP4=" }, "/run": { "content": "x", "mode": "0755" },
        } });
        let mut changes = crate::diff::changes(before.as_object().unwrap(), after.as_object().unwrap());
        let logo = changes.remove(2);
        assert!(logo.before != logo.after && logo.after.unwrap().as_str().unwrap().starts_with("binary, 2 bytes, "));
        let expect = json!([
            { "path": "/files/a.conf", "before": "6 bytes\nb\n", "after": "9 bytes\nB\nb2\n" },
            { "path": "/files/gone", "before": "directory" },
            { "path": "/files/new", "after": "4 bytes" },
            { "path": "/files/run", "before": "1 byte", "after": "1 byte, mode 0755" },
        ]);
        assert_eq!(json!(changes), expect);
    }
}
