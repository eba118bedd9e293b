//! Inspects the Docker daemon directly, bypassing the agents.

use super::process::{once_per_run, run, stdout_of};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// Builds the demo images once per run: versions 1 and 2, and one that never becomes healthy.
pub(crate) fn images() {
    once_per_run("demo-images", || {
        build(&["ekiden-demo:1"]);
        build(&["ekiden-demo:2"]);
        image_with("FAIL=1", "ekiden-demo:never-healthy");
    });
}

/// Builds a demo image with an extra environment variable.
pub(crate) fn image_with(variable: &str, tag: &str) {
    let plain = stdout_of("docker", &["create", "ekiden-demo:1"]);
    stdout_of("docker", &["commit", "--change", &format!("ENV {variable}"), plain.trim(), tag]);
    stdout_of("docker", &["rm", plain.trim()]);
}

/// Builds the demo image with a shell and returns its tag.
pub(crate) fn image_with_shell() -> &'static str {
    once_per_run("shell-image", || build(&["--shell", "ekiden-demo-shell:1"]));
    "ekiden-demo-shell:1"
}

fn build(args: &[&str]) {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("tests is in the workspace");
    stdout_of(root.join("scripts/demo-image"), args);
}

/// Returns the ids of a cluster's containers, including exited ones.
pub(crate) fn containers(cluster: &str) -> Vec<String> {
    let filter = format!("label=ekiden.cluster={cluster}");
    let ids = stdout_of("docker", &["ps", "--all", "--quiet", "--no-trunc", "--filter", &filter]);
    ids.lines().map(str::to_owned).collect()
}

/// Returns the id and start time of each of a cluster's running containers.
pub(crate) fn running(cluster: &str) -> BTreeMap<String, String> {
    let running = containers(cluster).into_iter().filter_map(|id| {
        let it = inspect(&id)?;
        let state = &it["State"];
        (state["Running"] == true).then(|| (id, state["StartedAt"].as_str().unwrap_or_default().to_owned()))
    });
    running.collect()
}

/// The container id of an app's instance. Any other text, such as a container's id or name, is returned unchanged.
pub(crate) fn container_of(instance: &str) -> String {
    if instance.len() != 36 {
        return instance.to_owned();
    }
    let filter = format!("label=ekiden.instance={instance}");
    let ids = stdout_of("docker", &["ps", "--all", "--quiet", "--filter", &filter]);
    // The oldest comes last. In a pod, it holds the network.
    ids.lines().next_back().unwrap_or(instance).to_owned()
}

/// Inspects a container or an instance's container. Returns `None` if it is gone.
pub(crate) fn inspect(container: &str) -> Option<Value> {
    let output = run("docker", &["inspect", "--type", "container", &container_of(container)]);
    let mut all: Value = serde_json::from_slice(&output.stdout).ok()?;
    all.get_mut(0).map(Value::take)
}

pub(crate) fn kill(container: &str) {
    stdout_of("docker", &["kill", &container_of(container)]);
}

/// Removes all containers and bridges of a cluster whose agents have stopped.
pub(crate) fn remove_all(cluster: &str) {
    let filter = format!("label=ekiden.cluster={cluster}");
    // Docker may still be creating a container that an agent requested just before it stopped.
    let mut empty_looks = 0;
    for _ in 0..20 {
        if empty_looks == 3 {
            break;
        }
        let ids = run("docker", &["ps", "--all", "--quiet", "--filter", &filter]);
        let ids = String::from_utf8_lossy(&ids.stdout).into_owned();
        let ids: Vec<&str> = ids.lines().collect();
        if ids.is_empty() {
            empty_looks += 1;
            std::thread::sleep(Duration::from_millis(100));
        } else {
            empty_looks = 0;
            run("docker", &[&["rm", "--force", "--volumes"], &ids[..]].concat());
        }
    }
    let networks = run("docker", &["network", "ls", "--quiet", "--filter", &filter]).stdout;
    for network in String::from_utf8_lossy(&networks).lines() {
        run("docker", &["network", "rm", network]);
    }
}

/// Returns the expected default log config: the daemon's driver, plus a size limit for `json-file`.
pub(crate) fn default_log_config() -> Value {
    let driver = run("docker", &["info", "--format", "{{.LoggingDriver}}"]).stdout;
    match String::from_utf8_lossy(&driver).trim() {
        "json-file" => json!({ "Type": "json-file", "Config": { "max-file": "3", "max-size": "17066k" } }),
        other => json!({ "Type": other, "Config": {} }),
    }
}
