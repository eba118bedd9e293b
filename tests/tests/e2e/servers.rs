//! Failures of servers and agents that run as separate processes.

use crate::harness::cluster::{Cluster, Task, text};
use crate::harness::wait::{print_measurement, timed};
use crate::harness::world::World;
use crate::harness::{Tool, docker, eventually, have, http, seconds, web};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Instant;

#[test]
fn deployment_completes_after_leader_is_killed() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut world = World::<3>::start();
    world.agent("node-1", "node-1", "");
    world.agent("node-2", "node-2", "");
    world.wait_for_nodes(2);
    let leader = world.leader();
    let follower = world.servers[(leader + 1) % 3].cluster;
    assert_followers_forward(&world, leader);

    follower.post("/v2/apps", &web("/web", 6));
    eventually("the deployment is in progress", seconds(30), || {
        let staged = follower.app("/web")["tasks"].as_array().map_or(0, Vec::len);
        if staged >= 2 { Ok(()) } else { Err(staged) }
    });
    assert_eq!(follower.get("/v2/deployments")[0]["affectedApps"], json!(["/web"]), "killed in mid-deployment");
    world.servers[leader].process.kill_hard();
    let killed = Instant::now();
    let took = world.time_to_write(leader, "/first");
    print_measurement("time to accept a write after kill -9 of the leader", format!("{took:?}"));
    assert!(took < seconds(10), "{took:?}");

    let tasks = follower.settled("/web", 6);
    print_measurement("time to finish the deployment after kill -9 of the leader", format!("{:?}", killed.elapsed()));
    assert_eq!(hosts_of(&follower, &tasks), BTreeSet::from(["node-1".to_owned(), "node-2".to_owned()]));
    assert_eq!(docker::running(&world.id).len(), 6);

    world.restart_server(leader);
    let new_leader = world.leader();
    eventually("the restarted server has caught up", seconds(20), || {
        let applied = world.servers.each_ref().map(|it| it.cluster.metric("ekiden_raft_applied_index"));
        let all = world.servers.each_ref().map(|it| it.cluster.get("/v2/apps?embed=apps.tasks"));
        let is_same = applied[0] > 0 && applied.iter().all(|it| *it == applied[0]);
        if is_same && all.iter().all(|it| *it == all[0]) { Ok(()) } else { Err(format!("{applied:?} {all:?}")) }
    });
    assert_ne!(new_leader, leader, "the old leader rejoins as a follower");
    assert_eq!(follower.settled("/web", 6), tasks, "no instance was replaced");

    // Fail over again, now that the restarted server is needed for a quorum.
    world.servers[new_leader].process.kill_hard();
    let took = world.time_to_write(new_leader, "/second");
    print_measurement("time to accept a write after kill -9 of the next leader", format!("{took:?}"));
    world.restart_server(new_leader);
    let apps = world.servers[leader].cluster.get("/v2/apps");
    let ids: Vec<&str> = apps["apps"].as_array().expect("a list").iter().map(|it| text(&it["id"])).collect();
    assert_eq!(ids, ["/first", "/second", "/web"], "acknowledged writes survive");
}

#[test]
fn leader_steps_down_and_log_levels_are_per_server() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let world = World::<3>::start();
    for it in &world.servers {
        eventually("every server responds", seconds(20), || http::get(it.cluster.http, "/ping"));
    }
    let leader = world.leader();
    let follower = world.servers[(leader + 1) % 3].cluster;
    eventually("the follower knows the leader", seconds(20), || {
        let response = http::get(follower.http, "/v2/leader").map_err(|it| it.to_string())?;
        if response.status == 200 { Ok(()) } else { Err(response.to_string()) }
    });
    let began = Instant::now();
    let response = http::send(follower.http, "DELETE", "/v2/leader", b"").expect("a response");
    assert_eq!(response.json(), json!({ "message": "Leadership abdicated" }), "{response}");
    assert_ne!(world.leader(), leader, "another server is the leader");
    print_measurement("time to step down", format!("{:?}", began.elapsed()));
    assert_eq!(follower.post("/v2/apps", &web("/web", 0))["id"], "/web", "writes are accepted");

    let change = json!({ "logger": "api", "level": "debug", "durationSeconds": 600 });
    assert_eq!(follower.post("/logging", &change), change);
    assert_eq!(follower.get("/logging")["api"], "debug");
    let other = world.servers[leader].cluster.get("/logging");
    assert_eq!((&other["ROOT"], other.get("api")), (&json!("info"), None), "log levels are per server");
    let document = follower.get("/v3/openapi.json");
    assert_eq!(document["openapi"], "3.0.3");
}

