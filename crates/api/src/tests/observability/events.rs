//! The `/v2/events` stream.

use crate::Config;
use crate::context::NOTICES_WAITING_MAX;
use crate::testing::FakeControlPlane;
use crate::tests::harness::{TestApi, app};
use axum::body::{Body, BodyDataStream};
use cluster::{Command, NodeId, Principal, Termination, TerminationKind};
use futures::StreamExt;
use http::Request;
use model::protocol::ObservedState;
use serde_json::{Value, json};
use std::time::Duration;
use tower::ServiceExt;

/// An open stream.
pub(crate) struct EventReader {
    body: BodyDataStream,
    text: String,
}

/// A received event.
#[derive(Debug)]
pub(crate) struct ReceivedEvent {
    pub(crate) name: String,
    pub(crate) id: Option<String>,
    pub(crate) data: Value,
}

impl EventReader {
    async fn open(world: &TestApi, query: &str, last_event_id: Option<&str>) -> Self {
        Self::open_path(world, &format!("/v2/events{query}"), last_event_id).await
    }

    /// Opens the event stream at `path`.
    pub(crate) async fn open_path(world: &TestApi, path: &str, last_event_id: Option<&str>) -> Self {
        let mut request = Request::get(path).header("accept", "text/event-stream");
        if let Some(id) = last_event_id {
            request = request.header("last-event-id", id);
        }
        let response = world.router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap();
        assert_eq!(response.status(), 200);
        assert_eq!(response.headers()["content-type"], "text/event-stream;charset=UTF-8");
        Self { body: response.into_body().into_data_stream(), text: String::new() }
    }

    /// Returns the next event, skipping comments and heartbeats, or `None` at the end.
    pub(crate) async fn next(&mut self) -> Option<ReceivedEvent> {
        loop {
            if let Some((block, rest)) = self.text.split_once("\r\n\r\n") {
                let block = block.to_owned();
                self.text = rest.to_owned();
                let field =
                    |name: &str| block.lines().find_map(|it| it.strip_prefix(&format!("{name}: "))).map(str::to_owned);
                let Some(name) = field("event") else { continue };
                let data = serde_json::from_str(&field("data").unwrap()).unwrap();
                return Some(ReceivedEvent { name, id: field("id"), data });
            }
            let chunk = tokio::time::timeout(Duration::from_secs(5), self.body.next())
                .await
                .expect("timed out waiting for an event");
            self.text.push_str(std::str::from_utf8(&chunk?.unwrap()).unwrap());
        }
    }

    /// Returns the next `n` events.
    async fn take(&mut self, n: usize) -> Vec<ReceivedEvent> {
        let mut events = Vec::new();
        for _ in 0..n {
            events.push(self.next().await.expect("the stream ended early"));
        }
        events
    }
}

fn names(events: &[ReceivedEvent]) -> Vec<&str> {
    events.iter().map(|it| it.name.as_str()).collect()
}

#[tokio::test]
async fn app_lifecycle_emits_marathon_events() {
    let world = TestApi::new();
    let mut reader = EventReader::open(&world, "", None).await;
    world.run(app("/pay/api", 1)).await;
    let events = reader.take(13).await;
    assert_eq!(
        names(&events),
        [
            "event_stream_attached",
            "api_post_event",
            "add_health_check_event",
            "group_change_success",
            "deployment_info",
            "status_update_event",
            "instance_changed_event",
            "status_update_event",
            "instance_changed_event",
            "health_status_changed_event",
            "instance_health_changed_event",
            "deployment_step_success",
            "deployment_success",
        ]
    );
    for event in &events {
        assert_eq!(event.data["eventType"], json!(event.name));
        assert!(wire::time::parse(event.data["timestamp"].as_str().unwrap()).is_some());
        assert!(!event.data.to_string().contains("null"), "{event:?}");
    }
    let [attached, post, check, group, info, staged, _, running, changed, health, ..] = &events[..] else {
        unreachable!()
    };
    assert_eq!(attached.data["remoteAddress"], "unknown");
    assert_eq!(
        (&post.data["uri"], &post.data["appDefinition"]["id"]),
        (&json!("/v2/apps/pay/api"), &json!("/pay/api"))
    );
    assert_eq!(check.data["healthCheck"]["path"], "/health");
    assert_eq!(group.data["groupId"], "/pay");
    let plan = &info.data["plan"];
    assert_eq!(plan["original"]["apps"], json!([]));
    assert_eq!(plan["target"]["id"], "/");
    assert_eq!(plan["steps"][0]["actions"][0]["action"], "StartApplication");
    assert_eq!(info.data["currentStep"], json!({ "actions": [{ "action": "ScaleApplication", "app": "/pay/api" }] }));
    assert_eq!(
        (&staged.data["taskStatus"], &running.data["taskStatus"]),
        (&json!("TASK_STAGING"), &json!("TASK_RUNNING"))
    );
    let id = running.data["taskId"].as_str().unwrap();
    assert!(id.starts_with("pay_api."));
    assert!(running.data["host"].as_str().unwrap().ends_with(".example"));
    assert_eq!(running.data["ipAddresses"][0]["ipAddress"], "172.17.0.2");
    assert_eq!(changed.data["condition"], "Running");
    assert_eq!((&health.data["alive"], &health.data["taskId"]), (&json!(true), &json!(id)));
    assert_eq!(health.data["instanceId"], json!(id.replace("pay_api.", "pay_api.marathon-")));
}

