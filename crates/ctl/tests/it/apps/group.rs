//! Tests of `ekiden group`.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check, check_started};
use serde_json::{Value, json};

/// A group with an app, a pod and a subgroup.
fn group(id: &str) -> Value {
    json!({
        "id": id, "version": V2, "dependencies": ["/db"],
        "apps": [serving("/demo/web", 3, 2, V1)],
        "pods": [pod_status("/demo/pod", "STABLE", 1, &[pod_instance(1, "STABLE", "true")])],
        "groups": [{ "id": "/demo/inner", "version": V2, "apps": [app("/demo/inner/off", 0, V1)], "groups": [], "pods": [] }],
    })
}

const EMBED: &str =
    "embed=group.groups&embed=group.apps&embed=group.apps.counts&embed=group.apps.deployments&embed=group.pods";

#[tokio::test]
async fn groups_are_listed_and_shown() {
    let root = json!({ "id": "/", "version": V2, "apps": [], "pods": [], "groups": [group("/demo")] });
    let bare = json!({ "id": "/", "groups": [{ "id": "/a", "groups": [{ "id": "/a/b", "later": 1 }] }] });
    let fake = FakeServer::new()
        .once(&format!("GET /v2/groups?{EMBED}"), 200, root)
        .on(&format!("GET /v2/groups?{EMBED}"), 200, bare)
        .on(&format!("GET /v2/groups/demo?{EMBED}"), 200, group("/demo"))
        .on(
            "GET /v3/apps?group=/demo",
            200,
            json!({ "apps": [
            summary("/demo/inner/off", "suspended", "", [0, 0, 0]), summary("/demo/pod", "running", "", [1, 1, 1]),
            summary("/demo/web", "degraded", "2 of 3", [3, 3, 2]),
        ] }),
        )
        .on(&format!("GET /v2/groups/demo/versions/{V1}"), 200, json!({ "id": "/demo" }))
        .on(&format!("GET /v2/groups/none?{EMBED}"), 404, json!({ "message": "Group '/none' does not exist" }));
    check(
        &fake.run("group list").await,
        "
-- stdout
ID           APPS  PODS  RUNNING  VERSION
/               2     1      4/4  12s
/demo           2     1      4/4  12s
/demo/inner     1     0      0/0  12s
-- exit 0
",
    );
    check(
        &fake.run("group list -o json").await,
        r#"
-- stdout
[
  {
    "id": "/"
  },
  {
    "id": "/a"
  },
  {
    "id": "/a/b",
    "later": 1
  }
]
-- exit 0
"#,
    );
    check(
        &fake.run("group show demo").await,
        "
-- stdout
/demo  version 2026-11-21T05:24:40.000Z (12s ago)  depends on /db
ID               KIND  RUNNING  STATUS            VERSION
/demo/web        app       3/3  degraded: 2 of 3  5m
/demo/pod        pod       1/1  running           5m
/demo/inner/off  app       0/0  suspended         5m
-- exit 0
",
    );
    check(
        &fake.run(&format!("group show demo --group-version={V1}")).await,
        r#"
-- stdout
{
  "id": "/demo"
}
-- exit 0
"#,
    );
    check(&fake.run("group show none").await, "
-- stderr
error: Group '/none' does not exist
  at: GET /v2/groups/none?embed=group.groups&embed=group.apps&embed=group.apps.counts&embed=group.apps.deployments&embed=group.pods on http://fake
  hint: run `ekiden group list` to list them
-- exit 66
");
}

#[tokio::test]
async fn groups_are_changed() {
    let steps = json!({ "steps": [
        { "actions": [{ "action": "StopPod", "pod": "/demo/pod" }] },
        { "actions": [{ "action": "ScaleApplication", "app": "/demo/web" }, { "action": "RestartApplication", "app": "/demo/db" }] },
    ] });
    let fake = FakeServer::new()
        .on("POST /v2/groups?force=true&strict=true", 201, accepted(V2))
        .on("POST /v2/groups/demo?strict=true", 201, accepted(V2))
        .on("GET /v2/groups/demo", 200, group("/demo"))
        .on("PUT /v2/groups/demo", 200, accepted(V2))
        .on("PUT /v2/groups/demo?strict=true", 200, accepted(V2))
        .on("PUT /v2/groups/demo?strict=true&dryRun=true", 200, steps)
        .on(&format!("GET /v2/groups/demo?{EMBED}"), 200, group("/demo"))
        .on("DELETE /v2/groups/demo?force=true", 200, accepted(V2));
    let file = User { stdin: r#"{"id": "demo", "apps": []}"#.to_owned(), ..User::default() };
    let nameless = User { stdin: r#"{"apps": []}"#.to_owned(), ..User::default() };
    check_started(&fake.run_as(&file, "marathon group add --force").await, "/demo  created");
    check(
        &fake.run_as(&nameless, "group add --id /demo -q").await,
        "
-- stdout
12345678-9abc-8000-8000-000010000000
-- exit 0
",
    );
    check(
        &fake.run_as(&nameless, "group add").await,
        r#"
-- stderr
error: the group has no id
  at: stdin
  hint: a group looks like {"id": "/demo", "apps": […]}; you can also pass --id
-- exit 65
"#,
    );
    check_started(&fake.run_as(&nameless, "group update /demo").await, "/demo  updated");
    check(
        &fake.run(r#"group update /demo dependencies=["/db","/x"] -q"#).await,
        "
-- stdout
12345678-9abc-8000-8000-000010000000
-- exit 0
",
    );
    check(
        &fake.run_as(&nameless, "group update /demo --dry-run").await,
        "
-- stdout
STEP  ACTION              ID
   1  StopPod             /demo/pod
   2  ScaleApplication    /demo/web
   2  RestartApplication  /demo/db
-- exit 0
",
    );
    check(
        &fake.run("group scale /demo 1.5 -q").await,
        "
-- stdout
12345678-9abc-8000-8000-000010000000
-- exit 0
",
    );
    check(
        &fake.run("group scale /demo 2 -o json").await,
        r#"
-- stdout
{
  "kind": "Result/v1",
  "result": "started",
  "exitCode": 0,
  "changes": [
    {
      "app": "/demo",
      "change": "scaled",
      "version": "2026-11-21T05:24:40.000Z",
      "deploymentId": "12345678-9abc-8000-8000-000010000000",
      "result": "started"
    }
  ]
}
-- stderr
/demo  scaled
-- exit 0
"#,
    );
    check(
        &fake.run("group remove /demo --force --yes -q").await,
        "
-- stdout
12345678-9abc-8000-8000-000010000000
-- exit 0
",
    );
    check(
        &fake.changes().join("\n"),
        r#"
POST /v2/groups?force=true&strict=true {"id":"demo","apps":[]}
POST /v2/groups/demo?strict=true {"apps":[]}
PUT /v2/groups/demo?strict=true&dryRun=true {"apps":[]}
PUT /v2/groups/demo?strict=true {"apps":[]}
PUT /v2/groups/demo?strict=true {"dependencies":["/db","/x"]}
PUT /v2/groups/demo?strict=true&dryRun=true {"apps":[]}
PUT /v2/groups/demo {"scaleBy":1.5}
PUT /v2/groups/demo {"scaleBy":2}
DELETE /v2/groups/demo?force=true"#,
    );
}

/// A group tree with `n_apps` apps.
fn tree(n_apps: u32) -> Value {
    let apps: Vec<Value> = (1..=n_apps).map(|n| app(&format!("/pay/app-{n}"), 1, V1)).collect();
    json!({ "id": "/", "groups": [{ "id": "/pay", "apps": apps }] })
}

#[tokio::test]
async fn removing_several_apps_requires_confirmation() {
    let fake = |n_apps: u32| {
        FakeServer::new().on(&format!("GET /v2/groups?{EMBED}"), 200, tree(n_apps)).on(
            "DELETE /v2/groups",
            200,
            accepted(V2),
        )
    };
    let ci = fake(7);
    check(
        &ci.run("group remove /").await,
        "
-- stderr
error: Remove / would remove 7 apps and needs confirmation; nothing was changed
  /pay/app-1, /pay/app-2, /pay/app-3, /pay/app-4, /pay/app-5 and 2 more
  hint: use `--expect-count 7` to confirm this number, or `--yes` to confirm any number
-- exit 64
",
    );
    check(
        &ci.run("group remove / --removes 6 --yes").await,
        "
-- stderr
error: Remove / would remove 7 apps, not 6; nothing was changed
  /pay/app-1, /pay/app-2, /pay/app-3, /pay/app-4, /pay/app-5 and 2 more
-- exit 6
",
    );
    let no = User { stdin: "n\n".to_owned(), ..User::at_terminal() };
    check(
        &fake(2).run_as(&no, "group remove /").await,
        "
-- stderr
Remove /? This removes 2 apps and all their instances: /pay/app-1, /pay/app-2. [y/N] error: cancelled; nothing was changed
  hint: use `--yes` to skip the prompt
-- exit 130
",
    );
    check(&ci.changes().join("\n"), "");
    for (n_apps, options) in [(7, " --removes 7"), (7, " --yes"), (1, "")] {
        check_started(&fake(n_apps).run(&format!("group remove /{options}")).await, "/  removed");
    }
}

#[tokio::test]
async fn update_that_omits_apps_requires_confirmation() {
    let stop = |id: &str| json!({ "action": "StopApplication", "app": id });
    let fake = FakeServer::new()
        .on(
            "PUT /v2/groups/pay?strict=true&dryRun=true",
            200,
            json!({ "steps": [{ "actions": [stop("/pay/a"), stop("/pay/b")] }] }),
        )
        .on("PUT /v2/groups/pay?strict=true", 200, accepted(V2));
    let file = User { stdin: r#"{"apps": []}"#.to_owned(), ..User::default() };
    check(
        &fake.run_as(&file, "group update /pay").await,
        "
-- stderr
error: Update /pay would remove 2 apps and needs confirmation; nothing was changed
  /pay/a, /pay/b
  hint: use `--expect-count 2` to confirm this number, or `--yes` to confirm any number
-- exit 64
",
    );
    check_started(&fake.run_as(&file, "group update /pay --removes 2").await, "/pay  updated");
    let again = fake.run_as(&file, "group update /pay --removes 0").await;
    assert!(again.contains("would remove 2 apps, not 0") && again.ends_with("-- exit 6\n"), "{again}");
}

#[tokio::test]
async fn a_group_under_deployment_is_locked() {
    let locked = json!({ "message": "App is locked", "deployments": [{ "id": ID }] });
    let fake = FakeServer::new().on(&format!("GET /v2/groups/demo?{EMBED}"), 200, json!({ "id": "/demo" })).on(
        "DELETE /v2/groups/demo",
        409,
        locked,
    );
    check(&fake.run("group remove /demo").await, "
-- stderr
error: locked by a running deployment
  at: DELETE /v2/groups/demo on http://fake
  deployment 12345678-9abc-8000-8000-000010000000
  hint: follow it with `ekiden deployment watch 12345678-9abc-8000-8000-000010000000`, roll it back with `ekiden deployment rollback 12345678-9abc-8000-8000-000010000000`, or override it with --force
-- exit 6
");
    let no = User { stdin: "n\n".to_owned(), ..User::at_terminal() };
    check(
        &fake.run_as(&no, "group scale /demo 0").await,
        "
-- stderr
Stop all instances of all apps in /demo? [y/N] error: cancelled; nothing was changed
  hint: use `--yes` to skip the prompt
-- exit 130
",
    );
}

#[tokio::test]
async fn reports_update_without_effect() {
    let mut empty = deployment("succeeded", 0, 0, &[]);
    empty["changes"] = json!([]);
    let fake = FakeServer::new().on("PUT /v2/groups/pay?strict=true", 200, accepted(V1));
    let fake = fake.on(&format!("GET /v3/deployments/{ID}"), 200, empty);
    let output = fake.run_as(&User { stdin: "{}".to_owned(), ..User::default() }, "group update /pay").await;
    assert!(output.contains("nothing changes") && output.ends_with("-- exit 0\n"), "{output}");
}
