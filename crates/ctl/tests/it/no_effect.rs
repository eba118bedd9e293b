//! A command that did nothing, or only a part, fails or reports it.

use crate::fake::FakeServer;
use crate::fake::wire::*;
use serde_json::json;

#[track_caller]
fn assert_reports(seen: &str, message: &str, exit_code: u8) {
    assert!(seen.contains(message) && seen.ends_with(&format!("-- exit {exit_code}\n")), "{seen}");
}

#[tokio::test]
async fn commands_report_what_they_left_undone() {
    let mut empty = deployment("succeeded", 0, 0, &[]);
    empty["changes"] = json!([]);
    let fake = FakeServer::new()
        .on("DELETE /v2/apps/demo/web/tasks?host=typo", 200, json!({ "tasks": [] }))
        .on("DELETE /v2/apps/demo/web/tasks?host=typo&scale=true", 200, json!({ "tasks": [] }))
        .on("GET /v2/tasks", 200, json!({ "tasks": [task(1), task(2)] }))
        .on("POST /v2/tasks/delete", 200, json!({ "tasks": [task(1)] }))
        .on("POST /v2/apps/demo/web/restart", 200, accepted(V2))
        .on("GET /v3/apps/demo/web", 200, summary("/demo/web", "suspended", "", [0, 0, 0]))
        .on("PUT /v2/groups/demo", 200, accepted(V2))
        .on(&format!("GET /v3/deployments/{ID}"), 200, empty)
        .on("GET /v3/orphans", 200, json!({ "orphans": [] }))
        .on("GET /v3/nodes", 200, json!({ "nodes": [], "breaker": { "open": false, "nNodes": 5, "nInstances": 0 } }));
    for (line, message, exit_code) in [
        ("app kill /demo/web --host typo", "has no instances on typo", 66),
        ("app kill /demo/web --host typo --scale", "has no instances on typo", 66),
        ("task kill 0c000001 0c000002", "already gone: demo_web.12345678-9abc-8000-8000-00000c000002", 66),
        ("task kill 0c000001 --wait", "--wait has no effect without --scale", 0),
        ("app restart /demo/web", "has no instances to restart", 0),
        ("app restart /demo/web --fail-fast", "--fail-fast has no effect without --wait", 0),
        ("group scale /demo 2", "/demo  unchanged", 0),
        ("orphan remove --all", "No orphans.", 0),
        ("breaker force", "no node was marked lost", 0),
        ("breaker force vm-1", "did not mark vm-1 as lost", 66),
    ] {
        assert_reports(&fake.run(line).await, message, exit_code);
    }
}

#[tokio::test]
async fn a_closed_pipe_hides_no_failure() {
    let token = json!({ "name": "ci", "role": "viewer", "scope": "/", "token": "secret", "since": V1, "by": "anna" });
    let fake = FakeServer::new()
        .on(&format!("GET /v3/deployments/{ID}"), 200, deployment("cancelled", 0, 0, &[]))
        .on("GET /v2/apps/demo/web", 200, single(&app("/demo/web", 3, V1)))
        .on("POST /v3/tokens", 201, token);
    for (line, message, exit_code) in [
        (format!("deployment watch {ID} -o json"), "was cancelled", 9),
        ("token create ci".to_owned(), "created but not delivered", 141),
    ] {
        let (reader, writer) = std::io::pipe().expect("create pipe");
        drop(reader);
        assert_reports(&fake.run_into(Box::new(writer), &line).await, message, exit_code);
    }
}
