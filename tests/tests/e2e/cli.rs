//! CLI output and exit codes against a real server.

use crate::harness::app::{with, with_image};
use crate::harness::ekiden::{CliOutput, run_cli};
use crate::harness::process::free_ports;
use crate::harness::{Cluster, Dev, Tool, demo_app, eventually, have, seconds, web};
use serde_json::{Value, json};
use std::net::SocketAddr;

#[test]
fn deployment_outcomes_have_distinct_exit_codes() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let write = |name: &str, app: &Value| dev.scratch.write(name, app.to_string()).display().to_string();
    let web_json = write("web.json", &demo_app());

    let deployed = assert_exit(&cluster, 0, &["deploy", &web_json, "--wait", "--timeout", "60s"]);
    assert!(deployed.err.contains("/demo/web") && deployed.err.contains("3/3 healthy"), "{deployed:?}");
    assert!(!deployed.err.contains('\u{1b}'), "no escape sequences without a terminal: {deployed:?}");
    assert_eq!(cluster.tasks("/demo/web").len(), 3);
    let unchanged = assert_exit(&cluster, 0, &["deploy", &web_json, "--wait"]);
    assert!(unchanged.err.contains("unchanged"), "{unchanged:?}");

    let sick = with_image(web("/sick", 1), "ekiden-demo:never-healthy");
    let sick_json = write("sick.json", &sick);
    let timed_out = assert_exit(&cluster, 4, &["deploy", &sick_json, "--wait", "--timeout", "3s"]);
    assert!(timed_out.err.contains("ekiden deployment rollback"), "{timed_out:?}");
    let locked = assert_exit(&cluster, 6, &["app", "scale", "/sick", "2"]);
    assert!(locked.err.contains("locked"), "{locked:?}");
    assert_exit(&cluster, 0, &["app", "remove", "/sick", "--yes", "--wait"]);

    let failing = with(web("/failing", 1), json!({ "args": ["--never-healthy", "--exit-after-ms", "20"] }));
    let failing_json = write("failing.json", &failing);
    let failed = assert_exit(&cluster, 3, &["deploy", &failing_json, "--wait", "--fail-fast", "--timeout", "30s"]);
    assert!(failed.err.contains("exit"), "the output reports how the instance failed: {failed:?}");
    assert_exit(&cluster, 0, &["app", "remove", "/failing", "--yes", "--wait"]);

    let huge = with(web("/huge", 1), json!({ "mem": 100_000_000 }));
    let huge_json = write("huge.json", &huge);
    let unplaced = assert_exit(&cluster, 8, &["deploy", &huge_json, "--wait", "--fail-fast", "--timeout", "30s"]);
    assert!(unplaced.err.contains("mem"), "the output names the missing resource: {unplaced:?}");
    let waits = assert_exit(&cluster, 0, &["queue"]);
    assert!(waits.out.contains("/huge"), "{waits:?}");
    assert_exit(&cluster, 0, &["app", "remove", "/huge", "--yes", "--wait"]);

    assert_exit(&cluster, 64, &["deploy"]);
    assert_exit(&cluster, 64, &["no-such-command"]);
    assert_exit(&cluster, 64, &["app", "scale", "/demo/web", "many"]);
    for (id, place) in [("/bad", "/instances"), ("/Bad", "/id")] {
        let bad_json = write("bad.json", &json!({ "id": id, "instances": -1 }));
        let invalid = assert_exit(&cluster, 65, &["deploy", &bad_json]);
        assert!(invalid.err.contains("bad.json") && invalid.err.contains(place), "{invalid:?}");
    }
    dev.scratch.write("no.json", "{ \"id\": ");
    assert_exit(&cluster, 65, &["deploy", &dev.scratch.path("no.json").display().to_string()]);
    assert_exit(&cluster, 66, &["app", "show", "/nowhere"]);
    assert_exit(&cluster, 66, &["deployment", "rollback", "nothing"]);

    let [port] = free_ports();
    let closed = Cluster { http: SocketAddr::from(([127, 0, 0, 1], port)) };
    let unreachable = assert_exit(&closed, 69, &["app", "list"]);
    assert!(unreachable.err.contains(&closed.http.to_string()), "{unreachable:?}");
}

