//! Parses app `PUT` and `PATCH` requests and merges them into the current definition.

use super::duplicates::Seen;
use super::read::Object;
use super::{Problems, limits, policy};
use crate::limits::{APPS_MAX, INSTANCES_MAX};
use crate::time;
use model::{AppId, AppSpec, Version};
use serde_json::{Map, Value};

/// A requested app update.
#[derive(Debug)]
pub enum Update {
    /// A complete definition, or fields to merge into the current one.
    Define(Map<String, Value>),
    /// A rollback to this stored version.
    RollBack(Version),
}

/// The meaning of `null` in an update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Merge {
    /// The field is unchanged. Used for plain JSON `PUT` and `PATCH`, as in Marathon.
    NullKeeps,
    /// The field is reset to its default, and objects are merged recursively (`application/merge-patch+json`, RFC
    /// 7396).
    NullUnsets,
}

/// Parses an app update. A `version` equal to `current`, together with other fields, makes the update conditional on
/// that version.
///
/// # Errors
/// Fails if the version is not a timestamp, or is combined with other fields and is not `current`.
pub fn one_update(update: Map<String, Value>, current: Option<Version>) -> Result<Update, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(&update);
    let Some(text) = object.text(&mut problems, "version") else {
        return if problems.is_empty() { Ok(Update::Define(update)) } else { Err(problems) };
    };
    let version = time::parse(text);
    let alone = object.fields().all(|(name, value)| value.is_null() || matches!(name.as_str(), "version" | "id"));
    match version {
        None => problems.wrong_type("/version", "error.expected.jodadate.format (yyyy-MM-dd'T'HH:mm:ss.SSSZ)"),
        Some(version) if alone => return Ok(Update::RollBack(version)),
        Some(version) if Some(version) == current => return Ok(Update::Define(update)),
        Some(_) => problems.invalid(
            "/",
            "The 'version' field may only be combined with the 'id' field. (Other fields are allowed with the app's \
             current version, but this is not the current version.)",
        ),
    }
    Err(problems)
}

/// Returns `current` with a new instance count if the update changes nothing else. This avoids revalidating the whole
/// definition.
///
/// # Errors
/// Fails if the count exceeds the app's limit.
pub fn scaled(current: &AppSpec, update: &Map<String, Value>) -> Result<Option<AppSpec>, Problems> {
    let is_id = |it: &Value| it.as_str().is_some_and(|it| AppId::parse(it).is_ok_and(|it| it == current.id));
    let asks_only = update.iter().all(|(name, it)| match name.as_str() {
        "instances" => it.is_number(),
        "id" => is_id(it),
        _ => false,
    });
    if !asks_only || !update.contains_key("instances") {
        return Ok(None);
    }
    let mut problems = Problems::default();
    let object = Object::root(update);
    let instances = object.int(&mut problems, "instances", 0, INSTANCES_MAX).unwrap_or_default() as u32;
    let spec = AppSpec { instances, ..current.clone() };
    limits::check_instances(&mut problems, &spec);
    policy::check_job(&mut problems, &spec);
    super::autoscale::check_scaled(&mut problems, &spec, current.instances == 0);
    if problems.is_empty() { Ok(Some(spec)) } else { Err(problems) }
}

/// Unparsed app updates with their IDs.
pub type Updates = Vec<(AppId, Map<String, Value>)>;

/// Parses an array of app updates, each with a unique ID.
///
/// # Errors
/// Returns all errors in the IDs.
pub fn updates(body: Vec<Value>) -> Result<Updates, Problems> {
    let mut problems = Problems::default();
    if body.len() > APPS_MAX {
        problems.invalid("/", format!("is too long: {} items, but the limit is {APPS_MAX}", body.len()));
        return Err(problems);
    }
    let (mut updates, mut seen) = (Updates::new(), Seen::new());
    for (n, item) in body.into_iter().enumerate() {
        let prefix = format!("({n})");
        let Value::Object(update) = item else {
            problems.wrong_type(&prefix, "error.expected.jsobject");
            continue;
        };
        match super::app_id(&update) {
            Ok(id) if !seen.is_new(id.clone()) => {
                problems.invalid(&format!("{prefix}/id"), format!("'{id}' is specified twice"));
            }
            Ok(id) => updates.push((id, update)),
            Err(part) => problems.merge_nested(&prefix, part),
        }
    }
    if problems.is_empty() { Ok(updates) } else { Err(problems) }
}

