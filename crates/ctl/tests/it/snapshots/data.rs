//! `data snapshot`, `data list` and `data rm` report storage errors as errors.

use crate::fake::FakeServer;
use crate::operations::operation;
use serde_json::{Value, json};

const TAKEN: &str = "2026-12-24T13:05:00.000Z";

fn snapshot(taken: &str, status: &str) -> Value {
    json!({
        "id": format!("/db@{taken}"), "name": "/db", "taken": taken, "app": "/db",
        "size": 1, "keptSize": 1, "status": status, "nodes": ["n1"],
    })
}

#[tokio::test]
async fn a_store_that_cannot_be_listed_is_an_error() {
    let failing = json!({ "snapshots": [], "unreachable": [{ "node": "n1", "reason": "403 Forbidden" }] });
    let remove = format!("data rm db@{TAKEN}");
    for (line, code) in [("data list db", 75), (&remove, 75), ("data snapshot db", 3)] {
        let fake = FakeServer::new().on("GET /v3/data?name=/db", 200, &failing);
        let output = fake.on("POST /v3/data", 202, snapshot(TAKEN, "making")).run(line).await;
        assert!(
            output.contains("node n1: 403 Forbidden") && output.ends_with(&format!("-- exit {code}\n")),
            "{output}"
        );
        assert!(!output.to_lowercase().contains("no snapshot") && !output.contains("not found"), "{output}");
    }
}

#[tokio::test]
async fn a_failed_snapshot_is_reported_without_listing_the_store() {
    let mut started = snapshot(TAKEN, "making");
    started["operation"] = json!("7");
    let fake = FakeServer::new()
        .on("POST /v3/data", 202, started)
        .on("GET /v3/operations/7", 200, operation("running", "running on node n1"))
        .on("GET /v3/operations/7", 200, operation("failed", "the store has stalled"));
    let output = fake.run("data snapshot db").await;
    assert!(output.contains("the store has stalled") && output.ends_with("-- exit 3\n"), "{output}");
}

#[tokio::test]
async fn removing_a_snapshot_that_does_not_exist_fails() {
    let fake = FakeServer::new().on("GET /v3/data?name=/db", 200, json!({ "snapshots": [snapshot(TAKEN, "kept")] }));
    let output = fake.run("data rm db@2026-12-24T13:06:00.000Z").await;
    assert!(
        output.contains("snapshot db@2026-12-24T13:06:00.000Z not found") && output.ends_with("-- exit 66\n"),
        "{output}"
    );
    assert!(fake.changes().is_empty());
}

#[tokio::test]
async fn warns_when_old_snapshots_were_not_removed() {
    let list = json!({ "snapshots": [snapshot(TAKEN, "kept"), snapshot("2026-12-23T13:05:00.000Z", "kept")] });
    for (keep, warns) in [(1, true), (2, false)] {
        let fake = FakeServer::new().on("POST /v3/data", 202, snapshot(TAKEN, "making")).on(
            "GET /v3/data?name=/db",
            200,
            &list,
        );
        let output = fake.run(&format!("data snapshot db --keep {keep}")).await;
        assert!(output.contains("warning: 2 snapshots") == warns && output.ends_with("-- exit 0\n"), "{output}");
    }
}

#[tokio::test]
async fn the_list_warns_about_backups_that_fail_or_stay_on_their_node() {
    let problem = |code| vec![crate::fake::wire::problem(code, "/db", "/db: at risk")];
    for (status, node, problems, expected) in [
        ("ok", None, problem("app-down"), "\nbackups of /db: ok\n-- exit"),
        ("ok", Some("n1"), problem("backup-node-local"), "stored only on its own node, n1\nwarning: /db: at risk; see"),
        ("late", None, problem("backup-late"), "backups of /db: late\nwarning: /db: at risk; see"),
    ] {
        let backup = json!({ "app": "/db", "schedule": "@daily", "zone": "UTC", "keep": 7, "status": status, "onlyOnNode": node });
        let fake = FakeServer::new()
            .on("GET /v3/data?name=/db", 200, json!({ "snapshots": [snapshot(TAKEN, "kept")] }))
            .on("GET /v3/problems?app=/db", 200, crate::fake::wire::problems(problems))
            .on("GET /v3/backups?app=/db", 200, json!({ "backups": [backup] }));
        let output = fake.run("data list db").await;
        assert!(output.contains(expected) && output.ends_with("-- exit 0\n"), "{output}");
    }
}

fn verification(status: &str) -> Value {
    let id = format!("/db@{TAKEN}");
    json!({ "snapshot": id, "status": status, "reason": "why", "started": TAKEN, "durationMs": 4200, "node": "n1" })
}

#[tokio::test]
async fn verify_succeeds_only_with_a_result() {
    for (status, expected, code) in [
        (Some("passed"), "passed verification  4.2 s", 0),
        (Some("readable"), "not fully verified: why", 0),
        (Some("failed"), "failed verification after 4.2 s: why", 3),
        (Some("skipped"), "was not verified: why", 75),
        (None, "was interrupted", 75),
    ] {
        let mut listed = snapshot(TAKEN, "kept");
        listed["verification"] = json!(status.map(verification));
        let fake = FakeServer::new().on("POST /v3/verifications", 202, verification("running")).on(
            "GET /v3/data?name=/db",
            200,
            json!({ "snapshots": [listed] }),
        );
        let output = fake.run("data verify db").await;
        assert!(output.contains(expected) && output.ends_with(&format!("-- exit {code}\n")), "{output}");
    }
}
