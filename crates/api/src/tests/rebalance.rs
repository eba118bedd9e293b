//! Manual rebalancing.

use super::harness::{TestApi, app};
use serde_json::{Value, json};

#[tokio::test]
async fn rebalance_moves_instances_as_planned() {
    let world = TestApi::new();
    assert_eq!(world.call("PUT /v3/nodes/n2/cordon", json!({})).await.status, 200);
    assert_eq!(world.call("POST /v2/apps", app("/web", 2)).await.status, 201);
    let mut held = app("/held", 2);
    held["upgradeStrategy"] = json!({ "minimumHealthCapacity": 0.5, "maximumOverCapacity": 0 });
    assert_eq!(world.call("POST /v2/apps", held).await.status, 201);
    world.fake.settle();
    assert_eq!(world.call("DELETE /v3/nodes/n2/cordon", Value::Null).await.status, 204);

    let plan = world.call("GET /v3/rebalance", Value::Null).await.json();
    let first = &plan["moves"][0];
    let reported = ["app", "from", "to", "why"].map(|it| first[it].as_str().unwrap());
    assert_eq!(reported, ["/web", "n1", "n2", "n1 runs 2 instances of the app, and n2 runs none"], "{plan}");
    assert_eq!(
        (plan["moves"].as_array().map(Vec::len), &plan["stays"][0]["app"]),
        (Some(1), &json!("/held")),
        "{plan}"
    );
    assert!(plan["stays"][0]["why"].as_str().unwrap().contains("maximumOverCapacity is 0"), "{plan}");

    let order = json!({ "instances": [first["instance"]] });
    let begun = world.call("POST /v3/rebalance", order.clone()).await.json();
    assert_eq!(begun, json!({ "moving": 1, "moves": [], "stays": [] }));
    assert_eq!(
        world.call("GET /v3/rebalance", Value::Null).await.json(),
        begun,
        "no new moves while one is in progress"
    );
    for _ in 0..2 {
        assert_eq!(world.call("DELETE /v3/rebalance", Value::Null).await.status, 204);
    }
    world.fake.settle();
    assert_eq!(world.call("GET /v3/nodes/n2", Value::Null).await.json()["nInstances"], 0, "it was cancelled");

    assert_eq!(world.call("POST /v3/rebalance", order).await.json()["moving"], 1);
    world.fake.settle();
    assert_eq!(world.call("GET /v3/nodes/n2", Value::Null).await.json()["nInstances"], 1);
    assert_eq!(world.call("GET /v3/rebalance", Value::Null).await.json()["moves"], json!([]));
    for (body, status) in [(json!({}), 422), (json!({ "instances": ["x"] }), 404), (json!({ "instances": 1 }), 422)] {
        assert_eq!(world.call("POST /v3/rebalance", body.clone()).await.status, status, "{body}");
    }
}
