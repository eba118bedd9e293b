//! Tests of the cluster commands: nodes, leader and versions.

use crate::fake::{FakeServer, User, check};
use serde_json::json;

#[tokio::test]
async fn node_list_shows_resource_usage() {
    let node = |name: &str, status: &str, reason: Option<&str>| {
        json!({
            "name": name, "address": "10.0.0.7", "status": status, "reason": reason,
            "capacity": { "cpus": 4, "mem": 16000, "disk": 100_000 }, "used": { "cpus": 0.3, "mem": 96, "disk": 0 },
            "ports": { "first": 31000, "last": 31999 }, "usedPorts": 3, "attributes": { "rack": "r1" },
            "versions": { "agent": "0.1.0", "docker": "20.10" }, "nInstances": 3,
        })
    };
    let nodes =
        json!({ "nodes": [node("vm-1", "ready", None), node("vm-2", "degraded", Some("Docker does not answer"))] });
    let fake = FakeServer::new().on("GET /v3/nodes", 200, nodes);
    check(
        &fake.run("node list").await,
        "
-- stdout
NAME  STATUS     CPUS        MEM  INSTANCES  ADDRESS
vm-1  ready     0.3/4  96M/15.6G          3  10.0.0.7
vm-2  degraded  0.3/4  96M/15.6G          3  10.0.0.7  Docker does not answer
-- exit 0
",
    );
    check(
        &fake.run("node list -o wide").await,
        "
-- stdout
NAME  STATUS     CPUS        MEM  INSTANCES  ADDRESS       DISK   PORTS  VERSIONS                  ATTRIBUTES
vm-1  ready     0.3/4  96M/15.6G          3  10.0.0.7  0M/97.7G  3/1000  agent=0.1.0,docker=20.10  rack=r1
vm-2  degraded  0.3/4  96M/15.6G          3  10.0.0.7  0M/97.7G  3/1000  agent=0.1.0,docker=20.10  rack=r1     Docker does not answer
-- exit 0
",
    );
}

#[tokio::test]
async fn node_list_shows_profile_and_price_when_set() {
    let node = |name: &str, attributes: serde_json::Value| {
        json!({
            "name": name, "address": "10.0.0.7", "status": "ready",
            "capacity": { "cpus": 4, "mem": 16000, "disk": 100_000 }, "used": { "cpus": 0.3, "mem": 96, "disk": 0 },
            "ports": { "first": 31000, "last": 31999 }, "usedPorts": 3, "attributes": attributes, "versions": {}, "nInstances": 3,
        })
    };
    let memory = json!({ "profile": "memory", "price_per_hour": "0.192" });
    let nodes = json!({ "nodes": [node("vm-1", memory), node("vm-2", json!({}))] });
    check(
        &FakeServer::new().on("GET /v3/nodes", 200, nodes).run("node list").await,
        "
-- stdout
NAME  STATUS   CPUS        MEM  INSTANCES  ADDRESS   PROFILE  PER HOUR
vm-1  ready   0.3/4  96M/15.6G          3  10.0.0.7  memory      0.192
vm-2  ready   0.3/4  96M/15.6G          3  10.0.0.7
-- exit 0
",
    );
}

#[tokio::test]
async fn orphans_are_listed_and_removed_by_id_suffix() {
    let orphan = |n: u32, removing: bool| {
        json!({
            "id": format!("12345678-9abc-8000-8000-00000c00000{n}"), "node": "vm-1", "app": "/demo/web",
            "madeBy": "vm-9", "running": true, "reason": "its node was removed", "removing": removing,
            "since": "2026-11-21T05:20:00.000Z",
        })
    };
    let fake = FakeServer::new()
        .on("GET /v3/orphans", 200, json!({ "orphans": [orphan(1, false), orphan(2, true)] }))
        .on("DELETE /v3/orphans/12345678-9abc-8000-8000-00000c000001", 204, "");
    check(
        &fake.run("orphan list").await,
        "
-- stdout
ID                                    APP        NODE  STATUS    SINCE                     WHY
12345678-9abc-8000-8000-00000c000001  /demo/web  vm-1  running   2026-11-21T05:20:00.000Z  its node was removed
12345678-9abc-8000-8000-00000c000002  /demo/web  vm-1  removing  2026-11-21T05:20:00.000Z  its node was removed
-- exit 0
",
    );
    check(
        &fake.run("orphan remove c000001").await,
        "
-- stderr
12345678-9abc-8000-8000-00000c000001 will be stopped and removed by its node's agent
-- exit 0
",
    );
    let unknown = fake.run("orphan remove c000009").await;
    check(
        &unknown,
        "
-- stderr
error: orphan `c000009` not found
  hint: list orphans with `ekiden node orphan list`
-- exit 66
",
    );
    let no = User { stdin: "n\n".to_owned(), ..User::at_terminal() };
    let asked = fake.run_as(&no, "orphan remove --all").await;
    assert!(asked.contains("1 is still running") && asked.ends_with("-- exit 130\n"), "{asked}");
    assert_eq!(fake.changes().len(), 1, "only the named orphan is removed");
}

