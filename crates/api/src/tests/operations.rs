//! Operations, with the leader's task and fake agents that finish a snapshot at once.

use super::harness::{TestApi, app};
use crate::testing::FakeControlPlane;
use background::backup_operations::BackupOperationTask;
use background::runner::Scheduled;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{Command, Principal};
use control::ControlPlane as _;
use model::protocol::ObservedState;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

async fn with_database() -> TestApi {
    let world = TestApi::new();
    world.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    world.fake.set_logs("n1", Vec::new());
    world.fake.set_logs("n2", Vec::new());
    let mut db = app("/shop/db", 1);
    db["container"]["volumes"] = json!([{ "containerPath": "data", "mode": "RW", "persistent": { "size": 100 } }]);
    world.run(db).await;
    world
}

/// Lets a new leader, which knows nothing but the state, do what it can. Callers pause the clock, so the sleep takes
/// no real time.
async fn lead(world: &TestApi) {
    let mut task = Scheduled::new(BackupOperationTask::new(Arc::new(world.fake.clone())));
    task.tick(world.fake.leader_term()).await;
    tokio::time::sleep(Duration::from_secs(5)).await;
}

async fn get(world: &TestApi, path: &str) -> Value {
    world.call(&format!("GET {path}"), Value::Null).await.json()
}

/// Starts a change, and returns the path of its operation.
async fn start(world: &TestApi, path: &str, body: Value) -> String {
    let started = world.call(&format!("POST {path}"), body).await;
    assert_eq!(started.status, 202, "{}", started.text);
    format!("/v3/operations/{}", started.json()["operation"].as_str().unwrap())
}

async fn snapshot(world: &TestApi) -> String {
    start(world, "/v3/data", json!({ "app": "/shop/db" })).await
}

