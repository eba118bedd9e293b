//! Proposes the changes to a text that may set or remove an entry, one for each style in which it could be written.

use crate::tree::{self, Field, Node, Position};
use serde_json::Value;
use std::fmt::Write as _;
use std::ops::Range;

/// Where a new key goes in its map.
#[derive(Clone, Copy, Debug)]
pub(super) enum Place {
    First,
    Before(&'static str),
    Anywhere,
}

/// A byte range and its replacement.
pub(super) type Splice = (Range<usize>, String);

pub(super) struct Layout<'a> {
    text: &'a str,
    newline: &'static str,
    is_json: bool,
    has_bare_words: bool,
}

impl<'a> Layout<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
        Self { text, newline, is_json: serde_json::from_str::<Value>(text).is_ok(), has_bare_words: false }
    }

    /// Writes words such as `1m` without quotes, for keys whose values are always read as text.
    pub(super) fn with_bare_words(self) -> Self {
        Self { has_bare_words: true, ..self }
    }

    /// Returns the text after the first edit whose result is valid and expected.
    pub(super) fn apply_first(&self, edits: Vec<Splice>, is_expected: impl Fn(&Node) -> bool) -> Option<String> {
        let apply =
            |(range, new): Splice| Some([self.text.get(..range.start)?, &new, self.text.get(range.end..)?].concat());
        edits.into_iter().filter_map(apply).find(|edited| {
            (!self.is_json || serde_json::from_str::<Value>(edited).is_ok())
                && tree::parse(edited).is_ok_and(|root| is_expected(&root))
        })
    }

    /// Returns the edit that replaces a scalar, and keeps its anchor.
    pub(super) fn scalar_replacement(&self, old: &Node, value: &Value) -> Option<Splice> {
        Some((locate(self.text, old.at)?, self.flow(&[], value)))
    }

    /// Returns the edits that may add an entry to a map, the best first.
    pub(super) fn additions(&self, map: &Node, place: Place, path: &[&str], value: &Value) -> Vec<Splice> {
        let Some(fields) = map.fields() else { return Vec::new() };
        let (mut edits, entry) = (Vec::new(), self.flow(path, value));
        let next = match place {
            Place::First => fields.first(),
            Place::Before(key) => fields.iter().find(|field| field.name == key),
            Place::Anywhere => {
                edits.extend(fields.iter().rev().flat_map(|field| self.insertions(field, path, value)));
                fields.last()
            }
        };
        if let Some(start) = next.and_then(|field| self.start(field)) {
            let separator =
                self.indent(start).map_or_else(|| " ".to_owned(), |indent| [self.newline, &indent].concat());
            edits.extend(["", ","].map(|comma| (start..start, format!("{entry}{comma}{separator}"))));
        } else if let Some(Range { start, .. }) = locate(self.text, map.at) {
            let inside = self.text[start..].find('{').map(|brace| start + brace + 1);
            edits.extend(inside.map(|inside| (inside..inside, format!(" {entry} "))));
        }
        edits
    }

    /// Returns the edits that may replace an entry, in block style and in flow style.
    pub(super) fn replacements(&self, field: &Field, path: &[&str], value: &Value) -> Vec<Splice> {
        let Some(start) = self.start(field) else { return Vec::new() };
        let mut edits = Vec::new();
        if let Some(indent) = self.indent(start).filter(|_| !self.is_json) {
            let ends = [self.inline_end(start, false), self.block_end(start)];
            edits.extend(ends.map(|end| (start..end, self.block(&indent, path, value))));
        }
        edits.push((start..self.inline_end(start, true), self.flow(path, value)));
        edits
    }

    /// Returns the edits that may add an entry after another.
    fn insertions(&self, after: &Field, path: &[&str], value: &Value) -> Vec<Splice> {
        let Some(start) = self.start(after) else { return Vec::new() };
        let (mut edits, mut separator) = (Vec::new(), " ".to_owned());
        if let Some(indent) = self.indent(start) {
            separator = format!("{}{indent}", self.newline);
            let end = self.block_end(start);
            edits.extend(
                (!self.is_json).then(|| (end..end, format!("{separator}{}", self.block(&indent, path, value)))),
            );
        }
        let end = self.inline_end(start, true);
        edits.push((end..end, format!(",{separator}{}", self.flow(path, value))));
        edits
    }

    /// Returns the edits that may remove one of several entries.
    pub(super) fn removals(&self, fields: &[Field], index: usize) -> Vec<Splice> {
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
        locate(self.text, Position { length: 0, ..field.at }).map(|range| range.start)
    }

    /// Returns the indentation of a key, if it begins its line or an item of a list.
    fn indent(&self, start: usize) -> Option<String> {
        let before = self.text[..start].rsplit('\n').next()?.replace('-', " ");
        before.trim().is_empty().then_some(before)
    }

    /// Returns the end of the last line of an entry in block style.
    fn block_end(&self, start: usize) -> usize {
        let depth = self.indent(start).map_or(0, |indent| indent.len());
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
        let is_word = |text: &str| {
            !text.is_empty() && text.chars().all(|letter| letter.is_alphanumeric() || "/._-".contains(letter))
        };
        match (path, value) {
            ([key], _) => format!("{}: {}", string(key), self.flow(&[], value)),
            ([key, rest @ ..], _) => format!("{}: {{ {} }}", string(key), self.flow(rest, value)),
            ([], Value::String(text)) if self.has_bare_words && !self.is_json && is_word(text) => text.clone(),
            ([], Value::String(text)) => string(text),
            ([], Value::Object(fields)) if !fields.is_empty() => {
                let fields: Vec<String> = fields.iter().map(|(key, it)| self.flow(&[key], it)).collect();
                format!("{{ {} }}", fields.join(", "))
            }
            ([], other) => other.to_string(),
        }
    }
}

/// Returns a string as a YAML scalar that is valid in any context, with quotes only if it needs them.
pub fn scalar(text: &str) -> String {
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

/// Converts a position to a byte range.
fn locate(text: &str, at: Position) -> Option<Range<usize>> {
    let line: usize = text.split_inclusive('\n').take(at.line.checked_sub(1)?).map(str::len).sum();
    let offset = |n| text[line..].char_indices().map(|(offset, _)| line + offset).chain([text.len()]).nth(n);
    let first = at.column.checked_sub(1)?;
    Some(offset(first)?..offset(first + at.length)?)
}
