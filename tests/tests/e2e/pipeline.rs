//! The delivery pipeline, from a pull request to production, including the rollback of a bad release.

use crate::harness::app::with;
use crate::harness::ekiden::{CliOutput, run_cli_in};
use crate::harness::wait::print_measurement;
use crate::harness::{Consul, Dev, Tool, docker, have, http, web};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Instant;

/// A project with two services and a database that seeds itself.
fn shop() -> Value {
    let quick = json!({ "EKIDEN_MIN_LIVE": "0" });
    let db = json!({
        "image": "ekiden-demo-shell:1",
        "run": "test -e /data/rows || echo first > /data/rows; while true; do sleep 1; done",
        "cpus": 0.1, "mem": "32MiB", "labels": quick,
        "volumes": { "data": { "path": "/data", "size": "16MiB" } },
        "health": { "command": "test -e /data/rows", "every": "1s", "grace": "30s" },
    });
    let worker = with(web("worker", 1), json!({ "id": null, "labels": quick }));
    let api =
        json!({ "id": null, "labels": quick, "dependencies": ["db"], "env": { "WORKER": "${service.worker.host}" } });
    json!({
        "project": "staging/shop",
        "apps": { "api": with(web("api", 1), api), "worker": worker, "db": db },
        "environments": { "staging": {}, "production": { "project": "production/shop" } },
    })
}

fn git(dir: &Path, args: &[&str]) {
    let who = ["-c", "user.name=Ada", "-c", "user.email=ada@example.com", "-c", "init.defaultBranch=main"];
    let done = std::process::Command::new("git").arg("-C").arg(dir).args(who).args(args).output().expect("run git");
    assert!(done.status.success(), "{args:?}: {done:?}");
}

#[test]
fn change_reaches_production_and_bad_release_rolls_back() {
    if !have(&[Tool::Docker, Tool::Consul]) {
        return;
    }
    docker::image_with_shell();
    let consul = Consul::start();
    let dev = Dev::start(&["--consul", &consul.url(), "--deployment-pin"]);
    let cluster = dev.cluster();
    let dir = tempfile::tempdir().expect("create temp dir");
    let dir = dir.path();
    fs::write(dir.join("ekiden.json"), shop().to_string()).expect("write app file");
    git(dir, &["init", "--quiet"]);
    git(dir, &["add", "."]);
    git(dir, &["commit", "--quiet", "--message", "feat: a shop"]);

    let does = |code: i32, args: &[&str]| -> CliOutput {
        let done = run_cli_in(&cluster, dir, args);
        assert_eq!(done.code, code, "{args:?}: {done:?}");
        done
    };
    let serves = |app: &str, version: &str| {
        let task = &cluster.settled(app, 1)[0];
        let response = http::get(task.address(), "/env").expect("the instance responds").json();
        assert_eq!(response["VERSION"], version, "{app}");
        response
    };
    let mut began = Instant::now();
    let mut stage = |name: &str| {
        print_measurement(&format!("pipeline, {name}"), format!("{:.1} s", began.elapsed().as_secs_f64()));
        began = Instant::now();
    };
    does(0, &["deploy", "--env", "staging", "--wait"]);
    serves("/staging/shop/api", "1");
    let running = || docker::running(dev.id()).into_keys().collect::<BTreeSet<String>>();
    let before = running();
    stage("initial staging deploy");

    // A pull request changes the API and gets its own database.
    does(0, &["exec", "/staging/shop/db", "--", "sh", "-c", "echo real > /data/rows"]);
    does(0, &["data", "snapshot", "/staging/shop/db", "--name", "shop-db"]);
    let sets = ["--set", "api=ekiden-demo:2", "--data", "db=/shop-db"];
    let up = ["preview", "up", "--pr", "7", "--base", "/staging/shop", "--wait"];
    does(0, &[&up[..], &sets].concat());
    stage("a preview with staging's data");

    let env = serves("/previews/pr-7/api", "2");
    assert!(env["WORKER"].as_str().is_some_and(|it| it.contains("staging")), "the worker is staging's: {env}");
    let rows = does(0, &["exec", "/previews/pr-7/db", "--", "cat", "/data/rows"]);
    assert_eq!(rows.out.trim(), "real");
    does(0, &["preview", "suspend", "7", "--wait"]);
    assert_eq!(running(), before, "a suspended preview runs nothing");
    does(0, &["preview", "resume", "7", "--wait"]);
    serves("/previews/pr-7/api", "2");
    stage("preview tests");

    // Run the performance gate. Both builds are identical.
    let build = "i=0; while [ $i -lt 20000 ]; do i=$((i+1)); done";
    does(0, &["perf", "compare", "--max-blocks", "5", "--fail", "50%", "--app", "staging/shop/api", build, build]);
    let kept = cluster.get("/v3/perf?app=/staging/shop/api");
    assert_eq!(kept["reports"][0]["metrics"][0]["name"], "wall-time", "{kept}");
    stage("the performance gate");

    git(dir, &["commit", "--quiet", "--allow-empty", "--message", "feat(api): version 2"]);
    let release = does(0, &["release", "create", "--image", "api=ekiden-demo:2"]).out.trim().to_owned();
    assert_eq!(release, "0.1.0");
    stage("merged and released");

    // Lock staging for the release test. Other users see the reason.
    does(0, &["lock", "/staging", "--reason", "release test", "--ttl", "10m", "--as", "ci"]);
    let refused = does(6, &["promote", &release, "--to", "staging", "--as", "ben"]);
    assert!(refused.err.contains("release test"), "{refused:?}");
    does(0, &["promote", &release, "--to", "staging", "--wait", "--as", "ci"]);
    serves("/staging/shop/api", "2");
    does(0, &["unlock", "/staging", "--as", "ci"]);
    stage("staging, under a lock");

    does(0, &["promote", &release, "--to", "production", "--wait"]);
    serves("/production/shop/api", "2");
    stage("production");

    // The next release never becomes healthy. It is rolled back, and the old version is pinned.
    git(dir, &["commit", "--quiet", "--allow-empty", "--message", "fix: nothing"]);
    let bad = does(0, &["release", "create", "--image", "api=ekiden-demo:never-healthy"]).out.trim().to_owned();
    assert_eq!(bad, "0.1.1");
    does(5, &["promote", &bad, "--to", "production", "--wait", "--rollback", "--deadline", "10s"]);
    serves("/production/shop/api", "2");
    let pinned = does(6, &["promote", &bad, "--to", "production"]);
    assert!(pinned.err.contains("pin"), "{pinned:?}");
    stage("bad release rolled back and pinned");

    does(0, &["preview", "down", "7", "--wait"]);
    assert_eq!(cluster.get("/v3/environments"), json!({ "environments": [] }));
    stage("preview removed");
    let flow = cluster.get("/v3/flow?to=production");
    assert_eq!(
        (&flow["releases"][0]["release"], &flow["failed"]),
        (&json!("/staging/shop/0.1.0"), &json!(1)),
        "{flow}"
    );
}