#[tokio::test]
async fn orphan_adopt_previews_its_effect() {
    let orphan = |n: u32, app: &str| {
        json!({
            "id": format!("12345678-9abc-8000-8000-00000c00000{n}"), "node": "vm-1", "app": app, "madeBy": "vm-1",
            "running": n < 3, "reason": "it is newer than the backup", "removing": false,
            "since": "2026-11-21T05:20:00.000Z",
        })
    };
    let app = |id: &str, n: u32, more: serde_json::Value| {
        let mut app = json!({
            "id": id, "orphans": [orphan(n, id)["id"]], "image": "web:2", "returns": n == 1, "instances": 1,
            "started": 0, "stopped": n - 1,
        });
        app.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        app
    };
    let refused = json!({ "refused": {
        "type": "x", "title": "x", "status": 422, "code": "E0401", "hint": "x",
        "detail": "App '/b' uses the secret '/word', which does not exist",
    } });
    let left = json!({ "id": orphan(3, "/c")["id"], "node": "vm-1", "app": "/c", "why": "it has exited" });
    let good = json!({ "apps": [app("/a", 1, json!({})), app("/b", 2, json!({}))], "left": [] });
    let mixed = json!({ "apps": [app("/a", 1, json!({})), app("/b", 2, refused)], "left": [left] });
    let named = format!("id={}&id={}", orphan(1, "/a")["id"], orphan(2, "/b")["id"]).replace('"', "");
    let orphans = json!({ "orphans": [orphan(1, "/a"), orphan(2, "/b"), orphan(3, "/c")] });
    let fake = FakeServer::new()
        .on("GET /v3/orphans", 200, orphans.clone())
        .on("GET /v3/orphans/adoption", 200, good.clone())
        .on(&format!("GET /v3/orphans/adoption?{named}"), 200, good.clone())
        .on(&format!("POST /v3/orphans/adoption?{named}"), 200, good);
    check(
        &fake.run("orphan adopt c000001 c000002").await,
        "
-- stderr
/a  would be recreated with 1 orphan of web:2, 1 desired
/b  would continue with 1 orphan of web:2, 1 desired, 1 instance to stop
/a  is recreated with 1 orphan of web:2, 1 desired
/b  continues with 1 orphan of web:2, 1 desired, 1 instance stopped
✓ 2 orphans adopted
-- exit 0
",
    );
    let no = User { stdin: "n\n".to_owned(), ..User::at_terminal() };
    let asked = fake.run_as(&no, "orphan adopt --all").await;
    assert!(asked.contains("Adopt 2 orphans?") && asked.ends_with("-- exit 130\n"), "{asked}");
    assert_eq!(fake.changes().len(), 1, "declining the prompt adopts nothing");

    let fake = FakeServer::new()
        .on("GET /v3/orphans", 200, orphans)
        .on("GET /v3/orphans/adoption", 200, mixed.clone())
        .on("POST /v3/orphans/adoption", 200, mixed);
    check(
        &fake.run("orphan adopt --all").await,
        "
-- stderr
/a  would be recreated with 1 orphan of web:2, 1 desired
! /b  1 orphan cannot be adopted: App '/b' uses the secret '/word', which does not exist
! /c  12345678-9abc-8000-8000-00000c000003 stays an orphan: it has exited
/a  is recreated with 1 orphan of web:2, 1 desired
✓ 1 orphan adopted
error: 2 orphans not adopted
  hint: they keep running unchanged
-- exit 8
",
    );
}

