//! Resource usage as reported by the CLI, the API and the agents' Prometheus metrics.

use crate::harness::cluster::Cluster;
use crate::harness::ekiden::run_cli;
use crate::harness::process::free_ports;
use crate::harness::world::World;
use crate::harness::{Tool, eventually, have, http, seconds, web};
use serde_json::{Value, json};
use std::net::SocketAddr;

const APP: &str = "/watch/web";

/// Returns the metric lines that start with `begin`.
fn metrics(address: SocketAddr, begin: &str) -> Vec<String> {
    let request = http::request("GET", "/metrics", &[("accept", "text/plain")], b"");
    let text = http::exchange(address, &request).map(|it| it.text()).unwrap_or_default();
    text.lines().filter(|it| it.starts_with(begin)).map(str::to_owned).collect()
}

fn sum(lines: &[String]) -> f64 {
    lines.iter().filter_map(|it| it.rsplit(' ').next()?.parse::<f64>().ok()).sum()
}

#[test]
fn servers_and_agents_report_resource_usage() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut world = World::<3>::start();
    let ports: [u16; 2] = free_ports();
    for (name, port) in ["first", "second"].iter().zip(ports) {
        world.agent(name, &format!("node-{name}"), &format!("listen = \"127.0.0.1:{port}\""));
    }
    world.wait_for_nodes(2);
    let leader = world.leader();
    let (leading, other): (Cluster, Cluster) = (world.servers[leader].cluster, world.servers[(leader + 1) % 3].cluster);
    let mut app = web(APP, 2);
    app["constraints"] = json!([["hostname", "UNIQUE"]]);
    app["mem"] = 64.into();
    let tasks = leading.deploy(&app);
    http::get(tasks[0].address(), "/memory?mib=24").expect("the instance allocates memory");
    http::get(tasks[0].address(), "/burn?seconds=40").expect("the instance uses CPU");

    // Query through a follower.
    let busy = eventually("the usage is measured", seconds(40), || {
        let reported = other.get(&format!("/v3/stats?app={APP}&since=1m"));
        let of_it = |it: &&Value| it["instance"] == tasks[0].id.as_str();
        let Some(busy) = reported["instances"].as_array().into_iter().flatten().find(of_it).cloned() else {
            return Err(reported);
        };
        let last = busy["values"].as_array().and_then(|it| it.last()).cloned().unwrap_or_default();
        let is_it = last["cpus"].as_f64() > Some(0.2) && last["memoryBytes"].as_u64() > Some(24 << 20);
        if is_it { Ok(busy) } else { Err(reported) }
    });
    assert_eq!((&busy["memoryLimitBytes"], &busy["slot"]), (&json!(64 << 20), &json!(0)));
    let last = busy["values"].as_array().and_then(|it| it.last()).expect("values");
    assert!(last["receivedBytesPerSecond"].is_u64() && last["memoryBytes"].as_u64() < Some(64 << 20), "{last}");
    let node = busy["node"].as_str().expect("a node");
    let of_node = other.get(&format!("/v3/stats?node={node}"));
    assert_eq!(of_node["instances"].as_array().map(Vec::len), Some(1), "{of_node}");

    let top = run_cli(&other, &["top", "/watch"]);
    let short = tasks[0].id.rsplit('-').next().expect("an id");
    let first = top.out.lines().nth(1).unwrap_or_default();
    assert!(
        top.code == 0 && first.contains(short) && first.contains("/64M"),
        "the busiest instance is listed first: {top:?}"
    );
    for (args, expect) in [(&["top"][..], APP), (&["top", "--nodes"], "node-second")] {
        let reported = run_cli(&leading, args);
        assert!(reported.code == 0 && reported.out.contains(expect), "{reported:?}");
    }

    let agents = ports.map(|it| SocketAddr::from(([127, 0, 0, 1], it)));
    let lines = eventually("both agents export the metric", seconds(20), || {
        let of_both = agents.iter().flat_map(|it| metrics(*it, "ekiden_instance_cpu_seconds_total"));
        let lines: Vec<String> = of_both.collect();
        if lines.len() == 2 && sum(&lines) > 1.0 { Ok(lines) } else { Err(format!("{lines:?}")) }
    });
    assert!(lines[0].contains(r#"{app="/watch/web",node="node-first",slot="0"}"#), "{lines:?}");

    // An OOM kill is counted, and stays visible after the container is gone.
    http::get(tasks[1].address(), "/memory?mib=200").ok();
    eventually("the instance is OOM-killed", seconds(40), || {
        let lines: Vec<String> = agents.iter().flat_map(|it| metrics(*it, "ekiden_instance_oom_kills_total")).collect();
        let reported = other.get(&format!("/v3/stats?instance={}", tasks[1].id));
        let is_gone =
            reported["instances"][0]["failed"] == true && reported["total"].to_string().contains("\"oomKills\":1");
        if sum(&lines) >= 1.0 && is_gone { Ok(()) } else { Err(format!("{lines:?} {reported}")) }
    });

    // The kill raises the recommended memory at once, and the history survives a restart of the agents.
    for n in 0..2 {
        world.agents[n].terminate(seconds(60));
        world.restart_agent(n);
    }
    let usage = eventually("both agents report their history", seconds(60), || {
        let list = other.get("/v3/recommendations");
        let usage = &list["recommendations"][0]["usage"];
        if list["notices"].is_null() && usage["oomKills"].as_u64() > Some(0) { Ok(usage.clone()) } else { Err(list) }
    });
    assert!(usage["memoryPeakBytes"].as_u64() > Some(24 << 20) && usage["cpusP95"].is_number(), "{usage}");
    let recommended = run_cli(&other, &["recommend", APP]);
    assert!(recommended.code == 0 && recommended.out.contains("\nmem: 96MiB\n"), "{recommended:?}");
}