/// Legacy fields, and the current-format fields that they replace in an update.
const REPLACES: &[(&str, &str)] = &[("ports", "portDefinitions"), ("uris", "fetch"), ("ipAddress", "networks")];

/// Merges an update into the rendered definition. As in Marathon, top-level fields such as `env`, `labels` and
/// `container` are replaced whole. With [`Merge::NullUnsets`], objects are merged recursively.
pub fn merge(mut current: Map<String, Value>, mut update: Map<String, Value>, mode: Merge) -> Map<String, Value> {
    drop_empty_legacy_fields(&mut update);
    let is = |value: &Value, word: &str| value.as_str().is_some_and(|it| it.eq_ignore_ascii_case(word));
    let docker_network = update.get("container").map_or(&Value::Null, |it| &it["docker"]["network"]);
    let mode_of_first = update.get("networks").map_or(&Value::Null, |it| &it[0]["mode"]);
    if !docker_network.is_null() {
        current.remove("networks");
    }
    let has_address = update.get("ipAddress").is_some_and(|it| !it.is_null());
    let declared = update.get("networks").is_some_and(|it| it.as_array().is_some_and(|it| !it.is_empty()));
    let leaves_host = is(docker_network, "BRIDGE") || is(docker_network, "USER");
    if has_address || leaves_host || (declared && !is(mode_of_first, "host")) {
        // These belonged to the host network, which the app is leaving.
        current.remove("portDefinitions");
    }
    let volumes = update.get("container").and_then(|it| it.get("volumes")?.as_array());
    if update.get("container").is_some_and(Value::is_object)
        && !volumes.into_iter().flatten().any(|it| it["persistent"].is_object())
    {
        // This belonged to the persistent volumes that are being removed.
        current.remove("residency");
    }
    // Remove replaced fields before merging, so that fields of the update never remove each other.
    for (old, new) in REPLACES {
        if update.get(*old).is_some_and(|it| !it.is_null()) {
            current.remove(*new);
        }
    }
    for (name, value) in update {
        match mode {
            Merge::NullKeeps if value.is_null() => {}
            Merge::NullKeeps => drop(current.insert(name, value)),
            Merge::NullUnsets => patch_field(&mut current, name, value),
        }
    }
    current
}

/// Drops an empty `uris`, and an empty `ports` next to `portDefinitions`. Clients that support both formats send them.
fn drop_empty_legacy_fields(update: &mut Map<String, Value>) {
    let is_empty = |it: &Value| it.as_array().is_some_and(Vec::is_empty);
    if update.get("uris").is_some_and(is_empty) {
        update.remove("uris");
    }
    if update.get("ports").is_some_and(is_empty) && update.get("portDefinitions").is_some_and(|it| !it.is_null()) {
        update.remove("ports");
    }
}

