//! Consolidation frees a node while its instances serve requests.

use super::hosts::{Hosts, host_of};
use super::load::{Generator, without_failures};
use crate::harness::cluster::{list, text};
use crate::harness::{eventually, seconds};
use crate::lab::{address, lab_command};
use serde_json::json;

const WEB: &str = "/lab/web";
const HTTP: &str = "http://plain.lab.test";

/// The host to free.
const SPARE: u64 = 3;

/// Waits until the plan keeps the spare host for this reason.
fn wait_for_blocker(hosts: &Hosts, blocker: &str) {
    eventually(&format!("the spare host is kept as {blocker}"), seconds(60), || {
        let plan = hosts.api().get("/v3/consolidation");
        if plan["kept"][SPARE as usize - 1]["blocker"] == blocker { Ok(()) } else { Err(plan) }
    });
}

/// Removes the spare host's server and makes its gateway internal, as an operator would before freeing it.
fn make_spare_host_a_worker(hosts: &Hosts) {
    wait_for_blocker(hosts, "server");
    let servers = hosts.api().get("/v3/members");
    let is_spare = |it: &&serde_json::Value| text(&it["address"]) == address(SPARE, 8080).to_string();
    let server = list(&servers["members"]).find(is_spare).expect("a server on the spare host");
    lab_command(&format!("in {SPARE} rm {}/server.ready", hosts.lab.disk(SPARE)));
    hosts.cli(&format!("server remove {}", server["id"]));

    wait_for_blocker(hosts, "edge");
    let config = format!("data_dir = \"{}/gateway\"\n", hosts.lab.disk(SPARE));
    std::fs::write(format!("{}/gateway.toml", hosts.lab.host_dir(SPARE)), config).expect("write gateway config");
    hosts.kill(SPARE, "gateway");
    hosts.start_gateway(SPARE);
    eventually("the spare host can be freed", seconds(60), || {
        let plan = hosts.api().get("/v3/consolidation");
        if plan["freed"][0]["node"] == format!("machine-{SPARE}") { Ok(()) } else { Err(plan) }
    });
}

#[test]
#[ignore = "needs lab hosts: make gateway"]
fn frees_a_node_without_a_failed_request() {
    let hosts = Hosts::form();
    let image = hosts.load_echo_image();
    make_spare_host_a_worker(&hosts);
    hosts.deploy(&format!(
        "project: lab
apps:
  web:
    image: {image}
    run: [python, /echo.py, http]
    instances: 3
    cpus: 0.05
    mem: 128MiB
    ports: {{ http: {{ port: 8080, host: 0, appProtocol: http }} }}
    health: {{ http: /, interval: 1s, timeout: 10s, grace: 120s, max_failures: 30 }}
    ingress: [{{ host: plain.lab.test, tls: off }}]
"
    ));
    let is_on_spare = || hosts.api().settled(WEB, 3).iter().any(|it| host_of(it) == SPARE);
    assert!(is_on_spare());
    for edge in [1, 2] {
        hosts.wait_for(edge, HTTP);
    }

    without_failures(&hosts, "consolidation", &[Generator::Wrk(1, HTTP), Generator::Wrk(2, HTTP)], || {
        let output = hosts.cli("consolidate --apply");
        assert!(output.contains(&format!("empty and cordoned: machine-{SPARE}")), "{output}");
    });
    assert!(!is_on_spare() && hosts.lab.containers(SPARE).is_empty());
    assert_eq!(hosts.api().get("/v2/queue")["queue"], json!([]));
    assert_eq!(hosts.api().get(&format!("/v3/nodes/machine-{SPARE}"))["status"], "cordoned");
    assert!(!hosts.cli("consolidate --apply").contains("draining"), "a second run has nothing to do");
}
