//! One test for each documented exit code, including the output that comes with it.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check};
use serde_json::{Value, json};
use std::io::Write as _;
use std::time::Duration;

/// Writes `content` to a temporary file.
fn file(content: &str) -> tempfile::NamedTempFile {
    let mut file = tempfile::NamedTempFile::new().expect("create temp file");
    file.write_all(content.as_bytes()).expect("write temp file");
    file
}

/// Deploys an app file with this content. The returned output calls the file `web.json`.
async fn deploy(fake: &FakeServer, user: &User, content: &str, options: &str) -> String {
    let file = file(content);
    let path = file.path().to_str().expect("UTF-8");
    fake.run_as(user, &format!("deploy {path} {options}")).await.replace(path, "web.json")
}

const WEB: &str = r#"{"id": "/demo/web", "instances": 3}"#;

/// A cluster that accepts an update of the demo app and then reports these deployment states in order.
fn cluster_with_update(states: Vec<Value>) -> FakeServer {
    let mut fake = FakeServer::new()
        .once("GET /v2/apps/demo/web", 200, single(&serving("/demo/web", 2, 2, V1)))
        .on("GET /v2/apps/demo/web", 200, single(&serving("/demo/web", 3, 3, V2)))
        .on("POST /v3/deploy?strict=true", 202, deployed(&[]))
        .on("GET /v2/queue", 200, json!({ "queue": [] }));
    for state in states {
        fake = fake.on(&format!("GET /v3/deployments/{ID}"), 200, state);
    }
    fake
}

#[tokio::test]
async fn exit_0_when_the_deployment_succeeds() {
    let states = vec![
        deployment("running", 0, 2, &["/demo/web: 1 of its instances is starting on vm-1"]),
        deployment("running", 1, 2, &[]),
        deployment("running", 3, 0, &[]),
        deployment("succeeded", 3, 0, &[]),
    ];
    check(
        &deploy(&cluster_with_update(states.clone()), &User::default(), WEB, "--wait").await,
        "
-- stderr
/demo/web  ~ instances 2 → 3
/demo/web  updated
05:24:52Z  0/3 healthy, 2 old
05:24:52Z  1/3 healthy, 2 old
05:24:52Z  3/3 healthy
✓ /demo/web is live  3/3 healthy  0.0 s
-- exit 0
",
    );
    check(
        &deploy(&cluster_with_update(states), &User::default(), WEB, "--wait -o json").await,
        r#"
-- stdout
{
  "kind": "Result/v1",
  "result": "succeeded",
  "exitCode": 0,
  "changes": [
    {
      "app": "/demo/web",
      "change": "updated",
      "version": "2026-11-21T05:24:40.000Z",
      "deploymentId": "12345678-9abc-8000-8000-000010000000",
      "result": "succeeded"
    }
  ],
  "seconds": 0.0
}
-- stderr
/demo/web  ~ instances 2 → 3
/demo/web  updated
05:24:52Z  0/3 healthy, 2 old
05:24:52Z  1/3 healthy, 2 old
05:24:52Z  3/3 healthy
✓ /demo/web is live  3/3 healthy  0.0 s
-- exit 0
"#,
    );
}

#[tokio::test]
async fn exit_0_when_nothing_changes() {
    let fake = || {
        FakeServer::new().on("GET /v2/apps/demo/web", 200, single(&serving("/demo/web", 3, 3, V1))).on(
            "POST /v3/deploy?strict=true",
            202,
            deployed(&["/demo/web"]),
        )
    };
    check(
        &deploy(&fake(), &User::default(), WEB, "--wait").await,
        "
-- stderr
/demo/web  unchanged
-- exit 0
",
    );
    check(
        &deploy(&fake(), &User::default(), WEB, "--wait -o json").await,
        r#"
-- stdout
{
  "kind": "Result/v1",
  "result": "unchanged",
  "exitCode": 0,
  "changes": [
    {
      "app": "/demo/web",
      "change": "unchanged",
      "version": "2026-11-21T05:19:52.000Z",
      "deploymentId": "12345678-9abc-8000-8000-000010000000",
      "result": "unchanged"
    }
  ]
}
-- stderr
/demo/web  unchanged
-- exit 0
"#,
    );
    check(
        &deploy(&fake(), &User::default(), WEB, "").await,
        "
-- stderr
/demo/web  unchanged
-- exit 0
",
    );
}

