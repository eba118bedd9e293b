//! Deploying from CI with only `curl`: two requests return the deployment's result and its cause.

use crate::harness::app::with;
use crate::harness::cluster::{Cluster, text};
use crate::harness::ekiden::run_cli;
use crate::harness::process::stdout_of;
use crate::harness::world::World;
use crate::harness::{Dev, Tool, eventually, have, seconds, web};
use serde_json::{Value, json};
use std::thread;

const APP: &str = "/pay/api";

/// Runs `curl` against the cluster and parses its output.
#[track_caller]
fn curl(cluster: &Cluster, path: &str, args: &[&str]) -> Value {
    let url = format!("http://{}{path}", cluster.http);
    let output = stdout_of("curl", &[&["-sS", "--max-time", "120", &url], args].concat());
    serde_json::from_str(&output).unwrap_or_else(|error| panic!("{error}: {output}"))
}

#[track_caller]
fn post_deploy(cluster: &Cluster, key: &str, body: &Value) -> Value {
    let (body, key) = (body.to_string(), format!("Idempotency-Key: {key}"));
    curl(cluster, "/v3/deploy", &["-H", "Content-Type: application/json", "-H", &key, "-d", &body])
}

fn lines(evidence: &Value) -> Vec<String> {
    let all = evidence["lines"].as_array().into_iter().flatten();
    all.map(|it| text(&it["text"]).to_owned()).collect()
}

/// An update whose instances exit right after starting.
fn dying() -> Value {
    json!({ "id": APP, "set": { "args": ["--never-healthy", "--exit-after-ms", "50"] } })
}

#[test]
fn curl_deploy_reports_result_and_logs_across_failover() {
    if !have(&[Tool::Docker, Tool::Curl]) {
        return;
    }
    let mut world = World::<3>::start();
    world.agent("node-1", "node-1", "");
    world.wait_for_nodes(1);
    let leader = world.leader();
    let [one, other] = [1, 2].map(|it| world.servers[(leader + it) % 3].cluster);
    one.deploy(&web(APP, 1));

    let body = json!({ "apps": [dying()], "deadline": "8s", "git": { "sha": "4be1a0" }, "ci": { "build": 8812 } });
    let started = post_deploy(&one, "ci-8812", &body);
    let id = text(&started["id"]).to_owned();
    let waits = {
        let id = id.clone();
        thread::spawn(move || curl(&other, &format!("/v3/deployments/{id}?wait=2m"), &[]))
    };
    // Kill the leader that accepted the request, and retry as a CI job would.
    world.servers[leader].process.kill_hard();
    let again = eventually("a new leader is elected", seconds(20), || {
        let again = post_deploy(&one, "ci-8812", &body);
        if again["id"].is_string() { Ok(again) } else { Err(again) }
    });
    assert_eq!(again["id"], json!(id), "the retry does not deploy again");

    let ended = waits.join().expect("the waiting request completes");
    assert_eq!((&ended["status"], &ended["exitCode"]), (&json!("failed"), &json!(3)), "{ended}");
    assert!(lines(&ended["evidence"][0]).iter().any(|it| it.contains("exiting after 50ms")), "{ended}");
    let versions = curl(&other, &format!("/v3/apps{APP}/versions"), &[]);
    let newest = &versions["versions"][0];
    assert_eq!((&newest["status"], &newest["git"]["sha"]), (&json!("failed"), &json!("4be1a0")), "{versions}");
    assert_eq!(one.tasks(APP).iter().filter(|it| it.healthy).count(), 1, "the healthy version keeps running");
}

#[test]
fn cli_and_curl_report_the_same_result() {
    if !have(&[Tool::Docker, Tool::Curl]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let good = web(APP, 1);
    cluster.deploy(&good);
    let bad = with(good, json!({ "args": ["--never-healthy", "--exit-after-ms", "50"] }));
    let file = dev.scratch.write("api.json", bad.to_string()).display().to_string();
    for (rollback, code) in [(&["--rollback"][..], 5), (&[], 3)] {
        let args = [&["deploy", &file, "--deadline", "4s", "--wait", "--timeout", "60s"], rollback].concat();
        let output = run_cli(&cluster, &args);
        assert_eq!(output.code, code, "{output:?}");
        let newest = curl(&cluster, "/v3/deployments", &[])["deployments"].clone();
        let failed = newest.as_array().unwrap().iter().rev().find(|it| it["status"] == "failed").unwrap().clone();
        let reported = curl(&cluster, &format!("/v3/deployments/{}?wait=10s", text(&failed["id"])), &[]);
        assert_eq!(reported["exitCode"], code, "{reported}");
        let lines = lines(&reported["evidence"][0]);
        assert!(lines.iter().any(|it| it.contains("exiting after 50ms")), "{reported}");
        for line in lines {
            assert!(output.err.contains(&line), "{line:?} is not in {output:?}");
        }
        if code == 5 {
            cluster.settled(APP, 1);
        }
    }
}

#[test]
fn paused_deployment_stops_and_resumes() {
    if !have(&[Tool::Docker, Tool::Curl]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let upgrade = json!({ "upgradeStrategy": { "minimumHealthCapacity": 1, "maximumOverCapacity": 0 } });
    let old = cluster.deploy(&with(web(APP, 3), upgrade));
    let started = post_deploy(&cluster, "pause", &json!({ "apps": [{ "id": APP, "image": "ekiden-demo:2" }] }));
    let id = text(&started["id"]).to_owned();
    let paused = run_cli(&cluster, &["deployment", "pause", &id]);
    assert_eq!(paused.code, 0, "{paused:?}");
    // Launches in flight complete, but no new ones start.
    let there = eventually("the instances stop changing", seconds(20), || {
        let before = cluster.tasks(APP);
        thread::sleep(seconds(2));
        let after = cluster.tasks(APP);
        if before == after { Ok(after) } else { Err(format!("{before:?} {after:?}")) }
    });
    assert!(old.iter().filter(|it| there.iter().any(|there| there.id == it.id)).count() >= 2, "{there:?}");
    let follows = {
        let (url, id) = (format!("http://{}/v3/deployments/{id}/events", cluster.http), id.clone());
        thread::spawn(move || {
            (id, stdout_of("curl", &["-sSN", "--max-time", "90", "-H", "Accept: text/event-stream", &url]))
        })
    };
    assert_eq!(run_cli(&cluster, &["deployment", "resume", &id]).code, 0);
    let (id, reported) = follows.join().expect("the stream ends with the result");
    for event in [
        "event: deployment-started",
        "event: deployment-paused",
        "event: deployment-continued",
        "event: deployment-settled",
        "event: result",
    ] {
        assert!(reported.contains(event), "{event}: {reported}");
    }
    assert!(
        reported.trim_end().lines().last().is_some_and(|it| it.contains(&id) && it.contains("succeeded")),
        "{reported}"
    );
}