#[tokio::test]
async fn breaker_force_marks_unresponsive_nodes_lost() {
    let closed = json!({ "open": false, "nNodes": 5, "nInstances": 0 });
    let open = json!({
        "open": true, "since": "2026-11-21T05:20:00.000Z", "silent": ["vm-1", "vm-2", "vm-3"], "nNodes": 5,
        "nInstances": 7,
    });
    let fake = FakeServer::new()
        .once("GET /v3/nodes", 200, json!({ "nodes": [], "breaker": closed }))
        .on("GET /v3/nodes", 200, json!({ "nodes": [], "breaker": open }))
        .on("POST /v3/breaker/force?node=vm-1&node=vm-2", 200, json!({ "nodes": ["vm-1", "vm-2"] }));
    check(
        &fake.run("breaker show").await,
        "
-- stderr
✓ the breaker is closed: unresponsive nodes are marked lost automatically
-- exit 0
",
    );
    check(
        &fake.run("breaker show").await,
        "
-- stderr
! the breaker is open: 3 of 5 nodes have been unresponsive since 2026-11-21T05:20:00.000Z; not replacing their 7 instances
   unresponsive: vm-1, vm-2, vm-3
   if the network is down: fix it; nothing has been changed, and the nodes return within seconds
   if only the leader is cut off: run `ekiden cluster leader step-down`
   if the nodes are lost: run `ekiden node breaker force` to replace their instances
-- exit 0
",
    );
    let no = User { stdin: "n\n".to_owned(), ..User::at_terminal() };
    let asked = fake.run_as(&no, "breaker force vm-1 vm-2").await;
    assert!(asked.contains("Mark vm-1, vm-2 as lost and replace") && asked.ends_with("-- exit 130\n"), "{asked}");
    assert!(fake.changes().is_empty());
    let forced = fake.run("breaker force vm-1 vm-2").await;
    assert!(forced.contains("marked lost: vm-1, vm-2") && forced.ends_with("-- exit 0\n"), "{forced}");
}

#[tokio::test]
async fn leader_is_shown_and_steps_down() {
    let fake = FakeServer::new()
        .once("GET /v2/leader", 200, json!({ "leader": "10.0.0.1:8080" }))
        .on("GET /v2/leader", 404, json!({ "message": "There is no leader" }))
        .on("DELETE /v2/leader", 200, json!({ "message": "Leadership abdicated" }));
    check(
        &fake.run("leader show -o json").await,
        r#"
-- stdout
{
  "leader": "10.0.0.1:8080"
}
-- exit 0
"#,
    );
    check(
        &fake.run("leader show").await,
        "
-- stderr
error: There is no leader
  at: GET /v2/leader on http://fake
-- exit 69
",
    );
    check(
        &fake.run("leader abdicate -o json").await,
        r#"
-- stdout
{
  "kind": "Result/v1",
  "result": "abdicated",
  "exitCode": 0,
  "changes": []
}
-- stderr
the leader is stepping down; run `ekiden cluster leader show` to see the new one
-- exit 0
"#,
    );
    let no = User { stdin: "n\n".to_owned(), ..User::at_terminal() };
    check(
        &fake.run_as(&no, "leader abdicate").await,
        "
-- stderr
Transfer leadership to another server? [y/N] error: cancelled; nothing was changed
  hint: use `--yes` to skip the prompt
-- exit 130
",
    );
    check(
        &fake.changes().join("\n"),
        "
DELETE /v2/leader",
    );
}

#[tokio::test]
async fn version_needs_no_cluster() {
    let info = json!({ "name": "marathon", "version": "1.11.24", "buildref": "ekiden 0.1.0" });
    let fake = FakeServer::new().on("GET /v2/info", 200, info);
    check(
        &fake.run("version").await,
        "
-- stdout
ekiden 0.5.0 (commit 1a2b3c4d, format version 13)
cluster ekiden 0.1.0 (Marathon API 1.11.24)
-- exit 0
",
    );
    check(
        &FakeServer::new().run("version").await,
        "
-- stdout
ekiden 0.5.0 (commit 1a2b3c4d, format version 13)
-- stderr
no server responded at http://fake
-- exit 0
",
    );
}

