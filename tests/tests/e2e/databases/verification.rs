//! Backups are verified by a restore into a temporary instance.

use super::project::{Project, image_id};
use crate::harness::cluster::text;
use crate::harness::ekiden::run_cli;
use crate::harness::process::stdout_of;
use crate::harness::{eventually, seconds};
use serde_json::Value;
use std::fs;

/// The dump omits roles. The restore hangs if the dump has the table `wait`.
const DATABASE: &str = r#"
project: shop
apps:
  db:
    image: IMAGE
    cpus: 0.1
    mem: 256MiB
    ports: { sql: { port: 5432, host: false } }
    secrets: { password: { source: /shop/password } }
    env: { POSTGRES_USER: app, POSTGRES_DB: shop, POSTGRES_PASSWORD: { secret: password }, PGUSER: app, PGDATABASE: shop }
    volumes: { data: { path: /var/lib/postgresql/data, size: 100MiB } }
    health: { command: pg_isready -q -h 127.0.0.1, interval: 1s, delay: 1s, max_failures: 0 }
    backup: { schedule: "*/5 * * * * *", keep: 1 }
    data:
      dump: pg_dump --format custom
      restore: >-
        until pg_isready -q -h 127.0.0.1; do sleep 0.2; done;
        pg_restore --single-transaction --dbname shop || exit;
        if psql -c 'TABLE wait'; then sleep 3600; fi
"#;

/// An app that is healthy only while its volume has the file `index`.
const FILES: &str = r"
project: shop
apps:
  files:
    image: IMAGE
    cpus: 0.1
    mem: MEMORY
    run: exec python3 -m http.server --directory /data 8000
    taskKillGracePeriodSeconds: 0
    ports: { http: 8000 }
    volumes: { data: { path: /data, size: 16MiB } }
    health: { http: /index, interval: 1s, grace: 10s, max_failures: 0 }
";

fn sql(project: &Project, statement: &str) -> String {
    project.exits(0, &["exec", "/shop/db", "--", "psql", "-At", "-c", statement]).out.trim().to_owned()
}

fn wait_for_verification(project: &Project, status: &str) -> Value {
    eventually(&format!("the verification is {status}"), seconds(240), || {
        let verification = project.dev.cluster().get("/v3/backups")["backups"][0]["verification"].clone();
        if verification["status"] == status { Ok(verification) } else { Err(verification) }
    })
}

fn temporary_containers(project: &Project) -> String {
    let cluster = format!("label=ekiden.cluster={}", project.dev.id());
    stdout_of("docker", &["ps", "-aq", "--filter", &cluster, "--filter", "label=ekiden.offline"]).trim().to_owned()
}

/// Waits until only the one volume of the app is left.
fn wait_for_cleanup(project: &Project) {
    eventually("the temporary instance is removed", seconds(60), || {
        let volumes = fs::read_dir(project.dev.scratch.path("data/agent/volumes")).expect("the volumes").count();
        let containers = temporary_containers(project);
        if volumes == 1 && containers.is_empty() { Ok(()) } else { Err(format!("{volumes} volumes; {containers}")) }
    });
}

#[test]
fn a_dump_that_cannot_be_restored_is_reported_and_the_verified_one_stays() {
    let Some(mut project) = Project::start() else { return };
    project.set_secret("/shop/password");
    project.deploy(0, &DATABASE.replace("IMAGE", &image_id("ekiden-test-postgres:1")));
    let passed = wait_for_verification(&project, "passed")["last"].clone();
    assert!(passed["durationMs"].as_u64() > Some(0), "{passed}");
    wait_for_cleanup(&project);

    // A crash leaves the container and its volume behind.
    sql(&project, "CREATE TABLE wait ()");
    let snapshot = eventually("no backup is in the way", seconds(60), || {
        let taken = run_cli(&project.dev.cluster(), &["data", "snapshot", "/shop/db", "--name", "/shop/slow"]);
        if taken.code == 0 { Ok(taken.out.trim().to_owned()) } else { Err(taken.err) }
    });
    project.run(&format!("data verify {snapshot} --detach"));
    let container = eventually("the container runs", seconds(120), || {
        Some(temporary_containers(&project)).filter(|it| !it.is_empty()).ok_or("there is none")
    });
    assert_eq!(stdout_of("docker", &["inspect", "-f", "{{.HostConfig.NetworkMode}}", &container]).trim(), "none");
    project.dev.kill_hard();
    project.dev.restart();
    wait_for_cleanup(&project);
    assert_eq!(wait_for_verification(&project, "passed")["last"], passed);
    // The leader keeps its claim for as long as the request could still be on its way.
    eventually("the interrupted verification ends", seconds(60), || {
        let active = project.run("operation list");
        if active.contains("verification") { Err(active) } else { Ok(()) }
    });

    sql(&project, "DROP TABLE wait; CREATE ROLE tenant; CREATE TABLE docs (); CREATE POLICY own ON docs TO tenant");
    let mut backups = std::collections::BTreeSet::new();
    let unrestorable = eventually("a backup has the policy", seconds(120), || {
        let last = project.dev.cluster().get("/v3/backups")["backups"][0]["last"].as_str().map(str::to_owned);
        backups.extend(last);
        backups.last().filter(|_| backups.len() > 2).cloned().ok_or("too few backups")
    });
    let failed = project.exits(3, &["data", "verify", &unrestorable]);
    assert!(failed.err.contains(r#"role "tenant" does not exist"#), "{failed:?}");
    wait_for_verification(&project, "failed");
    assert!(project.run("status").contains("backup failed verification"));
    assert!(project.exits(1, &["cluster", "doctor"]).out.contains("backup failed verification"));
    let list = project.run("data list /shop/db");
    assert!(list.lines().any(|it| it.contains(text(&passed["snapshot"])) && it.contains("passed in")), "{list}");
    assert_eq!(sql(&project, "SELECT count(*) FROM pg_policies"), "1");
    wait_for_cleanup(&project);
}

#[test]
fn a_volume_snapshot_must_pass_the_health_check_and_must_fit() {
    if !test_skip::has_root_for("restoring a volume") {
        return;
    }
    let Some(project) = Project::start() else { return };
    let file = |memory: &str| FILES.replace("IMAGE", &image_id("ekiden-test-python:1")).replace("MEMORY", memory);
    project.dev.scratch.write("ekiden.yaml", file("64MiB"));
    project.run("deploy");
    eventually("the app runs", seconds(120), || {
        let touched = run_cli(&project.dev.cluster(), &["exec", "/shop/files", "--", "true"]);
        if touched.code == 0 { Ok(()) } else { Err(touched.err) }
    });
    assert!(run_cli(&project.dev.cluster(), &["cluster", "doctor"]).out.contains("/shop/files has data and no backup"));
    project.run("data snapshot /shop/files");
    assert!(project.exits(3, &["data", "verify", "/shop/files"]).err.contains("GET /index returned 404"));
    project.shell("/shop/files", "touch /data/index");
    project.run("data snapshot /shop/files");
    assert!(project.exits(0, &["data", "verify", "/shop/files"]).err.contains("passed verification"));
    wait_for_cleanup(&project);

    let node = project.dev.cluster().get("/v3/nodes")["nodes"][0].clone();
    let memory = node["capacity"]["mem"].as_f64().expect("the node's memory") * 0.6;
    project.deploy(0, &file(&format!("{memory:.0}MiB")));
    assert!(project.exits(6, &["data", "verify", "/shop/files"]).err.contains("does not fit"));
}
