//! Reads policy files: `policies` maps groups to their rules, and `environments` overrides them.

use crate::error::{Error, Result};
use crate::text;
use appfile::{Diagnostic, Field, Node};
use serde_json::Value;

/// The top-level keys of a policy file.
pub(super) const KEYS: [&str; 2] = ["policies", "environments"];

const EXAMPLE: &str = "write `policies: { shop: { noRoot: true, quota: { mem: 8GiB } } }`";

/// Returns the policies of a file by path, in the form of `PUT /v3/policies/{id}`.
pub(super) fn read(file: &str, source: &str, root: &Node, env: Option<&str>) -> Result<Vec<(String, Value)>> {
    let mut faults = Vec::new();
    let environments = root.get("environments").and_then(Node::fields).unwrap_or_default();
    if let Some(all) = root.get("environments").filter(|it| it.fields().is_none()) {
        faults.push(Diagnostic::new(all.at, format!("`environments` must be a map, but is {}", all.kind())));
    }
    let lines: Vec<&str> = source.lines().collect();
    for section in std::iter::once(root).chain(environments.iter().map(|it| &it.node)) {
        check_values(section.get("policies"), &lines, &mut faults);
    }
    // Most policies are the same everywhere, so a file need not list every environment.
    let overrides = environments.iter().find(|it| Some(it.name.as_str()) == env && !it.node.is_null());
    let root = overrides.map_or_else(|| root.clone(), |it| root.clone().merged(it.node.clone()));
    let is_known = |it: &Field| KEYS.contains(&it.name.as_str()) || it.name.starts_with("x-");
    for field in root.fields().unwrap_or_default().iter().filter(|it| !is_known(it)) {
        let what = format!("unknown field `{}` in a policy file", field.name);
        faults.push(Diagnostic::new(field.at, what).hint("a policy file has only `policies` and `environments`"));
    }
    let all = root.get("policies");
    if let Some(all) = all.filter(|it| it.fields().is_none()) {
        faults.push(Diagnostic::new(all.at, format!("`policies` must be a map, but is {}", all.kind())).hint(EXAMPLE));
    }
    let defined = all.and_then(Node::fields).unwrap_or_default().iter().filter(|it| !it.node.is_null());
    let policies = defined.filter_map(|it| Some((text::app_id(&it.name), rules(it, &mut faults)?))).collect();
    if faults.is_empty() { Ok(policies) } else { Err(Error::in_file(file, source, &faults)) }
}

/// Reports the keys that have no value. YAML reads them as `null`, which removes a limit.
fn check_values(node: Option<&Node>, lines: &[&str], faults: &mut Vec<Diagnostic>) {
    for field in node.and_then(Node::fields).unwrap_or_default() {
        let line = lines.get(field.at.line.saturating_sub(1)).copied().unwrap_or_default();
        let from_key: String = line.chars().skip(field.at.column.saturating_sub(1)).collect();
        let written = from_key.split_once(':').unwrap_or_default().1.trim_start().to_lowercase();
        if field.node.is_null() && !written.starts_with("null") && !written.starts_with('~') {
            let fault = Diagnostic::new(field.at, format!("`{}` has no value", field.name));
            faults.push(fault.hint("give it one, or write `null` to set no limit"));
        }
        check_values(Some(&field.node), lines, faults);
    }
}

/// Returns a policy's rules with sizes in MiB, if they are valid.
fn rules(policy: &Field, faults: &mut Vec<Diagnostic>) -> Option<Value> {
    let Value::Object(mut rules) = policy.node.to_json() else {
        let what = format!("a policy must be a map of rules, but this is {}", policy.node.kind());
        faults.push(Diagnostic::new(policy.node.at, what).hint(EXAMPLE));
        return None;
    };
    for name in ["mem", "disk"] {
        let Some(size) = policy.node.get("quota").and_then(|it| it.get(name)) else { continue };
        let mebibytes = appfile::mebibytes(size).map_err(|why| faults.push(Diagnostic::new(size.at, why))).ok()?;
        rules["quota"][name] = mebibytes.into();
    }
    for detail in wire::parse::run_policy(&rules).err().iter().flat_map(wire::parse::Problems::details) {
        let (at, field) = (policy.node.position_of(&detail.path), detail.path.trim_matches('/').replace('/', "."));
        let subject = if field.is_empty() { &policy.name } else { &field };
        faults.extend(
            detail.errors.iter().map(|it| Diagnostic::new(at, format!("{subject}: {}", appfile::readable_error(it)))),
        );
    }
    Some(Value::Object(rules))
}
