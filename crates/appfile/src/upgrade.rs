//! Rewrites version 1 apps for version 2 without changing their meaning, by writing out the defaults that differ.
//!
//! The result is accepted only if it expands to the same definitions, in every environment.

use super::Version;
use crate::text_edit::{self, Edit};
use crate::{Diagnostic, Overrides, Position, Templates, shorten, tree};
use serde_json::{Map, Value, json};
use wire::settings::{AppSettings, PortSettings};
use wire::{definition, v2};

/// Each edit parses the file again.
const EDITS_MAX: usize = 2_000;

/// Returns a version 1 file with `apps` as a version 2 file, with its comments and layout. Returns `None` for any other
/// file.
///
/// # Errors
///
/// Fails if no edit in place keeps the meaning, as when an app's network depends on the environment.
pub fn upgrade_file(text: &str, templates: &Templates) -> Result<Option<String>, Diagnostic> {
    let root = tree::parse(text)?;
    let file = root.to_json();
    if !file["apps"].is_object() || Version::of(&root, &mut Vec::new()) != Version::V1 {
        return Ok(None);
    }
    let failure =
        |what: &str| Diagnostic::new(Position::default(), format!("cannot upgrade the file in place: {what}"));
    let mut upgraded = text.to_owned();
    for _ in 0..EDITS_MAX {
        let Some(edit) = file_edits(&tree::parse(&upgraded)?.to_json()).into_iter().next() else { break };
        let edited = text_edit::apply(&upgraded, &edit);
        let stuck = || {
            let hint = "if that is part of a YAML alias, write it out and run the command again";
            failure(&format!("`{}` cannot be written", edit.path.join("."))).hint(hint)
        };
        upgraded = edited.ok_or_else(stuck)?;
    }
    let environments = entries(&file["environments"]).map(|(name, _)| Some(name.clone()));
    for environment in std::iter::once(None).chain(environments) {
        let requested = Overrides { environment, images: Vec::new(), templates: templates.clone() };
        let ((old, old_faults), (new, faults)) = (crate::read(text, &requested), crate::read(&upgraded, &requested));
        let is_new = |fault: &Diagnostic| old_faults.iter().all(|old| old.message != fault.message);
        if let Some(fault) = faults.into_iter().find(is_new) {
            return Err(Diagnostic { at: Position::default(), ..fault });
        }
        let differs = |(old, new): &(&crate::App, &crate::App)| meaning(&old.definition) != meaning(&new.definition);
        if let Some((app, _)) = old.iter().zip(&new).find(differs) {
            return Err(failure(&format!("{} would change", app.id)));
        }
    }
    Ok(Some(upgraded))
}

/// Returns the version 2 form of one app in short form, without the keys that have their default value.
pub(crate) fn upgrade_app(app: Map<String, Value>) -> Map<String, Value> {
    let mut app = Value::Object(app);
    let mut edits = app_edits(&app, &[]);
    edits.extend(missing_defaults(&[&app]).into_iter().map(|(key, value)| Edit::new(&[key], value)));
    for edit in edits {
        edit.apply_to(&mut app);
    }
    let Value::Object(mut app) = app else { return Map::new() };
    let meant = shorten::read(&app, Version::V2);
    shorten::prune(&mut app, &|shorter| meant.is_some() && shorten::read(shorter, Version::V2) == meant);
    for port in app.get_mut("ports").and_then(Value::as_object_mut).into_iter().flat_map(Map::values_mut) {
        if let Some(number) = port.get("port").filter(|_| entries(port).count() == 1) {
            *port = number.clone();
        }
    }
    shorten::in_order(app)
}

/// Returns a definition with all defaults filled in, or its errors.
fn meaning(app: &tree::Node) -> Result<v2::App, String> {
    let Value::Object(app) = app.to_json() else { return Err(String::new()) };
    definition::check(&app).map(|(app, _)| app).map_err(|problems| format!("{:?}", problems.details()))
}

fn entries(map: &Value) -> impl Iterator<Item = (&String, &Value)> {
    map.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null())
}