/// Applies one field of a merge patch: `null` removes it, an object is merged, and anything else replaces it.
fn patch_field(target: &mut Map<String, Value>, name: String, patch: Value) {
    match patch {
        Value::Null => drop(target.remove(&name)),
        Value::Object(fields) => {
            let mut merged = match target.get_mut(&name).map(Value::take) {
                Some(Value::Object(there)) => there,
                _ => Map::new(),
            };
            for (name, value) in fields {
                patch_field(&mut merged, name, value);
            }
            target.insert(name, Value::Object(merged));
        }
        value => drop(target.insert(name, value)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn merge_patch_matches_rfc_examples() {
        for (target, patch, expect) in [
            (json!({ "a": "b" }), json!({ "a": "c" }), json!({ "a": "c" })),
            (json!({ "a": "b" }), json!({ "b": "c" }), json!({ "a": "b", "b": "c" })),
            (json!({ "a": "b" }), json!({ "a": null }), json!({})),
            (json!({ "a": "b", "b": "c" }), json!({ "a": null }), json!({ "b": "c" })),
            (json!({ "a": ["b"] }), json!({ "a": "c" }), json!({ "a": "c" })),
            (json!({ "a": "c" }), json!({ "a": ["b"] }), json!({ "a": ["b"] })),
            (json!({ "a": { "b": "c" } }), json!({ "a": { "b": "d", "c": null } }), json!({ "a": { "b": "d" } })),
            (json!({ "a": [{ "b": "c" }] }), json!({ "a": [1] }), json!({ "a": [1] })),
            (json!({}), json!({ "a": { "bb": { "ccc": null } } }), json!({ "a": { "bb": {} } })),
            (json!({ "e": null }), json!({ "a": 1 }), json!({ "e": null, "a": 1 })),
        ] {
            let (Value::Object(there), Value::Object(update)) = (target.clone(), patch.clone()) else { unreachable!() };
            assert_eq!(Value::Object(merge(there, update, Merge::NullUnsets)), expect, "{target} and {patch}");
        }
    }

    #[test]
    fn plain_update_replaces_top_level_fields_and_ignores_null() {
        let target = json!({ "a": { "b": 1, "c": 2 }, "d": 3 });
        let patch = json!({ "a": { "b": 4 }, "d": null });
        let (Value::Object(there), Value::Object(update)) = (target, patch) else { unreachable!() };
        assert_eq!(Value::Object(merge(there, update, Merge::NullKeeps)), json!({ "a": { "b": 4 }, "d": 3 }));
    }

    #[test]
    fn empty_legacy_field_is_ignored_in_any_order() {
        let there = || json!({ "portDefinitions": [{ "port": 1 }], "fetch": [{ "uri": "a" }], "networks": [1] });
        let merged = |update: &[(&str, Value)], mode| {
            let (Value::Object(there), update) = (there(), update.iter()) else { unreachable!() };
            Value::Object(merge(there, update.map(|(name, it)| ((*name).to_owned(), it.clone())).collect(), mode))
        };
        let (ports, fetch, none) = (json!([{ "port": 2 }]), json!([{ "uri": "b" }]), json!([]));
        for (update, field, expect) in [
            (vec![("portDefinitions", ports.clone()), ("ports", none.clone())], "portDefinitions", Some(&ports)),
            (vec![("portDefinitions", ports.clone()), ("ports", Value::Null)], "portDefinitions", Some(&ports)),
            (vec![("portDefinitions", none.clone()), ("ports", none.clone())], "portDefinitions", Some(&none)),
            (vec![("fetch", fetch.clone()), ("uris", none.clone())], "fetch", Some(&fetch)),
            (vec![("fetch", fetch.clone()), ("uris", Value::Null)], "fetch", Some(&fetch)),
            (vec![("fetch", none.clone()), ("uris", json!(["c"]))], "uris", Some(&json!(["c"]))),
            (vec![("uris", none.clone())], "fetch", Some(&there()["fetch"])),
            (vec![("ports", json!([]))], "portDefinitions", None),
            (vec![("uris", json!(["c"]))], "fetch", None),
            (vec![("networks", json!([2])), ("ipAddress", Value::Null)], "networks", Some(&json!([2]))),
        ] {
            let turned: Vec<_> = update.iter().rev().cloned().collect();
            for (update, mode) in [
                (&update, Merge::NullKeeps),
                (&turned, Merge::NullKeeps),
                (&update, Merge::NullUnsets),
                (&turned, Merge::NullUnsets),
            ] {
                assert_eq!(merged(update, mode).get(field), expect, "{field} of {update:?}, {mode:?}");
            }
        }
    }
}
