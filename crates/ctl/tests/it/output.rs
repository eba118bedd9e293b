//! Output formats of all list and show commands. Stdout must contain only data.

use crate::fake::wire::*;
use crate::fake::{FakeServer, check};
use serde_json::{Value, json};

/// A cluster with one object of each kind.
fn fake() -> FakeServer {
    let node = json!({
        "name": "vm-1", "address": "10.0.0.7", "status": "ready", "capacity": { "cpus": 4, "mem": 16000, "disk": 0 },
        "used": { "cpus": 1, "mem": 96, "disk": 0 }, "ports": { "first": 1, "last": 9 }, "usedPorts": 3,
        "attributes": { "rack": "r1" }, "versions": {}, "nInstances": 1, "tasks": [task(1)],
    });
    let member = json!({ "address": "10.0.0.1:8080", "status": "leading", "state": {
        "id": 1, "role": "voter", "version": "0.1.0", "time": V2, "clockAheadMs": 120, "term": 3, "applied": 42, "behind": 0,
        "dataDir": "/data", "diskFree": 2048, "diskSize": 4096, "diskFull": false,
    } });
    let lock = json!({
        "id": "l", "path": "/demo/web", "kind": "manual", "owner": "anna", "reason": "under investigation", "since": V1,
    });
    let group = json!({ "id": "/", "version": V1, "apps": [app("/web, with commas", 1, V1)] });
    let embed =
        "embed=group.groups&embed=group.apps&embed=group.apps.counts&embed=group.apps.deployments&embed=group.pods";
    let mut shown = serving("/demo/web", 1, 1, V1);
    shown["tasks"] = json!([task(1)]);
    FakeServer::new()
        .on("GET /v2/apps", 200, json!({ "apps": [serving("/demo/web", 1, 1, V1)] }))
        .on("GET /v2/apps/demo/web", 200, single(&shown))
        .on("GET /v2/queue", 200, waiting(0, 2, 2))
        .on("GET /v3/apps?kind=app", 200, json!({ "apps": [summary("/demo/web", "running", "", [1, 1, 1])] }))
        .on("GET /v3/apps", 200, json!({ "apps": [summary("/demo/web", "waiting", "memory", [3, 1, 1])] }))
        .on(
            "GET /v3/apps?group=/",
            200,
            json!({ "apps": [
            summary("/demo/pod", "running", "", [1, 1, 1]), summary("/web, with commas", "degraded", "", [1, 0, 0]),
        ] }),
        )
        .on("GET /v3/apps/demo/web", 200, summary("/demo/web", "running", "", [1, 1, 1]))
        .on("GET /v3/apps/demo/pod", 200, summary("/demo/pod", "running", "", [1, 1, 1]))
        .on("GET /v3/apps/demo/web/versions", 200, json!({ "versions": [version(V1, "succeeded", true)] }))
        .on("GET /v3/locks", 200, json!({ "locks": [lock] }))
        .on("GET /v3/deployments", 200, json!({ "deployments": [deployment("succeeded", 1, 0, &[])] }))
        .on(&format!("GET /v3/deployments/{ID}"), 200, deployment("succeeded", 1, 0, &[]))
        .on("GET /v2/tasks", 200, json!({ "tasks": [task(1)] }))
        .on("GET /v3/nodes", 200, json!({ "nodes": [node] }))
        .on("GET /v3/nodes/vm-1", 200, node)
        .on("GET /v3/members", 200, json!({ "members": [member] }))
        .on(&format!("GET /v2/groups?{embed}"), 200, group)
        .on("GET /v2/groups/versions", 200, json!([V1]))
        .on("GET /v2/groups", 200, json!({ "id": "/", "version": V1 }))
        .on(&format!("GET /v2/groups/versions/{V1}"), 200, json!({ "id": "/", "version": V1 }))
        .on("GET /v2/pods::status", 200, json!([pod_status("/demo/pod", "STABLE", 1, &[])]))
        .on(
            "GET /v2/pods/demo/pod::status",
            200,
            pod_status("/demo/pod", "STABLE", 1, &[pod_instance(1, "STABLE", "true")]),
        )
        .on("GET /v2/pods/demo/pod", 200, pod("/demo/pod", 1, V1))
        .on("GET /v3/orphans", 200, json!({ "orphans": [] }))
}

