//! The minimum healthy time: a broken version or health check never replaces working instances.

use crate::harness::app::with;
use crate::harness::cluster::{Cluster, text};
use crate::harness::ekiden::run_cli;
use crate::harness::{Dev, Tool, docker, eventually, have, http, seconds, web};
use serde_json::{Value, json};
use std::time::Instant;

const APP: &str = "/demo/web";

/// The app with a deadline of a few seconds and automatic rollback.
fn with_short_deadline(fields: Value) -> Value {
    let labels = json!({ "EKIDEN_DEPLOYMENT_DEADLINE": "4", "EKIDEN_DEPLOYMENT_ROLLBACK": "true" });
    with(with(web(APP, 2), json!({ "labels": labels, "backoffFactor": 1 })), fields)
}

/// Waits for a deployment to fail and returns the reason. The instances in `before` must keep running throughout.
fn wait_for_failure(cluster: &Cluster, deployment: &str, before: &[String]) -> String {
    let report = eventually("the deployment fails", seconds(60), || {
        let there: Vec<String> = cluster.tasks(APP).into_iter().map(|it| it.id).collect();
        assert!(before.iter().all(|it| there.contains(it)), "{before:?} must keep running, but found {there:?}");
        let report = cluster.get(&format!("/v3/deployments/{deployment}"));
        if report["status"] == "failed" { Ok(report) } else { Err(report) }
    });
    assert!(report["by"].is_string(), "it is rolled back: {report}");
    text(&report["waiting"][0]).to_owned()
}

#[test]
fn short_lived_version_fails_without_replacing_instances() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&["--min-healthy-time", "3s"]);
    let cluster = dev.cluster();
    let before: Vec<String> = cluster.deploy(&web(APP, 2)).into_iter().map(|it| it.id).collect();

    // With or without health checks, the new version runs briefly and exits.
    for fields in [
        json!({ "args": ["--exit-after-ms", "1500"], "healthChecks": null }),
        json!({ "args": ["--exit-after-ms", "1600"] }),
    ] {
        let file = dev.scratch.write("brief.json", with_short_deadline(fields.clone()).to_string());
        let deployed = run_cli(&cluster, &["deploy", &file.display().to_string(), "--wait", "--timeout", "60s"]);
        assert_ne!(deployed.code, 0, "{fields}: {deployed:?}");
        let deployments = cluster.get("/v3/deployments");
        let failed =
            deployments["deployments"].as_array().expect("a list").iter().rev().find(|it| it["status"] == "failed");
        let failed = failed.unwrap_or_else(|| panic!("no deployment failed: {deployments}"));
        let why = wait_for_failure(&cluster, text(&failed["id"]), &before);
        assert!(why.contains("exited with code 1"), "{why}");
        cluster.wait_for_deployments();
        let there: Vec<String> = cluster.settled(APP, 2).into_iter().map(|it| it.id).collect();
        assert_eq!(there, before);
    }
}

#[test]
fn changing_health_checks_never_replaces_instances() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&["--min-healthy-time", "1s"]);
    let cluster = dev.cluster();
    let app = with(web(APP, 2), json!({ "backoffFactor": 1 }));
    let before: Vec<String> = cluster.deploy(&app).into_iter().map(|it| it.id).collect();
    let asking = |path: &str| {
        let mut check = app["healthChecks"][0].clone();
        check["path"] = json!(path);
        check["gracePeriodSeconds"] = json!(0);
        check["intervalSeconds"] = json!(1);
        check["maxConsecutiveFailures"] = json!(1);
        json!({ "healthChecks": [check] })
    };
    let put = cluster.put(APP, &with_short_deadline(asking("/nowhere")));
    let why = wait_for_failure(&cluster, text(&put["deploymentId"]), &before);
    assert!(why.contains("returned 404"), "{why}");
    cluster.wait_for_deployments();
    cluster.put(APP, &with(app.clone(), asking("/")));
    let after: Vec<String> = cluster.settled(APP, 2).into_iter().map(|it| it.id).collect();
    assert_eq!(after, before);
}

#[test]
fn second_kill_skips_grace_period() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let stubborn = json!({ "args": ["--ignore-term"], "taskKillGracePeriodSeconds": 600 });
    let tasks = cluster.deploy(&with(web(APP, 1), stubborn));
    let container = tasks[0].instance().to_owned();
    let kill = || {
        http::send(cluster.http, "DELETE", &format!("/v2/apps{APP}/tasks/{}", tasks[0].id), b"").expect("a response")
    };
    assert_eq!(kill().status, 200);
    eventually("the task is being killed", seconds(10), || {
        let state = cluster.get(&format!("/v2/apps{APP}/tasks"))["tasks"][0]["state"].take();
        if state == "TASK_KILLING" { Ok(()) } else { Err(state) }
    });
    let began = Instant::now();
    kill();
    eventually("the container is gone", seconds(20), || match docker::inspect(&container) {
        Some(it) => Err(it["State"].to_string()),
        None => Ok(()),
    });
    crate::harness::wait::print_measurement(
        "time to force a stop with a 600 s grace period",
        format!("{:?}", began.elapsed()),
    );
}
