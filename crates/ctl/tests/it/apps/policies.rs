//! Tests of `ekiden policy`.

use crate::fake::{FakeServer, check};
use serde_json::json;

#[tokio::test]
async fn sets_policy_from_flags_and_shows_usage() {
    let policy = json!({
        "path": "/pay", "registries": ["registry.example"], "parameters": [], "noRoot": true,
        "quota": { "instances": 20, "mem": 4096 }, "used": { "instances": 3, "cpus": 1.5, "mem": 768, "disk": 0 },
    });
    let fake = FakeServer::new()
        .on("PUT /v3/policies/pay", 200, policy.clone())
        .on("GET /v3/policies/pay", 200, policy.clone())
        .on("GET /v3/policies", 200, json!({ "policies": [policy] }))
        .on("DELETE /v3/policies/pay", 204, "");
    let output = fake
        .run("policy set pay --registry registry.example --parameter none --no-root --instances 20 --mem 4096")
        .await;
    check(&output, "-- stderr\n/pay  run policy set\n-- exit 0\n");
    let shown = fake.run("policy show pay").await;
    check(
        &shown,
        "
-- stdout
registries    registry.example
parameters    none
root          not allowed
instances     3 of 20
memory        768 of 4096 MiB
-- exit 0
",
    );
    let list = fake.run("policy list").await;
    assert!(list.contains("/pay") && list.contains("instances: 3 of 20"), "{list}");
    check(&fake.run("policy rm pay --yes").await, "-- stderr\n/pay  run policy removed\n-- exit 0\n");
    check(
        &fake.changes().join("\n"),
        r#"
PUT /v3/policies/pay {"path":"","registries":["registry.example"],"digests":false,"parameters":[],"noRoot":true,"quota":{"instances":20,"mem":4096}}
DELETE /v3/policies/pay"#,
    );
}
