//! Tests of the commands that explain waiting apps: `queue`, `delay` and `debug`.

use crate::fake::wire::*;
use crate::fake::{FakeServer, check};
use serde_json::json;

#[tokio::test]
async fn queue_shows_reasons_and_suggestions() {
    let overview = summary("/demo/web", "waiting", "memory", [3, 1, 1]);
    let mut why = explained(&overview);
    why["waiting"] = json!(["/demo/web: 2 to launch; no eligible node: 2 nodes lack free memory; vm-2: 1024 MiB more"]);
    why["nodes"] = json!([
        { "node": "vm-1", "reason": "InsufficientMemory", "detail": "needs 8192 MiB of memory, 3900 are free" },
        { "node": "vm-2", "reason": "InsufficientMemory", "detail": "needs 8192 MiB of memory, 7168 are free" },
    ]);
    why["closest"] = json!({ "node": "vm-2", "lacks": ["1024 MiB of memory"] });
    why["suggestions"] = json!([
        { "what": "mem 3900 instead of 8192", "set": { "mem": 3900 }, "command": "ekiden app update /demo/web mem=3900 --force" },
        { "what": "instances 1 instead of 3", "set": { "instances": 1 }, "command": "ekiden app update /demo/web instances=1 --force" },
    ]);
    let all = json!({ "apps": [summary("/demo/db", "running", "", [1, 1, 1]), overview] });
    let fake = FakeServer::new().on("GET /v3/apps", 200, &all).on("GET /v3/apps/demo/web/explain", 200, why);
    check(
        &fake.run("queue").await,
        "
-- stdout
APP        MISSING  SINCE  STATUS           RESTARTS
/demo/web        2  5m     waiting: memory

/demo/web  waiting: memory  for 5m
  2 to launch; no eligible node: 2 nodes lack free memory; vm-2: 1024 MiB more
  vm-1: needs 8192 MiB of memory, 3900 are free
  vm-2: needs 8192 MiB of memory, 7168 are free
  closest: vm-2 lacks 1024 MiB of memory
  it would be placed with: mem 3900 instead of 8192
    ekiden app update /demo/web mem=3900 --force
  or with: instances 1 instead of 3
    ekiden app update /demo/web instances=1 --force
-- exit 0
",
    );
    let fake = FakeServer::new().on("GET /v3/apps", 200, json!({ "apps": [] }));
    check(
        &fake.run("waiting").await,
        "
-- stderr
Nothing is waiting.
-- exit 0
",
    );
}

#[tokio::test]
async fn queue_shows_crash_looping_app_during_retry() {
    // The instance is running right now, so the `/v2` launch queue is empty.
    let mut overview = summary("/demo/crash", "crash-looping", "exit code 1", [1, 1, 1]);
    overview["restarts"] = json!(14);
    let mut why = explained(&overview);
    why["waiting"] = json!(["/demo/crash: last failure on vm-1: exited with code 1"]);
    let fake =
        FakeServer::new().on("GET /v3/apps/demo/crash", 200, &overview).on("GET /v3/apps/demo/crash/explain", 200, why);
    check(
        &fake.run("queue demo/crash").await,
        "
-- stdout
APP          MISSING  SINCE  STATUS                      RESTARTS
/demo/crash        0  5m     crash-looping: exit code 1  14

/demo/crash  crash-looping: exit code 1  for 5m
  restarts: 14
  last failure on vm-1: exited with code 1
-- exit 0
",
    );
}

