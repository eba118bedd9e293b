//! Sets and removes keys in the text of a YAML or JSON file, and keeps its comments and layout.
//!
//! An edit is accepted only if the new text parses as the old one with just that key changed. So anchors and unusual
//! layouts can make an edit fail, but never make it wrong.

use appfile::{Field, Node};
use serde_json::{Map, Value};
use std::fmt::Write as _;
use std::ops::Range;

/// Returns the text with the key at `path` set, and with any missing maps above it.
pub(crate) fn set(text: &str, path: &[&str], value: &Value) -> Option<String> {
    let root = appfile::parse(text).ok()?;
    let mut expected = root.to_json();
    let slot = path.iter().try_fold(&mut expected, |map, key| {
        if map.is_null() {
            *map = Value::Object(Map::new());
        }
        Some(map.as_object_mut()?.entry(*key).or_insert(Value::Null))
    })?;
    slot.clone_from(value);

    // Find the deepest map on the path that has entries.
    let (mut map, mut rest) = (&root, path);
    while let Some(inner) = map.get(rest.first()?).filter(|it| rest.len() > 1 && !entries(it).is_empty()) {
        (map, rest) = (inner, &rest[1..]);
    }
    let document = Document::new(text);
    let edits = match entries(map).iter().find(|it| it.name == rest[0]) {
        Some(field) => document.replacements(field, rest, value),
        None => entries(map).iter().rev().flat_map(|it| document.insertions(it, rest, value)).collect(),
    };
    document.apply_first(edits, &expected)
}

/// Returns the text without the key at `path`, and without the map that held it if that is now empty.
pub(crate) fn remove(text: &str, path: &[&str]) -> Option<String> {
    let root = appfile::parse(text).ok()?;
    let (key, parents) = path.split_last()?;
    let fields = parents.iter().try_fold(&root, |map, key| map.get(key)).map(entries).unwrap_or_default();
    let Some(index) = fields.iter().position(|it| it.name == *key) else { return Some(text.to_owned()) };
    if fields.len() == 1 {
        let above = parents.split_last()?.1.iter().try_fold(&root, |map, key| map.get(key))?;
        return if entries(above).len() > 1 { remove(text, parents) } else { set(text, parents, &Map::new().into()) };
    }
    let mut expected = root.to_json();
    parents.iter().try_fold(&mut expected, |map, key| map.get_mut(*key))?.as_object_mut()?.shift_remove(*key);
    let document = Document::new(text);
    document.apply_first(document.removals(fields, index), &expected)
}

/// Returns a string as a YAML scalar that is valid in any context, with quotes only if it needs them.
pub(crate) fn scalar(text: &str) -> String {
    let is_safe = |it: char| it.is_ascii_alphanumeric() || " /._-:@$=".contains(it);
    let is_keyword = ["true", "false", "null", "yes", "no", "on", "off", "y", "n", "nan", "inf", "infinity"]
        .iter()
        .any(|it| text.eq_ignore_ascii_case(it));
    let starts_plain = matches!(text, "." | "..") || text.starts_with(|it: char| it.is_ascii_alphabetic() || it == '/');
    if starts_plain && text.chars().all(is_safe) && !is_keyword && !text.ends_with([':', ' ']) && !text.contains(": ") {
        return text.to_owned();
    }
    quoted(text)
}

/// Quotes a string for JSON and YAML, which allows fewer characters unescaped.
fn quoted(text: &str) -> String {
    let mut quoted = String::new();
    for character in Value::from(text).to_string().chars() {
        if character.is_control() || matches!(character, '\u{2028}' | '\u{2029}' | '\u{feff}') {
            // Writing to a string cannot fail.
            let _ = write!(quoted, "\\u{:04x}", u32::from(character));
        } else {
            quoted.push(character);
        }
    }
    quoted
}

fn entries(map: &Node) -> &[Field] {
    map.fields().unwrap_or_default()
}

/// A byte range and its replacement.
type Edit = (Range<usize>, String);

struct Document<'a> {
    text: &'a str,
    newline: &'static str,
    is_json: bool,
}

impl<'a> Document<'a> {
    fn new(text: &'a str) -> Self {
        let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
        Self { text, newline, is_json: serde_json::from_str::<Value>(text).is_ok() }
    }

    fn apply_first(&self, edits: Vec<Edit>, expected: &Value) -> Option<String> {
        let apply =
            |(range, new): Edit| Some([self.text.get(..range.start)?, &new, self.text.get(range.end..)?].concat());
        edits.into_iter().filter_map(apply).find(|it| appfile::parse(it).is_ok_and(|it| it.to_json() == *expected))
    }

