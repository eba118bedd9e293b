//! Definitions without a cluster: for programs that check and convert what users write, by the rules by which a member
//! reads it.

use crate::from_wire::{self, Problems, Warning};
use crate::schemas;
use crate::{to_wire, v2};
use cluster::{AppSpec, AppVersion, Settings, Timestamp};
use model::pattern::Patterns;
use serde_json::{Map, Value};

pub use crate::from_wire::{KNOWN as FIELDS, nearest};
pub use cluster::{APP_ONLY_PARAMETERS, ReleaseCommand};

/// What `GET` prints beside a definition, and says nothing about how an app shall be.
pub const BESIDE: &[&str] = &[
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

/// Reads a definition with its id, and returns it as `GET` would print it, every default filled in; without a version.
///
/// What depends on the operator's settings is taken to be allowed: a role that is named, a command without an image.
///
/// # Errors
/// Everything that is wrong with it.
pub fn check(definition: &Map<String, Value>) -> Result<(v2::App, Vec<Warning>), Problems> {
    let (spec, warnings) = from_wire::app(&from_wire::app_id(definition)?, definition, &settings(definition))?;
    Ok((v2::App { version: String::new(), version_info: None, ..to_wire::app(&version(spec)) }, warnings))
}

/// The same of a pod.
///
/// # Errors
/// Everything that is wrong with it.
pub fn check_pod(definition: &Map<String, Value>) -> Result<(v2::Pod, Vec<Warning>), Problems> {
    let (spec, warnings) = from_wire::pod(&from_wire::app_id(definition)?, definition, &settings(definition))?;
    Ok((v2::Pod { version: String::new(), ..to_wire::pod(&version(spec)) }, warnings))
}

/// Settings that allow what a definition asks of them.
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

/// A version of it that nobody has made.
fn version(spec: AppSpec) -> AppVersion {
    let at = Timestamp::default();
    AppVersion { version: at, run: at, configured: at, scaled: at, spec, patterns: Patterns::default() }
}

/// The JSON Schema of a definition.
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
    fn a_definition_is_read_without_a_cluster() {
        let app =
            json!({ "id": "a", "cmd": "sleep 1", "role": "prod", "acceptedResourceRoles": ["prod"], "instnaces": 3 });
        let (read, warnings) = check(&map(&app)).unwrap();
        assert_eq!((&*read.id, read.instances, &*read.role), ("/a", 1, "prod"));
        assert!(warnings.iter().any(|it| it.is_void && it.path == "/instnaces"), "{warnings:?}");
        let again = map(&serde_json::to_value(&read).unwrap());
        assert_eq!(check(&again).unwrap(), (read, vec![]), "what is printed reads the same");
        let problems = check(&map(&json!({ "id": "/a", "cpus": "1" }))).unwrap_err();
        assert_eq!(problems.details()[0].path, "/cpus");
    }

    #[test]
    fn a_pod_is_read_as_it_is_printed() {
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