#[test]
fn rejects_second_agent_with_same_name() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut world = World::<1>::start();
    world.agent("first", "node-1", "");
    world.wait_for_nodes(1);
    let cluster = world.servers[0].cluster;
    let tasks = cluster.deploy(&web("/web", 2));
    world.agent("second", "node-1", "");
    eventually("the second agent logs the name conflict", seconds(20), || {
        let output = world.agents[1].log_text();
        if output.contains("node-1") && output.contains("is in use by an active agent") { Ok(()) } else { Err(output) }
    });
    assert_eq!(cluster.settled("/web", 2), tasks, "the first agent's instances are untouched");
    assert_eq!(cluster.get("/v3/nodes")["nodes"].as_array().map(Vec::len), Some(1));
}

#[test]
fn lost_node_is_replaced_and_surplus_stops_on_return() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut world = World::<1>::start();
    world.agent("node-1", "node-1", "");
    world.agent("node-2", "node-2", "");
    world.wait_for_nodes(2);
    let cluster = world.servers[0].cluster;
    let tasks = cluster.deploy(&web("/web", 4));
    assert_eq!(hosts_of(&cluster, &tasks).len(), 2, "spread over both");

    world.agents[1].signal("STOP");
    let ((), took) = timed("the node is lost and its instances are replaced", seconds(40), || {
        let status = |n: usize| cluster.get("/v3/nodes")["nodes"][n]["status"].take();
        let now = cluster.tasks("/web");
        let on_first = now.iter().filter(|it| node_of(&cluster, it) == "node-1").count();
        let seen = format!("{} {} {now:?}", status(0), status(1));
        if status(1) == "lost" && on_first == 4 && now.iter().all(|it| it.healthy) { Ok(()) } else { Err(seen) }
    });
    print_measurement("time to replace the instances of a lost node", format!("{took:?}"));
    assert_eq!(docker::running(&world.id).len(), 6, "the lost node's containers keep running");

    world.agents[1].signal("CONT");
    eventually("the node is back", seconds(20), || {
        let nodes = cluster.get("/v3/nodes");
        if nodes["nodes"][1]["status"] == "ready" { Ok(()) } else { Err(nodes) }
    });
    cluster.settled("/web", 4);
    eventually("the surplus instances have stopped", seconds(30), || {
        let n = docker::running(&world.id).len();
        if n == 4 { Ok(()) } else { Err(n) }
    });
}

#[test]
fn removed_node_is_rejected_until_it_rejoins() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut world = World::<1>::start();
    world.agent("node-1", "node-1", "");
    world.wait_for_nodes(1);
    let cluster = world.servers[0].cluster;
    world.agents[0].signal("STOP");
    eventually("the node is lost", seconds(30), || {
        let nodes = cluster.get("/v3/nodes");
        if nodes["nodes"][0]["status"] == "lost" { Ok(()) } else { Err(nodes) }
    });
    assert_eq!(cluster.send("DELETE", "/v3/nodes/node-1", &Value::Null).status, 204);
    world.agents[0].signal("CONT");
    eventually("the agent logs how to rejoin", seconds(20), || {
        let output = world.agents[0].log_text();
        if output.contains("was revoked") && output.contains("join-token agent --node-id ") {
            Ok(())
        } else {
            Err(output)
        }
    });
    world.restart_agent(0);
    eventually("the agent is still rejected after a restart", seconds(20), || {
        let output = world.agents[0].log_text();
        if output.matches("was revoked").count() > 1 { Ok(()) } else { Err(output) }
    });
    assert_eq!(cluster.get("/v3/nodes")["nodes"], json!([]));
    world.rejoin_agent(0);
    world.wait_for_nodes(1);
}