/// Every list and show command, with the name that `-o name` prints.
const COMMANDS: [(&str, &str); 17] = [
    ("app list", "/demo/web"),
    ("app show /demo/web", "/demo/web"),
    ("app versions /demo/web", V1),
    ("locks", "/demo/web"),
    ("deployment list --all", ID),
    ("task list", "demo_web.12345678-9abc-8000-8000-00000c000001"),
    ("task show 00000c000001", "demo_web.12345678-9abc-8000-8000-00000c000001"),
    ("node list", "vm-1"),
    ("node show vm-1", "vm-1"),
    ("member list", "10.0.0.1:8080"),
    ("group list", "/"),
    ("group show /", "/web, with commas"),
    ("group versions /", V1),
    ("pod list", "/demo/pod"),
    ("pod show /demo/pod", "/demo/pod"),
    ("queue", "/demo/web"),
    ("deployment show 12345678-9abc-8000-8000-000010000000", "/demo/web"),
];

#[tokio::test]
async fn name_format_prints_one_name_per_line() {
    let fake = fake();
    for (command, name) in COMMANDS {
        check(&fake.run(&format!("{command} -o name")).await, &format!("-- stdout\n{name}\n-- exit 0\n"));
    }
}

#[tokio::test]
async fn yaml_and_json_are_equivalent() {
    let fake = fake();
    for (command, _) in COMMANDS {
        let data = async |form: &str| {
            let seen = fake.run(&format!("{command} -o {form}")).await;
            let data = seen.strip_prefix("-- stdout\n").and_then(|it| it.strip_suffix("-- exit 0\n"));
            data.unwrap_or_else(|| panic!("{command} -o {form}: {seen}")).to_owned()
        };
        let json: Value = serde_json::from_str(&data("json").await).unwrap();
        let yaml: Value = serde_saphyr::from_str(&data("yaml").await).unwrap();
        assert_eq!(yaml, json, "{command}");
        let whole: Value = serde_json::from_str(data("jsonpath=$").await.trim()).unwrap();
        assert_eq!(whole, json, "{command}");
    }
}

#[tokio::test]
async fn csv_rows_match_header() {
    let fake = fake();
    for (command, _) in COMMANDS {
        let seen = fake.run(&format!("{command} -o csv")).await;
        let data = seen.strip_prefix("-- stdout\n").and_then(|it| it.strip_suffix("-- exit 0\n"));
        let lines: Vec<&str> = data.unwrap_or_else(|| panic!("{command}: {seen}")).lines().collect();
        // A quoted field is one value.
        let n = |line: &str| line.split('"').step_by(2).map(|it| it.matches(',').count()).sum::<usize>() + 1;
        assert!(lines.len() == 2 && n(lines[0]) == n(lines[1]) && n(lines[0]) > 1, "{command}: {lines:?}");
    }
    check(
        &fake.run("group show / -o csv").await,
        r#"
-- stdout
id,kind,running,status,version
"/web, with commas",app,0/1,degraded,2026-11-21T05:19:52.000Z
-- exit 0
"#,
    );
    check(
        &fake.run("task list -o csv --no-headers").await,
        "
-- stdout
demo_web.12345678-9abc-8000-8000-00000c000001,/demo/web,vm-1,31001,Running,healthy,2026-11-21T05:19:52.000Z,2026-11-21T05:20:01.000Z
-- exit 0
",
    );
}

#[tokio::test]
async fn jsonpath_selects_single_values() {
    let fake = fake();
    check(&fake.run("app list -o jsonpath={[*].id}").await, "-- stdout\n/demo/web\n-- exit 0\n");
    check(&fake.run("node show vm-1 -o jsonpath=.attributes.rack").await, "-- stdout\nr1\n-- exit 0\n");
}

#[tokio::test]
async fn shows_node_and_servers_as_tables() {
    let fake = fake();
    check(
        &fake.run("node show vm-1").await,
        "
-- stdout
vm-1  ready  1 instance
  address      10.0.0.7
  cpus         1 of 4 used
  memory       96M of 15.6G used
  disk         0M of 0M used
  ports        3 of 1-9 used
  attribute    rack=r1

ID            APP        NODE  PORTS  STATE    HEALTH   VERSION         AGE
00000c000001  /demo/web  vm-1  31001  Running  healthy  11-21 05:19:52  4m
-- exit 0
",
    );
    check(
        &fake.run("member list").await,
        "
-- stdout
ADDRESS        STATUS   ID  ROLE   APPLIED  BEHIND  CLOCK  DISK FREE  VERSION
10.0.0.1:8080  leading   1  voter       42       0  +0.1s         2G  0.1.0
-- exit 0
",
    );
}
