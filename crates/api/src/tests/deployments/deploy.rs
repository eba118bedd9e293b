//! `POST /v3/deploy`, and inspecting and controlling the resulting deployment.

use crate::server::Limits;
use crate::tests::harness::{TestApi, TestResponse, app};
use crate::tests::transport::server::{TestServer, get};
use axum::body::Body;
use cluster::{Command, Diagnostics, LogLine, Principal, Stream, Termination, TerminationKind, Timestamp};
use http::Request;
use http_body_util::BodyExt;
use model::protocol::{Observation, ObservedState};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tower::ServiceExt;

fn image_of(world: &TestApi, id: &str) -> String {
    let state = world.fake.state();
    let app = state.apps().find(|it| it.id.as_str() == id).unwrap();
    app.current.spec.run.image.clone()
}

async fn deploy(world: &TestApi, headers: &[(&str, &str)], body: Value) -> TestResponse {
    let headers = [&[("content-type", "application/json")], headers].concat();
    world.send("POST /v3/deploy", &headers, body.to_string()).await
}

#[tokio::test]
async fn deploy_returns_location_and_provenance() {
    let world = TestApi::new();
    let git = json!({ "sha": "4be1a0", "branch": "main", "pr": 1423 });
    let body = json!({
        "apps": [app("/a", 1), app("/b", 2)],
        "git": git, "ci": { "actor": "ada" }, "comment": "for the fair", "deadline": "90s", "rollback": true,
    });
    let response = deploy(&world, &[], body).await;
    assert_eq!(response.status, 202, "{}", response.text);
    let reported = response.json();
    let id = reported["id"].as_str().unwrap();
    assert_eq!(response.header("location"), format!("http://ekiden:8080/v3/deployments/{id}"));
    assert_eq!(
        (&reported["status"], &reported["deadlineSeconds"], &reported["rollback"]),
        (&json!("running"), &json!(90), &json!(true))
    );
    assert_eq!(reported["git"], json!({ "sha": "4be1a0", "branch": "main", "pr": "1423" }));
    assert_eq!((reported.get("unchanged"), reported.get("exitCode")), (None, None));
    world.fake.settle();
    let ended = world.call(&format!("GET /v3/deployments/{id}"), Value::Null).await.json();
    assert_eq!((&ended["status"], &ended["exitCode"]), (&json!("succeeded"), &json!(0)));
    assert_eq!(ended["requestedBy"], json!({ "address": "unknown" }));

    let versions = world.call("GET /v3/apps/b/versions", Value::Null).await.json();
    let [version] = versions["versions"].as_array().unwrap().as_slice() else { panic!("{versions}") };
    assert_eq!((&version["deployment"], &version["status"]), (&json!(id), &json!("succeeded")));
    assert_eq!((&version["image"], &version["wanted"]), (&json!("nginx:1.25"), &json!(true)));
    assert_eq!((&version["git"]["sha"], &version["comment"]), (&json!("4be1a0"), &json!("for the fair")));
}

#[tokio::test]
async fn patches_keep_other_fields() {
    let world = TestApi::new();
    world.run(app("/a", 2)).await;
    for (item, image) in [
        (json!({ "id": "/a", "image": "x:2" }), "x:2"),
        (json!({ "id": "/a", "set": { "image": "x:3" } }), "x:3"),
        (json!({ "id": "/a", "set": { "container": { "docker": { "image": "x:4" } }, "healthChecks": null } }), "x:4"),
    ] {
        let response = deploy(&world, &[], json!({ "apps": [item] })).await;
        assert_eq!(response.status, 202, "{}", response.text);
        assert_eq!(image_of(&world, "/a"), image);
        world.fake.settle();
    }
    let now = world.call("GET /v2/apps/a", Value::Null).await.json();
    assert_eq!((&now["app"]["instances"], now["app"].get("healthChecks")), (&json!(2), None));
    let missing = deploy(&world, &[], json!({ "apps": [{ "id": "/none", "image": "x:2" }] })).await;
    assert_eq!((missing.status, &missing.json()["code"]), (404, &json!("E0201")));
}