#[tokio::test]
async fn explain_accepts_any_kind_of_id() {
    let explanation = |kind: &str, id: &str, status: &str| {
        json!({
            "kind": kind, "id": id, "status": status, "since": V1, "because": ["its agent reports that it cannot start containers"],
            "next": ["ekiden orphan list"],
        })
    };
    let none = json!({ "message": "none" });
    let task = format!("demo_web.{ID}");
    let fake = FakeServer::new()
        .on("GET /v3/nodes/vm-1/explain", 200, explanation("node", "vm-1", "degraded"))
        .on(&format!("GET /v3/deployments/{ID}/explain"), 200, explanation("deployment", ID, "failed"))
        .on(&format!("GET /v3/deployments/{task}/explain"), 404, &none)
        .on(&format!("GET /v3/instances/{task}/explain"), 200, explanation("instance", &task, "failed"))
        .on("GET /v3/nodes/web/explain", 404, &none)
        .on("GET /v3/apps/web/explain", 404, &none);
    check(
        &fake.run("explain vm-1").await,
        "
-- stdout
node vm-1  degraded  for 5m
  its agent reports that it cannot start containers
  next: ekiden orphan list
-- exit 0
",
    );
    assert!(
        fake.run(&format!("explain {ID}")).await.contains("deployment 12345678-9abc-8000-8000-000010000000  failed")
    );
    assert!(fake.run(&format!("explain {task}")).await.contains("instance demo_web."));
    check(
        &fake.run("explain web").await,
        "
-- stderr
error: no app, pod, deployment, instance or node named `web`
  hint: run `ekiden status` for an overview
-- exit 66
",
    );
    check(
        &fake.run("explain E9999").await,
        "
-- stderr
error: unknown error code E9999
  hint: if a server returned it, this CLI is older than the server; compare them with `ekiden version`
-- exit 66
",
    );
}

#[tokio::test]
async fn resets_backoff() {
    let fake = FakeServer::new().on("DELETE /v2/queue/demo/web/delay", 204, "").on(
        "DELETE /v2/queue/demo/db/delay",
        404,
        json!({ "message": "Application /demo/db not found in tasks queue." }),
    );
    check(
        &fake.run("delay reset demo/web").await,
        "
-- stderr
reset the backoff of /demo/web
-- exit 0
",
    );
    check(
        &fake.run("delay reset demo/web -o json").await,
        r#"
-- stdout
{
  "kind": "Result/v1",
  "result": "reset",
  "exitCode": 0,
  "changes": []
}
-- stderr
reset the backoff of /demo/web
-- exit 0
"#,
    );
    check(
        &fake.run("marathon delay reset /demo/db").await,
        "
-- stderr
error: Application /demo/db not found in tasks queue.
  at: DELETE /v2/queue/demo/db/delay on http://fake
  hint: only apps and pods that are missing instances have a backoff; list them with `ekiden queue`
-- exit 66
",
    );
}

#[tokio::test]
async fn debug_prints_list_summary_and_details() {
    let overview = summary("/demo/web", "waiting", "memory", [3, 1, 1]);
    let why = |missing: u32| {
        let mut why = explained(&overview);
        why["missing"] = json!(missing);
        why["reasons"] = json!([
            { "reason": "UnfulfilledConstraint", "declined": 1, "processed": 2 },
            { "reason": "InsufficientMemory", "declined": 1, "processed": 1 },
        ]);
        why["nodes"] = json!([
            { "node": "vm-1", "reason": "InsufficientMemory", "detail": "needs 8192 MiB of memory, 3900 are free" },
            { "node": "vm-2", "reason": "UnfulfilledConstraint", "detail": "hostname UNIQUE" },
        ]);
        why
    };
    let pod = summary("/demo/pod", "waiting", "ports", [2, 0, 0]);
    let fake = FakeServer::new()
        .on("GET /v3/apps", 200, json!({ "apps": [&overview, pod] }))
        .on("GET /v2/queue", 200, json!({ "queue": [] }))
        .on("GET /v3/apps/demo/web/explain", 200, why(2))
        .on("GET /v3/apps/demo/fine/explain", 200, why(0));
    check(
        &fake.run("debug list").await,
        "
-- stdout
APP        MISSING  SINCE  STATUS           RESTARTS
/demo/web        2  5m     waiting: memory
/demo/pod        2  5m     waiting: ports
-- exit 0
",
    );
    check(
        &fake.run("marathon debug summary /demo/web").await,
        "
-- stdout
REASON                 DECLINED  EVALUATED
UnfulfilledConstraint         1          2
InsufficientMemory            1          1
-- exit 0
",
    );
    check(
        &fake.run("debug details /demo/web").await,
        "
-- stdout
NODE  REASON                 DETAIL
vm-1  InsufficientMemory     needs 8192 MiB of memory, 3900 are free
vm-2  UnfulfilledConstraint  hostname UNIQUE
-- exit 0
",
    );
    check(
        &fake.run("debug details /demo/fine").await,
        "
-- stderr
error: /demo/fine is not missing any instances
-- exit 66
",
    );
    check(
        &fake.run("queue /demo/none -o json").await,
        "
-- stdout
[]
-- exit 0
",
    );
}
