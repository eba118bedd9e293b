//! Creating, listing and removing data snapshots, with fake agents.

use super::harness::{TestApi, app};
use crate::shared::metrics::HttpMetrics;
use crate::{Api, Config};
use background::data_backups::DataBackupTask;
use background::runner::Scheduled;
use control::ControlPlane as _;
use serde_json::{Value, json};
use std::sync::Arc;

/// Replaces the server with one that has just started, and gives its backup task one turn.
async fn restart_server(world: &mut TestApi) {
    let config = Config::default();
    let task = DataBackupTask::new(Arc::new(world.fake.clone()), config.tasks.data_backups.clone());
    Scheduled::new(task).tick(world.fake.leader_term()).await;
    let metrics = HttpMetrics::register(&prometheus::Registry::new()).unwrap();
    world.router = Api::new(world.fake.clone(), config, metrics, world.shutdown.clone()).router();
}

/// An app with a persistent volume.
fn database(id: &str) -> Value {
    let mut it = app(id, 1);
    it["container"]["volumes"] = json!([{ "containerPath": "data", "mode": "RW", "persistent": { "size": 16 } }]);
    it["container"]["portMappings"] = json!([]);
    it["healthChecks"] = json!([]);
    it
}

#[tokio::test]
async fn snapshot_lifecycle() {
    let world = TestApi::new();
    let silent = world.call("GET /v3/data", Value::Null).await.json();
    assert_eq!(silent["unreachable"][1], json!({ "node": "n2", "reason": "its agent is not connected" }));
    world.fake.set_logs("n1", Vec::new());
    world.fake.set_logs("n2", Vec::new());
    world.run(database("/staging/db")).await;
    let made = world.call("POST /v3/data", json!({ "app": "/staging/db", "name": "/db" })).await;
    assert_eq!(made.status, 202, "{:?}", made.json());
    let made = made.json();
    assert_eq!((&made["status"], &made["volumes"]), (&json!("making"), &json!(["data"])), "{made}");

    let list = world.call("GET /v3/data?name=/db", Value::Null).await.json();
    assert_eq!((&list["snapshots"][0]["id"], &list["snapshots"][0]["status"]), (&made["id"], &json!("kept")), "{list}");
    assert_eq!(world.call("GET /v3/data?name=/other", Value::Null).await.json(), json!({ "snapshots": [] }));

    let requested = json!({ "base": "/staging", "apps": { "db": { "data": "db" } } });
    assert_eq!(world.call("PUT /v3/environments/previews/pr-1", requested).await.status, 202);
    let copy = world.call("GET /v2/apps/previews/pr-1/db", Value::Null).await.json();
    assert_eq!(copy["app"]["labels"]["EKIDEN_DATA"], made["id"]);

    let taken = made["taken"].as_str().unwrap();
    assert_eq!(world.call(&format!("DELETE /v3/data/db?taken={taken}"), Value::Null).await.status, 204);
    assert_eq!(world.call("GET /v3/data", Value::Null).await.json(), json!({ "snapshots": [] }));
}

#[tokio::test]
async fn rejects_impossible_snapshot_with_reason() {
    let world = TestApi::new();
    let mut idle = app("/idle", 0);
    idle["labels"] = json!({});
    world.run(idle).await;
    for (body, status, code, word) in [
        (json!({ "app": "/idle" }), 409, "E0506", "/idle has no running instance"),
        (json!({ "app": "/none" }), 404, "E0201", "does not exist"),
        (json!({}), 422, "E0142", "/app"),
        (json!({ "app": "/idle", "name": "/", "keep": 0 }), 422, "E0142", "/keep"),
    ] {
        let response = world.call("POST /v3/data", body).await;
        let reported = response.json();
        assert_eq!((response.status, reported["code"].as_str()), (status, Some(code)), "{reported}");
        assert!(reported.to_string().contains(word), "{reported}");
    }
    let mut spec = app("/cache", 1);
    spec["labels"] = json!({ "EKIDEN_DATA": "/db", "EKIDEN_DUMP": "" });
    let reported = world.call("PUT /v2/apps/cache", spec).await.json().to_string();
    assert!(reported.contains("no persistent volume") && reported.contains("must be a command line"), "{reported}");
}

#[tokio::test]
async fn selects_instance_by_any_id_format() {
    let world = TestApi::new();
    let mut two = database("/db");
    two["instances"] = json!(2);
    world.run(two).await;
    world.run(database("/other")).await;
    let tasks = world.call("GET /v2/apps/db/tasks", Value::Null).await.json();
    for task in tasks["tasks"].as_array().unwrap() {
        let id = task["id"].as_str().unwrap();
        for typed in [id, id.rsplit_once('.').unwrap().1, id.rsplit_once('-').unwrap().1] {
            let made = world.call("POST /v3/data", json!({ "app": "/db", "instance": typed })).await.json();
            assert_eq!(made["nodes"], json!([task["slaveId"]]), "{typed}: {made}");
            assert_eq!(world.call("POST /v3/data", json!({ "app": "/other", "instance": typed })).await.status, 404);
        }
    }
    assert_eq!(world.call("POST /v3/data", json!({ "app": "/db" })).await.status, 409);
}

