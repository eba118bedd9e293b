//! Rolling back several apps at once, and the dry run of it.

use crate::tests::harness::{TestApi, app};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{Command, Principal};
use serde_json::{Value, json};

/// Changes `/pay/invoices`, then `/pay/api`. `/pay/db` has only one version.
async fn setup() -> TestApi {
    let world = TestApi::new();
    world.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    for id in ["/pay/db", "/pay/api", "/pay/invoices"] {
        world.run(app(id, 1)).await;
    }
    for id in ["/pay/invoices", "/pay/api"] {
        assert_eq!(world.call(&format!("PUT /v2/apps{id}"), json!({ "env": { "V": "2" } })).await.status, 200);
        world.fake.settle();
    }
    world
}

async fn plan(world: &TestApi, apps: Value) -> Value {
    let response = world.call("POST /v3/rollback/plan", json!({ "apps": apps })).await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()
}

fn ids(list: &Value) -> Vec<&str> {
    list.as_array().unwrap().iter().map(|it| it["id"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn plan_of_a_group_matches_its_rollback_and_changes_nothing() {
    let world = setup().await;
    let before = world.fake.state().index();
    let plan = plan(&world, json!([{ "id": "/pay" }])).await;
    assert_eq!(world.fake.state().index(), before);
    assert_eq!(ids(&plan["changes"]), ["/pay/api"]);
    assert!(plan["changes"][0]["diff"][0]["path"].as_str().unwrap().starts_with("/env"), "{plan}");
    assert_eq!(world.call("POST /v3/apps/pay/rollback", Value::Null).await.json()["apps"], plan["apps"]);
}

#[tokio::test]
async fn rolls_back_the_planned_apps_in_one_deployment() {
    let world = setup().await;
    let plan = plan(&world, json!([{ "id": "/pay/api" }, { "id": "/pay/invoices" }, { "id": "/pay/db" }])).await;
    assert_eq!((ids(&plan["apps"]), &plan["kept"]), (vec!["/pay/api", "/pay/invoices"], &json!(["/pay/db"])));
    let response = world.call("POST /v3/rollback", json!({ "apps": plan["apps"], "reason": "errors" })).await;
    assert_eq!((response.status, &response.json()["apps"]), (202, &plan["apps"]), "{}", response.text);
    let state = world.fake.state();
    assert_eq!(state.deployments().filter(|it| it.is_active()).map(|it| it.changes.len()).collect::<Vec<_>>(), [2]);
    assert!(state.apps().all(|it| it.current.spec.run.env.is_empty()));
    assert_eq!(state.locks().filter(|it| it.pinned.is_some()).count(), 2);
}

#[tokio::test]
async fn plan_reports_a_running_deployment_and_still_shows_the_changes() {
    let world = setup().await;
    world.call("PUT /v2/apps/pay/api", json!({ "env": { "V": "3" } })).await;
    let plan = plan(&world, json!([{ "id": "/pay/api" }])).await;
    assert_eq!((&plan["refused"]["code"], ids(&plan["changes"])), (&json!("E0301"), vec!["/pay/api"]));
}

#[tokio::test]
async fn rejects_bad_targets() {
    let world = setup().await;
    assert_eq!(plan(&world, json!([{ "id": "/pay/db" }])).await["changes"], json!([]));
    for (apps, status) in [
        (json!([{ "id": "/pay/db" }]), 404),
        (json!([{ "id": "/pay/api" }, { "id": "/missing" }]), 404),
        (json!([{ "id": "/pay/api", "to": "2001-01-01T00:00:00.000Z" }]), 404),
        (json!([{ "id": "/pay/api", "to": "yesterday" }]), 422),
        (json!([{ "id": "/pay/api", "version": "1" }]), 422),
        (json!([{ "id": "/pay/api" }, { "id": "pay/api" }]), 422),
        (json!([]), 422),
    ] {
        let response = world.call("POST /v3/rollback", json!({ "apps": apps })).await;
        assert_eq!(response.status, status, "{apps}: {}", response.text);
    }
    assert!(world.fake.state().deployments().all(|it| !it.is_active()));
}
