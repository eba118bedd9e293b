//! Commands that import data, restore volumes or destroy them.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User};
use serde_json::{Value, json};

const OLD: &str = "12345678-9abc-8000-8000-00000c000001";
const NEW: &str = "12345678-9abc-8000-8000-00000c000002";
const LIST: &str = "GET /v3/volumes?app=/demo/db";

fn volume(id: &str, status: &str) -> Value {
    let mut it = json!({ "id": id, "app": "/demo/db", "node": "n1", "paths": ["/data"], "size": 10, "status": status });
    if status == "in-use" {
        (it["instance"], it["healthy"]) = (json!(id), json!(true));
    }
    it
}

fn retained(id: &str, reason: &str, at: &str) -> Value {
    let mut it = volume(id, "retained");
    (it["reason"], it["retainedAt"], it["expiresAt"]) = (json!(reason), json!(at), json!(V2));
    it
}

fn list(volumes: &[Value]) -> Value {
    json!({ "volumes": volumes, "retentionSeconds": 604_800 })
}

fn import(status: &str) -> Value {
    json!({
        "id": "7", "app": "/demo/db", "snapshot": "/db@t", "status": status, "progress": "starting",
        "startedAt": V1, "previousVolumes": [OLD],
    })
}

fn assert_has(output: &str, parts: &[&str]) {
    let mut rest = output;
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("`{part}` is missing or out of order in:\n{output}")).1;
    }
}

