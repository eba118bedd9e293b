//! Sets one key in the text of a YAML or JSON file, and keeps its comments and layout.
//!
//! Each style in which the key could be written is tried, and the parser decides which one is right.

use super::tree::{self, Data, Node, Position};
use serde_json::Value;
use std::ops::Range;

/// A value to set at a path. The map that gets it must exist, and a value that it replaces must be a scalar.
#[derive(Clone, Debug)]
pub(crate) struct Edit {
    /// Keys, and the indexes of lists.
    pub(crate) path: Vec<String>,
    value: Value,
    place: Place,
}

/// Where a new key goes in its map.
#[derive(Clone, Copy, Debug)]
enum Place {
    First,
    Before(&'static str),
    Anywhere,
}

impl Edit {
    pub(crate) fn new(path: &[&str], value: Value) -> Self {
        Self { path: path.iter().map(|&key| key.to_owned()).collect(), value, place: Place::Anywhere }
    }

    /// Makes the path relative to an enclosing map.
    pub(crate) fn inside(self, outer: &[&str]) -> Self {
        Self { path: outer.iter().map(|&key| key.to_owned()).chain(self.path).collect(), ..self }
    }

    pub(crate) fn first(self) -> Self {
        Self { place: Place::First, ..self }
    }

    pub(crate) fn before(self, key: &'static str) -> Self {
        Self { place: Place::Before(key), ..self }
    }

    pub(crate) fn apply_to(&self, root: &mut Value) {
        let target = self.path.iter().try_fold(root, |value, key| match value {
            Value::Array(items) => items.get_mut(key.parse::<usize>().ok()?),
            Value::Object(fields) => Some(fields.entry(key).or_insert(Value::Null)),
            _ => None,
        });
        if let Some(target) = target {
            target.clone_from(&self.value);
        }
    }
}

/// Returns the edited text, or `None` if the layout does not allow the edit. Aliases of the edited map change with it.
pub(crate) fn apply(text: &str, edit: &Edit) -> Option<String> {
    let root = tree::parse(text).ok()?;
    let (key, outer) = edit.path.split_last()?;
    let parent = find(&root, outer)?;
    let mut expected = parent.to_json();
    Edit::new(&[key], edit.value.clone()).apply_to(&mut expected);
    let is_json = serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok();
    let value = if is_json { edit.value.to_string() } else { flow(&edit.value) };
    let candidates = if let Some(old) = child(parent, key) {
        vec![(locate(text, old.at)?, value)]
    } else {
        let entry = if is_json { format!("\"{key}\": {value}") } else { format!("{key}: {value}") };
        insertions(text, parent, edit.place, &entry)?
    };
    let edited = candidates.into_iter().map(|(range, new)| [&text[..range.start], &new, &text[range.end..]].concat());
    let mut edited = edited.filter(|edited| !is_json || serde_json::from_str::<Value>(edited).is_ok());
    edited.find(|edited| {
        tree::parse(edited).is_ok_and(|root| find(&root, outer).is_some_and(|it| it.to_json() == expected))
    })
}

/// Returns the ways to add `entry` to a map in block or flow style, the best first.
fn insertions(text: &str, map: &Node, place: Place, entry: &str) -> Option<Vec<(Range<usize>, String)>> {
    let fields = map.fields()?;
    let neighbour = match place {
        Place::First => fields.first(),
        Place::Before(key) => fields.iter().find(|field| field.name == key),
        Place::Anywhere => fields.last(),
    };
    let Some(neighbour) = neighbour else {
        let start = locate(text, map.at)?.start;
        let inside = start + text[start..].find('{')? + 1;
        return Some(vec![(inside..inside, format!(" {entry} "))]);
    };
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let indent = " ".repeat(neighbour.at.column.saturating_sub(1));
    let start = locate(text, neighbour.at)?.start;
    let mut candidates = Vec::new();
    if let (Place::Anywhere, Some(value)) = (place, locate(text, neighbour.node.at)) {
        let end = text[value.end..].find(['\r', '\n']).map_or(text.len(), |n| value.end + n);
        candidates.push((value.end..value.end, format!(", {entry}")));
        candidates.push((end..end, format!("{newline}{indent}{entry}")));
    }
    let starts_line = text[..start].rsplit('\n').next().is_some_and(|before| before.trim().is_empty());
    let after_comma = if starts_line { format!("{newline}{indent}") } else { " ".to_owned() };
    candidates.push((start..start, format!("{entry}{newline}{indent}")));
    candidates.push((start..start, format!("{entry},{after_comma}")));
    Some(candidates)
}

fn child<'a>(node: &'a Node, key: &str) -> Option<&'a Node> {
    match &node.data {
        Data::List(items) => items.get(key.parse::<usize>().ok()?),
        Data::Map(fields) => fields.iter().find(|field| field.name == key).map(|field| &field.node),
        _ => None,
    }
}

fn find<'a>(root: &'a Node, path: &[String]) -> Option<&'a Node> {
    path.iter().try_fold(root, |node, key| child(node, key))
}

/// Converts a position to a byte range.
fn locate(text: &str, at: Position) -> Option<Range<usize>> {
    let line: usize = text.split_inclusive('\n').take(at.line.checked_sub(1)?).map(str::len).sum();
    let offset = |n| text[line..].char_indices().map(|(offset, _)| line + offset).chain([text.len()]).nth(n);
    let first = at.column.checked_sub(1)?;
    Some(offset(first)?..offset(first + at.length)?)
}

/// Writes a value in YAML's flow style, with quotes only where they may be needed.
fn flow(value: &Value) -> String {
    match value {
        Value::Object(fields) => {
            let entries: Vec<String> = fields.iter().map(|(key, value)| format!("{key}: {}", flow(value))).collect();
            format!("{{ {} }}", entries.join(", "))
        }
        Value::String(text)
            if !text.is_empty() && text.chars().all(|it| it.is_alphanumeric() || "/._-".contains(it)) =>
        {
            text.clone()
        }
        other => other.to_string(),
    }
}