#[tokio::test]
async fn exit_0_when_an_app_is_created_among_many() {
    let fake = FakeServer::new()
        .once("GET /v2/apps/demo/web", 404, json!({ "message": "App '/demo/web' does not exist" }))
        .on("GET /v2/apps/demo/web", 200, single(&serving("/demo/web", 3, 3, V2)))
        .on("GET /v2/apps/demo/db", 200, single(&app("/demo/db", 1, V1)))
        .with_header(
            "POST /v3/deploy?strict=true",
            202,
            "x-ekiden-warnings: /instnaces: unknown field, it has no effect; did you mean 'instances'?",
            deployed(&["/demo/db"]),
        );
    let content = r#"[{"id": "/demo/web"}, {"id": "demo/db"}]"#;
    check(
        &deploy(&fake, &User::default(), content, "").await,
        "
-- stdout
12345678-9abc-8000-8000-000010000000
-- stderr
warning: /instnaces: unknown field, it has no effect; did you mean 'instances'?
/demo/web  created
/demo/db  unchanged
follow it with `ekiden deployment watch 12345678-9abc-8000-8000-000010000000`
-- exit 0
",
    );
    check(
        &fake.changes().join("\n"),
        r#"
POST /v3/deploy?strict=true {"apps":[{"id":"/demo/web"},{"id":"/demo/db"}]}"#,
    );
}

#[tokio::test]
async fn exit_1_on_unexpected_response() {
    let fake = FakeServer::new().on("GET /v2/tasks", 200, "<html>");
    check(
        &fake.run("task list").await,
        "
-- stderr
error: unexpected response from the server: expected value at line 1 column 1
  at: GET /v2/tasks on http://fake
  hint: check that this is an Ekiden server, and compare versions with `ekiden version`
-- exit 1
",
    );
    let fake = FakeServer::new().on("GET /v2/tasks", 500, json!({ "message": "internal error" }));
    check(
        &fake.run("task list").await,
        "
-- stderr
error: internal error
  at: GET /v2/tasks on http://fake
  status 500 Internal Server Error
-- exit 1
",
    );
}

