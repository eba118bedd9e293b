//! Tests of `recommend` and `consolidate`.

use crate::fake::{FakeServer, User, check};
use serde_json::{Value, json};

const PLAN: &str = "GET /v3/consolidation";
const RECHECK: &str = "GET /v3/consolidation?cordoned=true";

fn freed(node: &str, cordoned: bool) -> Value {
    let moves = json!([{ "app": "/web", "to": { "vm-3": 2 } }]);
    json!({ "node": node, "cordoned": cordoned, "moves": moves, "monthlyPrice": 70.08 })
}

fn plan(freed: &[Value], kept: &[Value]) -> Value {
    json!({ "freed": freed, "kept": kept, "monthlySaving": 70.08 * freed.len() as f64 })
}

fn node(name: &str, instances: u32, drain: bool) -> Value {
    let size = json!({ "cpus": 4, "mem": 16000, "disk": 0 });
    json!({
        "name": name, "address": "10.0.0.7", "status": "cordoned", "capacity": size, "used": size, "usedPorts": 0,
        "ports": { "first": 31000, "last": 31999 }, "attributes": {}, "versions": {}, "nInstances": instances,
        "cordon": { "drain": drain, "by": "ops", "reason": "consolidation", "since": "2026-11-21T05:00:00.000Z" },
    })
}

/// Scripts a node that has instances until it is drained.
fn with_node(fake: FakeServer, name: &str) -> FakeServer {
    fake.on(&format!("GET /v3/nodes/{name}"), 200, node(name, 2, false))
        .on(&format!("GET /v3/nodes/{name}"), 200, node(name, 0, true))
        .on(&format!("PUT /v3/nodes/{name}/cordon"), 200, "{}")
        .on(&format!("DELETE /v3/nodes/{name}/cordon"), 204, "")
}

