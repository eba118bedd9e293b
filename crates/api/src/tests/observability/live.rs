//! `GET /v3/stream`: how all of it is, and then what changes.

use super::events::Reader;
use crate::tests::world::{World, app};
use cluster::{Command, Principal};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use wire::v3::StreamPart;

/// What a page knows that reads the stream.
struct Page {
    reader: Reader,
    apps: BTreeMap<String, String>,
    id: String,
    /// What the last part said.
    last: StreamPart,
}

impl Page {
    async fn open(world: &World, id: Option<&str>) -> Self {
        let reader = Reader::of(world, "/v3/stream", id).await;
        let mut page = Self { reader, apps: BTreeMap::new(), id: String::new(), last: StreamPart::default() };
        page.read().await;
        page
    }

    async fn read(&mut self) {
        let sent = self.reader.next().await.expect("a stream that goes on");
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
async fn a_page_knows_all_at_first_and_then_what_changes() {
    let world = World::new();
    world.run(app("/a", 1)).await;
    let mut page = Page::open(&world, None).await;
    assert!(page.last.whole && page.last.nodes.len() == 2 && page.last.deployments.len() == 1);
    assert_eq!((page.apps["/a"].as_str(), page.last.locks.as_deref()), ("running", Some(&[][..])));

    world.run(app("/b", 1)).await;
    page.until("/b", Some("running")).await;
    assert!(page.last.apps.iter().all(|it| it.id == "/b"), "of the others nothing is said: {:?}", page.last);
    let lock = world.ask("POST /v3/locks", json!({ "path": "/b", "reason": "a test" })).await;
    assert_eq!(lock.status, 201);
    page.read().await;
    assert_eq!(page.last.locks.as_ref().map(Vec::len), Some(1));

    // What leaves an app as it was is told all the same: who shows its instances reads them again.
    let instance = world.fake.state().instances().find(|it| it.app.as_str() == "/a").unwrap().id;
    let entered = Command::Enter { instance, command: "sh".to_owned() };
    world.fake.apply(Principal::at("10.0.0.1"), entered).unwrap();
    page.read().await;
    assert_eq!((page.last.touched_apps.as_slice(), page.last.apps.len()), (&["/a".to_owned()][..], 0));
}

#[tokio::test]
async fn who_was_too_slow_is_told_all_once_more() {
    let world = World::new();
    world.run(app("/a", 1)).await;
    let mut page = Page::open(&world, None).await;
    // More than waits for a reader: it is behind, and what it missed is forgotten.
    let instance = world.fake.state().instances().next().unwrap().id;
    for _ in 0..3_000 {
        let entered = Command::Enter { instance, command: "sh".to_owned() };
        world.fake.apply(Principal::at("10.0.0.1"), entered).unwrap();
    }
    world.fake.forget_events();
    world.run(app("/b", 1)).await;
    page.until("/b", Some("running")).await;
    assert_eq!(page.apps.keys().collect::<Vec<_>>(), ["/a", "/b"], "what is as it was is in it too");
}

#[tokio::test]
async fn who_comes_back_is_told_what_it_missed() {
    let world = World::new();
    world.run(app("/a", 1)).await;
    world.run(app("/b", 1)).await;
    let page = Page::open(&world, None).await;
    let id = page.id.clone();
    drop(page);
    assert_eq!(world.ask("DELETE /v2/apps/a", Value::Null).await.status, 200);
    world.run(app("/c", 1)).await;
    let again = Page::open(&world, Some(&id)).await;
    assert!(!again.last.whole, "{:?}", again.last);
    assert_eq!(again.last.gone_apps, ["/a"]);
    assert_eq!(again.apps.keys().collect::<Vec<_>>(), ["/b", "/c"]);
    assert_eq!(again.last.deployments.len(), 2, "those that it had are as they were");
    // Too long ago: all of it, once more.
    world.fake.forget_events();
    let whole = Page::open(&world, Some(&id)).await;
    assert!(whole.last.whole);
    assert_eq!(whole.apps.keys().collect::<Vec<_>>(), ["/b", "/c"]);
    // So for who knows another cluster, or a time that this one has not seen: its directory was emptied, or is older.
    let (cluster, index) = id.split_once('-').unwrap();
    for stranger in ["x", "1-1", &format!("feed-{index}"), &format!("{cluster}-999999")] {
        assert!(Page::open(&world, Some(stranger)).await.last.whole, "{stranger}");
    }
}