#[tokio::test]
async fn reports_errors_with_body_paths() {
    let world = TestApi::new();
    let mut wrong = app("/a", 1);
    wrong["cpus"] = json!(-1);
    let response = deploy(&world, &[], json!({ "apps": [app("/b", 1), wrong] })).await;
    assert_eq!((response.status, &response.json()["code"]), (422, &json!("E0142")));
    assert_eq!(response.json()["violations"][0]["path"], "/apps(1)/cpus");
    assert_eq!(world.fake.state().n_apps(), 0, "the request is atomic");

    let mut odd = app("/a", 1);
    odd["instnaces"] = json!(3);
    let strict = world.call("POST /v3/deploy?strict=true", json!({ "apps": [odd.clone()] })).await;
    assert_eq!(strict.json()["violations"][0]["path"], "/apps(0)/instnaces");
    let warned = deploy(&world, &[], json!({ "apps": [odd] })).await.json();
    assert_eq!(warned["warnings"][0]["path"], "/apps(0)/instnaces");
}

#[tokio::test]
async fn idempotency_key_prevents_repeat() {
    let world = TestApi::new();
    let key = [("idempotency-key", "ci-8812")];
    let first = deploy(&world, &key, json!({ "apps": [app("/a", 1)], "comment": "x" })).await;
    world.fake.settle();
    assert_eq!(world.call("DELETE /v2/apps/a", Value::Null).await.status, 200);
    world.fake.settle();
    // The same request with different formatting.
    let again = format!("{{ \"comment\": \"x\", \"apps\": [ {} ] }}", app("/a", 1));
    let headers = [("content-type", "application/json"), ("idempotency-key", "\"ci-8812\"")];
    let again = world.send("POST /v3/deploy", &headers, again).await;
    assert_eq!((again.status, again.header("idempotency-replayed")), (202, "true"), "{}", again.text);
    assert_eq!(again.json()["id"], first.json()["id"]);
    assert_eq!(again.header("location"), first.header("location"));
    assert_eq!(world.fake.state().n_apps(), 0, "the replay does not undo later changes");

    let other = deploy(&world, &key, json!({ "apps": [app("/a", 2)] })).await;
    assert_eq!((other.status, &other.json()["code"]), (422, &json!("E0121")));
    let long = "x".repeat(256);
    for key in ["", &long] {
        let refused = deploy(&world, &[("idempotency-key", key)], json!({ "apps": [app("/a", 2)] })).await;
        assert_eq!((refused.status, &refused.json()["code"]), (422, &json!("E0110")), "{key}");
    }
}

#[tokio::test]
async fn if_match_prevents_lost_updates() {
    let world = TestApi::new();
    world.run(app("/a", 1)).await;
    let read = world.call("GET /v2/apps/a", Value::Null).await.json()["app"]["version"].as_str().unwrap().to_owned();
    let quoted = format!("\"{read}\"");
    let patch = |image: &str| json!({ "apps": [{ "id": "/a", "image": image }] });
    assert_eq!(deploy(&world, &[("if-match", &quoted)], patch("x:2")).await.status, 202);
    world.fake.settle();
    let stale = deploy(&world, &[("if-match", &quoted)], patch("x:3")).await;
    assert_eq!((stale.status, &stale.json()["code"]), (412, &json!("E0213")), "{}", stale.text);
    assert_eq!(image_of(&world, "/a"), "x:2");
    assert_eq!(deploy(&world, &[("if-match", "*")], patch("x:3")).await.status, 202);
    let none = deploy(&world, &[("if-match", "*")], json!({ "apps": [app("/new", 1)] })).await;
    assert_eq!(none.status, 404);
    for (value, apps) in [("yesterday", json!([app("/a", 1)])), ("*", json!([app("/a", 1), app("/b", 1)]))] {
        let refused = deploy(&world, &[("if-match", value)], json!({ "apps": apps })).await;
        assert_eq!((refused.status, &refused.json()["code"]), (422, &json!("E0110")));
    }
}

#[tokio::test]
async fn reports_unchanged_apps() {
    let world = TestApi::new();
    world.run(app("/a", 1)).await;
    let response = deploy(&world, &[], json!({ "apps": [app("/a", 1)] })).await.json();
    assert_eq!((&response["status"], &response["unchanged"]), (&json!("succeeded"), &json!(["/a"])));
    let both = deploy(&world, &[], json!({ "apps": [app("/a", 1), app("/b", 1)] })).await.json();
    assert_eq!((&both["status"], &both["unchanged"]), (&json!("running"), &json!(["/a"])));
}

