//! An apply leaves alone what belongs to another environment or directory.

use super::{actions, apply, cluster, content, key_of, plan, shop, with, with_key};
use crate::tests::harness::{TestApi, app};
use serde_json::{Value, json};

fn in_environment(name: &str, body: Value) -> Value {
    with(body, json!({ "environment": name }))
}

/// Checks that both the plan and the apply fail with this code, and change nothing.
async fn assert_rejected(world: &TestApi, body: &Value, code: &str) {
    let before = content(&world.fake.state());
    for line in ["POST /v3/apply/plan", "POST /v3/apply"] {
        let response = world.call(line, body.clone()).await;
        assert_eq!((response.status, &response.json()["code"]), (422, &json!(code)), "{body}: {}", response.text);
    }
    assert_eq!(content(&world.fake.state()), before);
}

#[tokio::test]
async fn no_mistake_in_the_options_changes_another_environment() {
    let world = cluster();
    apply(&world, &in_environment("production", shop("live"))).await;
    let (mut resized, mut limited) = (shop("live"), shop("live"));
    resized["apps"][1]["instances"] = json!(2);
    limited["policies"][0]["quota"]["instances"] = json!(5);
    for change in [shop("test"), resized, limited] {
        for options in [
            json!({}),
            json!({ "environment": "staging" }),
            json!({ "directory": "another checkout" }),
            json!({ "adopt": true, "force": true, "prune": true }),
            json!({ "environment": "staging", "adopt": true, "overrideEnvironments": ["prod"] }),
        ] {
            assert_rejected(&world, &with(change.clone(), options), "E0240").await;
        }
    }
}

#[tokio::test]
async fn harmless_apply_without_the_environment_takes_nothing_from_it() {
    let world = cluster();
    apply(&world, &in_environment("production", shop("live"))).await;
    apply(&world, &with(shop("live"), json!({ "overrideEnvironments": ["production"] }))).await;
    assert_rejected(&world, &shop("test"), "E0240").await;
    apply(&world, &in_environment("production", shop("new"))).await;
    assert_eq!(key_of(&world, "/shop/web"), "new");
}

#[tokio::test]
async fn first_apply_without_the_environment_needs_apps_of_its_own() {
    let world = cluster();
    let directory =
        |apps: &[&str]| json!({ "directory": "shop", "apps": apps.iter().map(|id| app(id, 1)).collect::<Vec<_>>() });
    apply(&world, &in_environment("production", directory(&["/shop/web", "/tools/report"]))).await;
    for apps in [&["/shop/web", "/tools/report"][..], &["/shop/web"], &["/shop/web", "/shop/new", "/tools/report"]] {
        assert_rejected(&world, &directory(apps), "E0240").await;
        assert_rejected(&world, &with(directory(apps), json!({ "adopt": true })), "E0240").await;
    }
    apply(&world, &directory(&["/dev/web", "/tools/report"])).await;
}

#[tokio::test]
async fn apply_without_the_environment_gives_its_secrets_to_no_new_app() {
    let world = cluster();
    apply(&world, &in_environment("production", shop("live"))).await;
    let renamed = with(shop("live"), json!({ "apps": [with_key("/shop/new")], "secrets": [] }));
    assert_rejected(&world, &renamed, "E0240").await;
}

#[tokio::test]
async fn secret_that_another_environment_only_uses_is_protected() {
    for line in ["POST /v3/apply", "POST /v3/deploy"] {
        let world = cluster();
        world.call("PUT /v3/secrets/shop/key", json!({ "value": "live" })).await;
        let mut production = json!({ "environment": "production", "apps": [with_key("/shop/web")] });
        if line.ends_with("apply") {
            production["directory"] = json!("shop");
        }
        assert_eq!(world.call(line, production).await.status, 202);
        world.fake.settle();
        let staging = with(shop("test"), json!({ "apps": [app("/staging/web", 1)], "policies": [] }));
        assert_rejected(&world, &in_environment("staging", staging), "E0240").await;
        assert_rejected(&world, &shop("test"), "E0240").await;
        // A directory for credentials alone serves every environment.
        apply(&world, &json!({ "directory": "keys", "secrets": [{ "path": "/shop/key", "value": "new" }] })).await;
        assert_eq!(key_of(&world, "/shop/web"), "new");
    }
}

#[tokio::test]
async fn each_environment_changes_its_own_part_of_the_shared_files() {
    let world = cluster();
    let staging = |key| in_environment("staging", with(shop(key), json!({ "apps": [app("/staging/web", 1)] })));
    apply(&world, &staging("one")).await;
    apply(&world, &in_environment("production", shop("one"))).await;
    assert_rejected(&world, &staging("two"), "E0240").await;
    apply(&world, &in_environment("production", shop("two"))).await;
    assert_eq!(plan(&world, &staging("two")).await["changes"], 0);
}

#[tokio::test]
async fn environment_without_apps_keeps_its_secrets() {
    let world = cluster();
    apply(&world, &in_environment("production", with(shop("live"), json!({ "apps": [] })))).await;
    assert_rejected(&world, &shop("test"), "E0240").await;
}

#[tokio::test]
async fn objects_move_to_another_environment_on_request() {
    let world = cluster();
    apply(&world, &shop("one")).await;
    let prod = in_environment("prod", shop("two"));
    assert_rejected(&world, &prod, "E0240").await;
    apply(&world, &with(prod, json!({ "adopt": true }))).await;
    let renamed = in_environment("production", shop("three"));
    apply(&world, &with(renamed, json!({ "adopt": true, "overrideEnvironments": ["prod"] }))).await;
    apply(&world, &in_environment("production", shop("four"))).await;
    assert_eq!(world.fake.state().directories().len(), 1);
}

#[tokio::test]
async fn missing_secrets_file_does_not_fall_back_to_the_shared_value() {
    const OWN: &str = "secrets.production.enc.yaml";
    let world = cluster();
    let from = |key, files: Value| with(in_environment("production", shop(key)), json!({ "files": files }));
    let with_key = |name: &str| json!({ "name": name, "secrets": ["/shop/key"] });
    apply(&world, &from("live", json!([with_key(OWN)]))).await;
    let shared = from("test", json!([with_key("secrets.enc.yaml")]));
    assert_rejected(&world, &shared, "E0241").await;
    assert_rejected(&world, &with(shared, json!({ "directory": "another checkout" })), "E0241").await;
    // The file may move, and the secret may be removed from it.
    plan(&world, &from("new", json!([with_key(&format!("deploy/{OWN}"))]))).await;
    plan(&world, &from("test", json!([with_key("secrets.enc.yaml"), { "name": OWN }]))).await;
}

#[tokio::test]
async fn second_directory_uses_a_service_without_changing_it() {
    let world = cluster();
    let directory = |name: &str, user: &str, service: Value| json!({ "directory": name, "apps": [with(app(user, 1), json!({ "dependencies": ["/shop/cache"] })), service] });
    let labels = json!({ "EKIDEN_BACKING_SERVICE": "memcached:1" });
    let cache = |mem: u32| with(app("/shop/cache", 1), json!({ "mem": mem, "labels": labels }));
    apply(&world, &directory("web", "/shop/web", cache(64))).await;
    assert_rejected(&world, &directory("worker", "/shop/worker", cache(32)), "E0242").await;
    let unchanged = directory("worker", "/shop/worker", json!({ "id": "/shop/cache", "set": {} }));
    assert_eq!(actions(&apply(&world, &unchanged).await), ["create /shop/worker"]);
    apply(&world, &directory("a copy of web", "/shop/web", cache(128))).await;
}