/// Stats of two apps on two nodes, with a notice about a third node that did not respond.
fn stats() -> serde_json::Value {
    let instance = |app: &str, n: u32, node: &str, cpus: f64, mem_mib: u64| {
        json!({
            "instance": format!("{app}.12345678-9abc-8000-8000-00000c00000{n}"), "app": format!("/{}", app.replace('_', "/")),
            "node": node, "slot": 0, "cpusAsked": 0.5, "memoryLimitBytes": 64 << 20, "failed": false,
            "values": [{
                "time": "2026-11-21T05:24:45.000Z", "cpus": cpus, "waiting": 0.02, "memoryBytes": mem_mib << 20,
                "receivedBytesPerSecond": 1536, "sentBytesPerSecond": 100,
            }],
        })
    };
    json!({
        "step": 15, "leftOut": 0, "total": [],
        "instances": [
            instance("demo_web", 1, "vm-1", 0.25, 20), instance("demo_web", 2, "vm-2", 0.5, 60), instance("db", 3, "vm-1", 1.5, 40),
        ],
        "notices": [{ "node": "vm-3", "message": "usage data from node vm-3 is missing: connection closed" }],
    })
}

#[tokio::test]
async fn top_sorts_by_usage() {
    let fake = FakeServer::new().on("GET /v3/stats", 200, stats());
    check(
        &fake.run("top").await,
        "
-- stdout
APP        INSTANCES      CPUS       MEM  NET IN  NET OUT  WAITS
/db                1  1.50/0.5   40M/64M    2K/s   100B/s     2%
/demo/web          2    0.75/1  80M/128M    3K/s   200B/s     2%
-- stderr
usage data from node vm-3 is missing: connection closed
-- exit 0
",
    );
    check(
        &fake.run("top demo --sort mem -n 1 -q").await,
        "
-- stdout
INSTANCE      NODE      CPUS      MEM  NET IN  NET OUT  WAITS
00000c000002  vm-2  0.50/0.5  60M/64M    2K/s   100B/s     2%
-- exit 0
",
    );
    let json = fake.run("top /db -o json -q").await;
    assert!(json.contains("\"app\": \"/db\"") && !json.contains("/demo/web"), "{json}");
}

#[tokio::test]
async fn top_nodes_sums_instance_usage() {
    let node = |name: &str| {
        json!({
            "name": name, "address": "10.0.0.7", "status": "ready",
            "capacity": { "cpus": 4, "mem": 16000, "disk": 100_000 }, "used": { "cpus": 0.3, "mem": 96, "disk": 0 },
            "ports": { "first": 31000, "last": 32000 }, "usedPorts": 3, "attributes": {}, "versions": {}, "nInstances": 3,
        })
    };
    let nodes = json!({ "nodes": [node("vm-1"), node("vm-2"), node("vm-3")] });
    let fake = FakeServer::new().on("GET /v3/stats", 200, stats()).on("GET /v3/nodes", 200, nodes);
    check(
        &fake.run("top --nodes -q").await,
        "
-- stdout
NODE  INSTANCES    CPUS        MEM  NET IN  NET OUT  WAITS
vm-1          2  1.75/4  60M/15.6G    3K/s   200B/s     2%
vm-2          1  0.50/4  60M/15.6G    2K/s   100B/s     2%
vm-3          0  0.00/4   0B/15.6G    0B/s     0B/s     0%
-- exit 0
",
    );
}

#[tokio::test]
async fn top_reports_unknown_id() {
    let nothing = json!({ "message": "not found" });
    let fake = FakeServer::new()
        .on("GET /v3/stats", 200, stats())
        .on("GET /v2/apps/idle", 200, json!({}))
        .on("GET /v2/apps/none", 404, &nothing)
        .on("GET /v2/pods/none", 404, &nothing)
        .on("GET /v2/groups/none", 404, &nothing);
    check(
        &fake.run("top idle -q").await,
        "
-- exit 0
",
    );
    let unknown = fake.run("top /none").await;
    assert!(unknown.contains("no app, pod or group named /none") && unknown.ends_with("-- exit 66\n"), "{unknown}");
}