#[tokio::test]
async fn filters_events_by_type() {
    let world = TestApi::new();
    let mut reader =
        EventReader::open(&world, "?event_type=deployment_info&event_type=deployment_success&plan-format=light", None)
            .await;
    world.run(app("/a", 1)).await;
    let events = reader.take(2).await;
    assert_eq!(names(&events), ["deployment_info", "deployment_success"]);
    assert!(events[0].data["plan"].get("original").is_none());
    assert!(events.iter().all(|it| it.id.is_some()));
}

#[tokio::test]
async fn emits_events_for_failures_and_kills() {
    let world = TestApi::new();
    world.run(app("/a", 1)).await;
    let mut reader = EventReader::open(&world, "", None).await;
    reader.take(1).await;
    let instance = world.fake.state().instances().next().unwrap().clone();
    world.fake.report(&instance, FakeControlPlane::seen_running(false));
    let events = reader.take(3).await;
    assert_eq!(
        names(&events),
        ["failed_health_check_event", "health_status_changed_event", "instance_health_changed_event"]
    );
    assert_eq!(events[0].data["healthCheck"]["path"], "/health");
    assert_eq!(events[1].data["alive"], false);

    let end =
        Termination { kind: TerminationKind::Failed, exit_code: Some(1), message: "exited with code 1".to_owned() };
    world.fake.report(&instance, ObservedState::Ended(end));
    let events = reader.take(2).await;
    assert_eq!(events[0].data["taskStatus"], "TASK_FAILED");
    assert_eq!(events[0].data["message"], "exited with code 1");

    world.call("DELETE /v2/apps/a", Value::Null).await;
    world.fake.settle();
    loop {
        let event = reader.next().await.unwrap();
        if event.name == "app_terminated_event" {
            assert_eq!(event.data["appId"], "/a");
            break;
        }
    }
}

#[tokio::test]
async fn emits_task_events_for_node_loss_and_return() {
    let world = TestApi::new();
    let mut body = app("/a", 2);
    body["unreachableStrategy"] = json!("disabled");
    body["constraints"] = json!([["hostname", "UNIQUE"]]);
    world.run(body).await;
    let mut reader = EventReader::open(&world, "?event_type=status_update_event", None).await;
    let _ = world.fake.apply(Principal::Leader, Command::MarkLost { node: NodeId::new("n1") });
    let lost = reader.next().await.unwrap();
    assert_eq!((&lost.data["taskStatus"], &lost.data["slaveId"]), (&json!("TASK_UNREACHABLE"), &json!("n1")));
    world.fake.add_node("n1", 4, 4096);
    let back = reader.next().await.unwrap();
    assert_eq!((&back.data["taskStatus"], &back.data["taskId"]), (&json!("TASK_RUNNING"), &lost.data["taskId"]));
}

#[tokio::test]
async fn resumes_from_last_event_id() {
    let world = TestApi::new();
    let mut reader = EventReader::open(&world, "", None).await;
    world.run(app("/a", 1)).await;
    let all = reader.take(12).await;
    for (n, event) in all.iter().enumerate() {
        let Some(id) = &event.id else { continue };
        let mut resumed = EventReader::open(&world, "", Some(id)).await;
        let rest = resumed.take(12 - n).await;
        assert_eq!(rest[0].name, "event_stream_attached");
        let expect: Vec<&str> = all[n + 1..].iter().map(|it| it.name.as_str()).collect();
        assert_eq!(names(&rest[1..]), expect, "from {id}");
    }
    assert!(all[1..].iter().all(|it| it.id.is_some()), "every event except the attachment has an ID");
    let mut from_the_beginning = EventReader::open(&world, "", Some("0-0-0")).await;
    assert_eq!(names(&from_the_beginning.take(12).await), names(&all), "`ekiden events` replays from 0-0-0");
}

#[tokio::test]
async fn slow_subscriber_receives_identical_events() {
    let world = TestApi::new();
    let mut body = app("/a", 2);
    body["unreachableStrategy"] = json!("disabled");
    world.run(body).await;
    let mut quick = EventReader::open(&world, "?event_type=status_update_event", None).await;
    let mut slow = EventReader::open(&world, "?event_type=status_update_event", None).await;
    let _ = world.fake.apply(Principal::Leader, Command::MarkLost { node: NodeId::new("n1") });
    let reported = quick.next().await.unwrap();
    assert_eq!(reported.data["host"], "n1.example");
    // The node's address is no longer in the state.
    world.fake.restore(cluster::State::new());
    let same = slow.next().await.unwrap();
    assert_eq!((same.id, same.data), (reported.id, reported.data));
}