#[tokio::test(start_paused = true)]
async fn snapshot_and_verification_are_finished_only_when_the_log_says_so() {
    let world = with_database().await;
    let taking = snapshot(&world).await;
    assert_eq!(get(&world, "/v3/data").await["snapshots"][0]["status"], "making");
    assert_eq!(get(&world, "/v3/apps/shop/db").await["operations"][0]["title"], "snapshot of /shop/db");
    let second = world.call("POST /v3/data", json!({ "app": "/shop/db" })).await;
    assert_eq!(second.json()["code"], "E0506");
    assert!(second.text.contains(&taking.replace("/v3/operations/", "ekiden operation watch ")), "{}", second.text);
    lead(&world).await;
    let verifying = start(&world, "/v3/verifications", json!({ "snapshot": "/shop/db" })).await;
    assert_eq!(get(&world, "/v3/data").await["snapshots"][0]["verification"]["status"], "running");
    lead(&world).await;
    for path in [taking, verifying] {
        assert_eq!(get(&world, &path).await["status"], "succeeded");
    }
    assert_eq!(get(&world, "/v3/operations").await, json!({ "operations": [] }));
    assert_eq!(get(&world, "/v3/operations?all=true&limit=2").await["operations"].as_array().unwrap().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn cancelled_snapshot_is_never_offered_and_is_removed() {
    let world = with_database().await;
    let cancel = format!("POST {}/cancel", snapshot(&world).await);
    assert_eq!(world.call(&cancel, Value::Null).await.json()["status"], "cancelled");
    assert_eq!(world.call(&cancel, Value::Null).await.json()["code"], "E0283");
    assert_eq!(get(&world, "/v3/data").await["snapshots"][0]["status"], "failed");
    assert_eq!(world.call("POST /v3/imports/shop/db", json!({ "snapshot": "/shop/db" })).await.status, 404);
    world.fake.advance_ms(20_000);
    lead(&world).await;
    assert_eq!((world.fake.data_snapshots().len(), world.fake.state().void_backups().count()), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn queued_changes_look_unfinished_to_clients_that_know_no_operations() {
    let world = with_database().await;
    world.call("POST /v2/apps/shop/db/restart", Value::Null).await;
    let taking = snapshot(&world).await;
    lead(&world).await;
    assert_eq!(get(&world, &taking).await["detail"], "waiting for the deployment of /shop/db");
    assert_eq!(get(&world, "/v3/data?pending=true").await["snapshots"][0]["status"], "making");
    assert_eq!(world.fake.data_snapshots(), []);

    world.fake.settle();
    start(&world, "/v3/imports/shop/db", json!({ "empty": true })).await;
    let queued = get(&world, "/v3/imports/shop/db").await;
    assert_eq!([&queued["status"], &queued["progress"]], ["running", "waiting for the snapshot of /shop/db"]);
    lead(&world).await;
    world.fake.settle();
    let ended = get(&world, "/v3/imports/shop/db").await;
    assert_eq!((&ended["id"], &ended["status"]), (&queued["id"], &json!("succeeded")));
    assert_eq!(get(&world, "/v3/data").await["snapshots"][0]["status"], "kept");
}

#[tokio::test(start_paused = true)]
async fn snapshot_that_never_gets_its_turn_fails_at_its_deadline() {
    let world = with_database().await;
    world.call("POST /v2/apps/shop/db/restart", Value::Null).await;
    let taking = snapshot(&world).await;
    world.fake.advance_ms(2 * 60 * 60 * 1000);
    lead(&world).await;
    assert_eq!(get(&world, &taking).await["detail"], "it did not finish before its deadline");
}

#[tokio::test]
async fn cancelling_needs_the_role_and_scope_of_the_change() {
    let world = with_database().await;
    let taking = snapshot(&world).await;
    let node = world.fake.state().instances().next().unwrap().node.clone();
    let options = Some(cluster::CordonOptions { drains: true, ..Default::default() });
    world.fake.apply(Principal::Leader, Command::Cordon { node, options }).unwrap();
    let drain = format!(
        "/v3/operations/{}",
        get(&world, "/v3/operations?kind=drain").await["operations"][0]["id"].as_str().unwrap()
    );
    let bearer = |created: Value| format!("Bearer {}", created["token"].as_str().unwrap());
    let admin = bearer(world.call("POST /v3/tokens", json!({ "name": "admin", "role": "admin" })).await.json());
    for (name, scope, path, status) in
        [("a", "/", &drain, 403), ("b", "/blog", &taking, 404), ("c", "/shop", &taking, 200)]
    {
        let body = json!({ "name": name, "role": "deployer", "scope": scope }).to_string();
        let headers = [("authorization", admin.as_str()), ("content-type", "application/json")];
        let token = bearer(world.send("POST /v3/tokens", &headers, body).await.json());
        let response = world.send(&format!("POST {path}/cancel"), &[("authorization", &token)], "").await;
        assert_eq!(response.status, status, "{}", response.text);
    }
}

#[tokio::test]
async fn rejects_bad_parameters() {
    let world = TestApi::new();
    for (rest, status) in [("?kind=start", 422), ("?limit=0", 422), ("?app=A_", 422), ("/nothing", 404)] {
        assert_eq!(world.call(&format!("GET /v3/operations{rest}"), Value::Null).await.status, status, "{rest}");
    }
}

#[tokio::test]
async fn import_is_running_until_its_sharer_is_healthy() {
    let world = with_database().await;
    for node in world.fake.state().nodes() {
        let mut node = (*node.description).clone();
        node.versions.insert(model::PROTOCOL_REVISION_KEY.to_owned(), model::PROTOCOL_REVISION.to_string());
        world.fake.apply(Principal::Leader, Command::Register { node }).unwrap();
    }
    let mut worker = app("/shop/worker", 1);
    worker["container"]["volumes"] =
        json!([{ "containerPath": "/data", "mode": "RW", "shared": { "app": "db", "name": "data" } }]);
    // Marathon's schema has no shared volumes.
    assert_eq!(world.raw("POST /v2/apps", &[("content-type", "application/json")], worker.to_string()).await.0, 201);
    world.fake.settle();
    let record = start(&world, "/v3/imports/shop/db", json!({ "empty": true })).await;
    for old in world.fake.state().instances().filter(|instance| !instance.is_desired()) {
        world.fake.report(old, ObservedState::Removed);
    }
    world.fake.plan();
    world.fake.report(world.fake.state().instances().next().unwrap(), FakeControlPlane::seen_running(true));

    assert_eq!(get(&world, &record).await["restarting"], json!(["/shop/worker"]));
    let import = get(&world, "/v3/imports/shop/db").await;
    assert_eq!([&import["status"], &import["progress"]], ["running", "waiting for /shop/worker to be healthy"]);
    assert!(world.call("DELETE /v3/imports/shop/db", Value::Null).await.text.contains("ekiden volume restore"));
    world.fake.settle();
    for path in [record.as_str(), "/v3/imports/shop/db"] {
        assert_eq!(get(&world, path).await["status"], "succeeded");
    }
}
