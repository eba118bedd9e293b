//! What an apply removes, and what it must keep.

use super::{actions, add_token, apply, call_as, cluster, plan, shop, with};
use crate::tests::harness::{TestApi, app};
use cluster::Role;
use serde_json::{Value, json};

/// Returns a pruning request for a directory with these apps.
fn directory(name: &str, apps: &[&str]) -> Value {
    json!({ "directory": name, "apps": apps.iter().map(|it| app(it, 1)).collect::<Vec<_>>(), "prune": true })
}

fn apps(world: &TestApi) -> Vec<String> {
    world.fake.state().apps().map(|it| it.id.to_string()).collect()
}

/// Returns why a plan keeps the object at `path`.
fn kept<'a>(plan: &'a Value, path: &str) -> &'a str {
    let dropped = plan["dropped"].as_array().unwrap().iter().find(|it| it["path"] == path);
    dropped.and_then(|it| it["kept"].as_str()).unwrap_or_else(|| panic!("{path} is not kept: {plan}"))
}

#[tokio::test]
async fn prunes_only_on_request_and_only_what_the_directory_created() {
    let world = cluster();
    world.run(app("/shop/by-hand", 1)).await;
    world.run(app("/shop/earlier", 1)).await;
    let first = apply(&world, &directory("shop", &["/shop/web", "/shop/old", "/shop/earlier"])).await;
    assert_eq!(first["notOwned"], json!(["/shop/earlier"]));

    let smaller = directory("shop", &["/shop/web"]);
    let without_prune = apply(&world, &with(smaller.clone(), json!({ "prune": false }))).await;
    assert!(kept(&without_prune, "/shop/old").contains("--prune removes it"));
    assert!(kept(&without_prune, "/shop/earlier").contains("did not create it"));
    assert_eq!(apps(&world).len(), 4);

    assert_eq!(actions(&apply(&world, &smaller).await), ["remove /shop/old"]);
    assert_eq!(apps(&world), ["/shop/by-hand", "/shop/earlier", "/shop/web"]);
    let last = plan(&world, &smaller).await;
    assert_eq!((&last["dropped"], &last["upToDate"]), (&json!([]), &json!(true)));
}

#[tokio::test]
async fn adopted_app_is_pruned_but_one_recreated_by_hand_is_not() {
    let world = cluster();
    world.run(app("/shop/earlier", 1)).await;
    apply(&world, &with(directory("shop", &["/shop/web", "/shop/earlier", "/shop/again"]), json!({ "adopt": true })))
        .await;
    assert_eq!(world.call("DELETE /v2/apps/shop/again", Value::Null).await.status, 200);
    world.fake.settle();
    world.run(app("/shop/again", 1)).await;
    apply(&world, &directory("shop", &["/shop/web"])).await;
    assert_eq!(apps(&world), ["/shop/again", "/shop/web"]);
}

#[tokio::test]
async fn directories_and_environments_do_not_prune_each_other() {
    let world = cluster();
    let staging = |apps| with(directory("a", apps), json!({ "environment": "staging" }));
    apply(&world, &directory("a", &["/shop/a", "/shop/shared"])).await;
    apply(&world, &directory("b", &["/shop/b", "/shop/shared"])).await;
    apply(&world, &staging(&["/shop/staging"])).await;
    let plan = apply(&world, &directory("a", &["/shop/a"])).await;
    assert_eq!(kept(&plan, "/shop/shared"), "the directory 'b' defines it too");
    assert_eq!(apps(&world), ["/shop/a", "/shop/b", "/shop/shared", "/shop/staging"]);
    // The app has moved to the other directory.
    assert_eq!(actions(&apply(&world, &directory("b", &["/shop/b"])).await), ["remove /shop/shared"]);
}

#[tokio::test]
async fn file_with_another_project_does_not_prune_the_former_one() {
    let world = cluster();
    let files = |projects: &[(&str, &str)]| {
        let ids: Vec<String> = projects.iter().map(|(file, project)| format!("{project}/{file}")).collect();
        let files = projects
            .iter()
            .zip(&ids)
            .map(|((file, project), id)| json!({ "name": file, "project": project, "apps": [id] }));
        with(
            directory("shop", &ids.iter().map(String::as_str).collect::<Vec<_>>()),
            json!({ "files": files.collect::<Vec<_>>() }),
        )
    };
    apply(&world, &files(&[("web", "/shop"), ("worker", "/shop"), ("blog", "/blog")])).await;
    let plan = apply(&world, &files(&[("web", "/staging")])).await;
    assert!(kept(&plan, "/shop/worker").contains("now name another project"));
    assert_eq!(apps(&world), ["/shop/web", "/shop/worker", "/staging/web"]);
}

