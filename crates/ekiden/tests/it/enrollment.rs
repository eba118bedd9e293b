//! Servers and agents that start without `init` and `join`, and the `--config` flag of those commands.

use super::bootstrap::{Daemon, eventually, http_get, run_ekiden};
use super::free_address;
use std::fmt::Write as _;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;

/// The configuration files and data directories of a cluster on loopback.
struct Cluster {
    dir: tempfile::TempDir,
    /// The API and RPC address of each server.
    servers: Vec<(SocketAddr, SocketAddr)>,
}

impl Cluster {
    /// Writes the files of `size` servers, each with `settings`. Several servers get a static list.
    fn new(size: usize, settings: &str) -> Self {
        let cluster = Self {
            dir: tempfile::tempdir().unwrap(),
            servers: (0..size).map(|_| (free_address(), free_address())).collect(),
        };
        let mut list = String::new();
        for (id, (api, rpc)) in (1..).zip(&cluster.servers).filter(|_| size > 1) {
            write!(list, "[[members]]\nid = {id}\nlink = '{rpc}'\nhttp = '{api}'\n").unwrap();
        }
        for (id, (api, rpc)) in (1..).zip(&cluster.servers) {
            let data_dir = cluster.path(&format!("server-{id}"));
            let own = format!("data_dir = '{data_dir}'\nid = {id}\nlisten = '{api}'\nlink_listen = '{rpc}'\n");
            fs::write(cluster.config(id), format!("{own}{settings}\n{list}")).unwrap();
        }
        cluster
    }

    fn path(&self, name: &str) -> String {
        self.dir.path().join(name).to_str().unwrap().to_owned()
    }

    fn config(&self, id: usize) -> String {
        self.path(&format!("server-{id}.toml"))
    }

    fn log(&self, name: &str) -> PathBuf {
        self.dir.path().join(format!("{name}.log"))
    }

    fn server(&self, id: usize) -> Daemon {
        Daemon::start(&["server", "--config", &self.config(id)], &self.log(&format!("server-{id}")))
    }

    /// Writes the file of an agent that has no Docker daemon.
    fn agent_config(&self, name: &str) -> String {
        let (file, data_dir) = (self.path(&format!("{name}.toml")), self.path(name));
        let servers: Vec<String> = self.servers.iter().map(|it| it.1.to_string()).collect();
        let docker = self.path("no-docker.sock");
        let text = format!("name = '{name}'\ndata_dir = '{data_dir}'\nservers = {servers:?}\ndocker.host = '{docker}'");
        fs::write(&file, text).unwrap();
        file
    }

    fn agent(&self, name: &str) -> Daemon {
        Daemon::start(&["agent", "--config", &self.agent_config(name)], &self.log(name))
    }

    fn wait_for(&self, id: usize, path: &str, text: &str) {
        eventually(&format!("{path} of server {id} has {text}"), || {
            let response = http_get(self.servers[id - 1].0, path)?;
            if response.contains(text) { Ok(()) } else { Err(response) }
        });
    }

    fn wait_for_log(&self, name: &str, text: &str) {
        eventually(&format!("{name} logs {text}"), || {
            let log = fs::read_to_string(self.log(name)).unwrap_or_default();
            if log.contains(text) { Ok(()) } else { Err(log) }
        });
    }

    fn wait_for_leader(&self, id: usize) {
        self.wait_for(id, "/v2/info", "\"elected\":true");
    }

    fn create_token(&self) {
        run_ekiden(&["token", "create", "admin", "--role", "admin", "--url", &format!("http://{}", self.servers[0].0)])
            .unwrap();
    }

    fn ca(&self, id: usize) -> String {
        run_ekiden(&["server", "ca", "--config", &self.config(id)]).unwrap()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for id in 1..=self.servers.len() {
                let log = fs::read_to_string(self.log(&format!("server-{id}"))).unwrap_or_default();
                eprintln!("--- log of server {id}:\n{log}");
            }
        }
    }
}