/// Updates a healthy app to a version that exits right away, and to one that never becomes healthy.
#[test]
fn failed_deployment_prints_diagnostics() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let write = |name: &str, app: &Value| dev.scratch.write(name, app.to_string()).display().to_string();
    cluster.deploy(&web("/web", 1));
    for (fields, rolls_back, code, evidence) in [
        (json!({ "args": ["--never-healthy"] }), "true", 5, "last health check: returned 503 Service Unavailable: "),
        (
            json!({ "args": ["--never-healthy", "--exit-after-ms", "20"] }),
            "true",
            5,
            "exiting after 20ms, as requested\n",
        ),
        (
            json!({ "args": ["--never-healthy", "--exit-after-ms", "20"] }),
            "false",
            3,
            "exiting after 20ms, as requested\n",
        ),
    ] {
        let labels = json!({ "EKIDEN_DEPLOYMENT_DEADLINE": "8", "EKIDEN_DEPLOYMENT_ROLLBACK": rolls_back });
        let app = with(with(web("/web", 1), fields), json!({ "labels": labels }));
        let app = write("web.json", &app);
        let failed = assert_exit(&cluster, code, &["deploy", &app, "--force", "--wait", "--timeout", "60s"]);
        assert!(failed.err.contains(evidence), "{failed:?}");
        assert!(failed.err.contains("last lines of web.") && failed.err.contains("listens on port"), "{failed:?}");
        assert!(failed.err.contains("why: no progress for 8 s; "), "{failed:?}");

        // The API reports the same diagnostics.
        let deployments = cluster.get("/v3/deployments")["deployments"].clone();
        let failed = deployments.as_array().unwrap().iter().rev().find(|it| it["status"] == "failed").unwrap();
        let reported = &failed["evidence"][0];
        assert_eq!((&reported["app"], reported["outOfMemory"].as_bool()), (&json!("/web"), Some(false)), "{reported}");
        assert!(
            reported["lines"].as_array().unwrap().iter().any(|it| it["text"].as_str().unwrap().contains("listens"))
        );
    }
}

#[test]
fn show_commands_print_table_and_json() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let tasks = cluster.deploy(&web("/demo/web", 1));
    let task = tasks[0].id.as_str();
    let reported = assert_exit(&cluster, 0, &["events"]);
    assert!(reported.out.contains("app-created") && reported.out.contains("deployment-ended"), "{reported:?}");
    for (args, expect) in [
        (&["app", "list"][..], "/demo/web"),
        (&["app", "show", "/demo/web"], "ekiden-demo:1"),
        (&["app", "versions", "demo/web"], tasks[0].version.get(..10).expect("a date")),
        (&["task", "list"], task.rsplit('-').next().expect("an id")),
        (&["task", "list", "-o", "wide"], task),
        (&["node", "list"], "ready"),
        (&["deployment", "list", "--all"], "/demo/web"),
        (&["queue"], ""),
        (&["version"], "ekiden"),
    ] {
        let table = assert_exit(&cluster, 0, args);
        assert!(table.out.contains(expect), "{args:?}: {table:?}");
        if args.contains(&"wide") {
            continue;
        }
        let as_json = assert_exit(&cluster, 0, &[args, &["-o", "json"]].concat());
        let parsed = serde_json::from_str::<Value>(&as_json.out);
        assert!(parsed.is_ok_and(|it| !it.is_null()), "{args:?}: {as_json:?}");
    }

    let scaled = assert_exit(&cluster, 0, &["app", "scale", "demo/web", "2", "--wait", "-o", "json"]);
    let result: Value = serde_json::from_str(&scaled.out).expect("JSON");
    assert_eq!((&result["result"], &result["exitCode"]), (&json!("succeeded"), &json!(0)), "{scaled:?}");
    assert_eq!(cluster.tasks("/demo/web").len(), 2);

    assert_exit(&cluster, 0, &["task", "kill", task]);
    eventually("the task is replaced", seconds(30), || {
        let now = cluster.tasks("/demo/web");
        if now.len() == 2 && now.iter().all(|it| it.id != task) { Ok(()) } else { Err(format!("{now:?}")) }
    });
    assert_exit(&cluster, 0, &["app", "restart", "/demo/web", "--wait"]);
    assert_exit(&cluster, 0, &["app", "update", "/demo/web", "env.GREETING=again", "--wait"]);
    assert_eq!(cluster.app("/demo/web")["env"]["GREETING"], "again");

    for shell in ["bash", "zsh", "fish"] {
        let script = assert_exit(&cluster, 0, &["completions", shell]);
        assert!(script.out.contains("ekiden") && script.out.contains("COMPLETE"), "{shell}: {script:?}");
    }
    for role in ["dev", "server", "agent"] {
        let help = assert_exit(&cluster, 0, &[role, "--help"]);
        assert!(help.out.contains("Usage"), "{help:?}");
    }
}

#[track_caller]
fn assert_exit(cluster: &Cluster, code: i32, args: &[&str]) -> CliOutput {
    let output = run_cli(cluster, args);
    assert_eq!(output.code, code, "ekiden {}\n{}{}", args.join(" "), output.out, output.err);
    output
}