    /// Returns the edits that may replace an entry, in block style and in flow style.
    fn replacements(&self, field: &Field, path: &[&str], value: &Value) -> Vec<Edit> {
        let Some(start) = self.start(field) else { return Vec::new() };
        let mut edits = Vec::new();
        if let Some(indent) = self.indent(start).filter(|_| !self.is_json) {
            let ends = [self.inline_end(start, false), self.block_end(start)];
            edits.extend(ends.map(|end| (start..end, self.block(indent, path, value))));
        }
        edits.push((start..self.inline_end(start, true), self.flow(path, value)));
        edits
    }

    /// Returns the edits that may add an entry after another.
    fn insertions(&self, after: &Field, path: &[&str], value: &Value) -> Vec<Edit> {
        let Some(start) = self.start(after) else { return Vec::new() };
        let (mut edits, mut separator) = (Vec::new(), " ".to_owned());
        if let Some(indent) = self.indent(start) {
            separator = format!("{}{indent}", self.newline);
            let end = self.block_end(start);
            edits
                .extend((!self.is_json).then(|| (end..end, format!("{separator}{}", self.block(indent, path, value)))));
        }
        let end = self.inline_end(start, true);
        edits.push((end..end, format!(",{separator}{}", self.flow(path, value))));
        edits
    }

    /// Returns the edits that may remove one of several entries.
    fn removals(&self, fields: &[Field], index: usize) -> Vec<Edit> {
        let Some(start) = self.start(&fields[index]) else { return Vec::new() };
        let start_of = |index: Option<usize>| self.start(fields.get(index?)?);
        let lines = self.indent(start).map(|indent| {
            let end = self.block_end(start);
            start - indent.len()..self.text[end..].find('\n').map_or(self.text.len(), |it| end + it + 1)
        });
        let with_next_comma = start_of(Some(index + 1)).map(|next| start..next);
        let with_previous_comma =
            start_of(index.checked_sub(1)).map(|it| self.inline_end(it, true)..self.inline_end(start, true));
        // YAML allows a comma after the last entry, but JSON does not.
        let ranges = [lines.filter(|_| !self.is_json), with_next_comma, with_previous_comma];
        ranges.into_iter().flatten().map(|it| (it, String::new())).collect()
    }

    /// Returns the offset of an entry's key.
    fn start(&self, field: &Field) -> Option<usize> {
        let line: usize = self.text.split_inclusive('\n').take(field.at.line.checked_sub(1)?).map(str::len).sum();
        Some(line + self.text[line..].char_indices().nth(field.at.column.checked_sub(1)?)?.0)
    }

