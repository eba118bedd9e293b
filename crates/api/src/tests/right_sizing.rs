//! Recommendations and consolidation plans.

use super::harness::{TestApi, app};
use cluster::{AppId, Command, NodeDescription, Principal};
use model::protocol::{UsageHistoryResponse, UsageSummary};
use serde_json::{Value, json};
use std::ops::Range;

/// Returns an agent's response for an app that used 20 millicores and 100 MiB during these hours.
fn history(app: &str, hours: Range<u64>) -> Vec<UsageHistoryResponse> {
    let mut usage = UsageSummary::default();
    hours.for_each(|hour| usage.add_sample(hour * 3_600_000, Some(20), Some(100 << 20)));
    vec![UsageHistoryResponse::Apps(vec![(AppId::parse(app).unwrap(), usage)])]
}

/// Returns three nodes that cost 0.1 per hour, and an app with an instance on each of the first two.
async fn setup() -> TestApi {
    let world = TestApi::new();
    world.fake.add_node("n3", 4, 4096);
    for node in world.fake.state().nodes() {
        let attributes = [("price_per_hour".to_owned(), "0.1".to_owned())].into();
        let node = NodeDescription { attributes, ..NodeDescription::clone(&node.description) };
        world.fake.apply(Principal::Leader, Command::Register { node }).unwrap();
    }
    let mut web = app("/shop/web", 2);
    (web["cpus"], web["mem"]) = (json!(1), json!(1024));
    world.run(web).await;
    world
}

#[tokio::test]
async fn recommendation_merges_the_history_of_all_nodes() {
    let world = setup().await;
    world.fake.set_usage_history("n1", history("/shop/web", 0..20));
    world.fake.set_usage_history("n2", history("/shop/web", 10..30));
    let list = world.call("GET /v3/recommendations?app=/shop", Value::Null).await.json();
    let web = &list["recommendations"][0];
    assert_eq!(
        (&web["status"], &web["recommended"]),
        (&json!("resize"), &json!({ "cpus": 0.03, "mem": 128 })),
        "{list}"
    );
    assert_eq!(web["usage"], json!({ "hours": 30, "cpusP95": 0.02, "memoryPeakBytes": 100 << 20, "oomKills": 0 }));
    // Two instances each release 97% of a quarter of a node's CPU and 87.5% of a quarter of its memory.
    let saving = web["monthlySaving"].as_f64().unwrap();
    assert!((36.5 * 0.875..=36.5 * 0.97).contains(&saving) && list["monthlySaving"] == web["monthlySaving"], "{list}");
    assert_eq!(list["notices"][0]["message"], "usage history from node n3 is missing: its agent is not connected");

    world.fake.set_usage_history("n1", history("/shop/web", 0..300));
    world.fake.set_usage_history("n2", vec![UsageHistoryResponse::Failed { reason: "older agent".to_owned() }]);
    let list = world.call("GET /v3/recommendations?app=/shop/web", Value::Null).await.json();
    let web = &list["recommendations"][0];
    assert_eq!((&web["status"], &web["recommended"]), (&json!("insufficient-data"), &web["current"]), "{list}");
    assert_eq!(list["notices"][0]["node"], "n2");
}

#[tokio::test]
async fn consolidation_lists_moves_savings_and_blockers() {
    let world = setup().await;
    let before = world.fake.state();
    let plan = world.call("GET /v3/consolidation?keep=n3", Value::Null).await.json();
    let moves = json!([{ "app": "/shop/web", "to": { "n3": 1 } }]);
    assert_eq!(plan["freed"], json!([{ "node": "n1", "cordoned": false, "moves": moves, "monthlyPrice": 73 }]));
    assert_eq!([0, 1].map(|it| &plan["kept"][it]["blocker"]), ["failover", "requested"], "{plan}");
    assert!(plan["monthlySaving"] == 73 && world.fake.state() == before);

    world.call("PUT /v3/nodes/n2/cordon", json!({ "reason": "consolidation" })).await;
    let plan = world.call("GET /v3/consolidation?cordoned=true", Value::Null).await.json();
    assert_eq!((&plan["freed"][0]["node"], &plan["freed"][0]["cordoned"]), (&json!("n2"), &json!(true)), "{plan}");

    world.call("POST /v2/apps", app("/new", 1)).await;
    let plan = world.call("GET /v3/consolidation", Value::Null).await.json();
    assert!(plan["postponed"].as_str().unwrap().ends_with("is in progress") && plan["freed"] == json!([]), "{plan}");
}

#[tokio::test]
async fn rejects_unknown_names() {
    let world = setup().await;
    for (query, status) in [
        ("consolidation?keep=n9", 404),
        ("consolidation?cordoned=maybe", 422),
        ("recommendations?app=/nothing", 404),
        ("recommendations?app=/Not%20Valid", 422),
    ] {
        assert_eq!(world.call(&format!("GET /v3/{query}"), Value::Null).await.status, status, "{query}");
    }
}
