//! Autoscaling with real containers, on the gateway's traffic and on CPU use.

use crate::harness::ekiden::{run_cli, run_cli_in};
use crate::harness::process::{Process, Scratch, free_ports};
use crate::harness::wait::print_measurement;
use crate::harness::{Cluster, Dev, Tool, eventually, have, http, seconds};
use serde_json::Value;
use std::net::SocketAddr;

/// Requests in progress follow the number of connections, however slow the machine is.
const APP_FILE: &str = "project: shop
defaults:
  image: ekiden-demo:1
  cpus: 0.05
  mem: 32MiB
  ports: { http: 8080 }
  health: { http: /health, interval: 1s, timeout: 20s, max_failures: 30 }
  update: { minHealthyTime: 0s }
apps:
  web:
    ingress: { host: web.localhost, tls: off }
    autoscale: { max: 4, concurrency: 2, interval: 2s, scaleDownAfter: 4s }
  worker:
    autoscale: { max: 2, cpu: 50%, interval: 2s }
";

/// Starts `wrk` with POST requests, which the gateway may not repeat.
fn start_wrk(scratch: &Scratch, gateway: SocketAddr, connections: u32) -> Process {
    let script = scratch.write("post.lua", "wrk.method, wrk.body = 'POST', ''").display().to_string();
    let (connections, url) = (format!("-c{connections}"), format!("http://{gateway}/slow?ms=200"));
    let args = ["-t1", &connections, "-d1h", "--timeout", "60s", "-H", "Host: web.localhost", "-s", &script, &url];
    Process::start("wrk", &Tool::Wrk.path(), &args, &scratch.path(&format!("wrk{connections}.log")))
}

fn stop_without_failures(mut wrk: Process) {
    wrk.signal("INT");
    wrk.wait_for_exit(seconds(60));
    let output = wrk.log_text();
    let total = output.lines().find_map(|it| it.split_once(" requests in")?.0.trim().parse::<u64>().ok());
    assert!(total > Some(0) && !output.contains("Non-2xx") && !output.contains("Socket errors"), "{output}");
    print_measurement("requests while autoscaling", format!("0 of {} failed", total.unwrap_or_default()));
}

fn history(cluster: Cluster) -> (Value, usize) {
    let deployments = cluster.get("/v3/deployments")["deployments"].as_array().expect("a list").len();
    (cluster.get("/v2/apps/shop/web/versions"), deployments)
}

#[test]
fn load_takes_an_app_from_one_to_four_instances_and_back_without_a_failed_request() {
    if !have(&[Tool::Docker, Tool::Wrk]) {
        return;
    }
    let [gateway, tls] = free_ports().map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
    let dev = Dev::start(&["--gateway-listen", &gateway.to_string(), "--gateway-tls-listen", &tls.to_string()]);
    let (cluster, scratch) = (dev.cluster(), Scratch::new());
    scratch.write("ekiden.yaml", APP_FILE);
    let deploy = || {
        let output = run_cli_in(&cluster, &scratch.path(""), &["deploy", "--wait"]);
        assert_eq!(output.code, 0, "{}{}", output.out, output.err);
    };
    deploy();
    let (before, worker) = (history(cluster), cluster.settled("/shop/worker", 1).remove(0));
    eventually("the gateway serves the app", seconds(60), || {
        let request = b"GET / HTTP/1.1\r\nhost: web.localhost\r\nconnection: close\r\n\r\n";
        let response = http::exchange(gateway, request).map_err(|it| it.to_string())?;
        if response.status == 200 { Ok(()) } else { Err(response.to_string()) }
    });

    let (light, heavy) = (start_wrk(&scratch, gateway, 1), start_wrk(&scratch, gateway, 24));
    cluster.settled_within("/shop/web", 4, seconds(180));
    assert_eq!(history(cluster), before);
    deploy();
    assert_eq!(cluster.app("/shop/web")["instances"], 4, "a deploy keeps the count");
    stop_without_failures(heavy);
    cluster.settled_within("/shop/web", 1, seconds(180));
    stop_without_failures(light);
    assert_eq!(history(cluster).0, before.0);
    let explained = run_cli(&cluster, &["explain", "/shop/web"]).out;
    for expect in ["between 1 and 4 instances, every 2s", "to 1 instance", "target 2 per instance"] {
        assert!(explained.contains(expect), "{explained}");
    }

    let mut is_burning = false;
    eventually("CPU use adds an instance", seconds(180), || {
        is_burning = is_burning || http::get(worker.address(), "/burn?seconds=180").is_ok();
        let explained = cluster.get("/v3/apps/shop/worker/explain");
        if explained["autoscaling"]["instances"] == 2 { Ok(()) } else { Err(explained) }
    });
}
