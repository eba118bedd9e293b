//! Drains and rebalances nodes under load. No request may fail, and instances must move as planned.

use crate::harness::app::with;
use crate::harness::cluster::{list, text};
use crate::harness::ekiden::run_cli;
use crate::harness::wait::print_measurement;
use crate::harness::world::World;
use crate::harness::{Consul, Tool, docker, eventually, have, seconds, web};
use crate::rolling::request_one;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Instant;

/// Each app's name and instance count.
const APPS: [(&str, u32); 6] = [("a", 5), ("b", 4), ("c", 4), ("d", 3), ("e", 2), ("f", 2)];

/// Sends requests to these services while `act` runs. Returns its result, the request count and the failures.
fn under_load<T>(consul: &Consul, services: &[String], act: impl FnOnce() -> T) -> (T, usize, Vec<String>) {
    let (done, began) = (AtomicBool::new(false), Instant::now());
    thread::scope(|scope| {
        let prober = scope.spawn(|| {
            let (mut n, mut failures) = (0, Vec::new());
            while !done.load(Ordering::Relaxed) {
                for service in services {
                    n += 1;
                    if let Err(failure) = request_one(consul, service, n) {
                        failures.push(format!("{:?}: {failure}", began.elapsed()));
                    }
                }
            }
            (n, failures)
        });
        let came = act();
        done.store(true, Ordering::Relaxed);
        let (n, failures) = prober.join().expect("the prober does not panic");
        (came, n, failures)
    })
}

#[test]
fn drain_follows_plan_without_failed_requests() {
    if !have(&[Tool::Docker, Tool::Consul]) {
        return;
    }
    let consul = Consul::start();
    let mut world = World::<1>::start();
    let settings = format!("[consul]\naddress = \"{}\"", consul.url());
    world.agent("node-1", "node-1", &settings);
    world.wait_for_nodes(1);
    let cluster = world.servers[0].cluster;
    for (name, n) in APPS {
        // An app without over-capacity moves one instance at a time.
        let over = u32::from(name != "a");
        let upgrade = json!({ "minimumHealthCapacity": 0.5, "maximumOverCapacity": over });
        cluster.post(
            "/v2/apps",
            &with(web(&format!("/drain/{name}"), n), json!({ "cpus": 0.02, "upgradeStrategy": upgrade })),
        );
    }
    let stays = json!({ "cpus": 0.02, "constraints": [["hostname", "LIKE", "node-1"]] });
    cluster.post("/v2/apps", &with(web("/stays", 1), stays));
    for (name, n) in APPS {
        cluster.settled_within(&format!("/drain/{name}"), n as usize, seconds(120));
        eventually("Consul lists the instances", seconds(10), || match consul.catalog(&format!("{name}-drain")) {
            Ok(named) if named.len() == n as usize => Ok(()),
            other => Err(format!("{other:?}")),
        });
    }
    cluster.settled("/stays", 1);
    world.agent("node-2", "node-2", &settings);
    world.agent("node-3", "node-3", &settings);
    world.wait_for_nodes(3);

    let output = run_cli(&cluster, &["node", "drain", "node-1", "--dry-run", "-o", "json"]);
    let plan: Value = serde_json::from_str(&output.out).unwrap_or_else(|_| panic!("{output:?}"));
    let foreseen: BTreeMap<&str, u64> = list(&plan["moves"])
        .map(|it| {
            (
                text(&it["app"]),
                it["to"].as_object().into_iter().flat_map(|it| it.values()).filter_map(Value::as_u64).sum(),
            )
        })
        .collect();
    assert_eq!(foreseen.values().sum::<u64>(), 20, "{plan}");
    assert_eq!(
        (&plan["stays"][0]["app"], plan["stays"].as_array().map(Vec::len)),
        (&json!("/stays"), Some(1)),
        "{plan}"
    );
    assert!(
        text(&plan["stays"][0]["suggestions"][0]["what"]).contains("without the constraint hostname LIKE"),
        "{plan}"
    );

    let began = Instant::now();
    let (drained, requests, failures) = under_load(&consul, &APPS.map(|(name, _)| format!("{name}-drain")), || {
        run_cli(&cluster, &["node", "drain", "node-1", "--yes", "--reason", "kernel update", "--timeout", "3m"])
    });
    print_measurement("time to drain 20 instances of 6 apps", format!("{:?}, {requests} requests", began.elapsed()));
    assert_eq!(failures, [""; 0], "{drained:?}");
    assert!(requests > 100, "{requests}");
    assert_eq!(drained.code, 8, "one instance cannot move: {drained:?}");
    assert!(drained.err.contains("/stays  1 instance cannot move: no other node can run it"), "{drained:?}");

    for (name, n) in APPS {
        let app = format!("/drain/{name}");
        let hosts = cluster.app(&app)["tasks"].as_array().cloned().unwrap_or_default();
        let elsewhere = hosts.iter().filter(|it| it["slaveId"] != "node-1").count();
        assert_eq!((elsewhere, foreseen[app.as_str()]), (n as usize, u64::from(n)), "{hosts:?}");
    }
    let node = cluster.get("/v3/nodes/node-1");
    assert_eq!((text(&node["status"]), &node["nInstances"]), ("draining", &json!(1)), "{node}");
    assert_eq!(docker::running(&world.id).len(), 21);
    // Uncordoning makes the node ready again.
    assert_eq!(run_cli(&cluster, &["node", "uncordon", "node-1"]).code, 0);
    assert_eq!(cluster.get("/v3/nodes/node-1")["status"], "ready");
}

#[test]
fn rebalance_fills_empty_node_without_failed_requests() {
    if !have(&[Tool::Docker, Tool::Consul]) {
        return;
    }
    let consul = Consul::start();
    let mut world = World::<1>::start();
    let settings = format!("[consul]\naddress = \"{}\"", consul.url());
    world.agent("node-1", "node-1", &settings);
    world.wait_for_nodes(1);
    let cluster = world.servers[0].cluster;
    let names = ["a", "b", "c"];
    for name in names {
        cluster.post("/v2/apps", &with(web(&format!("/fill/{name}"), 2), json!({ "cpus": 0.02 })));
    }
    for name in names {
        cluster.settled_within(&format!("/fill/{name}"), 2, seconds(60));
        eventually("Consul lists the instances", seconds(10), || match consul.catalog(&format!("{name}-fill")) {
            Ok(named) if named.len() == 2 => Ok(()),
            other => Err(format!("{other:?}")),
        });
    }
    world.agent("node-2", "node-2", &settings);
    world.wait_for_nodes(2);
    let on = |node: &str| cluster.get(&format!("/v3/nodes/{node}"))["nInstances"].as_u64();
    assert_eq!(on("node-2"), Some(0), "instances do not move without a rebalance");
    let output = run_cli(&cluster, &["rebalance", "--dry-run"]);
    assert_eq!((output.code, output.err.matches("moves from node-1 to node-2").count()), (0, 3), "{output:?}");

    let (filled, requests, failures) = under_load(&consul, &names.map(|it| format!("{it}-fill")), || {
        run_cli(&cluster, &["rebalance", "--yes", "--timeout", "2m"])
    });
    assert_eq!((failures, filled.code), (Vec::new(), 0), "{filled:?}");
    assert!(requests > 20, "{requests}");
    eventually("each node has one of each app", seconds(20), || match (on("node-1"), on("node-2")) {
        (Some(3), Some(3)) => Ok(()),
        other => Err(format!("{other:?}")),
    });
}