#[test]
fn certificates_renew_and_expiry_stops_no_container() {
    if !have(&[Tool::Docker, Tool::Faketime]) {
        return;
    }
    let mut world = World::<3>::start();
    world.agent("node-1", "node-1", "");
    world.wait_for_nodes(1);
    let cluster = world.servers[0].cluster;
    cluster.deploy(&web("/web", 2));
    let containers = docker::running(&world.id);

    // Certificates are valid for 30 days, so day 40 works only if they were renewed on day 20.
    for (n, day) in (1..).zip(["20d", "40d"]) {
        world.restart_with_clock_ahead(day);
        eventually("the agent renews its certificate", seconds(40), || {
            let output = world.agents[0].log_text();
            if output.matches("renewed the certificate").count() == n { Ok(()) } else { Err(output) }
        });
    }

    world.restart_with_clock_ahead("80d");
    eventually("servers with expired certificates elect a leader, which marks the node lost", seconds(60), || {
        let nodes = http::get(cluster.http, "/v3/nodes").map_err(|it| it.to_string())?;
        if nodes.json()["nodes"][0]["status"] == "lost" { Ok(()) } else { Err(nodes.to_string()) }
    });
    eventually("the agent logs how to rejoin", seconds(20), || {
        let output = world.agents[0].log_text();
        if output.contains("is expired or not yet valid") && output.contains("join-token agent --node-id ") {
            Ok(())
        } else {
            Err(output)
        }
    });
    world.rejoin_agent(0);
    world.wait_for_nodes(1);
    cluster.settled("/web", 2);
    assert_eq!(docker::running(&world.id), containers);
}

#[test]
fn agent_discovers_servers_added_later() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut world = World::<1>::start();
    world.agent("node-1", "node-1", "");
    world.wait_for_nodes(1);
    let (mut process, second) = world.add_server("member-2");
    eventually("the second server is a voter", seconds(30), || {
        process.check();
        let members = http::get(second.http, "/v3/members").map_err(|it| it.to_string())?.json();
        let votes = |it: &&Value| it["state"]["role"] == "voter";
        let n = members["members"].as_array().into_iter().flatten().filter(votes).count();
        if n == 2 { Ok(()) } else { Err(members.to_string()) }
    });
    // Retry, because a new voter may not count towards the quorum yet.
    eventually("the first server is removed", seconds(20), || {
        let response = second.send("DELETE", "/v3/members/1", &Value::Null);
        if response.status == 204 { Ok(()) } else { Err(response) }
    });
    world.servers[0].process.wait_for_exit(seconds(30));
    eventually("the agent switches to the second server", seconds(30), || {
        let output = world.agents[0].log_text();
        let kept = std::fs::read_to_string(world.scratch.path("node-1").join("identity/members")).unwrap_or_default();
        if kept.contains("\"2\"") && !kept.contains("\"1\"") { Ok(()) } else { Err(format!("{kept}: {output}")) }
    });
    // The agent's config file lists only the first server.
    world.restart_agent(0);
    eventually("the second server accepts an app", seconds(30), || {
        let response = http::send(second.http, "POST", "/v2/apps", web("/web", 1).to_string().as_bytes());
        let response = response.map_err(|it| it.to_string())?;
        if matches!(response.status, 201 | 409) { Ok(()) } else { Err(response.to_string()) }
    });
    second.settled("/web", 1);
}

fn assert_followers_forward(world: &World<3>, leader: usize) {
    let leader_url = format!("http://{}", world.servers[leader].cluster.http);
    for n in (0..3).filter(|it| *it != leader) {
        let follower = world.servers[n].cluster;
        let passed_on = follower.send("GET", "/v2/apps", &Value::Null);
        assert_eq!((passed_on.status, passed_on.header("x-marathon-leader")), (200, Some(&*leader_url)), "{passed_on}");
        assert!(passed_on.header("x-marathon-via").is_some(), "{:?}", passed_on.headers);
        let id = format!("/events/via-{n}");
        world.servers[leader].cluster.post("/v2/apps", &web(&id, 0));
        let reported = follower.send("GET", &format!("/v3/events?app={id}&type=app-created"), &Value::Null);
        assert!(reported.header("x-marathon-via").is_none() && reported.text().contains(&id), "{}", reported.text());
        world.servers[leader].cluster.wait_for_deployments();
        world.servers[leader].cluster.remove(&id);
        let redirected = http::get(follower.http, "/v2/events").expect("a response");
        assert_eq!(redirected.status, 302);
        assert_eq!(redirected.header("location"), Some(&*format!("{leader_url}/v2/events")));
    }
}

fn hosts_of(cluster: &Cluster, tasks: &[Task]) -> BTreeSet<String> {
    tasks.iter().map(|it| node_of(cluster, it)).collect()
}

/// Returns the name of a task's node.
fn node_of(cluster: &Cluster, task: &Task) -> String {
    let nodes = cluster.get("/v3/nodes");
    let names: Vec<&str> = nodes["nodes"].as_array().expect("a list").iter().map(|it| text(&it["name"])).collect();
    let has = |name: &&&str| {
        let node = cluster.get(&format!("/v3/nodes/{name}"));
        node["tasks"].as_array().into_iter().flatten().any(|it| it["id"] == *task.id)
    };
    names.iter().find(has).map_or_else(String::new, |it| (*it).to_owned())
}