#[tokio::test]
async fn pauses_resumes_cancels_and_rolls_back() {
    let world = TestApi::new();
    let started = deploy(&world, &[], json!({ "apps": [app("/a", 1)] })).await.json();
    let path = format!("/v3/deployments/{}", started["id"].as_str().unwrap());
    let paused = world.call(&format!("POST {path}/pause"), Value::Null).await;
    assert_eq!((paused.status, &paused.json()["paused"]["by"]), (200, &json!({ "address": "unknown" })));
    assert!(paused.json()["waiting"][0].as_str().unwrap().starts_with("paused by unknown"));
    world.fake.settle();
    assert_eq!(world.tasks("/a").await.len(), 0);
    let resumed = world.call(&format!("POST {path}/continue"), Value::Null).await.json();
    assert_eq!(resumed.get("paused"), None);
    world.fake.settle();
    assert_eq!(world.tasks("/a").await.len(), 1);
    for what in ["pause", "continue", "cancel", "rollback"] {
        let ended = world.call(&format!("POST {path}/{what}"), Value::Null).await;
        assert_eq!((ended.status, &ended.json()["code"]), (409, &json!("E0217")), "{what}");
        let none = world.call(&format!("POST /v3/deployments/none/{what}"), Value::Null).await;
        assert_eq!((none.status, &none.json()["code"]), (404, &json!("E0202")), "{what}");
    }

    let second = deploy(&world, &[], json!({ "apps": [{ "id": "/a", "image": "x:2" }] })).await.json();
    let path = format!("/v3/deployments/{}", second["id"].as_str().unwrap());
    let back = world.call(&format!("POST {path}/rollback"), Value::Null).await;
    assert_eq!(back.status, 202);
    assert_eq!(
        back.header("location"),
        format!("http://ekiden:8080/v3/deployments/{}", back.json()["id"].as_str().unwrap())
    );
    let ended = world.call(&format!("GET {path}"), Value::Null).await.json();
    assert_eq!(
        (&ended["status"], &ended["by"], &ended["exitCode"]),
        (&json!("rolled-back"), &back.json()["id"], &json!(5))
    );
    world.fake.settle();
    let third = deploy(&world, &[], json!({ "apps": [{ "id": "/a", "image": "x:3" }] })).await.json();
    let path = format!("/v3/deployments/{}", third["id"].as_str().unwrap());
    let cancelled = world.call(&format!("POST {path}/cancel"), Value::Null).await.json();
    assert_eq!((&cancelled["status"], &cancelled["exitCode"]), (&json!("cancelled"), &json!(9)));
}

#[tokio::test]
async fn wait_survives_leader_change() {
    let leader = TestServer::start(TestApi::new(), Limits::default()).await;
    let started = deploy(&leader.world, &[], json!({ "apps": [app("/a", 1)] })).await.json();
    let path = format!("/v3/deployments/{}", started["id"].as_str().unwrap());
    let none = leader.world.call(&format!("GET {path}?wait=0"), Value::Null).await.json();
    assert_eq!(none["status"], "running");
    for wait in ["soon", "2h", "-1s", ""] {
        let refused = leader.world.call(&format!("GET {path}?wait={wait}"), Value::Null).await;
        assert_eq!((refused.status, &refused.json()["code"]), (422, &json!("E0110")), "{wait}");
    }

    // The server loses leadership during the wait, but still sees the deployment finish.
    let waiting = async { leader.exchange(&get(&format!("{path}?wait=30s"), "")).await };
    let ending = async {
        tokio::time::sleep(Duration::from_millis(150)).await;
        leader.become_follower(None);
        leader.world.fake.settle();
    };
    let (response, ()) = tokio::join!(waiting, ending);
    assert!(response.starts_with("HTTP/1.1 200") && response.contains("\"status\":\"succeeded\""), "{response}");
}

