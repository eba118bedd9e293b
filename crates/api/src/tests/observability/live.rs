//! `GET /v3/stream`: a snapshot followed by changes.

use super::events::EventReader;
use crate::tests::harness::{TestApi, app};
use cluster::{Command, Principal};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use wire::v3::StreamUpdate;

/// A client that tracks the streamed state.
struct StreamClient {
    reader: EventReader,
    apps: BTreeMap<String, String>,
    id: String,
    /// The last update received.
    last: StreamUpdate,
}

impl StreamClient {
    async fn open(world: &TestApi, id: Option<&str>) -> Self {
        let reader = EventReader::open_path(world, "/v3/stream", id).await;
        let mut page = Self { reader, apps: BTreeMap::new(), id: String::new(), last: StreamUpdate::default() };
        page.read().await;
        page
    }

    async fn read(&mut self) {
        let sent = self.reader.next().await.expect("the stream ended early");
        self.last = serde_json::from_value(sent.data).unwrap();
        assert_eq!(sent.name, if self.last.whole { "snapshot" } else { "changes" });
        self.id = sent.id.unwrap();
        if self.last.whole {
            self.apps.clear();
        }
        self.apps.extend(self.last.apps.iter().map(|it| (it.id.clone(), it.how.status.clone())));
        self.apps.retain(|id, _| !self.last.gone_apps.contains(id));
    }

    async fn until(&mut self, app: &str, status: Option<&str>) {
        while self.apps.get(app).map(String::as_str) != status {
            self.read().await;
        }
    }
}

#[tokio::test]
async fn sends_snapshot_then_changes() {
    let world = TestApi::new();
    world.run(app("/a", 1)).await;
    let mut page = StreamClient::open(&world, None).await;
    assert!(page.last.whole && page.last.nodes.len() == 2 && page.last.deployments.len() == 1);
    assert_eq!((page.apps["/a"].as_str(), page.last.locks.as_deref()), ("running", Some(&[][..])));

    world.run(app("/b", 1)).await;
    page.until("/b", Some("running")).await;
    assert!(page.last.apps.iter().all(|it| it.id == "/b"), "unchanged apps are omitted: {:?}", page.last);
    let lock = world.call("POST /v3/locks", json!({ "path": "/b", "reason": "a test" })).await;
    assert_eq!(lock.status, 201);
    page.read().await;
    assert_eq!(page.last.locks.as_ref().map(Vec::len), Some(1));

    // An app whose summary is unchanged is reported as touched, so that clients reload its instances.
    let instance = world.fake.state().instances().find(|it| it.app.as_str() == "/a").unwrap().id;
    let entered = Command::RecordExec { instance, command: "sh".to_owned() };
    world.fake.apply(Principal::anonymous("10.0.0.1"), entered).unwrap();
    page.read().await;
    assert_eq!((page.last.touched_apps.as_slice(), page.last.apps.len()), (&["/a".to_owned()][..], 0));
}

#[tokio::test]
async fn slow_subscriber_gets_new_snapshot() {
    let world = TestApi::new();
    world.run(app("/a", 1)).await;
    let mut page = StreamClient::open(&world, None).await;
    // Overflow the subscriber's buffer and discard the missed events.
    let instance = world.fake.state().instances().next().unwrap().id;
    for _ in 0..3_000 {
        let entered = Command::RecordExec { instance, command: "sh".to_owned() };
        world.fake.apply(Principal::anonymous("10.0.0.1"), entered).unwrap();
    }
    world.fake.discard_events();
    world.run(app("/b", 1)).await;
    page.until("/b", Some("running")).await;
    assert_eq!(page.apps.keys().collect::<Vec<_>>(), ["/a", "/b"], "the snapshot includes unchanged apps");
}

#[tokio::test]
async fn resumed_stream_sends_missed_changes() {
    let world = TestApi::new();
    world.run(app("/a", 1)).await;
    world.run(app("/b", 1)).await;
    let page = StreamClient::open(&world, None).await;
    let id = page.id.clone();
    drop(page);
    assert_eq!(world.call("DELETE /v2/apps/a", Value::Null).await.status, 200);
    world.run(app("/c", 1)).await;
    let again = StreamClient::open(&world, Some(&id)).await;
    assert!(!again.last.whole, "{:?}", again.last);
    assert_eq!(again.last.gone_apps, ["/a"]);
    assert_eq!(again.apps.keys().collect::<Vec<_>>(), ["/b", "/c"]);
    assert_eq!(again.last.deployments.len(), 2, "earlier deployments are not resent");
    // The events are no longer available, so a snapshot is sent.
    world.fake.discard_events();
    let whole = StreamClient::open(&world, Some(&id)).await;
    assert!(whole.last.whole);
    assert_eq!(whole.apps.keys().collect::<Vec<_>>(), ["/b", "/c"]);
    // The same for an ID from another cluster or from the future, as after a reset or restore.
    let (cluster, index) = id.split_once('-').unwrap();
    for unknown in ["x", "1-1", &format!("feed-{index}"), &format!("{cluster}-999999")] {
        assert!(StreamClient::open(&world, Some(unknown)).await.last.whole, "{unknown}");
    }
}
