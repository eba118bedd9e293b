//! Marathon fields that Ekiden does not support. Empty values are accepted and anything else is rejected, so nothing is
//! silently dropped.

use super::Problems;
use super::read::Object;
use model::Resources;
use serde_json::Value;

/// All app fields of Marathon 1.11 and earlier, in both formats, and `files`.
pub const KNOWN: &[&str] = &[
    "id",
    "acceptedResourceRoles",
    "args",
    "backoffFactor",
    "backoffSeconds",
    "check",
    "cmd",
    "constraints",
    "container",
    "cpus",
    "dependencies",
    "disk",
    "env",
    "executor",
    "executorResources",
    "fetch",
    "files",
    "gpus",
    "healthChecks",
    "instances",
    "ipAddress",
    "killSelection",
    "labels",
    "maxLaunchDelaySeconds",
    "mem",
    "networks",
    "portDefinitions",
    "ports",
    "readinessChecks",
    "requirePorts",
    "residency",
    "resourceLimits",
    "role",
    "secrets",
    "storeUrls",
    "taskKillGracePeriodSeconds",
    "tty",
    "unreachableStrategy",
    "upgradeStrategy",
    "uris",
    "user",
    "version",
    "versionInfo",
    // Read-only fields, ignored so that a `GET` response can be sent back.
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
];

/// Unsupported app fields, with the reason and an alternative.
const APP_FIELDS: &[(&str, &str)] = &[
    ("storeUrls", "there is no artifact store: list the URLs in 'fetch'"),
    ("check", "its result would have no effect: use 'healthChecks'"),
    ("executor", "there are no executors: leave it empty, since every app runs in a Docker container"),
    ("executorResources", "there are no executors: add the resources to 'cpus', 'mem' and 'disk'"),
    ("gpus", "GPUs are not scheduled: use a constraint on node attributes to place the app on nodes with one"),
];

/// Unsupported `container.docker` fields, with an alternative.
const DOCKER_FIELDS: &[(&str, &str)] =
    &[("credential", "use 'pullConfig', or a secret named 'docker-config' for all apps in a group")];

/// Rejects unsupported app fields.
pub(super) fn check(problems: &mut Problems, app: &Object) {
    check_all(problems, app, APP_FIELDS);
}

/// Rejects unsupported `linuxInfo` settings.
pub(super) fn check_container(problems: &mut Problems, container: &Object) {
    let Some(info) = container.object(problems, "linuxInfo") else { return };
    info.check_known(problems, &["seccomp", "ipcInfo"]);
    if let Some(seccomp) = info.object(problems, "seccomp") {
        seccomp.check_known(problems, &["profileName", "unconfined"]);
        if seccomp.boolean(problems, "unconfined") == Some(true) || seccomp.get("profileName").is_some() {
            problems.invalid(seccomp.path(), "containers use Docker's default seccomp profile: omit it");
        }
    }
    if let Some(ipc) = info.object(problems, "ipcInfo") {
        ipc.check_known(problems, &["mode", "shmSize"]);
        if ipc.one_of(problems, "mode", &["PRIVATE", "SHARE_PARENT"]) == Some("SHARE_PARENT") {
            problems.invalid(&ipc.at("mode"), "every container has its own IPC namespace: omit it");
        }
        if ipc.get("shmSize").is_some() {
            problems.invalid(&ipc.at("shmSize"), "use the Docker parameter 'shm-size'");
        }
    }
}

/// Rejects unsupported `container.docker` fields.
pub(super) fn check_docker(problems: &mut Problems, docker: &Object) {
    check_all(problems, docker, DOCKER_FIELDS);
}

/// Returns whether `resourceLimits` removes the memory limit. Rejects a CPU limit, and a memory limit other than `mem`.
pub(super) fn read_limits(problems: &mut Problems, app: &Object, resources: &Resources) -> bool {
    let Some(limits) = app.object(problems, "resourceLimits") else { return false };
    limits.check_known(problems, &["cpus", "mem"]);
    let is_unlimited = |it: &Value| it.as_str().is_some_and(|it| it.eq_ignore_ascii_case("unlimited"));
    if limits.get("cpus").is_some_and(|it| !is_unlimited(it)) {
        let error = "CPUs are shared by weight and have no limit: omit it, or use \"unlimited\"";
        problems.invalid(&limits.at("cpus"), error);
    }
    let mib = resources.memory_bytes as f64 / 1_048_576.0;
    let is_asked_for = |it: &Value| it.as_f64().is_some_and(|it| (it - mib).abs() < 1e-6);
    if limits.get("mem").is_some_and(|it| !is_asked_for(it) && !is_unlimited(it)) {
        problems.invalid(
            &limits.at("mem"),
            "the memory limit must equal the app's 'mem' or be \"unlimited\": remove this field and set 'mem' instead",
        );
    }
    limits.get("mem").is_some_and(is_unlimited)
}

pub(super) fn check_all(problems: &mut Problems, object: &Object, refused: &[(&str, &str)]) {
    for (name, instead) in refused {
        if object.get(name).is_some_and(|it| !is_neutral(name, it)) {
            problems.invalid(&object.at(name), format!("'{name}' is not supported: {instead}"));
        }
    }
}

/// Returns whether a value is empty or a default. `//cmd` is Marathon's default command executor.
fn is_neutral(name: &str, value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Bool(true) => false,
        Value::Number(number) => number.as_f64() == Some(0.0),
        Value::String(text) => text.is_empty() || (name == "executor" && text == "//cmd"),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
    }
}
