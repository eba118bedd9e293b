//! Field-by-field diffs of rendered definitions. Both sides have their defaults filled in, so only real changes appear.

mod files;

pub use files::FILES_PATH;

use crate::v3::FieldChange;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// Fields that are not compared leaf by leaf: metadata, and the files.
const IGNORED_FIELDS: [&str; 3] = ["version", "versionInfo", "files"];

/// Returns the fields that differ: removed and changed ones first, then added ones, then files.
pub fn changes(before: &Map<String, Value>, after: &Map<String, Value>) -> Vec<FieldChange> {
    let files = files::changes(before.get("files"), after.get("files"));
    let (before, mut after) = (leaves(before), leaves(after));
    let mut changes = Vec::new();
    for (path, old) in before {
        let new = after.remove(&path);
        if new.as_ref() != Some(&old) {
            changes.push(FieldChange { path, before: Some(old), after: new });
        }
    }
    changes.extend(after.into_iter().map(|(path, new)| FieldChange { path, before: None, after: Some(new) }));
    changes.extend(files);
    changes
}

fn leaves(definition: &Map<String, Value>) -> BTreeMap<String, Value> {
    let mut leaves = BTreeMap::new();
    for (name, value) in definition.iter().filter(|(name, _)| !IGNORED_FIELDS.contains(&name.as_str())) {
        collect(format!("/{name}"), value, &mut leaves);
    }
    leaves
}

/// Flattens `value` into leaves. An array without objects stays whole, because one word of a command or constraint
/// means little alone.
fn collect(path: String, value: &Value, leaves: &mut BTreeMap<String, Value>) {
    match value {
        Value::Object(fields) => {
            fields.iter().for_each(|(name, it)| collect(format!("{path}/{name}"), it, leaves));
        }
        Value::Array(items) if items.iter().any(Value::is_object) => {
            items.iter().enumerate().for_each(|(n, it)| collect(format!("{path}({n})"), it, leaves));
        }
        Value::Null => {}
        Value::Array(items) if items.is_empty() => {}
        _ => drop(leaves.insert(path, value.clone())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn diff_of(before: &Value, after: &Value) -> Vec<(String, Option<Value>, Option<Value>)> {
        let changes = changes(before.as_object().unwrap(), after.as_object().unwrap());
        changes.into_iter().map(|it| (it.path, it.before, it.after)).collect()
    }

    #[test]
    fn reports_changes_by_path() {
        let before = json!({ "cpus": 0.5, "args": ["a"], "healthChecks": [{ "path": "/ok" }], "version": "1" });
        let after =
            json!({ "cpus": 0.75, "args": ["a", "b"], "healthChecks": [], "env": { "B": "x" }, "version": "2" });
        let expect = [
            ("/args".to_owned(), Some(json!(["a"])), Some(json!(["a", "b"]))),
            ("/cpus".to_owned(), Some(json!(0.5)), Some(json!(0.75))),
            ("/healthChecks(0)/path".to_owned(), Some(json!("/ok")), None),
            ("/env/B".to_owned(), None, Some(json!("x"))),
        ];
        assert_eq!(diff_of(&before, &after), expect);
        assert_eq!(diff_of(&before, &before), []);
    }
}