#[test]
fn single_server_enrolls_loopback_agents_until_it_has_a_token() {
    let cluster = Cluster::new(1, "");
    let _early = cluster.agent("early");
    cluster.wait_for_log("early", "waiting for a server to enroll this agent");
    let server = cluster.server(1);
    cluster.wait_for(1, "/v3/nodes", "\"early\"");
    let ca = cluster.ca(1);
    cluster.create_token();

    // The rule applies immediately after a restart, before the log is replayed.
    drop(server);
    let _server = cluster.server(1);
    let late = cluster.agent_config("late");
    let (code, error) = run_ekiden(&["agent", "--config", &late]).unwrap_err();
    assert!(code == 78 && error.contains("the cluster has API tokens"), "{code}: {error}");
    assert!(error.contains("ekiden server join-token agent\n"), "{error}");
    assert_eq!(cluster.ca(1), ca);

    let join = run_ekiden(&["server", "invite", "agent", "--config", &cluster.config(1)]).unwrap();
    run_ekiden(&join.split_whitespace().skip(1).chain(["--config", &late]).collect::<Vec<_>>()).unwrap();
    let _late = cluster.agent("late");
    cluster.wait_for_log("late", "agent starting");
}

#[test]
fn insecure_network_warns_and_enrolls_agents_despite_tokens() {
    let cluster = Cluster::new(1, "insecure_network = true");
    let _server = cluster.server(1);
    cluster.wait_for_leader(1);
    cluster.wait_for_log("server-1", "insecure_network is set");
    cluster.create_token();
    let _agent = cluster.agent("node");
    cluster.wait_for_log("node", "enrolled without a join token");
}

#[test]
fn listed_servers_that_start_together_share_one_ca() {
    let cluster = Cluster::new(3, "");
    let _running = [cluster.agent("node"), cluster.server(3), cluster.server(2), cluster.server(1)];
    for id in 1..=3 {
        cluster.wait_for(id, "/v3/nodes", "\"node\"");
        assert_eq!(cluster.ca(id), cluster.ca(1));
    }
}

#[test]
fn a_majority_of_listed_servers_starts_without_the_first() {
    let cluster = Cluster::new(3, "insecure_network = true");
    let _third = cluster.server(3);
    cluster.wait_for(3, "/ping", "pong");
    cluster.wait_for(3, "/v2/apps", "waiting for a majority");
    let _second = cluster.server(2);
    cluster.wait_for_leader(3);
    let _first = cluster.server(1);
    cluster.wait_for_leader(1);
    assert_eq!([cluster.ca(1), cluster.ca(2)], [cluster.ca(3), cluster.ca(3)]);
}

#[test]
fn listed_servers_on_an_untrusted_network_need_a_join_token() {
    let cluster = Cluster::new(3, "");
    // The address is rejected before anything binds to it.
    let (code, error) =
        run_ekiden(&["server", "--config", &cluster.config(2), "--link-listen", "192.0.2.1:4800"]).unwrap_err();
    assert!(code == 78 && error.contains("join-token server --id 2") && error.contains("insecure_network"), "{error}");
    assert!(!fs::exists(cluster.path("server-2")).unwrap());
}

#[test]
fn one_of_several_servers_does_not_bootstrap_alone() {
    let cluster = Cluster::new(1, "");
    fs::create_dir(cluster.path("server-1")).unwrap();
    fs::write(cluster.path("server-1/OWNER"), "member 1 of cluster ekiden\ndisk 07\nfounders \n").unwrap();
    let (code, error) = run_ekiden(&["server", "--config", &cluster.config(1)]).unwrap_err();
    assert!(code == 78 && error.contains("belongs to a cluster with other servers"), "{code}: {error}");
    assert!(!fs::exists(cluster.path("server-1/identity")).unwrap());
}

#[test]
fn local_commands_read_the_configuration_file_and_flags_override_it() {
    let cluster = Cluster::new(3, "cluster = 'shop'");
    let config = cluster.config(2);
    run_ekiden(&["server", "init", "--config", &config]).unwrap();
    for command in [&["init"][..], &["join", "127.0.0.1:1", "--token", "x"], &["restore", "none"]] {
        let (_, error) = run_ekiden(&[&["server"], command, &["--config", &config]].concat()).unwrap_err();
        assert!(error.contains("server-2 already belongs to member 2 of cluster `shop`"), "{command:?}: {error}");
    }
    for command in [&["ca"][..], &["rekey"], &["invite", "member"]] {
        run_ekiden(&[&["server"], command, &["--config", &config]].concat()).unwrap();
    }

    let other = cluster.path("other");
    run_ekiden(&["server", "init", "--config", &config, "--data-dir", &other, "--id", "3"]).unwrap();
    let (_, error) = run_ekiden(&["server", "init", "--data-dir", &other]).unwrap_err();
    assert!(error.contains("belongs to member 3 of cluster `shop`"), "{error}");

    let (code, error) = run_ekiden(&["server", "init", "--config", &cluster.path("missing.toml")]).unwrap_err();
    assert!(code == 78 && error.contains("cannot read"), "{code}: {error}");
}