    /// Returns the white space before a key, if the key is the first thing on its line.
    fn indent(&self, start: usize) -> Option<&'a str> {
        self.text[..start].rsplit('\n').next().filter(|it| it.trim().is_empty())
    }

    /// Returns the end of the last line of an entry in block style.
    fn block_end(&self, start: usize) -> usize {
        let depth = self.indent(start).map_or(0, str::len);
        let (mut end, mut offset) = (start, start);
        for line in self.text[start..].split_inclusive('\n') {
            let content = line.trim_start();
            let own = line.len() - content.len();
            let is_inside = own > depth || (own == depth && content.starts_with(['-', '}', ']']));
            if offset == start || (is_inside && !content.is_empty()) {
                end = offset + line.trim_end_matches(['\r', '\n']).len();
            } else if !content.is_empty() && !content.starts_with('#') {
                break;
            }
            offset += line.len();
        }
        end
    }

    /// Returns the end of an entry whose value is a scalar or has brackets, before any comment.
    fn inline_end(&self, start: usize, is_in_flow: bool) -> usize {
        let (mut end, mut depth, mut quote) = (start, 0_usize, None);
        // The previous character, and the previous one that is not white space.
        let (mut previous, mut last) = (' ', ':');
        let mut characters = self.text[start..].char_indices();
        while let Some((at, character)) = characters.next() {
            match (quote, character) {
                (Some('"'), '\\') => {
                    characters.next();
                }
                (Some(open), _) => quote = Some(open).filter(|it| *it != character),
                (None, '"' | '\'') if ":,[{'".contains(last) => quote = Some(character),
                (None, '[' | '{') if ":,[{".contains(last) => depth += 1,
                (None, ']' | '}') if depth > 0 => depth -= 1,
                (None, _) if depth > 0 => {}
                (None, ',' | '}') if is_in_flow => break,
                (None, '#') if previous.is_whitespace() => break,
                (None, '\n') => break,
                (None, _) => {}
            }
            previous = character;
            if !character.is_whitespace() {
                (end, last) = (start + at + character.len_utf8(), character);
            }
        }
        end
    }

    /// Writes nested keys on lines of their own.
    fn block(&self, indent: &str, path: &[&str], value: &Value) -> String {
        match path {
            [key, rest @ ..] if !rest.is_empty() => {
                let inner = format!("{indent}  ");
                format!("{}:{}{inner}{}", scalar(key), self.newline, self.block(&inner, rest, value))
            }
            _ => self.flow(path, value),
        }
    }

    /// Writes nested keys on one line.
    fn flow(&self, path: &[&str], value: &Value) -> String {
        let string = if self.is_json { quoted } else { scalar };
        match (path, value) {
            ([key], _) => format!("{}: {}", string(key), self.flow(&[], value)),
            ([key, rest @ ..], _) => format!("{}: {{ {} }}", string(key), self.flow(rest, value)),
            ([], Value::String(text)) => string(text),
            ([], Value::Object(fields)) if !fields.is_empty() => {
                let fields: Vec<String> = fields.iter().map(|(key, it)| self.flow(&[key], it)).collect();
                format!("{{ {} }}", fields.join(", "))
            }
            ([], other) => other.to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn sets_a_key_in_each_layout() {
        for (before, after) in [
            ("web:\n  image: é # one\n# two\nb: 1\n", "web:\n  image: é # one\n  env:\n    A: x\n# two\nb: 1\n"),
            ("web:\r\n  run:\r\n  - a\r\n", "web:\r\n  run:\r\n  - a\r\n  env:\r\n    A: x\r\n"),
            ("web:\n  env:\n    A: it's, 1 # why\n    B: 2", "web:\n  env:\n    A: x # why\n    B: 2"),
            ("web:\n  env:\n    A: |\n      a\n\n      b\n  c: 1\n", "web:\n  env:\n    A: x\n  c: 1\n"),
            ("web:\n  env:\n  c: 1\n", "web:\n  env:\n    A: x\n  c: 1\n"),
            ("web: { env: {} }", "web: { env: { A: x } }"),
            ("web: { env: { é: 'a''}' } } # c", "web: { env: { é: 'a''}', A: x } } # c"),
            ("web: { env: { A: { secret: a }, B: b } }", "web: { env: { A: x, B: b } }"),
            ("b: 1", "b: 1\nweb:\n  env:\n    A: x"),
            (
                "{\n  \"web\": {\n    \"a\": [1, 2]\n  }\n}",
                "{\n  \"web\": {\n    \"a\": [1, 2],\n    \"env\": { \"A\": \"x\" }\n  }\n}",
            ),
        ] {
            assert_eq!(set(before, &["web", "env", "A"], &json!("x")).as_deref(), Some(after));
        }
    }

    #[test]
    fn removes_a_key_in_each_layout() {
        for (before, after) in [
            ("env:\r\n  # one\r\n  A: 1 # two\r\n  B: 2\r\n", "env:\r\n  # one\r\n  B: 2\r\n"),
            ("env: { A: 1, B: 2 }", "env: { B: 2 }"),
            ("env: { B: 2, A: { secret: a } }", "env: { B: 2 }"),
            ("a: 1\nenv:\n  A: 1\nb: 2\n", "a: 1\nb: 2\n"),
            ("env:\n  A: 1\n", "env: {}\n"),
            ("env: { B: 2 }", "env: { B: 2 }"),
            ("{\"env\": {\n  \"B\": 2,\n  \"A\": 1\n}}", "{\"env\": {\n  \"B\": 2\n}}"),
        ] {
            assert_eq!(remove(before, &["env", "A"]).as_deref(), Some(after));
        }
    }

    #[test]
    fn any_text_stays_text() {
        let values = [
            "",
            "007",
            "1.10",
            "no",
            "~",
            "a: b",
            "a #b",
            "a\nb\t\"c\"\\",
            "*a",
            "{a}",
            " a ",
            "\u{7f}\u{85}😀",
            "a:b",
        ];
        for text in ["env:\n  B: b\n", "env: { B: b }", "{\"env\": {}}"] {
            for value in values {
                let edited = set(text, &["env", "NO"], &json!(value)).unwrap_or_else(|| panic!("{value:?} in {text}"));
                assert_eq!(appfile::parse(&edited).unwrap().to_json()["env"]["NO"], value);
            }
        }
    }

    #[test]
    fn never_changes_what_an_anchor_shares() {
        let text = "web:\n  env: &shared\n    A: a\n    B: b\nworker:\n  env: *shared\n";
        for app in ["web", "worker"] {
            assert_eq!(set(text, &[app, "env", "A"], &json!("x")), None);
            assert_eq!(remove(text, &[app, "env", "A"]), None);
        }
    }
}
