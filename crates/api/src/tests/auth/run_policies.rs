//! Setting, reading and enforcing run policies.

use crate::tests::harness::{TestApi, app};
use serde_json::{Value, json};

#[tokio::test]
async fn policy_round_trips_and_is_enforced() {
    let world = TestApi::new();
    world.run(app("/pay/api", 2)).await;
    let policy = json!({
        "registries": ["registry.example"], "digests": true, "networks": ["bridge"], "parameters": ["cap-add"],
        "noRoot": true, "hostVolumes": ["/srv/pay"], "quota": { "instances": 3, "cpus": 1.5, "mem": 4096, "disk": 0 },
    });
    let set = world.call("PUT /v3/policies/pay", policy.clone()).await;
    let read = world.call("GET /v3/policies/pay", Value::Null).await.json();
    assert_eq!((set.status, set.json()), (200, read.clone()));
    for (name, value) in policy.as_object().unwrap() {
        assert_eq!(&read[name], value, "{name}");
    }
    assert_eq!((&read["path"], &read["used"]["instances"]), (&json!("/pay"), &json!(2)));
    assert_eq!(world.call("PUT /v3/policies/pay", read).await.status, 200, "the response can be resubmitted");

    let refused = world.call("PUT /v2/apps/pay/web", app("/pay/web", 9)).await;
    assert_eq!(refused.status, 422, "{}", refused.text);
    assert!(refused.text.contains("'registries'") && refused.text.contains("'instances'"), "{}", refused.text);
    let planned = world.call("POST /v3/deploy", json!({ "apps": [app("/pay/web", 1)] })).await.json();
    assert_eq!(planned["code"], "E0145", "{planned}");

    assert_eq!(world.call("DELETE /v3/policies/pay", Value::Null).await.status, 204);
    assert_eq!(world.call("DELETE /v3/policies/pay", Value::Null).await.json()["code"], "E0146");
}

#[tokio::test]
async fn root_group_can_have_policy() {
    let world = TestApi::new();
    let rule = json!({ "noRoot": true });
    for path in ["/v3/policies", "/v3/policies/", "/v3/policies/%2F"] {
        let set = world.call(&format!("PUT {path}"), rule.clone()).await;
        assert_eq!((set.status, &set.json()["path"]), (200, &json!("/")), "{path}: {}", set.text);
        assert_eq!(world.call("PUT /v2/apps/pay/web", app("/pay/web", 1)).await.status, 422);
        let list = world.call("GET /v3/policies", Value::Null).await.json();
        assert_eq!(list["policies"][0]["path"], "/", "{list}");
        assert_eq!(world.call(&format!("DELETE {path}"), Value::Null).await.status, 204);
    }
}

#[tokio::test]
async fn rejects_invalid_or_ineffective_policy() {
    let world = TestApi::new();
    for (body, place) in [
        (json!({}), "/"),
        (json!({ "registry": ["a"] }), "/registry"),
        (json!({ "parameters": ["volume"] }), "/parameters"),
        (json!({ "hostVolumes": ["srv"] }), "/hostVolumes"),
        (json!({ "hostVolumes": ["/srv/.."] }), "/hostVolumes"),
        (json!({ "registries": ["registry.example/pay"] }), "/registries"),
        (json!({ "quota": { "instances": -1 } }), "/quota/instances"),
        (json!({ "quota": { "memory": 1 } }), "/quota/memory"),
    ] {
        let response = world.call("PUT /v3/policies/pay", body.clone()).await;
        assert_eq!(response.status, 422, "{body}: {}", response.text);
        assert!(response.text.contains(&format!("\"{place}\"")), "{body}: {}", response.text);
    }
}
