//! `/v3/locks`, and how locks affect `/v2` requests.

use crate::server::Limits;
use crate::tests::harness::{TestApi, TestResponse, app};
use crate::tests::transport::server::{TestServer, post};
use cluster::{Command, DeploymentId, Principal};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

/// Sends a request as this user.
async fn send_as(world: &TestApi, who: &str, line: &str, body: impl Into<Value>) -> TestResponse {
    let body = body.into();
    let text = if body.is_null() { String::new() } else { body.to_string() };
    world.send(line, &[("content-type", "application/json"), ("ekiden-user", who)], text).await
}

async fn setup() -> TestApi {
    let world = TestApi::new();
    world.run(app("/pay/api", 2)).await;
    world
}

#[tokio::test]
async fn lock_lifecycle() {
    let world = setup().await;
    let body = json!({ "path": "/pay", "reason": "load test", "for": "2h", "link": "https://issues/1423" });
    let taken = send_as(&world, "anna", "POST /v3/locks", body).await;
    assert_eq!(taken.status, 201, "{}", taken.text);
    let lock = taken.json();
    let (id, until) = (lock["id"].as_str().unwrap(), lock["until"].as_str().unwrap());
    assert_eq!(taken.header("location"), format!("http://ekiden:8080/v3/locks/{id}"));
    assert_eq!(
        lock,
        json!({
            "id": id, "path": "/pay", "kind": "manual", "owner": "anna", "reason": "load test",
            "link": "https://issues/1423", "since": lock["since"], "until": until,
        })
    );
    for (query, n) in [("", 1), ("?path=/pay/api", 1), ("?path=/", 1), ("?path=/pay", 1), ("?path=/web", 0)] {
        let list = send_as(&world, "ben", &format!("GET /v3/locks{query}"), Value::Null).await.json();
        assert_eq!(list["locks"].as_array().unwrap().len(), n, "{query}");
    }
    assert_eq!(send_as(&world, "ben", &format!("GET /v3/locks/{id}"), Value::Null).await.json()["owner"], "anna");

    let scaled = json!({ "instances": 3 });
    let refused = send_as(&world, "ben", "PUT /v2/apps/pay/api?force=true", scaled.clone()).await;
    assert_eq!(refused.status, 409);
    let message = refused.json()["message"].as_str().unwrap().to_owned();
    for part in
        ["'/pay/api' is locked by anna since", "as part of '/pay'", "load test (https://issues/1423)", "--break"]
    {
        assert!(message.contains(part), "{message}");
    }
    assert_eq!(send_as(&world, "anna", "PUT /v2/apps/pay/api?force=true", scaled).await.status, 200);
    world.fake.settle();

    let again = send_as(&world, "anna", "POST /v3/locks", json!({ "path": "/pay", "for": "3h" })).await;
    assert_eq!((again.status, &again.json()["id"], &again.json()["reason"]), (200, &lock["id"], &lock["reason"]));
    assert!(again.json()["until"].as_str().unwrap() > until);

    let line = format!("DELETE /v3/locks/{id}");
    assert_eq!(send_as(&world, "ben", &line, Value::Null).await.status, 409);
    assert_eq!(send_as(&world, "ben", &format!("{line}?break="), Value::Null).await.status, 422);
    assert_eq!(send_as(&world, "ben", &format!("{line}?break=incident"), Value::Null).await.status, 204);
    assert_eq!(send_as(&world, "anna", &line, Value::Null).await.status, 404);
    assert_eq!(send_as(&world, "anna", "GET /v3/locks/x", Value::Null).await.status, 404);
}

