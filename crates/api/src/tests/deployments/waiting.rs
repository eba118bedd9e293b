//! Explanations and suggestions for apps that cannot be placed.

use crate::tests::harness::{TestApi, app};
use serde_json::{Value, json};

#[tokio::test]
async fn suggestion_places_oversized_app() {
    // Two nodes of 4 GiB each.
    let world = TestApi::new();
    let mut large = app("/large", 1);
    large["mem"] = json!(8192);
    assert_eq!(world.call("POST /v2/apps", large).await.status, 201);
    world.fake.plan();

    let queue = world.call("GET /v2/queue", Value::Null).await.json();
    let steps = queue["queue"][0]["processedOffersSummary"]["rejectSummaryLastOffers"].as_array().unwrap().clone();
    let declined: u64 = steps.iter().map(|it| it["declined"].as_u64().unwrap()).sum();
    assert_eq!(declined, 2, "every node is rejected");
    assert!(steps.contains(&json!({ "reason": "InsufficientMemory", "declined": 2, "processed": 2 })), "{steps:?}");

    let why = world.call("GET /v3/apps/large/explain", Value::Null).await.json();
    assert!(why["waiting"][0].as_str().unwrap().contains("2 nodes lack free memory"), "{why}");
    let suggestion = &why["suggestions"][0];
    assert_eq!(suggestion["set"], json!({ "mem": 4096 }), "{why}");
    let response = world.call("PATCH /v2/apps/large?force=true", suggestion["set"].clone()).await;
    assert_eq!(response.status, 200, "{}", response.text);
    world.fake.settle();
    let shown = world.call("GET /v2/apps/large", Value::Null).await.json();
    assert_eq!(shown["app"]["tasksHealthy"], 1);
    assert_eq!(world.call("GET /v2/queue", Value::Null).await.json()["queue"], json!([]));
}
