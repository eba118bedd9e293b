//! Tests of `ekiden status` and `ekiden open`.

use crate::fake::wire::*;
use crate::fake::{FakeServer, check};
use serde_json::{Value, json};

fn node(name: &str, status: &str) -> Value {
    let amount = json!({ "cpus": 4, "mem": 4096, "disk": 1000 });
    json!({
        "name": name, "address": "10.0.0.1", "status": status, "capacity": amount, "used": amount,
        "ports": { "first": 31000, "last": 32000 }, "usedPorts": 0, "attributes": {}, "versions": {}, "nInstances": 0,
    })
}

fn cluster() -> FakeServer {
    let mut lost = node("vm-2", "lost");
    lost["lostSince"] = json!(V2);
    let mut crash = summary("/demo/crash", "crash-looping", "exit code 1", [1, 0, 0]);
    crash["restarts"] = json!(14);
    let node_lost = problem("node-lost", "vm-2", "vm-2 is lost");
    let mut crashing = problem("app-crash-looping", "/demo/crash", "/demo/crash is crash-looping: exit code 1");
    crashing["since"] = json!(V1);
    FakeServer::new()
        .on("GET /v3/problems?app=/demo", 200, problems(vec![node_lost.clone()]))
        .on("GET /v3/problems", 200, problems(vec![node_lost, crashing]))
        .on("GET /v2/leader", 200, json!({ "leader": "10.0.0.1:8080" }))
        .on("GET /v3/nodes", 200, json!({ "nodes": [node("vm-1", "ready"), lost] }))
        .on(
            "GET /v3/apps",
            200,
            json!({ "apps": [
                crash, summary("/demo/new", "deploying", "0 of 1", [1, 0, 0]), summary("/demo/web", "running", "", [3, 3, 3]),
            ] }),
        )
}

#[tokio::test]
async fn status_summarizes_cluster_and_lists_problems() {
    check(
        &cluster().run("status").await,
        "
-- stdout
leader  10.0.0.1:8080
nodes   2: 1 lost, 1 ready
apps    3: 1 crash-looping, 1 deploying, 1 running

ATTENTION    STATUS                      SINCE  RESTARTS  NEXT
vm-2         lost                        12s           -  ekiden explain vm-2
/demo/crash  crash-looping: exit code 1  5m           14  ekiden explain /demo/crash
-- exit 0
",
    );
    let json = cluster().run("status -o json").await;
    let json = json.trim_start_matches("-- stdout\n").trim_end_matches("-- exit 0\n");
    let json: Value = serde_json::from_str(json).unwrap();
    assert_eq!((&json["leader"], &json["apps"][0]["status"]), (&json!("10.0.0.1:8080"), &json!("crash-looping")));
    assert_eq!(
        json["attention"][1],
        json!({
            "id": "/demo/crash", "status": "crash-looping", "next": "ekiden explain /demo/crash",
            "code": "app-crash-looping", "severity": "critical",
        })
    );

    let healthy = FakeServer::new()
        .on("GET /v2/leader", 404, json!({ "message": "There is no leader" }))
        .on("GET /v3/nodes", 200, json!({ "nodes": [] }))
        .on("GET /v3/apps", 200, json!({ "apps": [] }));
    check(
        &healthy.run("status").await,
        "
-- stdout
leader  none
nodes   none
apps    none
-- stderr
Nothing needs attention.
-- exit 0
",
    );
}

#[tokio::test]
async fn status_shows_unusual_statuses_that_the_list_omits_unless_they_are_muted() {
    let mut muted = problem("node-lost", "vm-3", "vm-3 is lost");
    muted["mute"] = json!({ "code": "node-lost", "subject": "vm-3", "until": V2, "reason": "repair", "by": "admin" });
    let nodes = [node("vm-1", "cordoned"), node("vm-2", "lost"), node("vm-3", "lost")];
    let gateway =
        ::wire::v3::Gateway { node: "vm-1".to_owned(), problems: vec!["no names".to_owned()], ..Default::default() };
    let fake = FakeServer::new()
        .on("GET /v3/problems", 200, problems(vec![muted]))
        .on("GET /v2/leader", 200, json!({ "leader": "a:8080" }))
        .on("GET /v3/nodes", 200, json!({ "nodes": nodes }))
        .on("GET /v3/members", 200, json!({ "members": [{ "address": "b:8080", "status": "unreachable" }] }))
        .on("GET /v3/gateways", 200, json!({ "gateways": [gateway] }))
        .on("GET /v3/apps", 200, json!({ "apps": [summary("/web", "degraded", "1 of 2", [2, 1, 1])] }));
    let seen = fake.run("status -o json").await;
    let seen = seen.trim_start_matches("-- stdout\n").trim_end_matches("-- exit 0\n");
    assert_eq!(
        serde_json::from_str::<Value>(seen).unwrap()["attention"],
        json!([
            { "id": "vm-1", "status": "cordoned", "next": "ekiden explain vm-1" },
            { "id": "vm-2", "status": "lost", "next": "ekiden explain vm-2" },
            { "id": "/web", "status": "degraded", "next": "ekiden explain /web" },
            { "id": "b:8080", "status": "server-unreachable", "next": "ekiden cluster doctor" },
            { "id": "vm-1", "status": "gateway-problem", "next": "ekiden route gateways" },
        ])
    );
    let text = fake.run("status").await;
    assert!(text.contains("\nvm-1       cordoned") && text.ends_with("-- exit 0\n"), "{text}");
}

