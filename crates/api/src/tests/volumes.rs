//! The routes for volumes and imports.

use super::harness::{TestApi, app};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{Command, Principal, Termination, TerminationKind, VOLUME_DISAPPEARED};
use model::protocol::{DataResponse, DataState, ObservedState};
use serde_json::{Value, json};

fn database(id: &str) -> Value {
    let mut db = app(id, 1);
    db["container"]["volumes"] = json!([{ "containerPath": "data", "mode": "RW", "persistent": { "size": 16 } }]);
    db["container"]["portMappings"] = json!([]);
    db["healthChecks"] = json!([]);
    db
}

/// A cluster that runs `/shop/db`, which has a volume.
async fn setup() -> TestApi {
    let world = TestApi::new();
    world.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    for node in world.fake.state().nodes() {
        world.fake.set_logs(node.id().as_str(), Vec::new());
    }
    world.run(database("/shop/db")).await;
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
    let taken = world.take_snapshot(json!({ "app": "/shop/db" })).await.json();
    world.take_snapshot(json!({ "app": "/shop/db", "name": "/private/db" })).await;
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
    assert_eq!(world.take_snapshot(json!({ "app": "/shop/db" })).await.status, 409, "the data is incomplete");
    world.fake.settle();
    assert_eq!(world.call(&route("GET"), Value::Null).await.json()["status"], "succeeded");
    assert_eq!(statuses(&world).await, ["retained", "in-use"]);
    let later = world.take_snapshot(json!({ "app": "/shop/db", "name": "/shop/later" })).await;
    assert_eq!(later.status, 202, "a retained volume is not the app's data: {}", later.text);

    assert_eq!(world.call(&route("POST"), json!({ "reset": true })).await.json()["snapshot"], taken["id"]);
    assert_eq!(world.call(&route("DELETE"), Value::Null).await.json()["status"], "cancelled");
    assert_eq!(statuses(&world).await[..2], ["retained", "in-use"]);
}