#[tokio::test]
async fn file_that_loses_or_misspells_its_project_prunes_nothing() {
    for (project, id) in [(Value::Null, "/web"), (json!("/shpo"), "/shpo/web")] {
        let world = cluster();
        let files = |project: Value, id: &str| {
            let worker = json!({ "name": "worker", "project": "/shop", "apps": ["/shop/worker"] });
            let files = json!([{ "name": "web", "project": project, "apps": [id] }, worker]);
            with(directory("shop", &[id, "/shop/worker"]), json!({ "files": files }))
        };
        apply(&world, &files(json!("/shop"), "/shop/web")).await;
        assert!(kept(&plan(&world, &files(project, id)).await, "/shop/web").contains("another project, or none"));
    }
}

#[tokio::test]
async fn directory_without_apps_prunes_none() {
    let world = cluster();
    apply(&world, &shop("one")).await;
    assert_eq!(world.call("POST /v3/apply", directory("shop", &[])).await.status, 422);
    let plan = apply(&world, &with(shop("one"), json!({ "apps": [], "prune": true }))).await;
    assert!(kept(&plan, "/shop/web").contains("no apps at all"));
    assert_eq!(apps(&world), ["/shop/web", "/shop/worker"]);
}

#[tokio::test]
async fn app_with_volumes_needs_destroy_data_and_a_service_is_never_pruned() {
    let world = cluster();
    let resident = |id: &str| {
        let mut it = app(id, 1);
        it["container"]["volumes"] = json!([
            { "containerPath": "data", "mode": "RW", "persistent": { "size": 1 } },
            { "containerPath": "/data", "hostPath": "data", "mode": "RW" },
        ]);
        it
    };
    let service = with(resident("/shop/db"), json!({ "labels": { "EKIDEN_BACKING_SERVICE": "postgres:17" } }));
    apply(&world, &json!({ "directory": "shop", "apps": [app("/shop/web", 1), resident("/shop/files"), service] }))
        .await;
    let smaller = directory("shop", &["/shop/web"]);
    let destroying = with(smaller.clone(), json!({ "destroyData": true }));
    assert!(kept(&plan(&world, &destroying).await, "/shop/db").contains("backing service"));
    assert!(kept(&apply(&world, &smaller).await, "/shop/files").contains("--destroy-data"));
    assert_eq!(apps(&world).len(), 3);
    apply(&world, &destroying).await;
    assert_eq!(apps(&world), ["/shop/db", "/shop/web"]);
}

#[tokio::test]
async fn prunes_policies_and_unused_secrets() {
    let world = cluster();
    apply(&world, &shop("one")).await;
    let smaller = directory("shop", &["/shop/worker"]);
    // A rollback of this deployment would need the secret.
    assert!(kept(&apply(&world, &smaller).await, "/shop/key").starts_with("/shop/web uses it"));
    let counts = || (world.fake.state().secrets().count(), world.fake.state().run_policies().count());
    assert_eq!(counts(), (1, 0));
    assert_eq!(apply(&world, &smaller).await["changes"], 1);
    assert_eq!(counts(), (0, 0));
}

#[tokio::test]
async fn pruning_leaves_environments() {
    let world = cluster();
    let created = world.call("PUT /v3/environments/staging", json!({})).await;
    assert!(created.status < 300, "{}", created.text);
    apply(&world, &directory("shop", &["/shop/web", "/staging/web"])).await;
    apply(&world, &directory("shop", &["/shop/web"])).await;
    assert_eq!((apps(&world).len(), world.fake.state().environments().count()), (1, 1));
}

#[tokio::test]
async fn scoped_token_neither_sees_nor_prunes_objects_outside_its_scope() {
    let world = cluster();
    apply(&world, &directory("all", &["/shop/web", "/shop/old", "/pay/api"])).await;
    add_token(&world, "root", Role::Admin, "/");
    add_token(&world, "ci", Role::Deployer, "/shop");
    for line in ["POST /v3/apply/plan", "POST /v3/apply"] {
        let response = call_as(&world, "ci", line, &directory("all", &["/shop/web"])).await;
        assert!(response.status < 300 && !response.text.contains("/pay"), "{}", response.text);
    }
    world.fake.settle();
    assert_eq!(apps(&world), ["/pay/api", "/shop/web"]);
    for (user, scope) in [("ci", json!("/shop")), ("root", Value::Null)] {
        assert_eq!(call_as(&world, user, "GET /v3/drift?directory=all", &Value::Null).await.json()["scope"], scope);
    }
    let plan = call_as(&world, "root", "POST /v3/apply/plan", &directory("all", &["/shop/web"])).await;
    assert_eq!(actions(&plan.json()), ["remove /pay/api"]);
}