#[tokio::test]
async fn only_the_leader_takes_and_expires_scheduled_backups() {
    const HOUR_MS: u64 = 60 * 60 * 1000;
    let mut world = TestApi::new();
    let fake = world.fake.clone();
    fake.set_logs("n1", Vec::new());
    fake.set_logs("n2", Vec::new());
    let mut db = database("/shop/db");
    db["labels"] =
        json!({ "EKIDEN_BACKUP_SCHEDULE": "@hourly", "EKIDEN_BACKUP_KEEP": "2", "EKIDEN_BACKUP_VERIFY": "off" });
    world.run(db).await;
    let manual = world.call("POST /v3/data", json!({ "app": "/shop/db" })).await.json();
    for expected in [1, 2, 2] {
        fake.advance_ms(HOUR_MS);
        restart_server(&mut world).await;
        restart_server(&mut world).await;
        let list = world.call("GET /v3/data", Value::Null).await.json();
        let (last, scheduled) = list["snapshots"].as_array().unwrap().split_last().unwrap();
        assert_eq!((scheduled.len(), &last["id"]), (expected, &manual["id"]), "{list}");
        let status = world.call("GET /v3/backups?app=/shop", Value::Null).await.json()["backups"][0].clone();
        assert_eq!((&status["status"], &status["last"]), (&json!("ok"), &scheduled[0]["id"]), "{status}");
    }
    assert_eq!(world.call("GET /v3/backups?app=/other", Value::Null).await.json(), json!({ "backups": [] }));

    let before = world.call("GET /v3/data", Value::Null).await.json();
    fake.advance_ms(2 * HOUR_MS);
    let late = r#"ekiden_app_backup_status{app="/shop/db",status="late"} 1"#;
    assert!(world.call("GET /metrics/prometheus", Value::Null).await.text.contains(late));
    let leadership = fake.leadership();
    fake.set_leadership(control::Leadership { leading: false, ..leadership.clone() });
    restart_server(&mut world).await;
    fake.set_leadership(leadership);
    assert_eq!(world.call("GET /v3/data", Value::Null).await.json(), before);
}

#[tokio::test]
async fn verifies_on_request_and_on_schedule_and_names_apps_without_backups() {
    let mut world = TestApi::new();
    world.fake.set_logs("n1", Vec::new());
    world.fake.set_logs("n2", Vec::new());
    let mut db = database("/shop/db");
    db["labels"] = json!({ "EKIDEN_BACKUP_SCHEDULE": "@hourly" });
    world.run(db).await;
    world.run(database("/shop/files")).await;
    let unprotected = world.call("GET /v3/backups", Value::Null).await.json()["unprotected"].clone();
    assert_eq!(unprotected, json!([{ "app": "/shop/files", "scheduled": false, "service": false }]));

    let verify = json!({ "snapshot": "/shop/files" });
    assert_eq!(world.call("POST /v3/verifications", verify.clone()).await.status, 404);
    let manual = world.call("POST /v3/data", json!({ "app": "/shop/files", "name": "/nightly" })).await.json();
    let started = world.call("POST /v3/verifications", verify).await.json();
    assert_eq!((&started["snapshot"], &started["status"]), (&manual["id"], &json!("running")), "{started}");
    let listed = world.call("GET /v3/data", Value::Null).await.json()["snapshots"][0]["verification"].clone();
    assert_eq!((&listed["status"], &listed["durationMs"]), (&json!("passed"), &json!(1500)), "{listed}");

    world.fake.advance_ms(60 * 60 * 1000);
    for _step in ["back up", "verify", "read the result"] {
        restart_server(&mut world).await;
    }
    let metrics = world.call("GET /metrics/prometheus", Value::Null).await.text;
    assert!(metrics.contains(r#"backup_verification_status{app="/shop/db",status="passed"} 1"#), "{metrics}");
    assert!(metrics.contains(r#"backup_verification_duration_seconds{app="/shop/db"} 1.5"#), "{metrics}");
}

#[tokio::test]
async fn backup_status_fails_as_soon_as_a_user_has_seen_the_damage() {
    for (route, body) in [("GET /v3/data", Value::Null), ("POST /v3/verifications", json!({ "snapshot": "/db" }))] {
        let mut world = TestApi::new();
        world.fake.set_logs("n1", Vec::new());
        world.fake.set_logs("n2", Vec::new());
        let mut db = database("/db");
        db["labels"] = json!({ "EKIDEN_BACKUP_SCHEDULE": "@hourly", "EKIDEN_BACKUP_VERIFY": "off" });
        world.run(db).await;
        world.fake.advance_ms(60 * 60 * 1000);
        for _step in ["back up", "read the result"] {
            restart_server(&mut world).await;
        }
        let status = async || world.call("GET /v3/backups", Value::Null).await.json()["backups"][0]["status"].clone();
        assert_eq!(status().await, "ok");
        world.fake.truncate_last_snapshot();
        world.call(route, body).await;
        assert_eq!(status().await, "failed", "{route}");
    }
}
