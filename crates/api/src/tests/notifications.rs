//! Notification channels and the heartbeat, against an HTTP server on loopback.

use super::harness::TestApi;
use crate::Config;
use crate::testing::FakeControlPlane;
use background::TaskResults;
use background::notifications::{HeartbeatTask, NotificationTask, Origin, Sender};
use background::problem_list::ProblemTask;
use background::runner::Task as _;
use cluster::{ClusterTime, Command, FORMAT_VERSION, NodeId, Principal};
use control::{ControlPlane as _, SubmitError};
use http::{HeaderMap, StatusCode, Uri};
use serde_json::{Value, json};
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::net::TcpListener;

#[derive(Clone, Debug)]
struct Received {
    uri: Uri,
    headers: HeaderMap,
    body: String,
    at: ClusterTime,
}

struct World {
    api: TestApi,
    results: TaskResults,
    task: NotificationTask,
    heartbeat: HeartbeatTask,
    /// The mock's URL, whose path is `/s3cret`.
    url: String,
    status: Arc<AtomicU16>,
    received: Arc<Mutex<Vec<Received>>>,
}

impl World {
    async fn new() -> Self {
        let (fake, results) = (FakeControlPlane::new(), TaskResults::default());
        fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
        fake.add_node("n1", 4, 4096);
        let (status, received) = (Arc::new(AtomicU16::new(200)), Arc::<Mutex<Vec<Received>>>::default());
        let (clock, code, log) = (fake.clone(), Arc::clone(&status), Arc::clone(&received));
        let mock = axum::Router::new().fallback(move |uri: Uri, headers: HeaderMap, body: String| async move {
            log.lock().unwrap().push(Received { uri: uri.clone(), headers, body, at: clock.moment() });
            (StatusCode::from_u16(code.load(Ordering::SeqCst)).unwrap(), [("retry-after", "100")], uri.to_string())
        });
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/s3cret", listener.local_addr().unwrap());
        tokio::spawn(async move { axum::serve(listener, mock).await });
        let sender = Sender::new(Arc::new(fake.clone()), results.deliveries.clone(), Origin::default());
        let task = NotificationTask::new(sender.clone(), results.problems.clone());
        let api = TestApi::with(fake, Config { tasks: results.clone(), ..Config::default() });
        Self { api, results, task, heartbeat: HeartbeatTask::new(sender), url, status, received }
    }

    /// Changes the notification settings, and returns the channels.
    async fn set(&self, change: Value) -> Value {
        let response = self.api.call("PATCH /v3/settings", json!({ "notifications": change })).await;
        assert!(response.status == 200 && !response.text.contains("s3cret"), "{}", response.text);
        response.json()["notifications"]["channels"].take()
    }

    async fn test(&self, channel: &str) -> Value {
        self.api.call(&format!("POST /v3/notifications/{channel}/test"), Value::Null).await.json()
    }

    fn lose_node(&self) {
        self.api.fake.apply(Principal::Leader, Command::MarkLost { node: NodeId::new("n1") }).unwrap();
    }

    fn received(&self) -> Vec<Received> {
        self.received.lock().unwrap().clone()
    }

    fn n_pending(&self, channel: &str) -> u64 {
        self.api.fake.state().ledger(channel).unwrap().n_pending()
    }

    /// Runs the tasks once for each second of the cluster's clock.
    async fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        for _ in 0..3000 {
            self.api.fake.advance_ms(1000);
            ProblemTask::new(Arc::new(self.api.fake.clone()), self.results.clone()).run().await;
            self.task.run().await;
            tokio::time::sleep(Duration::from_millis(1)).await;
            if is_done(self) {
                return;
            }
        }
        panic!("received only {:?}", self.received());
    }
}

#[tokio::test]
async fn channels_are_added_once_changed_and_removed_without_showing_their_urls() {
    let world = World::new().await;
    let added =
        world.set(json!({ "channel": { "url": world.url, "projects": ["shop"] }, "heartbeat": world.url })).await;
    assert!(added[0]["signingSecret"].as_str().unwrap().starts_with("whsec_"));
    world.set(json!({ "channel": { "name": "webhook", "severity": "critical" } })).await;
    let expected = json!([{
        "name": "webhook", "kind": "webhook", "projects": ["/shop"], "severity": "critical", "pending": 0, "delivery": {},
    }]);
    assert_eq!(world.set(json!({ "channel": { "url": world.url } })).await, expected);
    assert_eq!(world.set(json!({ "channel": { "url": format!("{}2", world.url) } })).await[1]["name"], "webhook-2");
    let stored = rmp_serde::to_vec(&world.api.fake.state()).unwrap();
    assert!(!["s3cret", "whsec_"].iter().any(|secret| String::from_utf8_lossy(&stored).contains(secret)));

    assert_eq!(world.set(json!({ "removeChannel": "webhook-2" })).await, expected);
    assert!(world.api.fake.state().ledger("webhook-2").is_none());
    assert_eq!(world.test("webhook-2").await["status"], 404);
}

#[tokio::test]
async fn state_machine_rejects_an_outdated_change_and_too_many_channels() {
    let world = World::new().await;
    let channel = |number: u32| json!({ "channel": { "url": format!("{}{number}", world.url) } });
    world.set(channel(0)).await;
    let first = world.api.fake.last_command().unwrap();
    assert_eq!(first.format_version(), 13);
    assert!(world.api.fake.apply(Principal::Leader, first).unwrap_err().to_string().contains("at the same time"));
    for number in 1..16 {
        world.set(channel(number)).await;
    }
    let response = world.api.call("PATCH /v3/settings", json!({ "notifications": channel(16) })).await;
    assert!(response.status == 422 && response.text.contains("limit of 16"), "{}", response.text);
}

