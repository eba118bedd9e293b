//! Sets and removes keys in the text of a YAML or JSON file, and keeps its comments and layout.
//!
//! An edit is accepted only if the new text parses as the old one with just that key changed. So anchors and unusual
//! layouts can make an edit fail, but never make it wrong.

mod layout;

pub use layout::scalar;

use crate::tree::{self, Data, Field, Node};
use layout::{Layout, Place};
use serde_json::{Map, Value};

/// Returns the text with the key at `path` set, and with any missing maps above it.
pub fn set(text: &str, path: &[&str], value: &Value) -> Option<String> {
    let root = tree::parse(text).ok()?;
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
    let layout = Layout::new(text);
    let edits = match entries(map).iter().find(|it| it.name == rest[0]) {
        Some(field) => layout.replacements(field, rest, value),
        None => layout.additions(map, Place::Anywhere, rest, value),
    };
    layout.apply_first(edits, |edited| edited.to_json() == expected)
}

/// Returns the text without the key at `path`, and without the map that held it if that is now empty.
pub fn remove(text: &str, path: &[&str]) -> Option<String> {
    let root = tree::parse(text).ok()?;
    let (key, parents) = path.split_last()?;
    let fields = parents.iter().try_fold(&root, |map, key| map.get(key)).map(entries).unwrap_or_default();
    let Some(index) = fields.iter().position(|it| it.name == *key) else { return Some(text.to_owned()) };
    if fields.len() == 1 {
        let above = parents.split_last()?.1.iter().try_fold(&root, |map, key| map.get(key))?;
        return if entries(above).len() > 1 { remove(text, parents) } else { set(text, parents, &Map::new().into()) };
    }
    let mut expected = root.to_json();
    parents.iter().try_fold(&mut expected, |map, key| map.get_mut(*key))?.as_object_mut()?.shift_remove(*key);
    let layout = Layout::new(text);
    layout.apply_first(layout.removals(fields, index), |edited| edited.to_json() == expected)
}

/// A value to set at a path. The map that gets it must exist, and a value that it replaces must be a scalar.
#[derive(Clone, Debug)]
pub(crate) struct Edit {
    /// Keys, and the indexes of lists.
    pub(crate) path: Vec<String>,
    value: Value,
    place: Place,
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

/// Returns the edited text, or `None` if the layout does not allow the edit. Unlike with [`set`], aliases of the edited
/// map change with it.
pub(crate) fn apply(text: &str, edit: &Edit) -> Option<String> {
    let root = tree::parse(text).ok()?;
    let (key, outer) = edit.path.split_last()?;
    let parent = find(&root, outer)?;
    let mut expected = parent.to_json();
    Edit::new(&[key], edit.value.clone()).apply_to(&mut expected);
    let layout = Layout::new(text).with_bare_words();
    let edits = match child(parent, key) {
        Some(old) => vec![layout.scalar_replacement(old, &edit.value)?],
        None => layout.additions(parent, edit.place, &[key], &edit.value),
    };
    layout.apply_first(edits, |edited| find(edited, outer).is_some_and(|map| map.to_json() == expected))
}

fn entries(map: &Node) -> &[Field] {
    map.fields().unwrap_or_default()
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
    fn adds_a_key_to_an_item_of_a_list() {
        let edit = Edit::new(&["health", "0", "interval"], json!("1m"));
        for (before, after) in [
            ("health:\n- http: / # a\n- tcp: b\n", "health:\n- http: / # a\n  interval: 1m\n- tcp: b\n"),
            ("health:\n  - { http: / }\n", "health:\n  - { http: /, interval: 1m }\n"),
            ("health: [{}]", "health: [{ interval: 1m }]"),
        ] {
            assert_eq!(apply(before, &edit).as_deref(), Some(after));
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
                assert_eq!(tree::parse(&edited).unwrap().to_json()["env"]["NO"], value);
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