/// Summarizes the plan requests and the changes, in order.
fn steps(fake: &FakeServer) -> String {
    let step = |line: &String| {
        let node = line.split('/').nth(3).unwrap_or_default();
        match line.split(' ').next()? {
            "PUT" if line.contains(r#""drain":true"#) => Some(format!("drain {node}")),
            "PUT" => Some(format!("cordon {node}")),
            "DELETE" => Some(format!("uncordon {node}")),
            _ => line.starts_with(PLAN).then(|| "plan".to_owned()),
        }
    };
    fake.requests().iter().filter_map(step).collect::<Vec<_>>().join(", ")
}

#[tokio::test]
async fn consolidate_only_prints_the_plan() {
    let kept = json!({ "node": "vm-3", "cordoned": false, "blocker": "server", "reason": "runs server 1" });
    let fake = FakeServer::new().on(&format!("{PLAN}?keep=vm-3"), 200, plan(&[freed("vm-1", false)], &[kept]));
    check(
        &fake.run("consolidate --keep vm-3").await,
        "
-- stdout
NODE  ACTION  SAVING/MONTH  DETAILS
vm-1  free           70.08  /web moves to vm-3 (2)
vm-3  keep               -  runs server 1
-- stderr
1 of 2 nodes can be freed, saving 70.08 per month
run the command again with `--apply` to carry out this plan
-- exit 0
",
    );
    assert_eq!(steps(&fake), "plan");
    let fake = FakeServer::new().on(PLAN, 200, json!({ "freed": [], "kept": [], "postponed": "/web is waiting" }));
    assert!(fake.run("consolidate").await.ends_with("-- exit 75\n"));
    assert!(fake.run("consolidate --apply --timeout 20ms").await.contains("timed out: /web is waiting"));
    assert_eq!(fake.changes(), [""; 0]);
}

#[tokio::test]
async fn apply_cordons_all_nodes_then_checks_before_each_drain() {
    let fake = FakeServer::new()
        .on(PLAN, 200, plan(&[freed("vm-1", false), freed("vm-2", false)], &[]))
        .on(RECHECK, 200, json!({ "freed": [], "kept": [], "postponed": "deployment 1 is in progress" }))
        .on(RECHECK, 200, plan(&[freed("vm-1", true), freed("vm-2", true)], &[]));
    let fake = with_node(with_node(fake, "vm-1"), "vm-2");
    let output = fake.run("consolidate --apply").await;
    assert!(output.contains("✓ empty and cordoned: vm-1, vm-2\n") && output.ends_with("-- exit 0\n"), "{output}");
    assert_eq!(
        steps(&fake),
        "plan, cordon vm-1, cordon vm-2, plan, plan, drain vm-1, cordon vm-1, plan, drain vm-2, cordon vm-2, plan"
    );
}

#[tokio::test]
async fn resumed_apply_returns_a_node_that_became_necessary() {
    let needed = json!({ "node": "vm-2", "cordoned": true, "blocker": "failover", "reason": "no room" });
    let fake = FakeServer::new()
        .on(PLAN, 200, plan(&[freed("vm-1", true), freed("vm-2", true)], &[]))
        .on(RECHECK, 200, plan(&[freed("vm-1", true)], &[needed]))
        .on(RECHECK, 200, plan(&[freed("vm-1", true)], &[]));
    let fake = with_node(with_node(fake, "vm-1"), "vm-2");
    let output = fake.run("consolidate --apply").await;
    assert!(output.contains("these nodes stay: vm-2\n") && output.ends_with("-- exit 8\n"), "{output}");
    assert_eq!(steps(&fake), "plan, plan, uncordon vm-2, drain vm-1, cordon vm-1, plan");
}

#[tokio::test]
async fn recommend_prints_evidence_and_a_patch() {
    let resize = |app: &str| {
        json!({
            "app": app, "status": "resize", "instances": 2, "monthlySaving": 12.5, "reasons": ["memory peaked at 200 MiB"],
            "current": { "cpus": 1, "mem": 1024 }, "recommended": { "cpus": 1, "mem": 240 },
            "usage": { "hours": 336, "cpusP95": 0.83, "memoryPeakBytes": 200 << 20, "oomKills": 0 },
        })
    };
    let list = json!({
        "recommendations": [resize("/other"), resize("/web")], "monthlySaving": 25,
        "notices": [{ "node": "vm-2", "message": "usage history from node vm-2 is missing" }],
    });
    let fake = FakeServer::new().on("GET /v3/recommendations", 200, list);
    let dir = tempfile::tempdir().unwrap();
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    assert!(fake.run_as(&user, "recommend --patch").await.contains("no ekiden.yaml in this directory"));
    std::fs::write(dir.path().join("ekiden.yaml"), "id: /web\nimage: web\nmem: 1GiB\n").unwrap();
    let patch =
        "--- a/ekiden.yaml\n+++ b/ekiden.yaml\n@@ -1,3 +1,3 @@\n id: /web\n image: web\n-mem: 1GiB\n+mem: 240MiB\n";
    check(
        &fake.run_as(&user, "recommend").await,
        &format!(
            "
-- stdout
APP     STATUS  CPUS        MEM  CPU P95  MEM PEAK  OOM KILLS  HOURS  SAVING/MONTH
/other  resize     1  1G → 240M     0.83      200M          0    336         12.50
/web    resize     1  1G → 240M     0.83      200M          0    336         12.50

/other
  memory peaked at 200 MiB

/web
  memory peaked at 200 MiB

The changes release capacity worth 25.00 per month.

{patch}
# In the app file of /other:
mem: 240MiB
-- stderr
warning: usage history from node vm-2 is missing
-- exit 0
"
        ),
    );
    let output = fake.run_as(&user, "recommend --patch").await;
    assert!(output.starts_with(&format!("-- stdout\n{patch}-- stderr\n")), "{output}");
    assert!(output.contains("the patch omits /other; set mem: 240MiB"), "{output}");
}
