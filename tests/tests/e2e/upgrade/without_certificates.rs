//! The upgrade from a release without certificates: three listed servers, then two agents, with unchanged configuration.
//!
//! `make upgrade FROM=46e03b3` starts the cluster with that release. Otherwise it starts with the current binary, and each
//! process has its certificate removed before its restart.

use super::release_without_certificates;
use crate::harness::cluster::{Cluster, Task, list};
use crate::harness::ekiden::{ekiden, ready};
use crate::harness::process::{Process, Scratch, free_ports, port_range};
use crate::harness::wait::{eventually, seconds};
use crate::harness::{Tool, docker, have, http, web};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;

const SERVERS: [&str; 3] = ["server-1", "server-2", "server-3"];
const AGENTS: [&str; 2] = ["agent-1", "agent-2"];

/// The processes of the cluster. Dropping it removes the cluster's containers.
struct Hosts {
    processes: Vec<(&'static str, Process)>,
    cluster_id: String,
    scratch: Scratch,
}

impl Hosts {
    fn start(&mut self, name: &'static str, binary: &Path) {
        let role = if SERVERS.contains(&name) { "server" } else { "agent" };
        let config = self.scratch.path(&format!("{name}.toml")).display().to_string();
        let log = self.scratch.path(&format!("{name}.log"));
        self.processes.push((name, Process::start(name, binary, &[role, "--config", &config], &log)));
    }

    fn upgrade(&mut self, name: &'static str) {
        let position = self.processes.iter().position(|it| it.0 == name).expect("it is running");
        assert!(self.processes.remove(position).1.terminate(seconds(20)).success(), "{name}");
        if release_without_certificates().is_none() {
            std::fs::remove_dir_all(self.scratch.path(name).join("identity")).expect("it had a certificate");
        }
        self.start(name, &ekiden());
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        self.processes.clear();
        if !self.cluster_id.is_empty() {
            let _ = std::panic::catch_unwind(|| docker::remove_all(&self.cluster_id));
        }
    }
}

/// Writes configuration files with only the keys of the old release, and returns the servers' APIs.
fn configure(scratch: &Scratch) -> [Cluster; 3] {
    let (apis, links): ([u16; 3], [u16; 3]) = (free_ports(), free_ports());
    let apis = apis.map(|it| SocketAddr::from(([127, 0, 0, 1], it)));
    let links = links.map(|it| format!("127.0.0.1:{it}"));
    let mut members = String::new();
    for (id, (api, link)) in (1..).zip(apis.iter().zip(&links)) {
        write!(members, "[[members]]\nid = {id}\nlink = '{link}'\nhttp = '{api}'\n")
            .expect("writing to a String cannot fail");
    }
    let write = |name: &str, settings: String| {
        scratch.write(&format!("{name}.toml"), format!("data_dir = '{}'\n{settings}", scratch.path(name).display()));
    };
    for (n, name) in SERVERS.into_iter().enumerate() {
        let own = format!("id = {}\nlisten = '{}'\nlink_listen = '{}'", n + 1, apis[n], links[n]);
        write(name, format!("{own}\ninsecure_network = true\nnode_loss_after = '10s'\n{members}"));
    }
    for name in AGENTS {
        let (first, last) = port_range();
        let ports = format!("ports = {{ first = {first}, last = {last} }}");
        let disk = if release_without_certificates().is_some() { "" } else { "docker.disk_max_percent = 100" };
        write(name, format!("name = '{name}'\naddress = '127.0.0.1'\nservers = {links:?}\n{ports}\n{disk}\n"));
    }
    apis.map(|http| Cluster { http })
}

fn wait_for_both_nodes(cluster: Cluster) {
    eventually("both nodes are ready", seconds(60), || {
        let nodes = http::get(cluster.http, "/v3/nodes").map_err(|it| it.to_string())?.json();
        let ready = list(&nodes["nodes"]).filter(|it| it["status"] == "ready").count();
        if ready == AGENTS.len() { Ok(()) } else { Err(nodes.to_string()) }
    });
}

#[test]
fn servers_and_agents_enroll_while_containers_keep_running() {
    if !have(&[Tool::Docker]) {
        return;
    }
    docker::images();
    let mut hosts = Hosts { processes: Vec::new(), cluster_id: String::new(), scratch: Scratch::new() };
    let servers = configure(&hosts.scratch);
    let before = release_without_certificates().unwrap_or_else(ekiden);
    for name in SERVERS.into_iter().chain(AGENTS) {
        hosts.start(name, &before);
    }
    hosts.cluster_id = ready(&servers[0], || hosts.processes.iter_mut().for_each(|it| it.1.check()));
    wait_for_both_nodes(servers[0]);
    let tasks = servers[0].deploy(&web("/web", 2));
    let containers = docker::running(&hosts.cluster_id);

    // In reverse, so that the server with the lowest ID is not the one that creates the CA.
    for (name, server) in SERVERS.into_iter().zip(servers).rev() {
        hosts.upgrade(name);
        eventually("the server is up", seconds(30), || http::get(server.http, "/ping"));
        if release_without_certificates().is_none() {
            wait_for_both_nodes(server);
        }
    }
    servers.into_iter().for_each(wait_for_both_nodes);
    for name in AGENTS {
        hosts.upgrade(name);
    }

    // One instance on each node shows that both agents accept assignments.
    let mut later = web("/later", 2);
    later["constraints"] = serde_json::json!([["hostname", "UNIQUE"]]);
    servers[2].deploy(&later);
    assert_eq!(servers[1].settled("/web", 2), tasks);
    for address in tasks.iter().map(Task::address) {
        http::get(address, "/").expect("the instance responds");
    }
    let after = docker::running(&hosts.cluster_id);
    assert!(containers.iter().all(|(id, since)| after.get(id) == Some(since)), "{containers:?} {after:?}");
}
