//! The deployment archive.

use crate::Config;
use crate::testing::FakeControlPlane;
use crate::tests::harness::{TestApi, app};
use background::archive::{Archive, Archiver};
use background::runner::Task as _;
use serde_json::{Value, json};
use std::sync::Arc;

#[tokio::test]
async fn serves_old_deployments_from_archive() {
    let dir = std::env::temp_dir().join(format!("ekiden-archive-{}", std::process::id()));
    let _ = std::fs::remove_dir_all(&dir);
    let config = Config { archive: Some(dir.clone()), ..Config::default() };
    let fake = FakeControlPlane::new();
    fake.add_node("n1", 4, 4096);
    let world = TestApi::with(fake.clone(), config.clone());
    let archive = Archive::new(dir.clone());
    let archived = || archive.before("9999", 10, |_| true).len();
    let mut archiver = Archiver::new(Arc::new(fake.clone()), archive.clone());
    archiver.run().await;
    world.run(app("/a", 1)).await;
    world.run(app("/b", 1)).await;
    // Not archived yet: failure diagnostics may still arrive.
    archiver.run().await;
    assert_eq!(archived(), 0);
    fake.advance_ms(60_000);
    archiver.run().await;
    archiver.run().await;
    assert_eq!(archived(), 2);
    assert_eq!(std::fs::read_to_string(dir.join("deployments.0.ndjson")).unwrap().lines().count(), 2, "each once");
    let list = world.call("GET /v3/deployments", Value::Null).await.json();
    let (first, second) = (&list["deployments"][0], &list["deployments"][1]);

    // A new cluster with the same archive directory has none of them in its state.
    let empty = TestApi::with(FakeControlPlane::new(), config);
    let path = format!("GET /v3/deployments/{}", first["id"].as_str().unwrap());
    assert_eq!(empty.call(&path, Value::Null).await.json(), *first);
    assert_eq!(empty.call("GET /v3/deployments", Value::Null).await.json(), json!({ "deployments": [] }));
    for (query, expect) in [
        ("?before=2027-01-01T00:00:00.000Z", vec![first, second]),
        ("?before=2027-01-01T00:00:00.000Z&limit=1", vec![second]),
        ("?before=2027-01-01T00:00:00.000Z&app=/a", vec![first]),
        (&format!("?before={}", second["version"].as_str().unwrap()), vec![first]),
        ("?before=2020-01-01T00:00:00.000Z", vec![]),
    ] {
        let seen = empty.call(&format!("GET /v3/deployments{query}"), Value::Null).await.json();
        assert_eq!(seen, json!({ "deployments": expect }), "{query}");
    }
    for query in ["?before=yesterday", "?limit=0", "?limit=x"] {
        assert_eq!(empty.call(&format!("GET /v3/deployments{query}"), Value::Null).await.status, 422, "{query}");
    }
    std::fs::remove_dir_all(&dir).unwrap();
}
