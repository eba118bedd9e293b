//! The node-loss circuit breaker: when most nodes stop responding, none is marked lost without an override.

use crate::harness::app::with;
use crate::harness::ekiden::run_cli;
use crate::harness::world::World;
use crate::harness::{Tool, eventually, have, seconds, web};
use serde_json::{Value, json};

#[test]
fn open_breaker_blocks_replacement_until_forced() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut world = World::<1>::start();
    for name in ["node-1", "node-2", "node-3", "node-4"] {
        world.agent(name, name, "");
    }
    world.wait_for_nodes(4);
    let cluster = world.servers[0].cluster;
    cluster.deploy(&with(web("/a", 4), json!({ "cpus": 0.02 })));
    for agent in &mut world.agents[1..] {
        agent.kill_hard();
    }
    let breaker = || cluster.get("/v3/nodes")["breaker"].take();
    eventually("the breaker is open", seconds(30), || match breaker() {
        it if it["silent"].as_array().map(Vec::len) == Some(3) => Ok(()),
        it => Err(it),
    });
    let shown = run_cli(&cluster, &["breaker", "show"]);
    assert!(shown.code == 0 && shown.err.contains("3 of 4 nodes have been unresponsive"), "{shown:?}");
    let alive = |it: &&Value| it["slaveId"] == "node-1" && it["state"] == "TASK_RUNNING";
    let n_alive = || cluster.app("/a")["tasks"].as_array().into_iter().flatten().filter(alive).count();
    assert!(n_alive() < 4, "instances on unresponsive nodes are not replaced");

    let forced = run_cli(&cluster, &["breaker", "force"]);
    assert!(forced.code == 0 && forced.err.contains("marked lost: node-2, node-3, node-4"), "{forced:?}");
    eventually("the instances are replaced on the remaining node", seconds(40), || {
        if n_alive() == 4 { Ok(()) } else { Err(n_alive()) }
    });
    eventually("the breaker is closed", seconds(10), || match breaker() {
        it if it["open"] == false => Ok(()),
        it => Err(it),
    });
    assert_eq!(
        run_cli(&cluster, &["node", "remove", "node-4", "--yes"]).code,
        0,
        "the node can be removed like any lost node"
    );
}
