//! The deployment archive.

use crate::shared::metrics::HttpMetrics;
use crate::testing::FakeControlPlane;
use crate::tests::harness::{TestApi, app};
use crate::{Api, Config};
use prometheus::Registry;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use tokio_util::sync::CancellationToken;

#[tokio::test]
async fn serves_old_deployments_from_archive() {
    let dir = std::env::temp_dir().join(format!("ekiden-archive-{}", std::process::id()));
    let _ = std::fs::remove_dir_all(&dir);
    let config = Config { archive: Some(dir.clone()), ..Config::default() };
    let fake = FakeControlPlane::new();
    fake.add_node("n1", 4, 4096);
    let world = TestApi::with(fake.clone(), config.clone());
    let metrics = HttpMetrics::register(&Registry::new()).unwrap();
    let api = Api::new(fake.clone(), config.clone(), metrics, CancellationToken::new());
    let mut known = BTreeSet::new();
    world.run(app("/a", 1)).await;
    world.run(app("/b", 1)).await;
    // Not archived yet: failure diagnostics may still arrive.
    api.archive_finished(&mut known).await;
    assert_eq!(known.len(), 0);
    fake.advance_ms(60_000);
    api.archive_finished(&mut known).await;
    api.archive_finished(&mut known).await;
    assert_eq!(known.len(), 2);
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