#[tokio::test]
async fn recovery_names_the_import_that_the_cluster_accepts() {
    let world = setup().await;
    let steps = async || world.call("GET /v3/recovery?app=/shop", Value::Null).await.json()["steps"].clone();
    let taken = world.take_snapshot(json!({ "app": "/shop/db" })).await.json();
    let import = format!("ekiden data import /shop/db {}", taken["id"].as_str().unwrap());
    assert_eq!(steps().await, json!([]));

    let node = world.fake.state().reservations().next().unwrap().node.clone();
    world.fake.apply(Principal::Leader, Command::MarkLost { node: node.clone() }).unwrap();
    let step = steps().await[0].clone();
    assert_eq!((&step["kind"], &step["command"]), (&json!("data-unreachable"), &json!(format!("{import} --force"))));
    assert_eq!(volumes(&world).await[0]["fault"], "unreachable");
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

#[tokio::test]
async fn recovery_advises_a_loss_of_data_only_after_every_store_was_read() {
    let world = setup().await;
    world.take_snapshot(json!({ "app": "/shop/db" })).await;
    let lost = world.fake.state().reservations().next().unwrap().node.clone();
    world.fake.apply(Principal::Leader, Command::MarkLost { node: lost.clone() }).unwrap();
    let state = world.fake.state();
    let other = state.nodes().find(|node| !node.is_lost()).unwrap().id();
    let kept = DataResponse::Snapshot(world.fake.data_snapshots().remove(0), DataState::Kept);
    let mut encrypted = world.fake.data_snapshots().remove(0);
    let [repository, id, key_id, key_file] = Default::default();
    let stored = model::ResticSnapshot { repository, id, key_id, key_file, has_holes: false, is_inaccessible: true };
    encrypted.format = model::SnapshotFormat::Restic(stored.into());
    let encrypted = DataResponse::Snapshot(encrypted, DataState::Broken("no key".to_owned()));
    let partial = DataResponse::Incomplete { reason: "timeout".to_owned() };
    for (listing, expected) in [
        (None, "no node is connected"),
        (Some((&lost, Ok(vec![]))), "its snapshot store was not read"),
        (Some((other, Err("access denied".to_owned()))), "access denied"),
        (Some((other, Ok(vec![partial.clone()]))), "timeout"),
        (Some((other, Ok(vec![kept.clone(), partial]))), "may have a newer backup"),
        (Some((other, Ok(vec![encrypted]))), "no key"),
        (Some((other, Ok(vec![kept]))), "ekiden data import"),
        (Some((other, Ok(vec![]))), "ekiden data clear"),
    ] {
        let mut search = cluster::recovery::BackupSearch::default();
        if let Some((node, responses)) = listing {
            search.record(node, responses);
        }
        let advice = render::recovery_steps(&state, &cluster::PathId::root(), &search).remove(0).advice;
        assert!(advice.contains(expected), "{advice}");
        assert_eq!(advice.contains("ekiden data"), expected.contains("ekiden data"), "{advice}");
    }
}

/// Makes the start of the instance on a volume fail.
fn fail_start(world: &TestApi, volume: &Value, message: String) {
    loop {
        world.fake.plan();
        let state = world.fake.state();
        let Some(stopping) = state.instances().find(|instance| !instance.is_desired()) else { break };
        world.fake.report(stopping, ObservedState::Removed);
    }
    let state = world.fake.state();
    let instance = state.instances().find(|instance| instance.reservation.unwrap().to_string() == *volume).unwrap();
    let end = Termination { kind: TerminationKind::NotStarted, exit_code: None, message };
    world.fake.report(instance, ObservedState::Ended(end));
}

#[tokio::test]
async fn recovery_leads_back_to_the_newer_volume_after_a_vanished_one_was_restored() {
    let world = setup().await;
    let steps = async || world.call("GET /v3/recovery", Value::Null).await.json()["steps"].clone();
    let restore = async |volume: &Value| world.call("POST /v3/volumes/restore", json!({ "volumes": [volume] })).await;
    world.take_snapshot(json!({ "app": "/shop/db" })).await;
    world.call("POST /v3/imports/shop/db", json!({ "snapshot": "/shop/db" })).await;
    world.fake.settle();
    let all = volumes(&world).await;
    let (vanished, newer) = (&all[0]["id"], &all[1]["id"]);
    restore(vanished).await;
    fail_start(
        &world,
        vanished,
        format!(
            "volume {} {VOLUME_DISAPPEARED}: /data is missing. If the node's disk is not mounted, mount it",
            vanished.as_str().unwrap()
        ),
    );
    assert_eq!(steps().await[0]["command"], format!("ekiden volume restore {}", newer.as_str().unwrap()));
    assert_eq!(volumes(&world).await[0]["fault"], "missing");
    assert_eq!(restore(newer).await.status, 200);
    world.fake.settle();
    assert_eq!((steps().await, &volumes(&world).await[1]["healthy"]), (json!([]), &json!(true)));
}

#[tokio::test]
async fn recovery_prefers_a_later_backup_and_the_vanished_volume_is_restored_only_by_force() {
    let world = setup().await;
    let restore = async |body: Value| world.call("POST /v3/volumes/restore", body).await;
    world.call("POST /v3/imports/shop/db", json!({ "empty": true })).await;
    world.fake.settle();
    let vanished = volumes(&world).await[0]["id"].clone();
    restore(json!({ "volumes": [vanished] })).await;
    world.fake.settle();
    let backup = world.take_snapshot(json!({ "app": "/shop/db" })).await.json()["id"].clone();
    fail_start(
        &world,
        &vanished,
        format!(
            "volume {} {VOLUME_DISAPPEARED}: /data is missing. If the node's disk is not mounted, mount it",
            vanished.as_str().unwrap()
        ),
    );

    let steps = world.call("GET /v3/recovery", Value::Null).await.json();
    assert_eq!(steps["steps"][0]["command"], format!("ekiden data import /shop/db {}", backup.as_str().unwrap()));
    world.call("POST /v3/imports/shop/db", json!({ "snapshot": backup })).await;
    world.fake.settle();
    assert!(restore(json!({ "volumes": [vanished] })).await.text.contains("had disappeared"));
    assert_eq!(restore(json!({ "volumes": [vanished], "force": true })).await.status, 200);
}

#[tokio::test]
async fn failed_import_is_reported_for_a_day() {
    let world = setup().await;
    let error = async || world.call("GET /v3/apps/shop/db", Value::Null).await.json()["importError"].clone();
    world.call("POST /v3/imports/shop/db", json!({ "empty": true })).await;
    fail_start(&world, &volumes(&world).await[1]["id"], "no space left".to_owned());
    world.fake.settle();
    assert_eq!(error().await, "no space left");
    let explained = world.call("GET /v3/apps/shop/db/explain", Value::Null).await.json();
    assert_eq!(explained["waiting"], json!(["/shop/db: its last import failed: no space left"]));
    world.fake.advance_ms(24 * 60 * 60 * 1000);
    assert_eq!(error().await, Value::Null);
}

#[tokio::test]
async fn import_that_cannot_be_placed_says_why() {
    let world = setup().await;
    for node in world.fake.state().nodes() {
        world.fake.apply(Principal::Leader, Command::MarkLost { node: node.id().clone() }).unwrap();
    }
    let import = world.call("POST /v3/imports/shop/db", json!({ "empty": true, "force": true })).await.json();
    assert!(import["progress"].as_str().unwrap().contains("no eligible node: 2 nodes are unavailable"), "{import}");
}

#[tokio::test]
async fn name_with_snapshots_of_several_instances_leads_to_the_import_of_one_volume() {
    for order in [[0, 1], [1, 0]] {
        let world = setup().await;
        world.call("PUT /v2/apps/shop/db", json!({ "instances": 2 })).await;
        world.fake.settle();
        let all = volumes(&world).await;
        let mut imports = Vec::new();
        for volume in order.map(|n| &all[n]) {
            let request = json!({ "app": "/shop/db", "instance": volume["instance"] });
            let taken = world.take_snapshot(request).await.json();
            assert_eq!(taken["sourceVolume"], volume["id"]);
            imports.push([taken["id"].as_str(), volume["id"].as_str()].map(|id| id.unwrap().to_owned()));
        }
        let rejected = world.call("POST /v3/imports/shop/db", json!({ "snapshot": "/shop/db" })).await;
        for [snapshot, volume] in &imports {
            let command = format!("`ekiden data import /shop/db {snapshot} --volume {volume}`");
            assert!(rejected.json()["code"] == "E0223" && rejected.text.contains(&command), "{}", rejected.text);
        }
        let [snapshot, volume] = &imports[0];
        let import = world.call("POST /v3/imports/shop/db", json!({ "snapshot": snapshot, "volume": volume })).await;
        assert_eq!(import.json()["previousVolumes"], json!([volume]));
    }
}

#[tokio::test]
async fn app_that_runs_nowhere_after_a_cluster_restore_may_have_been_removed() {
    let world = setup().await;
    let first_entry = cluster::restored::first_entry(cluster::Timestamp(1_000_000));
    world.fake.restore(cluster::State::clone(&world.fake.state()).restored(first_entry, cluster::Member::default()));
    for node in world.fake.state().nodes() {
        world.fake.add_node(node.id().as_str(), 4, 4096);
        let report =
            Command::ReportInventory { node: node.id().clone(), unassigned: vec![], inventory: Some(Box::default()) };
        world.fake.apply(Principal::Agent(node.id().clone()), report).unwrap();
    }
    world.fake.advance_ms(60_000);
    world.fake.settle();
    let steps = async || world.call("GET /v3/recovery", Value::Null).await.json()["steps"].clone();
    let step = steps().await[0].clone();
    assert!(step["advice"].as_str().unwrap().contains("`ekiden app remove /shop/db`"), "{step}");
    world.call("DELETE /v2/apps/shop/db", Value::Null).await;
    world.fake.settle();
    assert_eq!((steps().await, statuses(&world).await), (json!([]), vec![json!("retained")]));
}

#[tokio::test]
async fn restore_supersedes_the_volumes_that_were_retained_until_then() {
    let world = setup().await;
    let clear = async || {
        assert_eq!(world.call("POST /v3/imports/shop/db", json!({ "empty": true })).await.status, 202);
        world.fake.settle();
    };
    clear().await;
    clear().await;
    let before = volumes(&world).await;
    let restored = world.call("POST /v3/volumes/restore", json!({ "volumes": [before[1]["id"]] })).await.json();
    assert_eq!(restored["replaced"], json!([before[2]["id"]]));
    world.fake.settle();
    clear().await;
    let superseded: Vec<bool> = volumes(&world).await.iter().map(|volume| volume["superseded"] == true).collect();
    assert_eq!(superseded, [true, false, true, false]);
}

#[tokio::test]
async fn deployment_of_a_renamed_app_names_the_restore_that_it_waits_for() {
    let world = setup().await;
    let volume = volumes(&world).await[0]["id"].as_str().unwrap().to_owned();
    let started = world.call("PUT /v2/groups/shop", json!({ "apps": [database("/shop/store")] })).await.json();
    let path = format!("GET /v3/deployments/{}", started["deploymentId"].as_str().unwrap());
    world.fake.settle();
    let diagnosis = world.call(&path, Value::Null).await.json()["diagnoses"][0].clone();
    assert_eq!((&diagnosis["kind"], &diagnosis["certain"]), (&json!("data"), &json!(true)));
    assert!(diagnosis["fix"].as_str().unwrap().contains(&format!("volume restore {volume} --to /shop/store")));

    world.call("POST /v3/volumes/restore", json!({ "volumes": [volume], "app": "/shop/store" })).await;
    world.fake.settle();
    assert_eq!(world.call(&path, Value::Null).await.json()["status"], "succeeded");
}

#[tokio::test]
async fn cli_without_force_replaces_a_lost_volume_only_if_that_is_retained() {
    for (volume_retention_ms, status, expected) in
        [(86_400_000, 202, &["retained", "in-use"][..]), (0, 409, &["in-use"])]
    {
        let world = setup().await;
        let settings = cluster::Settings { volume_retention_ms, ..world.fake.state().settings().clone() };
        world.fake.apply(Principal::Leader, Command::Configure { settings }).unwrap();
        let taken = world.take_snapshot(json!({ "app": "/shop/db" })).await.json();
        let node = world.fake.state().reservations().next().unwrap().node.clone();
        world.fake.apply(Principal::Leader, Command::MarkLost { node }).unwrap();
        let headers = [("content-type", "application/json"), ("user-agent", "ekiden/0.1.0")];
        let body = json!({ "snapshot": taken["id"] }).to_string();
        assert_eq!(world.send("POST /v3/imports/shop/db", &headers, body).await.status, status);
        world.fake.settle();
        assert_eq!(statuses(&world).await, expected);
    }
}
