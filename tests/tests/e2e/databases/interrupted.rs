//! A restore that is interrupted by a crash of the agent never replaces the app's data.

use super::project::{Project, image_id};
use crate::harness::{eventually, seconds};
use std::fs;

/// The restore command hangs after its first step. Without a health check, a running container counts as ready.
const FILE: &str = "
apps:
  db:
    image: IMAGE
    run: exec sleep 600
    taskKillGracePeriodSeconds: 1
    volumes: { data: { path: /data, size: 10MiB } }
    data: { dump: cat /data/rows, restore: touch /data/partial; sleep 600 }
";

#[test]
fn a_restore_interrupted_by_an_agent_crash_keeps_the_old_data() {
    let Some(mut project) = Project::start() else { return };
    project.deploy(0, &FILE.replace("IMAGE", &image_id("ekiden-test-python:1")));
    project.shell("/db", "echo precious >/data/rows");
    project.run("data snapshot /db");
    project.run("data import /db /db --yes --detach");
    eventually("the restore command has started", seconds(60), || {
        let mut volumes = fs::read_dir(project.dev.scratch.path("data/agent/volumes")).expect("volumes").flatten();
        volumes.any(|it| it.path().join("data/partial").exists()).then_some(()).ok_or("no partial data")
    });

    project.dev.kill_hard();
    project.dev.restart();
    let cluster = project.dev.cluster();
    eventually("the import fails and the app runs again", seconds(60), || {
        let import = cluster.get("/v3/imports/db");
        assert_ne!(import["status"], "succeeded");
        if import["status"] == "failed" && cluster.tasks("/db").len() == 1 { Ok(()) } else { Err(import) }
    });
    assert_eq!(project.shell("/db", "cat /data/*"), "precious");
}
