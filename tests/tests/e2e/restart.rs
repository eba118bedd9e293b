//! Control plane restarts: containers keep running and acknowledged writes survive.

use crate::harness::app::with;
use crate::harness::{Dev, Tool, docker, eventually, have, seconds, web};
use serde_json::json;

#[test]
fn sigkill_keeps_containers_and_acknowledged_writes() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let before = cluster.deploy(&web("/web", 3));
    let containers = docker::running(dev.id());
    assert_eq!(containers.len(), 3);

    cluster.post("/v2/apps", &web("/late", 1));
    dev.kill_hard();
    assert!(contains(&docker::running(dev.id()), &containers), "containers outlive the control plane");

    dev.restart();
    assert_eq!(cluster.app("/late")["id"], "/late", "the acknowledged write survives");
    cluster.settled("/late", 1);
    assert_eq!(cluster.settled("/web", 3), before, "the same tasks");
    let after = docker::running(dev.id());
    assert_eq!(after.len(), 4);
    assert!(contains(&after, &containers), "the same containers with the same start times: {containers:?} {after:?}");
}

#[test]
fn replaces_container_that_died_during_outage() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let before = cluster.deploy(&web("/web", 2));
    dev.kill_hard();
    docker::kill(before[0].instance());
    dev.restart();
    eventually("the killed instance is replaced", seconds(30), || {
        let tasks = cluster.tasks("/web");
        let is_gone = tasks.iter().all(|it| it.id != before[0].id);
        if is_gone && tasks.len() == 2 { Ok(()) } else { Err(format!("{tasks:?}")) }
    });
    let after = cluster.settled("/web", 2);
    assert!(after.iter().any(|it| it.id == before[1].id), "the other instance is untouched");
}

#[test]
fn sigterm_exits_0_and_leaves_containers_running() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let tasks = cluster.deploy(&web("/web", 1));
    let containers = docker::running(dev.id());
    let status = dev.terminate();
    assert_eq!(status.code(), Some(0), "{status}");
    assert_eq!(docker::running(dev.id()), containers);
    dev.restart();
    assert_eq!(cluster.settled("/web", 1), tasks);
}

#[test]
fn rejects_second_process_on_data_dir() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let (status, output) = dev.start_second();
    assert!(!status.success(), "{status}: {output}");
    let dir = dev.scratch.path("data").display().to_string();
    assert!(
        output.contains(&dir) && output.contains("another process"),
        "the error names the directory and the cause: {output}"
    );
    let app = with(web("/web", 0), json!({ "healthChecks": null }));
    dev.cluster().post("/v2/apps", &app);
}

fn contains<K: Ord, V: PartialEq>(
    all: &std::collections::BTreeMap<K, V>,
    part: &std::collections::BTreeMap<K, V>,
) -> bool {
    part.iter().all(|(key, value)| all.get(key) == Some(value))
}
