//! Tests of `ekiden migrate` against a fake Marathon and a fake cluster.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check};
use serde_json::{Value, json};
use std::fs;

/// An app as Marathon 1.11 lists it.
fn marathon_app(id: &str, instances: u32) -> Value {
    json!({
        "id": id, "backoffFactor": 1.15, "backoffSeconds": 1, "cpus": 0.1, "disk": 0, "executor": "", "gpus": 0,
        "instances": instances, "killSelection": "YOUNGEST_FIRST", "labels": {}, "maxLaunchDelaySeconds": 300, "mem": 64,
        "container": {
            "type": "DOCKER", "volumes": [], "docker": { "forcePullImage": false, "image": "web:1", "parameters": [], "privileged": false },
            "portMappings": [{ "containerPort": 8080, "hostPort": 0, "labels": {}, "name": "http", "protocol": "tcp", "servicePort": 10001 }],
        },
        "networks": [{ "mode": "container/bridge" }], "requirePorts": false, "role": "*",
        "unreachableStrategy": { "expungeAfterSeconds": 0, "inactiveAfterSeconds": 0 },
        "upgradeStrategy": { "maximumOverCapacity": 1, "minimumHealthCapacity": 1 },
        "version": "2019-11-21T05:19:52.000Z", "versionInfo": { "lastScalingAt": "2019-11-21T05:19:52.000Z" },
        "tasksStaged": 0, "tasksRunning": instances, "tasksHealthy": 0, "tasksUnhealthy": 0, "deployments": [],
    })
}

/// A Marathon server with these apps and pods.
fn marathon(apps: &[Value], pods: &[Value]) -> FakeServer {
    let groups =
        json!({ "id": "/", "groups": [{ "id": "/pay", "dependencies": ["/db"], "groups": [] }], "dependencies": [] });
    FakeServer::new().on("GET /v2/apps", 200, json!({ "apps": apps })).on("GET /v2/pods", 200, json!(pods)).on(
        "GET /v2/groups?embed=group.groups",
        200,
        groups,
    )
}

/// An Ekiden cluster with these apps and pods.
fn cluster(apps: &[Value], pods: &[Value]) -> FakeServer {
    FakeServer::new().on("GET /v2/apps", 200, json!({ "apps": apps })).on("GET /v2/pods", 200, json!(pods))
}

fn planned(id: &str, action: &str) -> Value {
    json!({
        "id": id, "action": action, "step": 1, "launches": 0, "atOnce": 0, "ends": 0, "stays": 0, "nodes": {},
        "diff": if action == "create" { json!([]) } else { json!([{ "path": "/mem", "before": 32, "after": 64 }]) },
    })
}

fn plan(apps: &[Value], unchanged: &[&str]) -> Value {
    json!({ "token": "f00d", "changes": apps.len(), "apps": apps, "unchanged": unchanged })
}

/// Returns each request with its apps and their instance counts.
fn requested_apps(fake: &FakeServer) -> Vec<String> {
    let one = |line: String| {
        let (request, body) = line.split_at(line.find('{').unwrap());
        let body: Value = serde_json::from_str(body).unwrap();
        let apps = body["apps"].as_array().into_iter().flatten();
        let apps: Vec<_> = apps.map(|it| format!(" {}={}", it["id"].as_str().unwrap(), it["instances"])).collect();
        format!("{request}{}", apps.concat().trim_start())
    };
    fake.changes().into_iter().map(one).collect()
}