/// Reports the only instance as failed, with or without diagnostics.
fn crash(world: &TestApi, with_evidence: bool) {
    let state = world.fake.state();
    let instance = state.instances().next().unwrap().clone();
    let end =
        Termination { kind: TerminationKind::Failed, exit_code: Some(3), message: "exited with code 3".to_owned() };
    let line = LogLine { at: String::new(), stream: Stream::Stderr, text: "no such table: users".to_owned() };
    let evidence = Diagnostics { exit_code: Some(3), lines: vec![line], ..Diagnostics::default() };
    let observation = Observation {
        instance: instance.id,
        checks_version: Timestamp::default(),
        trial: None,
        seen: ObservedState::Ended(end),
        evidence: with_evidence.then(|| Arc::new(evidence)),
        volume_missing: false,
    };
    let report =
        Command::Report { node: instance.node.clone(), observations: vec![observation], destroyed: Vec::new() };
    world.fake.apply(Principal::Agent(instance.node.clone()), report).unwrap();
}

#[tokio::test]
async fn failure_includes_late_diagnostics() {
    let world = TestApi::new();
    let mut definition = app("/a", 1);
    definition["healthChecks"] = json!([]);
    let body = json!({ "apps": [definition], "deadline": "10s" });
    let started = deploy(&world, &[], body).await.json();
    let line = format!("GET /v3/deployments/{}?wait=30s", started["id"].as_str().unwrap());
    world.fake.plan();
    crash(&world, false);
    let waiting = world.call(&line, Value::Null);
    let ending = async {
        world.fake.advance_ms(11_000);
        world.fake.plan();
        tokio::time::sleep(Duration::from_millis(300)).await;
        crash(&world, true);
    };
    let (response, ()) = tokio::join!(waiting, ending);
    let reported = response.json();
    assert_eq!((&reported["status"], &reported["exitCode"]), (&json!("failed"), &json!(3)), "{reported}");
    assert_eq!(reported["evidence"][0]["lines"][0]["text"], "no such table: users", "{reported}");
}

/// Returns the names, IDs and data of a stream's events.
async fn events(world: &TestApi, path: &str, last: Option<&str>) -> Vec<(String, String, Value)> {
    let mut request = Request::get(path).header("host", "ekiden:8080").header("accept", "text/event-stream");
    if let Some(last) = last {
        request = request.header("last-event-id", last);
    }
    let response = world.router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap();
    assert_eq!(response.headers()["content-type"], "text/event-stream;charset=UTF-8");
    let body = response.into_body().collect();
    let body = tokio::time::timeout(Duration::from_secs(20), body)
        .await
        .expect("the stream should end with the result")
        .unwrap();
    let text = String::from_utf8(body.to_bytes().to_vec()).unwrap();
    let field = |frame: &str, name: &str| {
        frame.lines().find_map(|it| it.strip_prefix(name)).unwrap_or_default().trim().to_owned()
    };
    let frames = text.split("\r\n\r\n").filter(|it| !it.trim().is_empty());
    let read = |it| (field(it, "event:"), field(it, "id:"), serde_json::from_str(&field(it, "data:")).unwrap());
    frames.map(read).collect()
}

#[tokio::test]
async fn streams_deployment_from_start_to_result() {
    let world = TestApi::new();
    world.run(app("/other", 1)).await;
    let started = deploy(&world, &[], json!({ "apps": [app("/a", 1)] })).await.json();
    let path = format!("/v3/deployments/{}/events", started["id"].as_str().unwrap());
    let (reported, ()) = tokio::join!(events(&world, &path, None), async {
        world.fake.plan();
        tokio::time::sleep(Duration::from_millis(100)).await;
        world.fake.settle();
    });
    let names: Vec<_> = reported.iter().map(|it| it.0.as_str()).collect();
    assert_eq!(
        names,
        [
            "deployment-started",
            "instance-launched",
            "instance-running",
            "instance-healthy",
            "deployment-settled",
            "result",
        ]
    );
    assert_eq!((&reported[1].2["app"], &reported[5].2["status"]), (&json!("/a"), &json!("succeeded")));

    let rest = events(&world, &path, Some(&reported[2].1)).await;
    assert_eq!(rest, reported[3..], "resumes after the given event");
    let done = world.head(&format!("GET {path}"), &[("accept", "text/event-stream"), ("last-event-id", "end")]).await;
    assert_eq!(done.0, 204, "204 stops browsers from reconnecting");

    world.fake.discard_events();
    let late = events(&world, &path, None).await;
    let names: Vec<_> = late.iter().map(|it| it.0.as_str()).collect();
    assert_eq!(names, ["state", "result"], "expired events are replaced by the current state");
}