#[tokio::test]
async fn status_of_app_shows_details() {
    let mut crash = summary("/demo/crash", "crash-looping", "exit code 1", [1, 0, 0]);
    (crash["restarts"], crash["nextRetryAt"]) = (json!(14), json!("2026-11-21T05:25:00.000Z"));
    crash["lastFailure"] =
        json!({ "at": V2, "task": "x", "node": "vm-1", "version": V1, "message": "exited with code 1" });
    let fake = FakeServer::new().on("GET /v3/apps/demo/crash", 200, crash);
    check(
        &fake.run("status demo/crash").await,
        "
-- stdout
/demo/crash  crash-looping: exit code 1  0/1 running, 0 healthy
  since        2026-11-21T05:19:52.000Z (5m ago)
  restarts     14, next try in 8 s
  image        ekiden-demo:1
  version      2026-11-21T05:19:52.000Z (5m ago)
  last failure 12s ago on vm-1: exited with code 1
-- stderr
run `ekiden explain /demo/crash` for the cause and a fix
-- exit 0
",
    );
}

#[tokio::test]
async fn status_of_group_treats_idle_jobs_as_healthy() {
    let fake = cluster().on("GET /v3/apps/demo", 404, json!({ "message": "App '/demo' does not exist" })).on(
        "GET /v3/apps?group=/demo",
        200,
        json!({ "apps": [summary("/demo/nightly", "idle", "", [0, 0, 0])] }),
    );
    check(
        &fake.run("status demo").await,
        "
-- stdout
leader  10.0.0.1:8080
nodes   2: 1 lost, 1 ready
apps    1: 1 idle

ATTENTION  STATUS  SINCE  RESTARTS  NEXT
vm-2       lost    12s           -  ekiden explain vm-2
-- exit 0
",
    );
    assert_eq!(fake.run("status /").await, fake.run("status").await);
    let nothing = FakeServer::new()
        .on("GET /v3/apps/none", 404, json!({ "message": "App '/none' does not exist" }))
        .on("GET /v3/apps?group=/none", 200, json!({ "apps": [] }));
    let output = nothing.run("status none").await;
    assert!(output.contains("App '/none' does not exist") && output.ends_with("-- exit 66\n"), "{output}");
}

#[tokio::test]
async fn open_prints_ui_urls() {
    let fake = FakeServer::new().on("GET /v3/apps/demo/web", 200, summary("/demo/web", "running", "", [3, 3, 3])).on(
        "GET /v3/apps/demo",
        404,
        json!({ "message": "App '/demo' does not exist" }),
    );
    for (typed, page) in
        [("/demo/web", "app/demo/web"), ("demo", "apps?filter=group:/demo"), ("/", "apps?filter=group:/")]
    {
        let output = fake.run(&format!("open {typed} --print")).await;
        check(&output, &format!("-- stdout\nhttp://fake/ui/{page}\n-- exit 0\n"));
    }
}

#[tokio::test]
async fn open_uses_the_domain_once_it_has_a_certificate() {
    let session = json!({ "needsToken": true, "role": "viewer", "publicUrl": "https://ekiden.example.net" });
    let output = FakeServer::new().on("GET /v3/session", 200, session).run("open --print").await;
    check(&output, "-- stdout\nhttps://ekiden.example.net/ui/apps\n-- exit 0\n");
}

#[tokio::test]
async fn instances_left_on_an_old_version_are_shown() {
    let mut web = summary("/demo/web", "running", "", [3, 3, 3]);
    (web["image"], web["runningImages"], web["instances"]["outdated"]) = (json!("web:2"), json!(["web:1"]), json!(3));
    let fake = FakeServer::new()
        .on("GET /v2/leader", 200, json!({ "leader": "10.0.0.1:8080" }))
        .on("GET /v3/nodes", 200, json!({ "nodes": [] }))
        .on("GET /v3/apps", 200, json!({ "apps": [web] }))
        .on("GET /v3/apps?kind=app", 200, json!({ "apps": [web] }))
        .on("GET /v3/apps/demo/web", 200, &web)
        .on("GET /v2/apps/demo/web", 200, single(&app("/demo/web", 3, V1)))
        .on("PUT /v2/apps/demo/web?strict=true", 200, accepted(V1));
    for (line, expect, exit_code) in [
        ("app list", "web:1 (desired: web:2)  running (old version)", 0),
        ("status /demo/web", "web:1 (desired: web:2)", 0),
        ("app update /demo/web image=web:2", "warning: /demo/web already has this definition", 0),
        ("app update /demo/web image=web:2 --wait", "but has 3 instances on an old version", 3),
    ] {
        let seen = fake.run(line).await;
        assert!(seen.contains(expect) && seen.ends_with(&format!("-- exit {exit_code}\n")), "{line}: {seen}");
    }
}

#[tokio::test]
async fn healthy_app_with_a_failing_new_check_or_a_failed_import_needs_attention() {
    let (mut on_trial, mut imported) =
        (summary("/web", "deploying", "1 of 1", [1, 1, 1]), summary("/web", "running", "", [1, 1, 1]));
    on_trial["instances"]["failingNewChecks"] = json!(1);
    imported["importError"] = json!("wrong checksum");
    for (web, detail) in [(on_trial, "a new health check fails"), (imported, "failed: wrong checksum")] {
        let seen = FakeServer::new().on("GET /v3/apps/web", 200, &web).run("status /web").await;
        assert!(seen.contains(detail) && seen.contains("ekiden explain /web"), "{seen}");
    }
}

#[tokio::test]
async fn missing_token_file_names_the_way_to_a_new_token() {
    let seen = cluster().run("status --token-file /nonexistent/admin-token").await;
    assert!(seen.contains("`ekiden server admin-token`") && seen.ends_with("-- exit 64\n"), "{seen}");
}