#[tokio::test]
async fn removes_lost_node() {
    let fake = FakeServer::new().once("DELETE /v3/nodes/vm-2", 204, "").on(
        "DELETE /v3/nodes/vm-2",
        409,
        json!({ "message": "Node 'vm-2' is alive" }),
    );
    check(&fake.run("node forget vm-2").await, "-- stderr\nvm-2 removed\n-- exit 0\n");
    check(
        &fake.run("node forget vm-2").await,
        "
-- stderr
error: Node 'vm-2' is alive
  at: DELETE /v3/nodes/vm-2 on http://fake
  hint: stop its agent and wait until the node is lost; if most nodes are unresponsive, see `ekiden node breaker show`
-- exit 6
",
    );
}

#[tokio::test]
async fn no_failed_request_counts_as_a_passed_check() {
    let cluster = |failing: &str| {
        let responses = [
            ("GET /ping", json!("pong")),
            ("GET /v2/leader", json!({ "leader": "10.0.0.1:8080" })),
            ("GET /v3/nodes", json!({ "nodes": [] })),
            ("GET /v3/apps", json!(wire::v3::AppSummaryList::default())),
        ];
        let fake = FakeServer::new().on(failing, 500, json!({ "message": "out of order" }));
        let working = responses.into_iter().filter(|(request, _)| *request != failing);
        working.fold(fake, |fake, (request, body)| fake.on(request, 200, body))
    };
    for (command, all_is_well) in [("doctor", "-- exit 0"), ("status", "Nothing needs attention")] {
        let healthy = cluster("");
        let seen = healthy.run(command).await;
        assert!(seen.contains(all_is_well), "{seen}");
        for request in healthy.requests().iter().filter(|request| *request != "GET /ping") {
            let seen = cluster(request).run(command).await;
            assert!(seen.contains("out of order") && !seen.contains(all_is_well), "{request}: {seen}");
        }
    }
}

#[tokio::test]
async fn drain_prints_plan_first() {
    let node = |n: u32| {
        json!({
            "name": "vm-1", "address": "10.0.0.7", "status": "draining",
            "cordon": { "drain": true, "by": "anna", "reason": "", "since": "2026-11-21T05:24:52.000Z" },
            "capacity": { "cpus": 4, "mem": 16000, "disk": 100_000 }, "used": { "cpus": 0.3, "mem": 96, "disk": 0 },
            "ports": { "first": 31000, "last": 32000 }, "usedPorts": 3, "attributes": {}, "versions": {}, "nInstances": n,
        })
    };
    let stay = json!({
        "app": "/db", "instances": 1, "why": "no other node can run it (vm-2: needs 8192 MiB of memory, 100 are free)",
        "suggestions": [{ "what": "mem 64 instead of 8192", "set": { "mem": 64 }, "command": "ekiden app update /db mem=64" }],
    });
    let moves = json!([{ "app": "/web", "to": { "vm-2": 2, "vm-3": 1 } }]);
    let fake = FakeServer::new()
        .once("GET /v3/nodes/vm-1/drain", 200, json!({ "moves": moves, "stays": [] }))
        .on("GET /v3/nodes/vm-1/drain", 200, json!({ "moves": [], "stays": [stay] }))
        .on("PUT /v3/nodes/vm-1/cordon", 200, node(3))
        .once("GET /v3/nodes/vm-1", 200, node(0))
        .on("GET /v3/nodes/vm-1", 200, node(1))
        .on("DELETE /v3/nodes/vm-1/cordon", 204, "");
    check(
        &fake.run("node drain vm-1 --yes").await,
        "
-- stderr
/web  moves to vm-2 (2), vm-3
✓ vm-1 is empty
-- exit 0
",
    );
    check(
        &fake.run("node drain vm-1 --yes --reason disk").await,
        "
-- stderr
! /db  1 instance cannot move: no other node can run it (vm-2: needs 8192 MiB of memory, 100 are free)
   it could move with mem 64 instead of 8192: ekiden app update /db mem=64
1 instance on vm-1
! /db  1 instance cannot move: no other node can run it (vm-2: needs 8192 MiB of memory, 100 are free)
   it could move with mem 64 instead of 8192: ekiden app update /db mem=64
error: 1 instance on vm-1 cannot move
  hint: the node stays cordoned
-- exit 8
",
    );
    check(
        &fake.run("node cordon vm-1").await,
        "-- stderr\nvm-1 is cordoned until `ekiden node uncordon vm-1`; it has 3 instances\n-- exit 0\n",
    );
    check(&fake.run("node uncordon vm-1").await, "-- stderr\nvm-1 uncordoned\n-- exit 0\n");
}

