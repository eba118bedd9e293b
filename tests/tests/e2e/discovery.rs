//! Consul registration: exactly the healthy instances are listed, promptly, and other entries are untouched.

use crate::harness::cluster::{Cluster, Task, text};
use crate::harness::ekiden::run_cli;
use crate::harness::wait::{eventually, print_measurement, timed};
use crate::harness::{Consul, Dev, Tool, demo_app, docker, have, http, seconds, web};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;

const APP: &str = "/demo/web";
const OTHER: &str = "/demo/other";
const SERVICE: &str = "web-demo";

/// The time within which Consul must reflect a change.
const SYNC_TIMEOUT: Duration = seconds(5);

#[test]
fn dns_lists_exactly_the_healthy_instances() {
    if !have(&[Tool::Docker, Tool::Consul, Tool::Dig]) {
        return;
    }
    let consul = Consul::start();
    let foreign = [
        json!({ "ID": "db-1", "Name": "db", "Port": 5432, "Meta": { "ekiden-cluster": "0123456789ab" } }),
        json!({ "ID": "cache-1", "Name": "cache", "Port": 6379 }),
    ];
    for it in &foreign {
        consul.register(it);
    }
    let entries = consul.entries();
    let dev = Dev::start(&["--consul", &consul.url()]);
    let cluster = dev.cluster();

    let tasks = cluster.deploy(&demo_app());
    let took = wait_for_dns(&consul, &cluster, 3);
    print_measurement("DNS delay after deploying 3", format!("{took:?}"));
    assert_eq!(consul.srv(SERVICE), names(&tasks));

    cluster.put(APP, &json!({ "instances": 5 }));
    let scaled = cluster.settled(APP, 5);
    let took = wait_for_dns(&consul, &cluster, 5);
    print_measurement("DNS delay after scaling to 5", format!("{took:?}"));

    docker::kill(scaled[2].instance());
    let dead = (scaled[2].host.clone(), scaled[2].port);
    let ((), took) = timed("the killed instance is deregistered", SYNC_TIMEOUT, || {
        let named = consul.srv(SERVICE);
        if named.contains(&dead) { Err(format!("{named:?}")) } else { Ok(()) }
    });
    print_measurement("DNS delay after a kill", format!("{took:?}"));
    cluster.settled(APP, 5);
    wait_for_dns(&consul, &cluster, 5);

    let sick = &cluster.tasks(APP)[0];
    let sick_name = (sick.host.clone(), sick.port);
    http::send(sick.address(), "POST", "/fail?on=1", b"").expect("the instance responds");
    let ((), took) = timed("the unhealthy instance is deregistered", SYNC_TIMEOUT, || {
        let named = consul.srv(SERVICE);
        if named.contains(&sick_name) { Err(format!("{named:?}")) } else { Ok(()) }
    });
    print_measurement("DNS delay after a failed health check", format!("{took:?}"));

    let removed = run_cli(&cluster, &["app", "remove", APP, "--yes", "--wait"]);
    assert_eq!(removed.code, 0, "{removed:?}");
    let ((), took) = timed("all instances are deregistered", SYNC_TIMEOUT, || match consul.srv(SERVICE) {
        named if named.is_empty() => Ok(()),
        named => Err(format!("{named:?}")),
    });
    print_measurement("DNS delay after removing the app", format!("{took:?}"));
    assert_eq!(consul.entries(), entries, "other entries are unchanged");
}

#[test]
fn hung_consul_blocks_only_updates() {
    if !have(&[Tool::Docker, Tool::Consul, Tool::Dig]) {
        return;
    }
    let consul = Consul::start();
    let dev = Dev::start(&["--consul", &consul.url()]);
    let cluster = dev.cluster();
    let other = cluster.deploy(&web(OTHER, 1));
    cluster.deploy(&web(APP, 1));
    wait_for_dns(&consul, &cluster, 1);

    consul.hang(true);
    docker::kill(other[0].instance());
    eventually("the killed instance is replaced", seconds(30), || {
        let tasks = cluster.tasks(OTHER);
        if tasks.iter().any(|it| it.healthy && it.id != other[0].id) { Ok(()) } else { Err(format!("{tasks:?}")) }
    });
    eventually("the node is degraded", seconds(30), || {
        let node = cluster.get("/v3/nodes")["nodes"][0].take();
        if node["status"] == "degraded" { Ok(()) } else { Err(node) }
    });

    let restart = cluster.post(&format!("/v2/apps{APP}/restart"), &Value::Null);
    let deployment = format!("/v3/deployments/{}", text(&restart["deploymentId"]));
    let why = eventually("the deployment reports that it waits for Consul", seconds(30), || {
        let report = cluster.get(&deployment);
        let why = report["waiting"].to_string();
        if why.contains("Consul") { Ok(why) } else { Err(report) }
    });
    print_measurement("reason reported while Consul hangs", why);

    consul.hang(false);
    let tasks = cluster.settled_within(APP, 1, seconds(30));
    let ((), took) = timed("Consul is up to date", seconds(20), || {
        let named = consul.srv(SERVICE);
        if named == names(&tasks) { Ok(()) } else { Err(format!("{named:?}")) }
    });
    print_measurement("time to catch up after Consul recovers", format!("{took:?}"));
}

#[test]
fn consul_entries_survive_outage_and_stale_ones_are_removed() {
    if !have(&[Tool::Docker, Tool::Consul, Tool::Dig]) {
        return;
    }
    let consul = Consul::start();
    let mut dev = Dev::start(&["--consul", &consul.url()]);
    let cluster = dev.cluster();
    let tasks = cluster.deploy(&web(APP, 2));
    wait_for_dns(&consul, &cluster, 2);

    dev.kill_hard();
    assert_eq!(consul.srv(SERVICE), names(&tasks), "running instances stay registered");
    docker::kill(tasks[0].instance());
    dev.restart();
    // Right after the restart, the stored state still shows both as running.
    eventually("the killed instance is detected", seconds(20), || {
        let now = cluster.tasks(APP);
        if now.iter().any(|it| it.id == tasks[0].id) { Err(format!("{} instances", now.len())) } else { Ok(()) }
    });
    cluster.settled(APP, 2);
    wait_for_dns(&consul, &cluster, 2);
}

/// Waits until DNS lists exactly the `n` healthy instances. Returns how long that took.
fn wait_for_dns(consul: &Consul, cluster: &Cluster, n: usize) -> Duration {
    let what = format!("DNS lists the {n} healthy instances");
    let look = || {
        let (named, healthy) = (consul.srv(SERVICE), names(&cluster.tasks(APP)));
        if named.len() == n && named == healthy {
            Ok(())
        } else {
            Err(format!("{named:?}, but the healthy ones are {healthy:?}"))
        }
    };
    timed(&what, SYNC_TIMEOUT, look).1
}

fn names(tasks: &[Task]) -> BTreeSet<(String, u16)> {
    tasks.iter().filter(|it| it.healthy).map(|it| (it.host.clone(), it.port)).collect()
}
