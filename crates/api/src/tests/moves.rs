//! Volume moves and used space, with the leader's tasks and fake agents.

use super::harness::{TestApi, app};
use crate::shared::metrics::HttpMetrics;
use crate::{Api, Config};
use background::runner::Scheduled;
use background::volume_moves::VolumeMoveTask;
use background::volume_usage::VolumeUsageTask;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{Command, PROTOCOL_REVISION, PROTOCOL_REVISION_KEY, Principal};
use control::ControlPlane as _;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// Runs an app with a volume of 100 MiB, and returns that volume.
async fn setup(id: &str) -> (TestApi, Config, Value) {
    let (mut world, config) = (TestApi::new(), Config::default());
    world.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    for known in world.fake.state().nodes() {
        let mut node = cluster::NodeDescription::clone(&known.description);
        node.versions.insert(PROTOCOL_REVISION_KEY.to_owned(), PROTOCOL_REVISION.to_string());
        world.fake.set_logs(node.id.as_str(), Vec::new());
        world.fake.apply(Principal::Agent(node.id.clone()), Command::Register { node }).unwrap();
    }
    let metrics = HttpMetrics::register(&prometheus::Registry::new()).unwrap();
    let served = Config { tasks: config.tasks.clone(), ..Config::default() };
    world.router = Api::new(world.fake.clone(), served, metrics, world.shutdown.clone()).router();
    let mut db = app(id, 1);
    db["container"]["volumes"] = json!([{ "containerPath": "data", "mode": "RW", "persistent": { "size": 100 } }]);
    world.run(db).await;
    let volume = world.call("GET /v3/volumes", Value::Null).await.json()["volumes"][0].clone();
    (world, config, volume)
}

#[tokio::test(start_paused = true)]
async fn leader_finishes_a_move_or_fails_it_and_leaves_the_app_on_its_volume() {
    for (id, status, error) in [("/db", "succeeded", ""), ("/uncopyable", "failed", "the disk is full")] {
        let (world, config, volume) = setup(id).await;
        let started = world.call("POST /v3/moves", json!({ "volume": volume["id"] })).await;
        assert_eq!(started.status, 202, "{}", started.text);
        let mut task = Scheduled::new(VolumeMoveTask::new(Arc::new(world.fake.clone()), config.tasks.moves));
        for _ in 0..10 {
            task.tick(world.fake.leader_term()).await;
            tokio::time::sleep(Duration::from_secs(1)).await;
            world.fake.settle();
        }
        let ended = world.call(&format!("GET /v3/moves{id}"), Value::Null).await.json();
        assert!(ended["status"] == status && ended["error"].as_str().unwrap_or_default().contains(error), "{ended}");
        let volumes = world.call("GET /v3/volumes", Value::Null).await.json();
        let used = volumes["volumes"].as_array().unwrap().iter().find(|volume| volume["healthy"] == true).unwrap();
        assert_eq!(used["id"], ended[if error.is_empty() { "target" } else { "source" }], "{volumes}");
    }
}

#[tokio::test]
async fn bad_requests_change_nothing() {
    let (world, _, volume) = setup("/db").await;
    let unknown = "00e1de40-e1de-8000-8000-000010000000";
    for (body, status) in [
        (json!({}), 422),
        (json!({ "volume": "/db" }), 422),
        (json!({ "volume": volume["id"], "too": "n2" }), 422),
        (json!({ "volume": unknown }), 404),
        (json!({ "volume": volume["id"], "to": "nowhere" }), 404),
        (json!({ "volume": volume["id"], "to": volume["node"] }), 409),
    ] {
        let response = world.call("POST /v3/moves", body.clone()).await;
        assert_eq!(response.status, status, "{body}: {}", response.text);
    }
    assert_eq!(world.call("GET /v3/moves/db", Value::Null).await.status, 404);
    assert_eq!(world.call("DELETE /v3/moves/db", Value::Null).await.status, 409);
}

#[tokio::test]
async fn used_space_is_listed_and_exported() {
    let (world, config, volume) = setup("/db").await;
    assert_eq!(volume["usedBytes"], Value::Null);
    let task = VolumeUsageTask::new(Arc::new(world.fake.clone()), config.tasks.volume_usages);
    Scheduled::new(task).tick(world.fake.leader_term()).await;
    assert_eq!(world.call("GET /v3/volumes", Value::Null).await.json()["volumes"][0]["usedBytes"], 95 << 20);
    let metrics = world.call("GET /metrics/prometheus", Value::Null).await.text;
    let value = |name: &str| metrics.lines().find(|line| line.starts_with(name))?.rsplit(' ').next()?.parse().ok();
    assert_eq!(value("ekiden_volume_used_bytes{"), Some(95 << 20), "{metrics}");
    assert_eq!(value("ekiden_volume_size_bytes{"), Some(100 << 20));
    assert_eq!(value("ekiden_volume_disk_free_bytes{"), Some(500 << 20));
}