#[tokio::test]
async fn rebalance_prints_plan_first() {
    let (to, why) = ("vm-3", "vm-1 is 62 % full, and vm-3 will be 12 % full");
    let plan = json!({
        "moving": 0,
        "moves": [{ "instance": "web.1", "app": "/web", "from": "vm-1", "to": to, "why": why }],
        "stays": [{ "app": "/db", "why": "its volumes are tied to their nodes" }],
    });
    let left = |moving: u32| json!({ "moving": moving, "moves": [], "stays": [] });
    let fake = FakeServer::new()
        .once("GET /v3/rebalance", 200, plan.clone())
        .once("GET /v3/rebalance", 200, left(1))
        .on("GET /v3/rebalance", 200, left(0))
        .on("POST /v3/rebalance", 200, left(1))
        .on("DELETE /v3/rebalance", 204, "");
    check(
        &fake.run("rebalance --yes").await,
        "
-- stderr
/web  moves from vm-1 to vm-3: vm-1 is 62 % full, and vm-3 will be 12 % full
! /db  stays: its volumes are tied to their nodes
1 instance left to move
✓ every instance is well placed or cannot move
-- exit 0
",
    );
    check(
        &fake.run("rebalance").await,
        "-- stderr\n✓ nothing to rebalance: no move would noticeably even out the load\n-- exit 0\n",
    );
    check(&fake.run("rebalance --cancel").await, "-- stderr\npending moves cancelled\n-- exit 0\n");
    // The exit code also reports instances that should move but cannot.
    let fake = FakeServer::new().on("GET /v3/rebalance", 200, plan).on("POST /v3/rebalance", 200, left(1));
    let stuck = fake.run("rebalance --yes").await;
    assert!(stuck.ends_with("  hint: run `ekiden node rebalance` again\n-- exit 8\n"), "{stuck}");
}

#[tokio::test]
async fn drain_waits_for_copies_of_images_and_removal_names_the_last_ones() {
    let images = |nodes: &[&str], lost: &[&str], replicating: bool| {
        json!({ "images": [{
            "name": "web:1", "architectures": ["amd64"], "bytes": 1, "uploadedAt": "2026-11-21T00:00:00.000Z",
            "nodes": nodes, "lostNodes": lost, "replicating": replicating,
        }] })
    };
    let resources = json!({ "cpus": 1, "mem": 1, "disk": 1 });
    let node = json!({
        "name": "vm-1", "address": "10.0.0.1", "status": "draining", "capacity": resources, "used": resources,
        "ports": { "first": 1, "last": 2 }, "usedPorts": 0, "attributes": {}, "versions": {}, "nInstances": 0,
    });
    let fake = FakeServer::new()
        .on("GET /v3/nodes/vm-1/drain", 200, json!({ "moves": [], "stays": [] }))
        .on("PUT /v3/nodes/vm-1/cordon", 200, &node)
        .on("GET /v3/nodes/vm-1", 200, &node)
        .on("DELETE /v3/nodes/vm-1", 204, "")
        .on("GET /v3/images", 200, images(&["vm-1"], &[], true))
        .on("GET /v3/images", 200, images(&["vm-1", "vm-2"], &[], false))
        .on("GET /v3/images", 200, images(&["vm-1"], &[], false))
        .on("GET /v3/images", 200, images(&[], &["vm-1"], true));
    for (command, expected) in [
        ("node drain vm-1", "copying 1 image to other nodes\n✓ vm-1 is empty\n-- exit 0"),
        ("node drain vm-1", "error: vm-1 has the only copy of 1 image, and no other node can store it"),
        ("node remove vm-1", "warning: vm-1 has the only copy of web:1"),
    ] {
        let seen = fake.run(command).await;
        assert!(seen.contains(expected), "{seen}");
    }
}
