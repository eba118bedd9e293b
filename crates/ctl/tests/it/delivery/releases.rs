//! Tests of `ekiden release`.

use crate::fake::wire::V1;
use crate::fake::{FakeServer, check};
use serde_json::json;

#[tokio::test]
async fn diff_compares_releases_by_field() {
    let release = |name: &str, image: &str, instances: u32| {
        let file = format!("project: pay\napps: {{ api: {{ image: pay-api, instances: {instances} }} }}\n");
        json!({ "project": "/pay", "name": name, "at": V1, "content": { "file": file, "images": { "api": image } } })
    };
    let fake = FakeServer::new().on("GET /v3/releases/pay/1.3.0", 200, release("1.3.0", "pay-api:1", 3)).on(
        "GET /v3/releases/pay/1.4.0",
        200,
        release("1.4.0", "pay-api:2", 6),
    );
    check(
        &fake.run("release diff pay/1.3.0 pay/1.4.0").await,
        "
-- stdout
/pay/api  ~ container.docker.image pay-api:1 → pay-api:2
/pay/api  ~ instances 3 → 6
-- exit 0
",
    );
    check(&fake.run("release diff pay/1.4.0 pay/1.4.0").await, "-- stderr\nno differences\n-- exit 0\n");
}
