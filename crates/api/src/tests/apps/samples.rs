//! App definitions typical of Marathon's documentation and users.

use crate::tests::harness::TestApi;
use serde_json::{Value, json};
use wire::testing::samples;

#[tokio::test]
async fn accepts_real_world_definitions() {
    let world = TestApi::new();
    for sample in samples() {
        let response = world.call("POST /v2/apps?strict=true", sample.clone()).await;
        assert_eq!(response.status, 201, "{sample}: {}", response.text);
        assert!(!response.text.contains("null"), "{}", response.text);
    }
}

#[tokio::test]
async fn docker_app_defaults_to_host_network_with_warning() {
    let world = TestApi::new();
    let app = json!({
        "id": "/a", "container": { "docker": { "image": "x" }, "portMappings": [{ "containerPort": 80 }] },
    });
    let response = world.call("POST /v2/apps", app).await;
    assert_eq!(response.json()["networks"], json!([{ "mode": "host" }]));
    let warning = response.header("x-ekiden-warnings");
    assert!(
        warning.starts_with("/container/portMappings: port mappings have no effect on the host network"),
        "{warning}"
    );
}

#[tokio::test]
async fn app_can_change_network_mode() {
    let world = TestApi::new();
    world.run(json!({ "id": "/a", "cmd": "x", "container": { "docker": { "image": "x" } } })).await;
    let response =
        world.call("PATCH /v2/apps/a?strict=true", json!({ "networks": [{ "mode": "container/bridge" }] })).await;
    assert_eq!(response.status, 200, "{}", response.text);
    world.fake.settle();
    let read = world.call("GET /v2/apps/a", Value::Null).await.json()["app"].clone();
    assert_eq!(read["container"]["portMappings"][0]["containerPort"], 0);
    assert!(read.get("portDefinitions").is_none());
    let container = json!({ "docker": { "image": "x", "network": "HOST" } });
    let response = world.call("PUT /v2/apps/a?strict=true", json!({ "container": container, "ports": [0, 0] })).await;
    assert_eq!(response.status, 200, "{}", response.text);
    world.fake.settle();
    let read = world.call("GET /v2/apps/a", Value::Null).await.json()["app"].clone();
    assert_eq!(
        (&read["networks"], read["portDefinitions"].as_array().unwrap().len()),
        (&json!([{ "mode": "host" }]), 2)
    );
}