#[tokio::test]
async fn exit_3_when_an_instance_fails_with_fail_fast() {
    let mut app = serving("/demo/web", 3, 0, V2);
    app["lastTaskFailure"] = json!({
        "appId": "/demo/web", "host": "vm-2", "message": "no such image: ekiden-demo:9", "state": "TASK_FAILED",
        "taskId": "demo_web.x", "timestamp": V2, "version": V2,
    });
    let fake = FakeServer::new().on(&format!("GET /v3/deployments/{ID}"), 200, deployment("running", 0, 2, &[])).on(
        "GET /v2/apps/demo/web",
        200,
        single(&app),
    );
    check(&fake.run(&format!("deployment watch {ID} --fail-fast")).await, "
-- stderr
05:24:52Z  0/3 healthy, 2 old
error: /demo/web: an instance failed; the deployment continues and retries
  last seen: /demo/web 0/3 healthy, 2 old
  why: last failure on vm-2: no such image: ekiden-demo:9
  hint: follow it with `ekiden deployment watch 12345678-9abc-8000-8000-000010000000`, or roll it back with `ekiden deployment rollback 12345678-9abc-8000-8000-000010000000`
-- exit 3
");
}

fn with_diagnostics(mut deployment: serde_json::Value) -> serde_json::Value {
    deployment["evidence"] = json!([{
        "app": "/demo/web", "task": "demo_web.x", "node": "vm-2", "version": V2, "at": V2,
        "message": "exited with code 3", "exitCode": 3, "outOfMemory": false, "moreLines": 198,
        "health": { "at": V2, "status": 503, "cause": "returned 503 Service Unavailable", "body": "no database\n" },
        "lines": [
            { "at": "2026-11-21T05:24:50.000000001Z", "stream": "stdout", "text": "migrating" },
            { "at": "2026-11-21T05:24:51.5Z", "stream": "stderr", "text": "no such table: \u{1b}[31musers" },
        ],
    }]);
    deployment
}

#[tokio::test]
async fn exit_3_with_last_log_lines_when_deployment_fails() {
    let failed = with_diagnostics(deployment("failed", 0, 2, &["no progress for 10 s; /demo/web: 1 to launch"]));
    check(
        &deploy(&cluster_with_update(vec![failed.clone()]), &User::default(), WEB, "--wait").await,
        "
-- stderr
/demo/web  ~ instances 2 → 3
/demo/web  updated
05:24:52Z  3/3 healthy
error: /demo/web: the deployment failed
  why: no progress for 10 s; /demo/web: 1 to launch
  last failure of /demo/web on vm-2: exited with code 3
    exit code 3
    last health check: returned 503 Service Unavailable: no database
    last lines of demo_web.x (2 of 200):
      05:24:50  migrating
      05:24:51  no such table: \\u{1b}[31musers
-- exit 3
",
    );
    let mut rolled_back = failed;
    rolled_back["by"] = json!("the-other");
    let output = deploy(&cluster_with_update(vec![rolled_back.clone()]), &User::default(), WEB, "--wait").await;
    assert!(
        output.contains("error: /demo/web: the deployment was rolled back\n  by deployment the-other\n"),
        "{output}"
    );
    assert!(output.contains("05:24:50  migrating\n") && output.ends_with("-- exit 5\n"), "{output}");
    let output = deploy(&cluster_with_update(vec![rolled_back]), &User::default(), WEB, "--wait -o json").await;
    assert!(output.contains("\"text\": \"migrating\"") && output.contains("\"exitCode\": 5"), "{output}");
}

#[tokio::test]
async fn exit_4_on_timeout() {
    let reasons = ["/demo/web: 2 to launch; backing off for another 12 s after 3 failures"];
    let fake = cluster_with_update(vec![deployment("running", 1, 2, &reasons)]);
    check(&deploy(&fake, &User::default(), WEB, "--wait --timeout 0s").await, "
-- stderr
/demo/web  ~ instances 2 → 3
/demo/web  updated
05:24:52Z  1/3 healthy, 2 old
error: /demo/web is not done after 0.0 s; the deployment continues
  last seen: /demo/web 1/3 healthy, 2 old
  why: 2 to launch; backing off for another 12 s after 3 failures
  hint: follow it with `ekiden deployment watch 12345678-9abc-8000-8000-000010000000`, or roll it back with `ekiden deployment rollback 12345678-9abc-8000-8000-000010000000`
-- exit 4
");
}

#[tokio::test]
async fn exit_4_when_repeated_request_finds_stuck_deployment() {
    let mut app = serving("/demo/web", 3, 0, V1);
    app["deployments"] = json!([{ "id": ID }]);
    let hangs = deployment("running", 0, 2, &["/demo/web: 3 to launch; no eligible node"]);
    // The request's own deployment is a no-op and finishes immediately. The command must wait for the earlier one.
    let response = json!({ "version": V1, "deploymentId": "12345678-9abc-8000-8000-0000ff000000" });
    for (change, words, response) in [
        ("POST /v3/deploy?strict=true", "deploy", deployed(&[])),
        ("PUT /v2/apps/demo/web", "app scale /demo/web 3", response),
    ] {
        let fake = FakeServer::new()
            .on("GET /v2/apps/demo/web", 200, single(&app))
            .on(&format!("GET /v3/deployments/{ID}"), 200, &hangs)
            .on(change, 200, &response);
        let output = match words {
            "deploy" => deploy(&fake, &User::default(), WEB, "--wait --timeout 0s").await,
            words => fake.run(&format!("{words} --wait --timeout 0s")).await,
        };
        assert!(output.contains("/demo/web  already in progress\n"), "{output}");
        assert!(output.contains("why: 3 to launch; no eligible node\n") && output.ends_with("-- exit 4\n"), "{output}");
    }
}

#[tokio::test]
async fn exit_5_when_it_was_rolled_back() {
    let mut ended = deployment("rolled-back", 0, 0, &[]);
    ended["by"] = json!("the-other");
    check(
        &deploy(&cluster_with_update(vec![ended]), &User::default(), WEB, "--wait -o json").await,
        r#"
-- stdout
{
  "kind": "Result/v1",
  "result": "rolled_back",
  "exitCode": 5,
  "changes": [
    {
      "app": "/demo/web",
      "change": "updated",
      "version": "2026-11-21T05:24:40.000Z",
      "deploymentId": "12345678-9abc-8000-8000-000010000000",
      "result": "rolled_back"
    }
  ],
  "seconds": 0.0
}
-- stderr
/demo/web  ~ instances 2 → 3
/demo/web  updated
05:24:52Z  3/3 healthy
error: /demo/web: the deployment was rolled back
  by deployment the-other
-- exit 5
"#,
    );
}

#[tokio::test]
async fn exit_6_when_the_app_is_locked() {
    let locked = json!({ "message": "App is locked by one or more deployments.", "deployments": [{ "id": ID }] });
    let fake = FakeServer::new().on("GET /v2/apps/demo/web", 200, single(&app("/demo/web", 3, V1))).on(
        "PUT /v2/apps/demo/web",
        409,
        locked,
    );
    check(&fake.run("app scale /demo/web 5").await, "
-- stderr
error: locked by a running deployment
  at: PUT /v2/apps/demo/web on http://fake
  deployment 12345678-9abc-8000-8000-000010000000
  hint: follow it with `ekiden deployment watch 12345678-9abc-8000-8000-000010000000`, roll it back with `ekiden deployment rollback 12345678-9abc-8000-8000-000010000000`, or override it with --force
-- exit 6
");
    let exists = json!({ "message": "An app with id [/demo/web] already exists." });
    let user = User { stdin: WEB.to_owned(), ..User::default() };
    check(
        &FakeServer::new().on("POST /v2/apps?strict=true", 409, exists).run_as(&user, "app add").await,
        "
-- stderr
error: An app with id [/demo/web] already exists.
  at: POST /v2/apps?strict=true on http://fake
  hint: use `ekiden deploy` to create or update an app
-- exit 6
",
    );
}

#[tokio::test]
async fn exit_8_when_no_node_fits() {
    let reasons = ["/demo/web: 2 to launch; no eligible node: 2 nodes lack free memory"];
    for options in ["--timeout 0s", "--fail-fast"] {
        let fake = FakeServer::new()
            .on(&format!("GET /v3/deployments/{ID}"), 200, deployment("running", 1, 0, &reasons))
            .on("GET /v2/apps/demo/web", 200, single(&serving("/demo/web", 3, 1, V2)))
            .on("GET /v2/queue", 200, waiting(0, 2, 2));
        check(&fake.run(&format!("deployment watch {ID} {options}")).await, "
-- stderr
05:24:52Z  1/3 healthy
error: /demo/web: no node can run the instances; the deployment continues and waits
  last seen: /demo/web 1/3 healthy
  why: 2 to launch; no eligible node: 2 nodes lack free memory
  hint: follow it with `ekiden deployment watch 12345678-9abc-8000-8000-000010000000`, or roll it back with `ekiden deployment rollback 12345678-9abc-8000-8000-000010000000`
-- exit 8
");
    }
}

#[tokio::test]
async fn exit_9_when_superseded_or_cancelled() {
    let mut superseded = deployment("superseded", 0, 0, &[]);
    superseded["by"] = json!("the-other");
    check(
        &deploy(&cluster_with_update(vec![superseded]), &User::default(), WEB, "--wait").await,
        "
-- stderr
/demo/web  ~ instances 2 → 3
/demo/web  updated
05:24:52Z  3/3 healthy
error: /demo/web: superseded by a newer deployment
  by deployment the-other
-- exit 9
",
    );
    let cancelled = deployment("cancelled", 0, 0, &[]);
    check(
        &deploy(&cluster_with_update(vec![cancelled]), &User::default(), WEB, "--wait").await,
        "
-- stderr
/demo/web  ~ instances 2 → 3
/demo/web  updated
05:24:52Z  3/3 healthy
error: /demo/web: the deployment was cancelled
  changes that it already made are kept
-- exit 9
",
    );
}

#[tokio::test]
async fn exit_64_when_the_command_line_is_wrong() {
    let fake = FakeServer::new().on("GET /v2/apps/demo/web", 200, single(&app("/demo/web", 3, V1)));
    check(
        &fake.run("app update /demo/web cpus").await,
        "
-- stderr
error: `cpus` is not of the form KEY=VALUE
  hint: use a form such as cpus=0.5 or env.FOO=bar
-- exit 64
",
    );
    check(
        &User::default().run("ftp://secure", "app list").await,
        "
-- stderr
error: `ftp://secure` is not a valid server URL: only http:// and https:// are supported
  hint: use https://host:port or host:port
-- exit 64
",
    );
}

#[tokio::test]
async fn exit_65_when_the_app_is_invalid() {
    let user = User::default();
    let broken = "{\n  \"id\": \"/demo/web\",\n  \"cpus\": 0.5.\n}";
    check(
        &deploy(&FakeServer::new(), &user, broken, "").await,
        r#"
-- stderr
error: invalid JSON: expected `,` or `}`
  at: web.json:3:14
     3 |   "cpus": 0.5.
       |              ^
-- exit 65
"#,
    );
    check(
        &deploy(&FakeServer::new(), &user, r#"[{"id": "/a"}, {"cpus": 1}]"#, "").await,
        r#"
-- stderr
error: the app has no id
  at: web.json:1:16
     1 | [{"id": "/a"}, {"cpus": 1}]
       |                ^ an app looks like { id: /demo/web, image: nginx, instances: 3 }
-- exit 65
"#,
    );
    check(
        &deploy(&FakeServer::new(), &user, r#"[{"id": "/a"}, {"id": "a/"}]"#, "").await,
        r#"
-- stderr
error: /a is defined twice
  at: web.json:1:16
     1 | [{"id": "/a"}, {"id": "a/"}]
       |                ^
-- exit 65
"#,
    );
    let bad_id = json!({ "message": "Object is not valid", "details": [{ "path": "/id", "errors": ["no id"] }] });
    let bad_all = invalid(&[("/apps(0)/id", "no id"), ("/apps(0)/cpus", "error.min")]);
    let fake = FakeServer::new().on("GET /v2/apps/Bad", 422, bad_id).on("POST /v3/deploy?strict=true", 422, bad_all);
    check(
        &deploy(&fake, &user, r#"{"id": "/Bad", "cpus": -1}"#, "").await,
        r#"
-- stderr
error: 2 errors in web.json
  web.json:1:2: /id: no id
     1 | {"id": "/Bad", "cpus": -1}
       |  ^^^^
  web.json:1:16: /cpus: error.min
     1 | {"id": "/Bad", "cpus": -1}
       |                ^^^^^^
-- exit 65
"#,
    );
    let port = "/apps(0)/container/portMappings(0)/hostPort";
    let violations =
        invalid(&[("/apps(0)/cpus", "error.min"), (port, "must be at most 65535"), (port, "\u{1b}[31mred")]);
    let fake = FakeServer::new()
        .on("GET /v2/apps/demo/web", 404, json!({ "message": "App '/demo/web' does not exist" }))
        .on("POST /v3/deploy?strict=true", 422, violations);
    check(
        &deploy(&fake, &user, WEB, "").await,
        r#"
-- stderr
error: 3 errors in web.json
  web.json:1:1: /cpus: error.min
     1 | {"id": "/demo/web", "instances": 3}
       | ^
  web.json:1:1: /container/portMappings(0)/hostPort: must be at most 65535
     1 | {"id": "/demo/web", "instances": 3}
       | ^
  web.json:1:1: /container/portMappings(0)/hostPort: \u{1b}[31mred
     1 | {"id": "/demo/web", "instances": 3}
       | ^
-- exit 65
"#,
    );
}

#[tokio::test]
async fn exit_66_when_it_does_not_exist() {
    let fake =
        FakeServer::new().on("GET /v2/apps/demo/web", 404, json!({ "message": "App '/demo/web' does not exist" }));
    check(
        &fake.run("app show demo/web").await,
        "
-- stderr
error: App '/demo/web' does not exist
  at: GET /v2/apps/demo/web on http://fake
  hint: run `ekiden app list` to list them
-- exit 66
",
    );
    check(
        &fake.run("deploy /nowhere/web.json").await,
        "
-- stderr
error: cannot read /nowhere/web.json: No such file or directory (os error 2)
-- exit 66
",
    );
}

#[tokio::test]
async fn exit_69_when_no_server_responds() {
    let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let seen = User::default().run(&format!("http://{closed}"), "app list").await;
    check(
        &seen.replace(&closed.to_string(), "fake"),
        "
-- stderr
error: cannot connect: Connection refused (os error 111)
  at: GET /v3/apps?kind=app on http://fake
  hint: is Ekiden running at http://fake? Select another cluster with --url, EKIDEN_URL or `ekiden context`
-- exit 69
",
    );
    let fake =
        FakeServer::new().on("GET /v2/tasks", 502, json!({ "message": "Could not determine the current leader" }));
    check(
        &fake.run("task list").await,
        "
-- stderr
error: Could not determine the current leader
  at: GET /v2/tasks on http://fake
  hint: the cluster has no leader; try again in a few seconds
-- exit 69
",
    );
}

#[tokio::test]
async fn exit_69_reports_last_server_error_after_quorum_loss() {
    let closed = || {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("bind a port");
        format!("http://{}", listener.local_addr().expect("local address"))
    };
    let no_leader = json!({ "message": "Could not determine the current leader" });
    let fake = FakeServer::new().on("GET /v2/tasks", 502, &no_leader).on("DELETE /v2/leader", 502, &no_leader);
    let (a, b) = (closed(), closed());
    for (command, request) in [("task list", "GET /v2/tasks"), ("leader abdicate", "DELETE /v2/leader")] {
        let seen = User::default().run(&format!("{a},{b},{}", fake.url()), command).await;
        let seen = seen.replace(fake.url(), "http://c").replace(&a, "http://a").replace(&b, "http://b");
        check(&seen, &format!("
-- stderr
error: Could not determine the current leader
  at: {request} on http://c
  http://a: cannot connect: Connection refused (os error 111)
  http://b: cannot connect: Connection refused (os error 111)
  hint: 2 of 3 servers are unreachable; a cluster has a leader only while a majority of its servers are running and connected
-- exit 69
"));
    }
}

#[tokio::test]
async fn exit_75_on_temporary_failure() {
    let fake = FakeServer::new().with_header(
        "GET /v2/tasks",
        503,
        "Retry-After: 2",
        json!({ "message": "too many requests" }),
    );
    check(
        &fake.run("task list").await,
        "
-- stderr
error: too many requests
  at: GET /v2/tasks on http://fake
  hint: try again in 2 s
-- exit 75
",
    );
}

#[tokio::test]
async fn exit_77_when_token_is_rejected() {
    let no = json!({ "message": "the token is missing, expired or revoked" });
    let fake = FakeServer::new().on("GET /v2/tasks", 401, no);
    check(
        &fake.run("task list").await,
        "
-- stderr
error: the token is missing, expired or revoked
  at: GET /v2/tasks on http://fake
  hint: run `ekiden auth login` if the cluster uses single sign-on, or pass a token with --token-file
-- exit 77
",
    );
}

#[tokio::test]
async fn exit_130_when_the_user_interrupts() {
    let user = User { interrupts_after: Some("1/3 healthy"), ..User::default() };
    let fake = cluster_with_update(vec![deployment("running", 1, 2, &[])]);
    check(&deploy(&fake, &user, WEB, "--wait").await, "
-- stderr
/demo/web  ~ instances 2 → 3
/demo/web  updated
05:24:52Z  1/3 healthy, 2 old
error: interrupted; the deployment continues
  hint: follow it with `ekiden deployment watch 12345678-9abc-8000-8000-000010000000`, or roll it back with `ekiden deployment rollback 12345678-9abc-8000-8000-000010000000`
-- exit 130
");
}

#[tokio::test]
async fn falls_back_to_second_server() {
    let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let fake = FakeServer::new().on("GET /v2/tasks", 200, json!({ "tasks": [] }));
    let seen = User::default().run(&format!("http://{closed},{}", fake.url()), "task list").await;
    check(
        &seen,
        "
-- stderr
No tasks. `ekiden status` shows why an app has none.
-- exit 0
",
    );
}

#[tokio::test]
async fn watch_survives_leader_election() {
    let path = format!("GET /v3/deployments/{ID}");
    let fake = FakeServer::new()
        .once(&path, 503, json!({ "message": "no leader" }))
        .once(&path, 502, json!({ "message": "Could not determine the current leader" }))
        .on(&path, 200, deployment("succeeded", 3, 0, &[]))
        .on("GET /v2/apps/demo/web", 200, single(&serving("/demo/web", 3, 3, V2)));
    let output = fake.run(&format!("deployment watch {ID}")).await;
    // The failed polls are reported only if the machine is slow enough for them to count as a wait.
    let output: String = output.split_inclusive('\n').filter(|it| !it.contains("  waiting: ")).collect();
    check(
        &output,
        "
-- stderr
05:24:52Z  3/3 healthy
✓ /demo/web is live  3/3 healthy  0.0 s
-- exit 0
",
    );
}

#[tokio::test]
async fn prints_heartbeat_when_progress_stalls() {
    let user = User {
        heartbeat: Some(Duration::from_millis(20)),
        interrupts_after: Some("3 failures\n05:24:52Z  still"),
        ..User::default()
    };
    let reasons = ["/demo/web: 2 to launch; backing off for another 12 s after 3 failures"];
    let fake = cluster_with_update(vec![deployment("running", 1, 2, &reasons)]);
    let seen = deploy(&fake, &user, WEB, "--wait").await;
    assert!(seen.contains("05:24:52Z  still 1/3 healthy, 2 old  (0.0 s)"), "{seen}");
    assert_eq!(seen.matches("waiting: 2 to launch").count(), 1, "{seen}");
}

#[tokio::test]
async fn redraws_progress_on_a_terminal() {
    let states = vec![deployment("running", 1, 2, &["/demo/web: 2 to launch"]), deployment("succeeded", 3, 0, &[])];
    let seen = deploy(&cluster_with_update(states), &User::at_terminal(), WEB, "--wait").await;
    check(
        &seen.replace('\x1b', "^").replace('\r', "<"),
        "
-- stderr
/demo/web  ~ instances 2 → 3
/demo/web  updated
^[2K1/3 healthy, 2 old  (0.0 s)
^[2K  2 to launch
^[J^[2A<^[J✓ /demo/web is live  3/3 healthy  0.0 s
-- exit 0
",
    );
}

#[tokio::test]
async fn a_crash_is_shown_once_while_the_deployment_continues() {
    let crashed = |running| with_diagnostics(deployment("running", running, 2, &[]));
    let states = vec![crashed(0), crashed(1), crashed(0), crashed(1), deployment("succeeded", 3, 0, &[])];
    let seen = deploy(&cluster_with_update(states), &User::default(), WEB, "--wait").await;
    for line in ["no such table", "0/3 healthy", "1/3 healthy"] {
        assert_eq!(seen.matches(line).count(), 1, "{seen}");
    }
    assert!(seen.ends_with("-- exit 0\n"), "{seen}");
}

#[tokio::test]
async fn only_a_version_2_file_waits_for_a_running_deployment() {
    let locked = json!({ "type": "", "title": "Locked", "status": 409, "detail": "held", "code": "E0301", "hint": "" });
    for (version, options, code) in [("version: 2\n", "--wait", 0), ("version: 2\n", "", 6), ("", "--wait", 6)] {
        let fake = FakeServer::new()
            .on("GET /v2/apps/demo/web", 200, single(&serving("/demo/web", 3, 3, V2)))
            .on("POST /v3/deploy?strict=true", 409, &locked)
            .on("POST /v3/deploy?strict=true&waitForLock=0ms", 202, deployed(&[]))
            .on(&format!("GET /v3/deployments/{ID}"), 200, deployment("succeeded", 3, 0, &[]));
        let file = format!("{version}project: demo\napps: {{ web: {{ image: web:2 }} }}");
        let seen = deploy(&fake, &User::default(), &file, options).await;
        assert!(seen.ends_with(&format!("-- exit {code}\n")), "{seen}");
    }
}

#[tokio::test]
async fn only_a_version_2_file_stops_at_a_certain_failure() {
    let failing = |certain: bool, task: &str| {
        let mut state = with_diagnostics(deployment("running", 0, 2, &["/demo/web: last failure on vm-2: exited"]));
        state["evidence"][0]["task"] = json!(task);
        state["diagnoses"] = json!([{ "app": "/demo/web", "kind": "exit", "cause": "exit code 3", "fix": "correct it", "certain": certain }]);
        state
    };
    let file = "project: demo\napps: { web: { image: web:2 } }";
    for (version, options, is_certain, code, mentions_flag) in [
        ("version: 2\n", "--wait", true, 3, false),
        ("version: 2\n", "--wait", false, 0, false),
        ("version: 2\n", "--wait --keep-waiting", true, 0, false),
        ("", "--wait", true, 0, true),
    ] {
        let fake =
            cluster_with_update(vec![failing(true, "a"), failing(is_certain, "b"), deployment("succeeded", 3, 0, &[])]);
        let seen = deploy(&fake, &User::default(), &format!("{version}{file}"), options).await;
        assert!(seen.ends_with(&format!("-- exit {code}\n")), "{seen}");
        assert!(seen.contains("/demo/web is failing: exit code 3\n  fix: correct it\n"), "{seen}");
        assert_eq!(seen.contains("  cause: exit code 3\n  fix: correct it\n  hint: "), code == 3, "{seen}");
        assert_eq!((seen.matches("no such table").count(), seen.contains("--fail-fast")), (1, mentions_flag), "{seen}");
    }
}