#[tokio::test]
async fn bad_change_changes_nothing_and_quotes_no_url() {
    let world = World::new().await;
    let url = &world.url;
    for (change, status) in [
        (json!({ "channel": {} }), 422),
        (json!({ "channel": { "url": "ftp://127.0.0.1/s3cret" } }), 422),
        (json!({ "channel": { "url": url, "name": url } }), 422),
        (json!({ "channel": { "url": url, "severity": "loud" } }), 422),
        (json!({ "channel": { "url": url, "projects": ["a b"] } }), 422),
        (json!({ "channel": { "url": url, "signingSecret": "s3cret" } }), 422),
        (json!({ "channel": { "url": url }, "heartbeat": "s3cret" }), 422),
        (json!({ "resolveAfterSeconds": 0 }), 422),
        (json!({ "uiUrl": "https://a.example/@all" }), 422),
        (json!({ "channel": { "name": "other" } }), 404),
        (json!({ "removeChannel": "other" }), 404),
    ] {
        let response = world.api.call("PATCH /v3/settings", json!({ "exec": true, "notifications": change })).await;
        assert!(response.status == status && !response.text.contains("s3cret"), "{change}: {}", response.text);
        assert!(cluster::is_default(world.api.fake.state().node_defaults()));
    }
}

#[tokio::test]
async fn test_message_has_each_format_and_reports_the_real_result() {
    let world = World::new().await;
    for (prefix, start) in
        [("slack+", r#"{"text""#), ("discord+", r#"{"content""#), ("ntfy+", "[ekiden]"), ("", r#"{"type""#)]
    {
        let url = format!("{prefix}{}", world.url.replace("//", "//user:p%40ss@"));
        world.set(json!({ "channel": { "name": "chat", "url": url }, "uiUrl": "https://ui.example/ui/" })).await;
        assert_eq!(world.test("chat").await, json!({ "channel": "chat", "delivered": true }));
        let Received { uri, headers, body, .. } = world.received().pop().unwrap();
        assert!(body.starts_with(start) && body.contains("https://ui.example/ui/problems"), "{body}");
        assert_eq!((uri.path(), uri.query()), ("/s3cret", (prefix == "discord+").then_some("wait=true")));
        assert_eq!(headers["authorization"], "Basic dXNlcjpwQHNz");
        assert_eq!(headers.contains_key("webhook-signature"), prefix.is_empty());
    }
    world.status.store(404, Ordering::SeqCst);
    let failed = json!({ "channel": "chat", "delivered": false, "error": "it responded with 404 Not Found" });
    assert_eq!(world.test("chat").await, failed);
}

#[tokio::test]
async fn failing_channel_becomes_a_problem_and_gets_the_same_message_later() {
    let mut world = World::new().await;
    world.set(json!({ "channel": { "url": world.url } })).await;
    world.status.store(429, Ordering::SeqCst);
    world.lose_node();
    world.run_until(|world| world.received().len() == 2).await;
    let list = world.api.call("GET /v3/problems", Value::Null).await.json()["problems"].to_string();
    assert!(list.contains("notification-failing:webhook") && !list.contains("s3cret"), "{list}");

    world.task.reset();
    world.status.store(200, Ordering::SeqCst);
    world.run_until(|world| world.n_pending("webhook") == 0).await;
    let received = world.received();
    assert!(received.len() == 3 && received[2].body.contains("n1 is lost"), "{received:?}");
    assert!(received[1].at.since_ms(received[0].at) >= 100_000, "Retry-After is honoured");
    assert!(received.iter().all(|attempt| attempt.headers["webhook-id"] == received[0].headers["webhook-id"]));
}

#[tokio::test]
async fn message_that_fails_for_a_day_is_counted_in_the_next() {
    let mut world = World::new().await;
    world.set(json!({ "channel": { "url": world.url, "severity": "critical" } })).await;
    world.status.store(400, Ordering::SeqCst);
    world.lose_node();
    world.run_until(|world| world.received().len() == 1).await;
    world.api.fake.advance_ms(24 * 3_600_000);
    world.run_until(|world| world.received().iter().any(|attempt| attempt.body.contains(r#""omitted":1"#))).await;
}

#[tokio::test]
async fn channel_that_never_responds_delays_no_other() {
    let (mut world, silent) = (World::new().await, TcpListener::bind("127.0.0.1:0").await.unwrap());
    world.set(json!({ "channel": { "name": "a", "url": format!("http://{}", silent.local_addr().unwrap()) } })).await;
    world.set(json!({ "channel": { "name": "b", "url": world.url } })).await;
    world.lose_node();
    world.run_until(|world| !world.received().is_empty() && world.n_pending("b") == 0).await;
    assert!(world.n_pending("a") > 0);
    assert!(world.results.deliveries.channel_errors(&world.api.fake.state()).is_empty(), "its attempt still runs");
}

#[tokio::test]
async fn heartbeat_is_sent_every_minute_while_there_is_a_quorum() {
    let mut world = World::new().await;
    world.set(json!({ "heartbeat": world.url })).await;
    for (has_quorum, n_requests) in [(true, 2), (false, 2), (true, 4)] {
        world.api.fake.set_failure((!has_quorum).then(|| SubmitError::Unavailable { why: "no quorum".to_owned() }));
        for _ in 0..12 {
            world.heartbeat.run().await;
            world.api.fake.advance_ms(10_000);
        }
        assert_eq!(world.received().len(), n_requests);
    }
    world.set(json!({ "heartbeat": "none" })).await;
    world.heartbeat.run().await;
    assert_eq!(world.received().len(), 4);
}
