//! Previews: each app reaches the right peers, and removal leaves nothing behind.

use crate::harness::app::with;
use crate::harness::ekiden::run_cli;
use crate::harness::process::free_ports;
use crate::harness::{Cluster, Consul, Dev, Tool, docker, eventually, have, http, seconds, web};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::SocketAddr;

/// A base app with a fixed host port.
fn base_app(id: &str, port: u16, env: &Value) -> Value {
    let mut app = with(web(id, 1), json!({ "env": env }));
    app["container"]["portMappings"][0]["hostPort"] = json!(port);
    app
}

/// Resolves the address in an app's environment variable through Consul, and returns the response from there.
fn call_through_variable(cluster: &Cluster, consul: &Consul, app: &str, variable: &str) -> String {
    let env = http::get(cluster.settled(app, 1)[0].address(), "/env").expect("the instance responds").json();
    let reported = env[variable].as_str().unwrap_or_default().to_owned();
    let (host, port) =
        reported.rsplit_once(':').unwrap_or_else(|| panic!("{app} has the unexpected address '{reported}'"));
    let service =
        host.strip_suffix(".service.consul").unwrap_or_else(|| panic!("{app} has the unexpected address '{reported}'"));
    let found = eventually("Consul lists the service", seconds(10), || match consul.srv(service).pop_first() {
        Some((host, found)) if found.to_string() == port => Ok((host, found)),
        other => Err(format!("{reported}: {other:?}")),
    });
    let address = SocketAddr::new(found.0.parse().expect("an address"), found.1);
    http::get(address, "/").expect("the service responds").text()
}

#[test]
fn previews_route_to_own_or_base_apps_and_clean_up() {
    if !have(&[Tool::Docker, Tool::Consul, Tool::Dig]) {
        return;
    }
    let consul = Consul::start();
    let dev = Dev::start(&["--consul", &consul.url(), "--consul-references"]);
    let cluster = dev.cluster();
    let [api, worker] = free_ports();
    cluster.deploy(&base_app("/staging/pay/worker", worker, &json!({})));
    cluster.deploy(&base_app("/staging/pay/api", api, &json!({ "WORKER": "${service.worker}" })));
    // The apps call each other. The fixed port is free only after the old instance stops.
    let strategy = json!({ "minimumHealthCapacity": 0, "maximumOverCapacity": 0 });
    let calls = json!({ "env": { "API": "${service.pay/api}" }, "upgradeStrategy": strategy });
    cluster.put("/staging/pay/worker", &calls);
    cluster.settled("/staging/pay/worker", 1);
    let look = || {
        let containers: BTreeSet<String> = docker::containers(dev.id()).into_iter().collect();
        (containers, consul.entries(), cluster.get("/v2/groups"))
    };
    let is_of = |response: &str, app: &str| response.contains(&app[1..].replace('/', "_"));
    let check = |app: &str, variable: &str, expect: &str| {
        let response = call_through_variable(&cluster, &consul, app, variable);
        assert!(is_of(&response, expect), "{app} does not reach {expect}: {response}");
    };
    check("/staging/pay/api", "WORKER", "/staging/pay/worker");
    let before = look();

    let does = |args: &[&str]| {
        let done = run_cli(&cluster, args);
        assert_eq!(done.code, 0, "{args:?}: {done:?}");
        done.out
    };
    let up = |pr: &str, set: &str| does(&["preview", "up", "--pr", pr, "--base", "/staging", "--set", set, "--wait"]);
    let output = up("1", "pay/api=ekiden-demo:2");
    assert!(output.contains("api-pay-pr-1-previews.service.consul"), "{output}");
    up("2", "pay/worker=ekiden-demo:2");
    check("/previews/pr-1/pay/api", "WORKER", "/staging/pay/worker");
    check("/previews/pr-2/pay/worker", "API", "/staging/pay/api");
    check("/staging/pay/api", "WORKER", "/staging/pay/worker");
    // Adding an app to the preview redirects its callers.
    does(&["preview", "swap", "1", "pay/worker=ekiden-demo:2", "--wait"]);
    check("/previews/pr-1/pay/api", "WORKER", "/previews/pr-1/pay/worker");
    check("/previews/pr-1/pay/worker", "API", "/previews/pr-1/pay/api");

    does(&["preview", "down", "1", "--wait"]);
    does(&["preview", "down", "2", "--wait"]);
    eventually("the previews are cleaned up", seconds(20), || {
        let now = look();
        if now == before { Ok(()) } else { Err(format!("{now:?}, expected {before:?}")) }
    });
    assert_eq!(cluster.get("/v3/environments"), json!({ "environments": [] }));
    assert!(does(&["preview", "down", "1"]).is_empty(), "the preview is already gone");
}