#[tokio::test]
async fn requires_confirmation_and_keeps_existing_apps() {
    let mut gpu = marathon_app("/ml/train", 1);
    gpu["gpus"] = json!(2);
    let apps = [marathon_app("/pay/api", 3), marathon_app("/pay/web", 0), marathon_app("/pay/old", 0), gpu];
    let marathon = marathon(&apps, &[pod("/pay/side", 2, V1)]);
    let all = plan(&[planned("/pay/api", "create"), planned("/pay/old", "update")], &["/pay/web"]);
    let rest = plan(&[planned("/pay/api", "create")], &["/pay/web"]);
    let cluster = || {
        cluster(&[app("/pay/web", 4, V1), app("/pay/old", 1, V1)], &[])
            .once("POST /v3/plan", 200, &all)
            .on("POST /v3/plan", 200, &rest)
            .on("POST /v2/pods", 201, pod("/pay/side", 0, V2))
            .on("POST /v3/deploy", 202, deployed(&[]))
    };
    let line = format!("migrate {} --suspended", marathon.url());
    let shown = "
-- stdout
/pay/api  create  no instances
/pay/web  unchanged
/pay/side  create  pod with 0 instances
/pay/old  differs  left unchanged; use --update to change it
  ~ mem 32 → 64
/ml/train  rejected
  /gpus: 'gpus' is not supported: GPUs are not scheduled: use a constraint on node attributes to place the app on nodes with one
-- stderr
";
    let refused = "error: 1 definition was not migrated, for the reasons above
  hint: fix the definitions in Marathon and try again, or export them with --to-dir and edit the files
-- exit 65
";
    let unconfirmed = cluster();
    check(
        &unconfirmed.run(&line).await,
        &format!("{shown}nothing was changed; use `--yes` to apply the plan\n{refused}"),
    );
    // Existing apps keep their own instance count instead of Marathon's.
    let planned = ["POST /v3/plan /pay/api=0 /pay/old=1 /pay/web=4", "POST /v3/plan /pay/api=0 /pay/web=4"];
    assert_eq!(requested_apps(&unconfirmed), planned);
    let cluster = cluster();
    let yes = User { stdin: "y\n".to_owned(), ..User::at_terminal() };
    let output = cluster.run_as(&yes, &line).await;
    assert!(output.contains("Create 2? [y/N] /pay/side  created\n/pay/api  created\n"), "{output}");
    assert!(output.ends_with(refused), "{output}");
    let done = requested_apps(&cluster);
    assert_eq!(done[done.len() - 1], "POST /v3/deploy /pay/api=0 /pay/web=4");
    let last = cluster.changes().pop().unwrap();
    assert!(last.contains(r#""plan":"f00d""#) && last.contains(r#""dependencies":["/db"]"#), "{last}");
    assert_eq!(marathon.changes(), [""; 0], "migrate must not change Marathon");
}

#[tokio::test]
async fn skips_and_reports_rejected_apps() {
    let marathon = marathon(&["/a", "/b", "/c", "/d"].map(|it| marathon_app(it, 1)), &[]);
    let missing = json!({
        "type": "/v3/errors/E0131", "title": "App refers to a missing secret", "status": 422, "code": "E0131",
        "detail": "App '/b' uses the secret '/db', which does not exist", "hint": "Set the secret.",
    });
    let cluster = cluster(&[], &[])
        .once("POST /v3/plan", 422, invalid(&[("/apps(2)/role", "unknown role 'prod'")]))
        // This error has no path, so each app is then planned separately.
        .once("POST /v3/plan", 422, &missing)
        .once("POST /v3/plan", 200, plan(&[planned("/a", "create")], &[]))
        .once("POST /v3/plan", 422, &missing)
        .on("POST /v3/plan", 200, plan(&[planned("/a", "create"), planned("/d", "create")], &[]));
    check(
        &cluster.run(&format!("migrate {}", marathon.url())).await,
        "
-- stdout
/a  create  no instances
/d  create  no instances
/c  rejected
  /role: unknown role 'prod'
/b  rejected
  App '/b' uses the secret '/db', which does not exist
-- stderr
nothing was changed; use `--yes` to apply the plan
error: 2 definitions were not migrated, for the reasons above
  hint: fix the definitions in Marathon and try again, or export them with --to-dir and edit the files
-- exit 65
",
    );
    let planned = ["/a=1 /b=1 /c=1 /d=1", "/a=1 /b=1 /d=1", "/a=1", "/b=1", "/d=1", "/a=1 /d=1"];
    assert_eq!(requested_apps(&cluster), planned.map(|it| format!("POST /v3/plan {it}")));
}

#[tokio::test]
async fn update_flag_changes_differing_apps() {
    let theirs = pod("/side", 2, V1);
    let mut ours = pod("/side", 5, V2);
    ours["containers"][0]["resources"]["mem"] = json!(48);
    let marathon = marathon(&[marathon_app("/web", 0)], &[theirs]);
    let cluster = cluster(&[app("/web", 3, V1)], &[ours])
        // The second entry belongs to a superseded deployment.
        .on("POST /v3/plan", 200, plan(&[planned("/web", "update"), planned("/else", "finish")], &[]))
        .on("PUT /v2/pods/side", 200, pod("/side", 5, V2))
        .on("POST /v3/deploy", 202, deployed(&[]));
    let output = cluster.run(&format!("migrate {} --update --yes", marathon.url())).await;
    assert!(
        output.contains("/side  update  pod with 5 instances\n  ~ containers(0).resources.mem 48 → 32\n"),
        "{output}"
    );
    assert!(output.contains("/side  updated\n/web  updated\n") && !output.contains("/else  updated"), "{output}");
    assert!(output.ends_with("-- exit 0\n"), "{output}");
    assert_eq!(requested_apps(&cluster), ["POST /v3/plan /web=3", "PUT /v2/pods/side ", "POST /v3/deploy /web=3"]);
}

#[tokio::test]
async fn writes_one_group_to_files() {
    let dir = tempfile::tempdir().unwrap();
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    let mut odd = marathon_app("/pay/odd", 1);
    odd["executor"] = json!("/my/executor");
    let apps = [marathon_app("/pay/api", 3), odd, marathon_app("/payroll", 1)];
    let marathon = marathon(&apps, &[pod("/pay/side", 2, V1)]);
    let output = user.run("", &format!("migrate {} --group pay --to-dir out", marathon.url())).await;
    check(
        &output,
        "
-- stderr
rejected: /pay/odd.json: /executor: 'executor' is not supported: there are no executors: leave it empty, since every app runs in a Docker container
3 files written to out
error: 1 definition was not migrated, for the reasons above
  hint: fix the definitions in Marathon and try again, or export them with --to-dir and edit the files
-- exit 65
",
    );
    let api = fs::read_to_string(dir.path().join("out/pay/api.yaml")).unwrap();
    check(
        &api,
        "
version: 2
project: pay
apps:
  api:
    image: web:1
    instances: 3
    mem: 64MiB
    ports:
      http: {port: 8080, service: 10001, host: 0}
    dependencies: [/db]
    runtimeEnv: marathon
",
    );
    assert!(dir.path().join("out/pay/side.pod.json").exists() && !dir.path().join("out/payroll.yaml").exists());
    let valid = user.run("", "validate out/pay/api.yaml").await;
    assert!(valid.ends_with("-- exit 0\n"), "{valid}");
    let again = user.run("", &format!("migrate {} --to-dir out", marathon.url())).await;
    assert!(again.contains("out is not empty; nothing was written") && again.ends_with("-- exit 6\n"), "{again}");
}

#[tokio::test]
async fn reports_unexpected_marathon_responses() {
    for (fake, expect) in [
        (FakeServer::new().on("GET /v2/apps", 401, json!({ "message": "no" })), "--marathon-login"),
        (FakeServer::new().on("GET /v2/apps", 404, ""), "/service/marathon"),
        (FakeServer::new().on("GET /v2/apps", 200, "<html>"), "unexpected response from Marathon"),
        (marathon(&[], &[]), "Marathon has no apps or pods in /"),
    ] {
        let output = User::default().run("", &format!("migrate {}", fake.url())).await;
        assert!(output.contains(expect) && !output.contains("ekiden app list"), "{output}");
    }
}