#[tokio::test]
async fn import_waits_through_a_leader_change() {
    for (command, body) in [
        ("import demo/db /db --wait", r#"{"snapshot":"/db"}"#),
        ("reset demo/db", r#"{"reset":true}"#),
        ("clear demo/db", r#"{"empty":true}"#),
    ] {
        let fake = FakeServer::new()
            .on(LIST, 200, list(&[volume(OLD, "in-use")]))
            .on("POST /v3/imports/demo/db", 202, import("running"))
            .once("GET /v3/imports/demo/db", 502, json!({ "message": "no leader" }))
            .on("GET /v3/imports/demo/db", 200, import("succeeded"));
        let output = fake.run(&format!("data {command}")).await;
        assert_has(&output, &["kept for 7 days", "✓ /demo/db runs on", "volume restore 00000c000001", "-- exit 0"]);
        assert_eq!(fake.changes(), [format!("POST /v3/imports/demo/db {body}")]);
    }
}

#[tokio::test]
async fn import_promises_no_previous_data_to_an_app_that_has_lost_it() {
    let step = json!({ "kind": "data-missing", "id": "/demo/db", "apps": [], "message": "", "advice": "" });
    for (result, text) in [("succeeded", "✓ /demo/db runs on"), ("cancelled", "still waits for its data")] {
        let fake = FakeServer::new()
            .on(LIST, 200, list(&[volume(OLD, "in-use")]))
            .on(&LIST.replace("volumes", "recovery"), 200, json!({ "steps": [step] }))
            .on("POST /v3/imports/demo/db", 202, import("running"))
            .on("GET /v3/imports/demo/db", 200, import(result));
        let output = fake.run("data import demo/db /db").await;
        assert!(output.contains(text) && !output.contains("previous data"), "{output}");
    }
}

#[tokio::test]
async fn import_that_does_not_succeed_exits_with_an_error() {
    let mut failed = import("failed");
    failed["error"] = json!("restore command exited with code 1");
    let mut newer = import("succeeded");
    newer["id"] = json!("8");
    for (result, text) in [
        (failed, "failed: restore command exited with code 1"),
        (import("cancelled"), "was cancelled"),
        (newer, "a newer import"),
        (import("running"), "data cancel /demo/db"),
    ] {
        let fake = FakeServer::new()
            .on(LIST, 200, list(&[volume(OLD, "in-use")]))
            .on("POST /v3/imports/demo/db", 202, import("running"))
            .on("GET /v3/imports/demo/db", 200, result);
        let output = fake.run("data import demo/db /db --timeout 200ms").await;
        assert!(output.contains(text) && !output.contains("-- exit 0"), "{output}");
    }
}

#[tokio::test]
async fn app_remove_reports_what_it_keeps_or_destroys() {
    let fake = |volumes: Value| {
        FakeServer::new().on(LIST, 200, volumes).on("DELETE /v2/apps/demo/db", 200, accepted(V2)).on(
            &format!("DELETE /v3/volumes/{OLD}"),
            204,
            "",
        )
    };
    let in_use = list(&[volume(OLD, "in-use")]);
    let keeps = fake(in_use.clone());
    assert_has(&keeps.run("app remove demo/db").await, &["keeping 1 volume for 7 days", "removed", "-- exit 0"]);
    assert_eq!(keeps.changes().len(), 1);

    let destroys = fake(in_use.clone());
    let warning = "permanently destroys volume 00000c000001 of /demo/db";
    assert_has(&destroys.run("app remove demo/db --destroy-data").await, &[warning, "/demo/db  removed", "-- exit 0"]);
    assert_eq!(destroys.changes(), ["DELETE /v2/apps/demo/db".to_owned(), format!("DELETE /v3/volumes/{OLD}")]);

    let without_retention = fake(json!({ "volumes": in_use["volumes"], "retentionSeconds": 0 }));
    assert_has(&without_retention.run("app remove demo/db").await, &[warning, "-- exit 0"]);
}

#[tokio::test]
async fn every_destructive_command_warns_before_it_asks() {
    let user = User { stdin: "n\n".to_owned(), ..User::at_terminal() };
    let in_use = list(&[volume(OLD, "in-use")]);
    let fake = FakeServer::new()
        .on(LIST, 200, &in_use)
        .on("GET /v3/volumes", 200, &in_use)
        .on("GET /v3/volumes?node=n1", 200, &in_use)
        .on("GET /v3/volumes?app=/demo", 200, &in_use)
        .on("GET /v3/volumes?app=/", 200, list(&[volume(OLD, "unused")]))
        .on("GET /v2/tasks", 200, json!({ "tasks": [task(1)] }));
    for command in [
        "app remove demo/db --destroy-data",
        "task kill 00000c000001 --wipe",
        "task stop 00000c000001 --wipe",
        "node forget n1",
        "env remove demo",
        "volume remove demo/db",
    ] {
        assert_has(
            &fake.run_as(&user, command).await,
            &["warning: ", "volume 00000c000001", "[y/N]", "error: ", "nothing was"],
        );
    }
    assert_has(&fake.run("volume remove 00000c000001").await, &["`--yes`", "-- exit 64"]);
    assert!(fake.changes().is_empty(), "{:?}", fake.changes());
}

#[tokio::test]
async fn restore_of_an_app_picks_its_most_recently_retained_volumes() {
    let failed = retained("12345678-9abc-8000-8000-00000c000003", "import-failed", V2);
    let volumes = list(&[retained(OLD, "replaced", V1), retained(NEW, "app-removed", V2), failed]);
    let restored = json!({ "app": "/demo/db", "volumes": [NEW], "replaced": [], "deploymentId": "d" });
    let fake =
        FakeServer::new().on("GET /v3/volumes?app=/", 200, volumes).on("POST /v3/volumes/restore", 200, restored);
    assert_has(&fake.run("volume restore demo/db").await, &["re-created", "00000c000002  restored", "-- exit 0"]);
    assert_eq!(fake.changes(), [format!(r#"POST /v3/volumes/restore {{"volumes":["{NEW}"]}}"#)]);
    assert_has(&fake.run("volume restore 1").await, &["neither a volume nor an app", "-- exit 66"]);
}

#[tokio::test]
async fn cancel_promises_the_previous_data_only_if_the_app_has_it() {
    let step = json!({ "kind": "data-unreachable", "id": "/demo/db", "apps": [], "message": "m", "advice": "a" });
    for (steps, expect) in [(json!([]), "returns to its previous data"), (json!([step]), "still lacks its data")] {
        let fake = FakeServer::new().on("DELETE /v3/imports/demo/db", 200, import("cancelled")).on(
            "GET /v3/recovery?app=/demo/db",
            200,
            json!({ "steps": steps }),
        );
        assert_has(&fake.run("data cancel demo/db").await, &[expect, "-- exit 0"]);
    }
}

#[tokio::test]
async fn import_of_a_damaged_snapshot_names_an_older_one_of_the_same_volume() {
    let snapshot = |taken: &str, volume: &str, result: &str| {
        let id = format!("/db@{taken}");
        json!({
            "id": id, "name": "/db", "taken": taken, "app": "/demo/db", "size": 1, "keptSize": 1, "status": "kept",
            "nodes": [], "sourceVolume": volume,
            "verification": { "snapshot": id, "status": result, "started": V1, "durationMs": 1, "node": "n1" },
        })
    };
    let mut failed = import("failed");
    failed["error"] = json!("wrong checksum");
    for (result, expect) in [("failed", "the same volume is /db@q"), ("passed", "`ekiden data verify /db@t`")] {
        let older = [snapshot("s", NEW, "passed"), snapshot("r", OLD, "failed"), snapshot("q", OLD, "passed")];
        let snapshots = [&[snapshot("t", OLD, result)][..], &older].concat();
        let fake = FakeServer::new()
            .on(LIST, 200, list(&[volume(OLD, "in-use")]))
            .on("POST /v3/imports/demo/db", 202, &failed)
            .on("GET /v3/data?name=/db", 200, json!({ "snapshots": snapshots }));
        assert_has(&fake.run("data import demo/db /db").await, &["wrong checksum", expect, "-- exit 3"]);
        assert_has(&fake.run("data list /db").await, &["VOLUME", "/db@t", "00000c000001", "/db@s", "00000c000002"]);
    }
}

#[tokio::test]
async fn repeated_restore_of_an_app_changes_nothing() {
    let mut replaced = retained(NEW, "replaced", V2);
    replaced["superseded"] = json!(true);
    let fake = FakeServer::new().on("GET /v3/volumes?app=/", 200, list(&[volume(OLD, "in-use"), replaced]));
    let output = fake.run("volume restore demo/db --yes").await;
    assert_has(&output, &["already restored", "volume restore 00000c000002", "-- exit 66"]);
    assert!(fake.changes().is_empty(), "{:?}", fake.changes());
}

#[tokio::test]
async fn list_does_not_show_a_missing_volume_as_in_use() {
    let mut missing = volume(OLD, "in-use");
    missing["fault"] = json!("missing");
    let output = FakeServer::new().on(LIST, 200, list(&[missing])).run("volume list demo/db").await;
    assert!(output.contains(" missing ") && !output.contains("in-use"), "{output}");
}

#[tokio::test]
async fn import_does_not_succeed_while_a_sharer_is_not_healthy() {
    let (mut started, mut record) = (import("running"), crate::operations::operation("running", "restarting"));
    started["operation"] = json!("7");
    (record["app"], record["restarting"]) = (json!("/demo/db"), json!(["/demo/worker"]));
    let fake = FakeServer::new()
        .on(LIST, 200, list(&[volume(NEW, "in-use")]))
        .on("POST /v3/imports/demo/db", 202, started)
        .on("GET /v3/operations/7", 200, record);
    let output = fake.run("data import demo/db /db --timeout 1s").await;
    assert_has(&output, &["has its new volume", "ekiden explain /demo/worker"]);
    assert!(!output.contains('✓') && !output.contains("-- exit 0"), "{output}");
}

#[tokio::test]
async fn import_that_was_killed_does_not_blame_the_snapshot() {
    let mut killed = import("failed");
    killed["error"] = json!("exited with code 137");
    let fake =
        FakeServer::new().on(LIST, 200, list(&[volume(OLD, "in-use")])).on("POST /v3/imports/demo/db", 202, killed);
    let output = fake.run("data import demo/db /db").await;
    assert_has(&output, &["run the import again", "is back on its previous data", "-- exit 3"]);
    assert!(!output.contains("data verify"), "{output}");
}