#[tokio::test]
async fn rollback_pins_restored_version() {
    let world = setup().await;
    let version = |response: &TestResponse| response.json()["version"].as_str().unwrap().to_owned();
    let good = send_as(&world, "ci", "GET /v2/apps/pay/api", Value::Null).await.json()["app"]["version"].clone();
    let update = json!({ "container": { "docker": { "image": "nginx:bad" } } });
    let bad = version(&send_as(&world, "ci", "PATCH /v2/apps/pay/api", update.clone()).await);
    world.fake.settle();
    send_as(&world, "ci", "PUT /v2/apps/pay/api", json!({ "instances": 4 })).await;
    world.fake.settle();

    let back = send_as(&world, "anna", "POST /v3/apps/pay/api/rollback", json!({ "reason": "returns 500" })).await;
    assert_eq!(back.status, 202, "{}", back.text);
    let body = back.json();
    assert_eq!((&body["to"], &body["lock"]["kind"], &body["lock"]["version"]), (&good, &json!("pin"), &good));
    assert_eq!(
        back.header("location"),
        format!("http://ekiden:8080/v3/deployments/{}", body["deploymentId"].as_str().unwrap())
    );
    assert_eq!(body["lock"].get("until"), None);
    world.fake.settle();
    let now = send_as(&world, "anna", "GET /v2/apps/pay/api", Value::Null).await.json()["app"].clone();
    assert_eq!((&now["container"]["docker"]["image"], &now["instances"]), (&json!("nginx:1.25"), &json!(4)));
    let refused = send_as(&world, "ci", "PATCH /v2/apps/pay/api", update).await;
    assert_eq!(refused.status, 409);
    let message = refused.json()["message"].as_str().unwrap().to_owned();
    assert!(message.contains(&format!("pinned to version {} by anna", good.as_str().unwrap())), "{message}");

    // The body is optional. There is no version before the pinned one.
    assert_eq!(send_as(&world, "anna", "POST /v3/apps/pay/api/rollback", Value::Null).await.status, 404);
    let there = send_as(&world, "anna", "POST /v3/apps/pay/api/rollback", json!({ "to": bad, "pin": false })).await;
    assert_eq!(there.status, 409, "a pin must be removed explicitly");
    let id = body["lock"]["id"].as_str().unwrap();
    assert_eq!(send_as(&world, "ci", &format!("DELETE /v3/locks/{id}"), Value::Null).await.status, 204);
    let there = send_as(&world, "anna", "POST /v3/apps/pay/api/rollback", json!({ "to": bad, "pin": false })).await;
    assert_eq!((there.status, there.json().get("lock")), (202, None));
}

#[tokio::test]
async fn reports_lock_errors_with_field_paths() {
    let world = setup().await;
    for (body, places) in [
        (json!({}), &["/path"][..]),
        (json!({ "path": "/pay" }), &["/reason"]),
        (json!({ "path": "/Pay", "kind": "soft", "reason": "x", "for": "soon" }), &["/path", "/kind", "/for"]),
        (json!({ "path": "/pay", "reason": "x", "for": "8d" }), &["/for"]),
        (json!({ "path": "/pay", "reason": "x", "for": "0s" }), &["/for"]),
        (json!({ "path": "/pay", "reason": "x".repeat(1001), "link": "javascript:x" }), &["/reason", "/link"]),
        (json!({ "path": "/pay", "reason": "a\nb" }), &["/reason"]),
        (json!({ "path": "/pay", "reason": "x", "untli": "2h" }), &["/untli"]),
    ] {
        let response = send_as(&world, "anna", "POST /v3/locks", body.clone()).await;
        let violations = response.json()["violations"].clone();
        let found: Vec<_> = violations.as_array().unwrap().iter().map(|it| it["path"].as_str().unwrap()).collect();
        assert_eq!((response.status, &found[..]), (422, places), "{body}");
    }
    for (line, body, status) in [
        ("POST /v3/locks", json!({ "path": "/nowhere", "reason": "x" }), 404),
        ("POST /v3/locks", json!({ "path": "/pay", "kind": "pin" }), 404),
        ("POST /v3/apps/nowhere/rollback", json!({}), 404),
        ("POST /v3/apps/pay/api/rollback", json!({ "to": "yesterday" }), 422),
        ("POST /v3/apps/pay/api/rollback", json!({ "pin": false, "reason": "x" }), 422),
        ("POST /v3/apps/pay/api/rollback", json!({ "to": "2020-01-01T00:00:00.000Z" }), 404),
    ] {
        let response = send_as(&world, "anna", line, body).await;
        assert_eq!(response.status, status, "{line}: {}", response.text);
    }
    let invalid_user = world.send("GET /v2/apps", &[("ekiden-user", "a%0ab")], "").await;
    assert_eq!(invalid_user.status, 400, "{}", invalid_user.text);
}

/// Starts a deployment that does not finish on its own.
async fn start_blocking_deployment(world: &TestApi) -> DeploymentId {
    let response = send_as(world, "anna", "PUT /v2/apps/pay/api", json!({ "env": { "HELD": "1" } })).await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()["deploymentId"].as_str().unwrap().parse().unwrap()
}

