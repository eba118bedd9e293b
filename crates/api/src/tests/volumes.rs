//! The routes for volumes and imports.

use super::harness::{TestApi, app};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{Command, Principal};
use serde_json::{Value, json};

/// A cluster that runs `/shop/db`, which has a volume.
async fn setup() -> TestApi {
    let world = TestApi::new();
    world.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    for node in world.fake.state().nodes() {
        world.fake.set_logs(node.id().as_str(), Vec::new());
    }
    let mut db = app("/shop/db", 1);
    db["container"]["volumes"] = json!([{ "containerPath": "data", "mode": "RW", "persistent": { "size": 16 } }]);
    db["container"]["portMappings"] = json!([]);
    db["healthChecks"] = json!([]);
    world.run(db).await;
    world
}

async fn volumes(world: &TestApi) -> Vec<Value> {
    let list = world.call("GET /v3/volumes?app=/shop", Value::Null).await.json();
    list["volumes"].as_array().unwrap().clone()
}

async fn statuses(world: &TestApi) -> Vec<Value> {
    volumes(world).await.iter().map(|it| it["status"].clone()).collect()
}

#[tokio::test]
async fn scale_up_warns_and_scale_down_leaves_a_removable_volume() {
    let world = setup().await;
    let scaled = world.call("PUT /v2/apps/shop/db", json!({ "instances": 2 })).await;
    assert!(scaled.header("x-ekiden-warnings").contains("the new instance starts empty"));
    world.fake.settle();
    world.call("PUT /v2/apps/shop/db", json!({ "instances": 1 })).await;
    world.fake.settle();
    assert_eq!(statuses(&world).await, ["in-use", "unused"]);
    for (volume, status) in volumes(&world).await.iter().zip([409, 204]) {
        let removed = world.call(&format!("DELETE /v3/volumes/{}", volume["id"].as_str().unwrap()), Value::Null).await;
        assert_eq!(removed.status, status, "{}", removed.text);
    }
    assert_eq!(statuses(&world).await, ["in-use", "destroying"]);
    assert_eq!(world.call("DELETE /v3/volumes/nonsense", Value::Null).await.json()["code"], "E0221");
    for query in ["app=/other", "node=other"] {
        let list = world.call(&format!("GET /v3/volumes?{query}"), Value::Null).await.json();
        assert_eq!(list, json!({ "volumes": [], "retentionSeconds": 604_800 }));
    }
}

#[tokio::test]
async fn app_deleted_through_v2_is_restored_with_its_volume() {
    let world = setup().await;
    world.call("DELETE /v2/apps/shop/db", Value::Null).await;
    world.fake.settle();
    let volume = volumes(&world).await.remove(0);
    assert_eq!((&volume["reason"], &volume["paths"]), (&json!("app-removed"), &json!(["data"])), "{volume}");
    assert!(volume["expiresAt"].as_str() > volume["retainedAt"].as_str(), "{volume}");
    for body in [json!({}), json!({ "volumes": ["x"] }), json!({ "volumes": [volume["id"]], "app": "a b" })] {
        assert_eq!(world.call("POST /v3/volumes/restore", body).await.status, 422);
    }
    let restored = world.call("POST /v3/volumes/restore", json!({ "volumes": [volume["id"]] })).await.json();
    assert!(restored["app"] == "/shop/db" && restored["deploymentId"].is_string(), "{restored}");
    world.fake.settle();
    let now = volumes(&world).await;
    assert_eq!((now.len(), &now[0]["id"], &now[0]["healthy"]), (1, &volume["id"], &json!(true)));
}

#[tokio::test]
async fn import_is_validated_tracked_and_cancelled() {
    let world = setup().await;
    let route = |method: &str| format!("{method} /v3/imports/shop/db");
    let taken = world.call("POST /v3/data", json!({ "app": "/shop/db" })).await.json();
    world.call("POST /v3/data", json!({ "app": "/shop/db", "name": "/private/db" })).await;
    for (body, status) in [
        (json!({}), 422),
        (json!({ "reset": true, "empty": true }), 422),
        (json!({ "snapshot": "/shop/none" }), 404),
        (json!({ "snapshot": "/private/db" }), 422),
    ] {
        assert_eq!(world.call(&route("POST"), body).await.status, status);
    }
    assert_eq!(world.call(&route("GET"), Value::Null).await.status, 404);

    let started = world.call(&route("POST"), json!({ "snapshot": "/shop/db" })).await.json();
    assert_eq!((&started["status"], &started["snapshot"]), (&json!("running"), &taken["id"]), "{started}");
    assert_eq!(statuses(&world).await, ["fallback", "importing"]);
    assert_eq!(world.call(&route("POST"), json!({ "empty": true })).await.json()["code"], "E0222");
    assert_eq!(world.call("POST /v3/data", json!({ "app": "/shop/db" })).await.status, 409, "the data is incomplete");
    world.fake.settle();
    assert_eq!(world.call(&route("GET"), Value::Null).await.json()["status"], "succeeded");
    assert_eq!(statuses(&world).await, ["retained", "in-use"]);
    let later = world.call("POST /v3/data", json!({ "app": "/shop/db", "name": "/shop/later" })).await;
    assert_eq!(later.status, 202, "a retained volume is not the app's data: {}", later.text);

    assert_eq!(world.call(&route("POST"), json!({ "reset": true })).await.json()["snapshot"], taken["id"]);
    assert_eq!(world.call(&route("DELETE"), Value::Null).await.json()["status"], "cancelled");
    assert_eq!(statuses(&world).await[..2], ["retained", "in-use"]);
}

#[tokio::test]
async fn recovery_names_the_import_that_the_cluster_accepts() {
    let world = setup().await;
    let steps = async || world.call("GET /v3/recovery?app=/shop", Value::Null).await.json()["steps"].clone();
    let taken = world.call("POST /v3/data", json!({ "app": "/shop/db" })).await.json();
    let import = format!("ekiden data import /shop/db {}", taken["id"].as_str().unwrap());
    assert_eq!(steps().await, json!([]));

    let node = world.fake.state().reservations().next().unwrap().node.clone();
    world.fake.apply(Principal::Leader, Command::MarkLost { node: node.clone() }).unwrap();
    let step = steps().await[0].clone();
    assert_eq!((&step["kind"], &step["command"]), (&json!("data-unreachable"), &json!(format!("{import} --force"))));
    let body = json!({ "snapshot": taken["id"] });
    assert_eq!(world.call("POST /v3/imports/shop/db", body.clone()).await.json()["code"], "E0271");

    assert_eq!(world.call(&format!("DELETE /v3/nodes/{node}"), Value::Null).await.status, 204);
    world.fake.settle();
    let step = steps().await[0].clone();
    assert_eq!((&step["kind"], &step["command"]), (&json!("data-missing"), &json!(import)));
    assert_eq!(volumes(&world).await, [] as [Value; 0], "the app must not start empty");
    assert_eq!(world.call("GET /v3/recovery?app=/other", Value::Null).await.json()["steps"], json!([]));

    assert_eq!(world.call("POST /v3/imports/shop/db", body).await.json()["status"], "running");
    world.fake.settle();
    assert_eq!((steps().await, statuses(&world).await), (json!([]), vec![json!("in-use")]));
}
