//! Locks, pins and waiting for locks through the CLI, including across a failover.

use crate::harness::app::with;
use crate::harness::ekiden::{CliOutput, ekiden, run_cli};
use crate::harness::process::Scratch;
use crate::harness::world::World;
use crate::harness::{Cluster, Dev, Tool, eventually, have, seconds, web};
use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

#[test]
fn lock_survives_failover_and_expires() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut world = World::<3>::start();
    world.agent("node-1", "node-1", "");
    world.wait_for_nodes(1);
    let leader = world.leader();
    let follower = world.servers[(leader + 1) % 3].cluster;
    follower.deploy(&web("/staging/web", 1));

    assert_exit(&follower, 0, &["lock", "/staging", "--reason", "load test", "--ttl", "1h", "--as", "anna"]);
    let update = write(&world.scratch, &with(web("/staging/web", 1), json!({ "env": { "GREETING": "ben" } })));
    let tried = |cluster: &Cluster| {
        let refused = assert_exit(cluster, 6, &["deploy", &update, "--as", "ben"]);
        for part in ["'/staging/web' is locked by anna since 20", "as part of '/staging', until 20", ": load test"] {
            assert!(refused.err.contains(part), "{part}: {refused:?}");
        }
    };
    tried(&follower);

    world.servers[leader].process.kill_hard();
    world.time_to_write(leader, "/first");
    tried(&follower);
    assert_exit(&follower, 0, &["app", "scale", "/staging/web", "2", "--as", "anna", "--wait"]);

    assert_exit(&follower, 0, &["lock", "/staging", "--ttl", "1s", "--as", "anna"]);
    eventually("the lock expires", seconds(30), || {
        let output = run_cli(&follower, &["deploy", &update, "--as", "ben"]);
        if output.code == 0 { Ok(()) } else { Err(output.err) }
    });
    assert_eq!(follower.get("/v3/locks"), json!({ "locks": [] }));
    world.restart_server(leader);
}

#[test]
fn rollback_pin_blocks_next_deploy() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let version = |greeting: &str| with(web("/pay/web", 1), json!({ "env": { "GREETING": greeting } }));
    cluster.deploy(&version("good"));
    let good = cluster.app("/pay/web")["version"].as_str().expect("a version").to_owned();
    let bad = write(&dev.scratch, &version("bad"));
    assert_exit(&cluster, 0, &["deploy", &bad, "--as", "ci", "--wait"]);

    let back = assert_exit(&cluster, 0, &["rollback", "/pay/web", "--reason", "returns 500", "--as", "anna", "--wait"]);
    assert!(back.err.contains(&format!("pinned to version {good} by anna")), "{back:?}");
    assert_eq!(cluster.app("/pay/web")["env"]["GREETING"], "good");
    cluster.settled("/pay/web", 1);

    let refused = assert_exit(&cluster, 6, &["deploy", &bad, "--as", "ci"]);
    let named = format!("'/pay/web' is pinned to version {good} by anna");
    assert!(refused.err.contains(&named) && refused.err.contains("returns 500"), "{refused:?}");
    assert_exit(&cluster, 0, &["app", "scale", "/pay/web", "2", "--as", "ci", "--wait"]);
    let listed = assert_exit(&cluster, 0, &["locks"]);
    assert!(listed.out.contains("/pay/web") && listed.out.contains(&good), "{listed:?}");
    assert_exit(&cluster, 0, &["unpin", "/pay/web", "--as", "ci"]);
    assert_exit(&cluster, 0, &["deploy", &bad, "--as", "ci", "--wait"]);
    assert_eq!(cluster.app("/pay/web")["env"]["GREETING"], "bad");
}

#[test]
fn change_waits_for_running_deployment() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    cluster.deploy(&web("/web", 1));
    // The lock ends as soon as the new instance is healthy, so keep it from starting until the change waits.
    let nodes = cluster.get("/v3/nodes");
    let node = nodes["nodes"][0]["name"].as_str().expect("a node");
    assert_exit(&cluster, 0, &["node", "cordon", node]);
    cluster.put("/web", &json!({ "env": { "N": "1" } }));
    assert_exit(&cluster, 6, &["app", "scale", "/web", "2"]);
    let mut waiting = Command::new(ekiden())
        .args(["app", "scale", "/web", "2", "--wait-for-lock", "60s", "--wait"])
        .env("EKIDEN_URL", format!("http://{}", cluster.http))
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("start ekiden");
    let mut lines = BufReader::new(waiting.stderr.take().expect("a pipe")).lines().map_while(Result::ok);
    let has_waited =
        lines.any(|line| line.contains("waiting: locked by a running deployment; position 1 in the queue"));
    assert_exit(&cluster, 0, &["node", "uncordon", node]);
    let rest: Vec<String> = lines.collect();
    assert!(waiting.wait().expect("wait for ekiden").success() && has_waited, "{rest:?}");
    assert_eq!((cluster.tasks("/web").len(), &cluster.app("/web")["env"]["N"]), (2, &json!("1")));
}

fn write(scratch: &Scratch, app: &Value) -> String {
    scratch.write("app.json", app.to_string()).display().to_string()
}

#[track_caller]
fn assert_exit(cluster: &Cluster, code: i32, args: &[&str]) -> CliOutput {
    let output = run_cli(cluster, args);
    assert_eq!(output.code, code, "ekiden {}\n{}{}", args.join(" "), output.out, output.err);
    output
}
