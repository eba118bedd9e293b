//! Formats the change to one of an app's files: a summary, and the lines that differ.

use diffy::{DiffOptions, Line};
use serde_json::Value;
use wire::diff::FILES_PATH;
use wire::v3::FieldChange;

/// Further lines of a file are only counted.
const LINES_MAX: usize = 10;

/// Longer lines are shortened.
const LINE_CHARS_MAX: usize = 100;

/// Returns the lines for a change, or `None` if it does not concern a file.
pub(super) fn lines(change: &FieldChange) -> Option<Vec<String>> {
    let path = change.path.strip_prefix(FILES_PATH).filter(|path| path.starts_with('/'))?;
    let ((old, old_text), (new, new_text)) = match (change.before.as_ref().map(parts), change.after.as_ref().map(parts))
    {
        (Some(before), Some(after)) => (before, after),
        (Some((summary, _)), None) => return Some(vec![format!("- file {path} ({summary})")]),
        (None, Some((summary, _))) => return Some(vec![format!("+ file {path} ({summary})")]),
        (None, None) => return None,
    };
    let summary = if old == new { new.to_owned() } else { format!("{old} → {new}") };
    let patch = DiffOptions::new().set_context_len(0).create_patch(old_text, new_text);
    let mut edits = patch.hunks().iter().flat_map(diffy::Hunk::lines).filter_map(|line| match line {
        Line::Delete(text) => Some(edit('-', text)),
        Line::Insert(text) => Some(edit('+', text)),
        Line::Context(_) => None,
    });
    let mut lines = vec![format!("~ file {path} ({summary})")];
    lines.extend(edits.by_ref().take(LINES_MAX));
    if let more @ 1.. = edits.count() {
        lines.push(format!("    and {}", crate::text::count(more, "more line")));
    }
    Some(lines)
}

/// Splits a value into the file's summary and its differing lines.
fn parts(value: &Value) -> (&str, &str) {
    let text = value.as_str().unwrap_or_default();
    text.split_once('\n').unwrap_or((text, ""))
}

fn edit(sign: char, text: &str) -> String {
    let text = appfile::text::truncate(text.trim_end_matches(['\r', '\n']), LINE_CHARS_MAX).replace('\t', "    ");
    format!("    {sign} {}", crate::text::line(&text))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn shows_only_the_lines_that_differ() {
        let before = json!({ "files": { "/a.conf": { "content": "a\nb\nc\nd\n" }, "/old": { "directory": true } } });
        let after =
            json!({ "files": { "/a.conf": { "content": "A\nb\nc\n\u{1b}\n" }, "/new": { "content": "text" } } });
        let lines = crate::diff::between(&before, &after);
        assert_eq!(lines[..4], ["~ file /a.conf (8 bytes)", "    - a", "    + A", "    - d"]);
        assert!(lines[4].starts_with("    + ") && !lines[4].contains('\u{1b}'), "{lines:?}");
        assert_eq!(lines[5..], ["+ file /new (4 bytes)", "- file /old (directory)"]);
    }

    #[test]
    fn counts_the_rest_of_a_large_change() {
        let app = |line: &str| json!({ "files": { "/a": { "content": line.repeat(20) } } });
        let lines = crate::diff::between(&app("a\n"), &app("b\n"));
        assert_eq!((lines.len(), lines[11].as_str()), (12, "    and 30 more lines"));
    }
}
