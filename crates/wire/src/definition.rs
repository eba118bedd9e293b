//! Validates definitions offline, with the same rules as a server, for tools that check or convert them.

use crate::parse::{self, Problems, Warning};
use crate::schemas;
use crate::{render, v2};
use model::pattern::Patterns;
use model::{AppSpec, AppVersion, Settings, Timestamp};
use serde_json::{Map, Value};

pub use crate::parse::{KNOWN as FIELDS, nearest};
pub use model::{APP_ONLY_PARAMETERS, ReleaseCommand};

pub use model::{ENV_DEFAULTS, VariableValue, url_parts, url_variable_prefix};
pub use model::{PASSWORD_SUFFIX, REPLICAS_MAX};
pub use model::{SECRET_BYTES_MAX, SECRETS_PER_APP_MAX};

/// Returns the name under which every app can call the app `id`, or `None` if the ID is invalid.
pub fn full_service_name(id: &str) -> Option<String> {
    model::AppId::parse(id).ok().map(|it| model::gateway::service_name(&it))
}

/// Read-only fields that `GET` returns alongside a definition.
pub const READ_ONLY_FIELDS: &[&str] = &[
    "deployments",
    "lastTaskFailure",
    "readinessCheckResults",
    "taskRateLimit",
    "taskStats",
    "tasks",
    "tasksHealthy",
    "tasksRunning",
    "tasksStaged",
    "tasksStats",
    "tasksUnhealthy",
    "version",
    "versionInfo",
];

/// Validates a secret's path, and returns it without the leading slash. An error does not quote the text.
pub fn secret_path(text: &str) -> Result<String, String> {
    let path = model::PathId::parse(text).ok().filter(|it| !it.is_root());
    path.map(|it| it.as_str()[1..].to_owned()).ok_or_else(|| {
        "expected a secret's path such as pay/db-password, made of lowercase letters, digits, '-' and '.'".to_owned()
    })
}

/// Parses a definition with an ID and returns it as `GET` would, with defaults filled in and without a version.
///
/// Anything that depends on cluster settings, such as a role or a command without an image, is assumed to be allowed.
///
/// # Errors
/// Returns all validation errors.
pub fn check(definition: &Map<String, Value>) -> Result<(v2::App, Vec<Warning>), Problems> {
    let (spec, warnings) = parse::app(&parse::app_id(definition)?, definition, &settings(definition))?;
    Ok((v2::App { version: String::new(), version_info: None, ..render::app(&version(spec)) }, warnings))
}

/// Returns a service's definition with the built-in template of `deployed`, if nothing else would restart it.
pub fn with_deployed_template(requested: &Value, deployed: &Value) -> Option<Map<String, Value>> {
    let parse = |definition: &Value| {
        let definition = definition.as_object()?;
        Some(parse::app(&parse::app_id(definition).ok()?, definition, &settings(definition)).ok()?.0)
    };
    let (requested, deployed) = (parse(requested)?, parse(deployed)?);
    let is_same_kind = requested.backing_service() == deployed.backing_service()
        && requested.is_replicated() == deployed.is_replicated();
    let kept = Some(requested.with_template_of(&deployed))
        .filter(|kept| is_same_kind && *kept != requested && kept.keeps_containers(&deployed))?;
    let mut definition = render::app_map(&version(kept));
    definition.retain(|name, _| name != "version" && !READ_ONLY_FIELDS.contains(&name.as_str()));
    Some(definition)
}

/// Like [`check`], for a pod.
///
/// # Errors
/// Returns all validation errors.
pub fn check_pod(definition: &Map<String, Value>) -> Result<(v2::Pod, Vec<Warning>), Problems> {
    let (spec, warnings) = parse::pod(&parse::app_id(definition)?, definition, &settings(definition))?;
    Ok((v2::Pod { version: String::new(), ..render::pod(&version(spec)) }, warnings))
}

/// Returns settings that allow whatever `definition` needs.
fn settings(definition: &Map<String, Value>) -> Settings {
    let placement = definition.get("scheduling").and_then(|it| it.get("placement"));
    let named = [
        definition.get("role"),
        definition.get("acceptedResourceRoles"),
        placement.and_then(|it| it.get("acceptedResourceRoles")),
    ];
    let roles = named.into_iter().flatten();
    let roles = roles.flat_map(|it| it.as_array().map_or(std::slice::from_ref(it), Vec::as_slice));
    Settings {
        command_image: "the operator's".to_owned(),
        roles: roles.filter_map(Value::as_str).map(str::to_owned).collect(),
        ..Settings::default()
    }
}

/// Wraps `spec` in a placeholder version.
fn version(spec: AppSpec) -> AppVersion {
    let at = Timestamp::default();
    AppVersion { version: at, run: at, configured: at, scaled: at, spec, patterns: Patterns::default() }
}

/// Returns the JSON Schema of a definition.
pub fn schema() -> Value {
    schemas::app_schema()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn map(value: &Value) -> Map<String, Value> {
        value.as_object().unwrap().clone()
    }

    #[test]
    fn validates_app_without_cluster() {
        let app =
            json!({ "id": "a", "cmd": "sleep 1", "role": "prod", "acceptedResourceRoles": ["prod"], "instnaces": 3 });
        let (read, warnings) = check(&map(&app)).unwrap();
        assert_eq!((&*read.id, read.instances, &*read.role), ("/a", 1, "prod"));
        assert!(warnings.iter().any(|it| it.has_no_effect && it.path == "/instnaces"), "{warnings:?}");
        let again = map(&serde_json::to_value(&read).unwrap());
        assert_eq!(check(&again).unwrap(), (read, vec![]), "the output round-trips");
        let problems = check(&map(&json!({ "id": "/a", "cpus": "1" }))).unwrap_err();
        assert_eq!(problems.details()[0].path, "/cpus");
    }

    #[test]
    fn pod_round_trips() {
        let pod = json!({
            "id": "/a", "role": "prod", "scaling": { "kind": "fixed", "instances": 0 },
            "scheduling": { "placement": { "acceptedResourceRoles": ["prod"] } },
            "containers": [{ "name": "c", "resources": { "cpus": 1, "mem": 32 }, "exec": { "command": { "shell": "x" } } }],
        });
        let (read, _) = check_pod(&map(&pod)).unwrap();
        assert_eq!((&*read.id, read.scaling.instances, &*read.version), ("/a", 0, ""));
        let again = map(&serde_json::to_value(&read).unwrap());
        assert_eq!(check_pod(&again).unwrap().0, read);
        let problems = check_pod(&map(&json!({ "id": "/a", "containers": [], "linuxInfo": { "a": 1 } }))).unwrap_err();
        assert!(problems.details().iter().any(|it| it.path == "/linuxInfo"));
    }
}