#[tokio::test]
async fn sends_reset_when_events_are_missing() {
    let world = TestApi::new();
    let mut reader = EventReader::open(&world, "", None).await;
    world.run(app("/a", 1)).await;
    let first = reader.take(2).await.remove(1).id.unwrap();
    world.fake.discard_events();
    let mut resumed = EventReader::open(&world, "", Some(&first)).await;
    let events = resumed.take(2).await;
    assert_eq!(names(&events), ["event_stream_attached", "reset"]);
    assert!(events[1].data["missingThrough"].as_u64().unwrap() > 3);
    // An ID from the future must come from another cluster.
    let mut lost = EventReader::open(&world, "", Some("900-0-0")).await;
    assert_eq!(names(&lost.take(2).await), ["event_stream_attached", "reset"]);
    world.run(app("/b", 1)).await;
    assert_eq!(names(&lost.take(1).await), ["api_post_event"]);
    for id in ["", "x", "../", "1", "1-0", "-1-0-0", "99999999999999999999-0-0"] {
        let headers = [("accept", "text/event-stream"), ("last-event-id", id)];
        let response = world.send("GET /v2/events", &headers, "").await;
        assert_eq!(response.status, 400, "{id:?}: {}", response.text);
    }
    assert_eq!(world.send("GET /v2/events", &[("accept", "application/json")], "").await.status, 406);
}

#[tokio::test]
async fn disconnects_slow_subscriber() {
    let world = TestApi::new();
    world.run(app("/a", 1)).await;
    let mut reader = EventReader::open(&world, "", None).await;
    let instance = world.fake.state().instances().next().unwrap().clone();
    for n in 0..1500 {
        world.fake.report(&instance, FakeControlPlane::seen_running(n % 2 == 1));
    }
    while reader.next().await.is_some() {}
    assert!(reader.text.is_empty() || reader.text.starts_with(':'), "{}", reader.text);
}

#[tokio::test]
async fn streams_end_with_the_server() {
    let world = TestApi::new();
    let mut reader = EventReader::open(&world, "", None).await;
    reader.take(1).await;
    world.shutdown.cancel();
    assert!(reader.next().await.is_none());
}

#[tokio::test]
async fn idle_stream_sends_heartbeats() {
    let config = Config { heartbeat: Duration::from_millis(50), ..Config::default() };
    let world = TestApi::with(FakeControlPlane::new(), config);
    let mut reader = EventReader::open(&world, "?event_type=none", None).await;
    for _ in 0..3 {
        let chunk = tokio::time::timeout(Duration::from_secs(5), reader.body.next()).await.unwrap();
        assert_eq!(&chunk.unwrap().unwrap()[..], b"\r\n");
    }
}

#[tokio::test]
async fn emits_subscriber_and_health_check_events() {
    let world = TestApi::new();
    let mut first = EventReader::open(&world, "", None).await;
    let second = EventReader::open(&world, "?event_type=none", None).await;
    drop(second);
    assert_eq!(
        names(&first.take(3).await),
        ["event_stream_attached", "event_stream_attached", "event_stream_detached"]
    );
    drop(first);

    // A lagging subscriber receives the backlog without waiting for a new event.
    let mut behind = EventReader::open(&world, "", None).await;
    for _ in 0..NOTICES_WAITING_MAX {
        drop(EventReader::open(&world, "", None).await);
    }
    assert_eq!(behind.take(1 + NOTICES_WAITING_MAX).await.len(), 1 + NOTICES_WAITING_MAX);
    drop(behind);

    let types = "?event_type=add_health_check_event&event_type=remove_health_check_event";
    let mut reader = EventReader::open(&world, types, None).await;
    world.run(app("/a", 1)).await;
    world.call("PUT /v2/apps/a", json!({ "labels": { "x": "y" } })).await;
    world.fake.settle();
    let put =
        world.call("PUT /v2/apps/a", json!({ "healthChecks": [{ "path": "/other" }, { "protocol": "TCP" }] })).await;
    world.fake.settle();
    world.call("PUT /v2/apps/a", json!({ "healthChecks": [] })).await;
    world.fake.settle();
    world.call("PUT /v2/apps/a", json!({ "healthChecks": [{ "path": "/" }] })).await;
    world.fake.settle();
    world.call("DELETE /v2/apps/a", Value::Null).await;
    let events = reader.take(7).await;
    let reported: Vec<_> =
        events.iter().map(|it| (it.name.as_str(), it.data["healthCheck"]["path"].as_str())).collect();
    let (add, remove) = ("add_health_check_event", "remove_health_check_event");
    let expect = [
        (add, Some("/health")),
        (remove, None),
        (add, Some("/other")),
        (add, None),
        (remove, None),
        (add, Some("/")),
        (remove, None),
    ];
    assert_eq!(reported, expect);
    assert_eq!(events[2].data["version"], put.json()["version"]);
    assert_eq!(events[6].data["appId"], "/a");
}