/// Waits until `n` requests are queued, judging by the position that a new request gets.
async fn wait_for_queue_length(world: &TestApi, n: usize) {
    let one_more = (n + 1).to_string();
    for _ in 0..500 {
        let refused = send_as(world, "zoe", "PUT /v2/apps/pay/api?waitForLock=0", json!({ "instances": 9 })).await;
        assert_eq!(refused.status, 409, "{}", refused.text);
        if refused.header("ekiden-position") == one_more {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("the queue never reached length {n}");
}

#[tokio::test]
async fn waiting_requests_proceed_in_arrival_order() {
    let world = Arc::new(setup().await);
    let first = start_blocking_deployment(&world).await;
    let waits = |who: &'static str| {
        let world = Arc::clone(&world);
        let body = json!({ "labels": { "by": who } });
        tokio::spawn(async move { send_as(&world, who, "PUT /v2/apps/pay/api?waitForLock=1m", body).await.status })
    };
    let ben = waits("ben");
    wait_for_queue_length(&world, 1).await;
    let eve = waits("eve");
    wait_for_queue_length(&world, 2).await;
    let others = send_as(&world, "zoe", "DELETE /v2/apps/pay/api?force=false", Value::Null).await;
    assert_eq!(
        (others.status, others.header("ekiden-place")),
        (409, ""),
        "a request that does not wait gets no ticket"
    );

    let by = async || {
        send_as(&world, "zoe", "GET /v2/apps/pay/api", Value::Null).await.json()["app"]["labels"]["by"].clone()
    };
    world.fake.apply(Principal::Leader, Command::Cancel { deployment: first }).unwrap();
    assert_eq!(ben.await.unwrap(), 200);
    assert_eq!(by().await, "ben");
    wait_for_queue_length(&world, 1).await;
    world.fake.settle();
    assert_eq!(eve.await.unwrap(), 200);
    assert_eq!(by().await, "eve");
}

#[tokio::test]
async fn timeout_keeps_ticket_and_user_locks_need_opt_in() {
    let world = setup().await;
    let held = start_blocking_deployment(&world).await;
    let body = json!({ "labels": { "by": "ben" } });
    let refused = send_as(&world, "ben", "PUT /v2/apps/pay/api?waitForLock=10ms", body.clone()).await;
    let place = refused.header("ekiden-place").to_owned();
    assert_eq!((refused.status, refused.header("ekiden-position")), (409, "1"), "{}", refused.text);
    assert!(refused.text.contains("locked by one or more deployments"), "{}", refused.text);
    let again = format!("PUT /v2/apps/pay/api?waitForLock=10ms&place={place}");
    assert_eq!(send_as(&world, "ben", &again, body.clone()).await.header("ekiden-place"), place);
    world.fake.apply(Principal::Leader, Command::Cancel { deployment: held }).unwrap();

    let lock = send_as(&world, "anna", "POST /v3/locks", json!({ "path": "/pay", "reason": "x" })).await.json();
    let line = "PUT /v2/apps/pay/api?waitForLock=1m";
    let at_once = send_as(&world, "ben", line, body.clone()).await;
    assert_eq!((at_once.status, at_once.header("ekiden-place")), (409, ""));
    let unlock = async {
        wait_for_user_lock_waiter(&world).await;
        let id = lock["id"].as_str().unwrap();
        assert_eq!(send_as(&world, "anna", &format!("DELETE /v3/locks/{id}"), Value::Null).await.status, 204);
    };
    let line = format!("{line}&waitForManual=true");
    let (done, ()) = tokio::join!(send_as(&world, "ben", &line, body), unlock);
    assert_eq!(done.status, 200, "{}", done.text);

    for query in ["waitForLock=soon", "waitForLock=1s&place=x", "waitForManual=true", "waitForLock=1s&waitForManual=2"]
    {
        let wrong = send_as(&world, "ben", &format!("PUT /v2/apps/pay/api?{query}"), json!({})).await;
        assert_eq!(wrong.status, 422, "{query}: {}", wrong.text);
    }
}

async fn wait_for_user_lock_waiter(world: &TestApi) {
    let line = "PUT /v2/apps/pay/api?waitForLock=0&waitForManual=true";
    while send_as(world, "zoe", line, json!({ "instances": 9 })).await.header("ekiden-position") != "2" {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
async fn disconnect_leaves_queue() {
    let served = TestServer::start(setup().await, Limits::default()).await;
    served.become_leader();
    start_blocking_deployment(&served.world).await;
    let body = json!({ "labels": { "by": "ben" } }).to_string();
    let request = post("/v2/apps/pay/api?waitForLock=1m", &body, "").replace("POST", "PUT");
    let mut waiting = TcpStream::connect(served.address).await.unwrap();
    waiting.write_all(request.as_bytes()).await.unwrap();
    wait_for_queue_length(&served.world, 1).await;
    drop(waiting);
    wait_for_queue_length(&served.world, 0).await;
}
