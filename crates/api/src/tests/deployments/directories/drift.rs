//! Changes by hand after an apply, and their authors.

use super::{apply, call_as, cluster, plan, shop};
use crate::tests::harness::{TestApi, app};
use serde_json::{Value, json};

/// Lists the drift of the directory `shop`, one line per change.
async fn drift(world: &TestApi) -> Vec<String> {
    let response = world.call("GET /v3/drift?directory=shop", Value::Null).await;
    assert_eq!(response.status, 200, "{}", response.text);
    let line = |it: &Value| {
        let parts = [&it["kind"], &it["path"], &it["action"], &it["field"]["path"], &it["by"]["name"]];
        parts.iter().filter_map(|it| it.as_str()).collect::<Vec<_>>().join(" ")
    };
    response.json()["changes"].as_array().unwrap().iter().map(line).collect()
}

async fn change(world: &TestApi, user: &str, line: &str, body: Value) {
    let response = call_as(world, user, line, &body).await;
    assert!(response.status < 300, "{line}: {}", response.text);
    world.fake.settle();
}

#[tokio::test]
async fn lists_each_change_with_its_author_until_the_next_apply() {
    let world = cluster();
    apply(&world, &shop("one")).await;
    change(&world, "ops", "PUT /v2/apps/shop/web", json!({ "instances": 3, "mem": 64 })).await;
    change(&world, "dev", "PUT /v2/apps/shop/web", json!({ "cpus": 0.2, "mem": 32 })).await;
    change(&world, "oncall", "DELETE /v2/apps/shop/worker", Value::Null).await;
    change(&world, "security", "PUT /v3/secrets/shop/key", json!({ "value": "by hand" })).await;
    change(&world, "admin", "PUT /v3/policies/shop", json!({ "quota": { "instances": 10 }, "hostVolumes": [] })).await;
    let expect = [
        "app /shop/web changed /cpus dev",
        "app /shop/web changed /instances ops",
        "app /shop/worker removed oncall",
        "secret /shop/key changed security",
        "policy /shop changed /hostVolumes admin",
    ];
    assert_eq!(drift(&world).await, expect);
    apply(&world, &shop("one")).await;
    assert_eq!(drift(&world).await, [""; 0]);
}

#[tokio::test]
async fn restarts_reverted_changes_and_other_apps_are_not_drift() {
    let world = cluster();
    apply(&world, &shop("one")).await;
    change(&world, "ops", "POST /v2/apps/shop/web/restart", Value::Null).await;
    for n in [2, 1] {
        change(&world, "ops", "PUT /v2/apps/shop/web", json!({ "instances": n })).await;
        change(&world, "ops", "PUT /v3/policies/shop", json!({ "quota": { "instances": 10 * n } })).await;
    }
    world.run(app("/shop/by-hand", 1)).await;
    let drift = world.call("GET /v3/drift?directory=shop", Value::Null).await.json();
    assert_eq!(drift, json!({ "objects": 4, "changes": [], "unmanaged": ["/shop/by-hand"] }));
}

#[tokio::test]
async fn copying_a_change_into_the_files_ends_the_drift() {
    let world = cluster();
    apply(&world, &shop("one")).await;
    change(&world, "ops", "PUT /v2/apps/shop/web", json!({ "instances": 2 })).await;
    let mut copied = shop("one");
    copied["apps"][0]["instances"] = json!(2);
    let planned = apply(&world, &copied).await;
    assert_eq!((&planned["changes"], &planned["upToDate"]), (&json!(0), &json!(false)));
    assert_eq!(drift(&world).await, [""; 0]);
    assert_eq!(plan(&world, &copied).await["upToDate"], true);
}

#[tokio::test]
async fn drift_outlives_the_version_history() {
    let world = cluster();
    apply(&world, &shop("one")).await;
    for n in 0..=cluster::apply::KEPT_VERSIONS {
        change(&world, "ops", "PUT /v2/apps/shop/worker", json!({ "mem": 40 + n })).await;
    }
    assert_eq!(drift(&world).await, ["app /shop/worker changed /mem ops"]);
}

#[tokio::test]
async fn unknown_directory_is_an_error_that_names_the_known_ones() {
    let world = cluster();
    apply(&world, &shop("one")).await;
    let response = world.call("GET /v3/drift?directory=shop&environment=production", Value::Null).await;
    assert!(response.status == 404 && response.text.contains("include 'shop'"), "{}", response.text);
}

#[tokio::test]
async fn lists_directories_with_their_apps_and_drifted_objects() {
    let world = cluster();
    apply(&world, &shop("one")).await;
    change(&world, "ops", "PUT /v2/apps/shop/web", json!({ "mem": 64 })).await;
    let expect = json!({ "name": "shop", "apps": { "/shop/web": "", "/shop/worker": "" }, "drifted": ["/shop/web"] });
    assert_eq!(world.call("GET /v3/directories", Value::Null).await.json()["directories"], json!([expect]));
}
