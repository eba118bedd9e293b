//! Renamed nodes, copied data directories and orphaned containers.

use crate::harness::cluster::Cluster;
use crate::harness::world::World;
use crate::harness::{Consul, Tool, docker, eventually, have, seconds, web};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::process::Command;

/// Succeeds if the cluster has exactly one node, which has this name and is ready.
fn only_node(cluster: &Cluster, name: &str) -> Result<(), Value> {
    let nodes = cluster.get("/v3/nodes");
    let all = nodes["nodes"].as_array().map_or(0, Vec::len);
    let is_it = all == 1 && nodes["nodes"][0]["name"] == name && nodes["nodes"][0]["status"] == "ready";
    if is_it { Ok(()) } else { Err(nodes) }
}

/// Waits until Consul lists exactly these instances, all under this node name.
#[track_caller]
fn wait_for_consul(consul: &Consul, node: &str, instances: &BTreeSet<String>) {
    let expected: BTreeSet<(String, String)> = instances.iter().map(|it| (it.clone(), node.to_owned())).collect();
    eventually("Consul is up to date", seconds(20), || {
        let entries = consul.entries();
        let meta = |it: &Value, key: &str| it["Meta"][key].as_str().map(str::to_owned);
        let all = entries.as_object().into_iter().flat_map(|it| it.values());
        let listed: BTreeSet<_> =
            all.filter_map(|it| Some((meta(it, "ekiden-instance")?, meta(it, "ekiden-node")?))).collect();
        if listed == expected { Ok(()) } else { Err(entries) }
    });
}

fn instances(cluster: &Cluster, app: &str) -> BTreeSet<String> {
    cluster.tasks(app).iter().map(|it| it.instance().to_owned()).collect()
}

#[test]
fn renamed_node_keeps_identity_and_copied_data_dir_is_rejected() {
    if !have(&[Tool::Docker, Tool::Consul]) {
        return;
    }
    let consul = Consul::start();
    let settings = format!("[consul]\naddress = \"{}\"", consul.url());
    let mut world = World::<1>::start();
    world.agent("first", "node-1", &settings);
    world.wait_for_nodes(1);
    let cluster = world.servers[0].cluster;
    let tasks = cluster.deploy(&web("/web", 2));
    let containers = docker::running(&world.id);
    let ids = instances(&cluster, "/web");
    wait_for_consul(&consul, "node-1", &ids);
    world.agents[0].kill_hard();
    world.agent("first", "renamed", &settings);
    eventually("the node appears under its new name", seconds(20), || only_node(&cluster, "renamed"));
    assert_eq!(cluster.settled("/web", 2), tasks, "the node keeps its instances");
    assert_eq!(docker::running(&world.id), containers);
    wait_for_consul(&consul, "renamed", &ids);

    let (from, to) = (world.scratch.path("first"), world.scratch.path("copy"));
    assert!(Command::new("cp").arg("-r").arg(from).arg(to).status().expect("cp").success());
    assert!(!world.agents[1].log_text().contains("was copied"), "{}", world.agents[1].log_text());
    // A separate host would have its own Consul agent.
    world.agent("copy", "node-2", "");
    for n in [1, 2] {
        eventually("both agents log the duplicate", seconds(20), || {
            let output = world.agents[n].log_text();
            if output.contains("data directory was copied") { Ok(()) } else { Err(output) }
        });
    }
    assert_eq!(docker::running(&world.id), containers, "no container is stopped");
    world.agents[2].kill_hard();
    eventually("the remaining agent is accepted", seconds(40), || only_node(&cluster, "renamed"));
    assert_eq!(cluster.settled("/web", 2), tasks);
    assert_eq!(docker::running(&world.id), containers);
    wait_for_consul(&consul, "renamed", &ids);
}

#[test]
fn removed_node_leaves_orphans_until_they_are_removed() {
    if !have(&[Tool::Docker, Tool::Consul]) {
        return;
    }
    let consul = Consul::start();
    let settings = format!("[consul]\naddress = \"{}\"", consul.url());
    let mut world = World::<1>::start();
    world.agent("first", "node-1", &settings);
    world.wait_for_nodes(1);
    let cluster = world.servers[0].cluster;
    cluster.deploy(&web("/web", 2));
    let (before, old) = (docker::running(&world.id), instances(&cluster, "/web"));
    wait_for_consul(&consul, "node-1", &old);
    world.agents[0].kill_hard();
    eventually("the node is lost", seconds(20), || {
        let response = cluster.send("DELETE", "/v3/nodes/node-1", &Value::Null);
        if response.status == 204 { Ok(()) } else { Err(response) }
    });
    assert_eq!(docker::running(&world.id), before, "its containers are not touched");
    world.rejoin_agent(0);
    let orphans = eventually("its containers are orphans", seconds(20), || {
        let list = cluster.get("/v3/orphans")["orphans"].take();
        if list.as_array().is_some_and(|it| it.len() == 2) { Ok(list) } else { Err(list) }
    });
    let orphans = orphans.as_array().expect("a list");
    for it in orphans {
        assert_eq!((&it["app"], &it["running"], &it["node"]), (&json!("/web"), &json!(true), &json!("node-1")), "{it}");
    }
    cluster.settled("/web", 2);
    assert_eq!(docker::running(&world.id).len(), 4, "the replacements run alongside the orphans");
    let new = instances(&cluster, "/web");
    assert!(new.is_disjoint(&old));
    wait_for_consul(&consul, "node-1", &new);
    for it in orphans {
        let path = format!("/v3/orphans/{}", it["id"].as_str().expect("an id"));
        assert_eq!(cluster.send("DELETE", &path, &Value::Null).status, 204);
    }
    eventually("the orphans are gone", seconds(30), || {
        let (left, list) = (docker::running(&world.id), cluster.get("/v3/orphans"));
        if left.len() == 2 && list == json!({ "orphans": [] }) { Ok(()) } else { Err(format!("{left:?} {list}")) }
    });
    assert!(docker::running(&world.id).keys().all(|it| !before.contains_key(it)));
    wait_for_consul(&consul, "node-1", &new);
}