/// Returns the edits that a file still needs.
fn file_edits(file: &Value) -> Vec<Edit> {
    let mut edits = Vec::new();
    if file["version"] != 2 {
        edits.push(Edit::new(&["version"], json!(2)).first());
    }
    // An alias can be edited only at its anchor, which may be an app or a health check.
    for (name, shared) in entries(file).filter(|(name, _)| name.starts_with("x-")) {
        let is_check = ["http", "https", "tcp", "command"].iter().any(|kind| shared[kind].is_string());
        let inner = if is_check { slow_down(shared) } else { app_edits(shared, &[]) };
        edits.extend(inner.into_iter().map(|edit| edit.inside(&[name])));
    }
    let mut add = |path: &[&str], layer: &Value, below: &[&Value]| {
        edits.extend(app_edits(layer, below).into_iter().map(|edit| edit.inside(path)));
    };
    let defaults = &file["defaults"];
    let mut lacking = Map::new();
    add(&["defaults"], defaults, &[]);
    for (name, app) in entries(&file["apps"]) {
        add(&["apps", name], app, &[defaults]);
        lacking.extend(missing_defaults(&[defaults, app]).into_iter().map(|(key, value)| (key.to_owned(), value)));
    }
    for (environment, overrides) in entries(&file["environments"]) {
        add(&["environments", environment, "defaults"], &overrides["defaults"], &[defaults]);
        for (name, app) in entries(&overrides["apps"]) {
            let below = [defaults, &overrides["defaults"], &file["apps"][name]];
            add(&["environments", environment, "apps", name], app, &below);
            let missing = missing_defaults(&[&below[..], &[app]].concat());
            lacking.extend(missing.into_iter().map(|(key, value)| (key.to_owned(), value)));
        }
    }
    if defaults.is_object() {
        edits.extend(lacking.into_iter().map(|(key, value)| Edit::new(&["defaults", &key], value)));
    } else if !lacking.is_empty() {
        edits.push(Edit::new(&["defaults"], lacking.into()).before("apps"));
    }
    edits
}

/// Returns the value at a JSON pointer in the topmost layer that has one.
fn lookup<'a>(layers: &[&'a Value], pointer: &str) -> Option<&'a Value> {
    layers.iter().rev().find_map(|layer| layer.pointer(pointer)).filter(|value| !value.is_null())
}

/// Returns version 1's values for the top-level keys that an app leaves unset.
fn missing_defaults(layers: &[&Value]) -> Vec<(&'static str, Value)> {
    let label = format!("/labels/{}", AppSettings::DECLARED.runtime_env.label);
    let has_runtime_env = lookup(layers, "/runtimeEnv").or_else(|| lookup(layers, &label)).is_some();
    let cpus = lookup(layers, "/cpus").is_none().then(|| ("cpus", json!(1)));
    cpus.into_iter().chain((!has_runtime_env).then(|| ("runtimeEnv", json!("marathon")))).collect()
}

/// Returns the edits of one layer of an app. A map that merges with one in the layers `below` inherits their edits.
fn app_edits(layer: &Value, below: &[&Value]) -> Vec<Edit> {
    let all = [below, &[layer]].concat();
    let mut edits = Vec::new();
    let network = lookup(&all, "/network").or_else(|| lookup(&all, "/networks/0").map(|network| &network["mode"]));
    if network.is_none_or(|network| network == "bridge" || network == "container/bridge") {
        for (name, port) in entries(&layer["ports"]) {
            let is_inherited = port.is_object() && lookup(below, &format!("/ports/{name}")).is_some();
            edits.extend(publish(port).filter(|_| !is_inherited).map(|edit| edit.inside(&["ports", name])));
        }
    }
    for (name, volume) in entries(&layer["volumes"]) {
        if !volume["size"].is_null() && lookup(&all, &format!("/volumes/{name}/seed")).is_none() {
            edits.push(Edit::new(&["seed"], json!(false)).inside(&["volumes", name]));
        }
    }
    match &layer["health"] {
        Value::Array(checks) => {
            for (n, check) in checks.iter().enumerate() {
                edits.extend(slow_down(check).into_iter().map(|edit| edit.inside(&["health", &n.to_string()])));
            }
        }
        check if check.is_object() && lookup(below, "/health").is_some_and(Value::is_object) => {}
        check => edits.extend(slow_down(check).into_iter().map(|edit| edit.inside(&["health"]))),
    }
    let has_checks = ["/health", "/healthChecks", "/readinessChecks"].iter().any(|key| lookup(&all, key).is_some());
    if !layer["ingress"].is_null() && !has_checks {
        edits.push(Edit::new(&["health"], json!([])));
    }
    edits
}

fn publish(port: &Value) -> Option<Edit> {
    let replacement = match port {
        Value::Object(_) => {
            let is_set = !port["host"].is_null() || !port["labels"][PortSettings::DECLARED.publish.label].is_null();
            return (!is_set).then(|| Edit::new(&["host"], json!(0)));
        }
        Value::String(text) => match text.split_once('/') {
            Some((number, protocol)) => json!({ "port": number.parse::<u16>().ok()?, "protocol": protocol, "host": 0 }),
            None => json!({ "port": text.parse::<u16>().ok()?, "host": 0 }),
        },
        number => json!({ "port": number, "host": 0 }),
    };
    Some(Edit::new(&[], replacement))
}

/// Writes out Marathon's timing of a health check.
fn slow_down(check: &Value) -> Vec<Edit> {
    if check.is_string() {
        return vec![Edit::new(&[], json!({ "http": check, "interval": "1m" }))];
    }
    let lacks_interval = check.is_object() && check["interval"].is_null() && check["every"].is_null();
    let lacks_delay = !check["command"].is_null() && check["delay"].is_null();
    let interval = lacks_interval.then(|| Edit::new(&["interval"], json!("1m")));
    interval.into_iter().chain(lacks_delay.then(|| Edit::new(&["delay"], json!("15s")))).collect()
}
