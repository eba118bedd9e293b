//! A cluster of separate processes, started from configuration files as in production.

use super::app::web;
use super::cluster::Cluster;
use super::docker;
use super::ekiden::{ekiden, ready};
use super::http;
use super::process::{Process, Scratch, free_ports, port_range, run, stdout_of};
use super::tools::Tool;
use super::wait::{eventually, seconds, timed};
use std::fmt::Write as _;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A server process.
pub(crate) struct ServerProcess {
    pub(crate) process: Process,
    pub(crate) cluster: Cluster,
    config: String,
}

/// A cluster of `N` servers and any number of agents.
pub(crate) struct World<const N: usize> {
    pub(crate) servers: [ServerProcess; N],
    pub(crate) agents: Vec<Process>,
    /// Each agent's name and config file.
    agent_configs: Vec<(String, String)>,
    rpc_ports: [u16; N],
    /// The binary for newly started processes.
    program: PathBuf,
    /// The wall clock for newly started processes.
    clock: Clock,
    pub(crate) id: String,
    pub(crate) scratch: Scratch,
}

impl<const N: usize> World<N> {
    /// Bootstraps the first server and joins the others with join tokens. Does not wait for a leader.
    pub(crate) fn start() -> Self {
        Self::start_on(IpAddr::from([127, 0, 0, 1]))
    }

    /// Like `start`, with the API listening on `host`.
    pub(crate) fn start_on(host: IpAddr) -> Self {
        Self::set_up(host, "")
    }

    /// Starts a cluster from the pre-upgrade binary that `EKIDEN_BEFORE` names.
    pub(crate) fn before_an_upgrade() -> Self {
        let program = std::env::var_os("EKIDEN_BEFORE").map_or_else(ekiden, PathBuf::from);
        Self::of(program, IpAddr::from([127, 0, 0, 1]), "")
    }

    /// Like `start_on`, with extra sections in each server's config file.
    pub(crate) fn set_up(host: IpAddr, sections: &str) -> Self {
        Self::of(ekiden(), host, sections)
    }

    fn of(program: PathBuf, host: IpAddr, sections: &str) -> Self {
        docker::images();
        let (scratch, clock) = (Scratch::new(), Clock::Real);
        let (https, rpc_ports): ([u16; N], [u16; N]) = (free_ports(), free_ports());
        // Use the old key names, because the upgrade test passes these files to a released binary.
        let mut list = String::new();
        for (n, (http, link)) in https.iter().zip(rpc_ports).enumerate() {
            let id = n + 1;
            write!(list, "\n[[members]]\nid = {id}\nlink = \"127.0.0.1:{link}\"\nhttp = \"{host}:{http}\"\n")
                .expect("writing to a String cannot fail");
        }
        let servers = std::array::from_fn(|n| {
            let (id, http, link) = (n + 1, https[n], rpc_ports[n]);
            let data = scratch.path(&format!("member-{id}"));
            let config = format!(
                "data_dir = \"{}\"\nlisten = \"{host}:{http}\"\nlink_listen = \"127.0.0.1:{link}\"\nid = {id}\n\
                 node_loss_after = \"4s\"\n[settings]\nmin_live = \"0s\"\n{list}\n{sections}",
                data.display()
            );
            let config = scratch.write(&format!("member-{id}.toml"), config).display().to_string();
            let cluster = Cluster { http: SocketAddr::from((host, http)) };
            if id == 1 {
                run_local(clock, &["server", "init", "--data-dir", &data.display().to_string()])
                    .expect("bootstrap the cluster");
            } else {
                join_host(clock, &scratch.path("member-1"), rpc_ports[0], &["server", "--id", &id.to_string()], &data);
            }
            ServerProcess {
                process: launch(clock, &program, &scratch, &format!("member-{id}"), "server", &config),
                cluster,
                config,
            }
        });
        Self {
            servers,
            agents: Vec::new(),
            agent_configs: Vec::new(),
            rpc_ports,
            program,
            clock,
            id: String::new(),
            scratch,
        }
    }

    /// Starts an agent on the host's Docker daemon, with its own port range and extra settings.
    pub(crate) fn agent(&mut self, name: &str, node: &str, settings: &str) {
        let servers: Vec<String> = self.rpc_ports.iter().map(|it| format!("\"127.0.0.1:{it}\"")).collect();
        let (first, last) = port_range();
        let dir = self.scratch.path(name);
        if !dir.join("identity").exists() {
            join_host(self.clock, &self.scratch.path("member-1"), self.rpc_ports[0], &["agent"], &dir);
        }
        let (data_dir, servers) = (dir.display().to_string(), servers.join(", "));
        // Ignore how full the test host's disk is. Older binaries do not have this check.
        let docker = if settings.contains("[docker]") || self.program != ekiden() {
            ""
        } else {
            "docker.disk_max_percent = 100\n"
        };
        let config = format!(
            "data_dir = \"{data_dir}\"\nname = \"{node}\"\naddress = \"127.0.0.1\"\nservers = [{servers}]\n\
             ports = {{ first = {first}, last = {last} }}\n{docker}{settings}\n"
        );
        let config = self.scratch.write(&format!("{name}.toml"), config).display().to_string();
        self.agents.push(self.launch(name, "agent", &config));
        self.agent_configs.push((name.to_owned(), config));
    }

    /// Waits until `n` nodes are ready.
    pub(crate) fn wait_for_nodes(&mut self, n: usize) {
        let Self { servers, agents, .. } = self;
        let first = servers[0].cluster;
        self.id = ready(&first, || {
            let servers = servers.iter_mut().map(|it| &mut it.process);
            servers.chain(agents.iter_mut()).for_each(Process::check);
        });
        for it in &self.servers {
            eventually("every server responds", seconds(20), || http::get(it.cluster.http, "/ping"));
        }
        eventually("the nodes are ready", seconds(20), || {
            let nodes = self.servers[0].cluster.get("/v3/nodes");
            let ready = nodes["nodes"].as_array().into_iter().flatten().filter(|it| it["status"] == "ready").count();
            if ready == n { Ok(()) } else { Err(nodes) }
        });
    }

    /// Returns the index of the leader, according to the servers' metrics.
    pub(crate) fn leader(&self) -> usize {
        eventually("exactly one server is the leader", seconds(20), || {
            let leads = self.servers.each_ref().map(|it| it.cluster.metric("ekiden_raft_leading") == 1);
            match leads.iter().filter(|it| **it).count() {
                1 => leads.iter().position(|it| *it).ok_or(leads),
                _ => Err(leads),
            }
            .map_err(|it| format!("{it:?}"))
        })
    }

    /// Creates an app through the servers other than `dead`, and returns how long that took.
    pub(crate) fn time_to_write(&self, dead: usize, app: &str) -> Duration {
        let body = web(app, 0).to_string();
        let mut n = dead;
        let ((), took) = timed("a write is accepted", seconds(20), || {
            // Try the servers in turn, like a client with a server list.
            n = if (n + 1) % N == dead { (n + 2) % N } else { (n + 1) % N };
            match http::send(self.servers[n].cluster.http, "POST", "/v2/apps", body.as_bytes()) {
                // 409 means that an earlier attempt succeeded without a response.
                Ok(response) if matches!(response.status, 201 | 409) => Ok(()),
                Ok(response) => Err(response.to_string()),
                Err(error) => Err(error.to_string()),
            }
        });
        took
    }

    /// Restarts all processes with their wall clocks ahead by `by`, such as `1h`. Docker's clock is unchanged.
    pub(crate) fn restart_with_clock_ahead(&mut self, by: &'static str) {
        self.clock = Clock::Ahead(by);
        self.agents.iter_mut().for_each(Process::kill_hard);
        self.servers.iter_mut().for_each(|it| it.process.kill_hard());
        for n in 0..N {
            self.servers[n].process = self.launch(&format!("member-{}", n + 1), "server", &self.servers[n].config);
        }
        self.agents = self.agent_configs.iter().map(|(name, config)| self.launch(name, "agent", config)).collect();
    }

    /// Joins another server to the running cluster.
    pub(crate) fn add_server(&self, name: &str) -> (Process, Cluster) {
        let ([http, link], data) = (free_ports(), self.scratch.path(name));
        join_host(self.clock, &self.scratch.path("member-1"), self.rpc_ports[0], &["server"], &data);
        let config = format!(
            "data_dir = \"{}\"\nlisten = \"127.0.0.1:{http}\"\nrpc_listen = \"127.0.0.1:{link}\"\n\
             heartbeat_timeout = \"4s\"\n[settings]\nmin_healthy_time = \"0s\"\n",
            data.display()
        );
        let config = self.scratch.write(&format!("{name}.toml"), config).display().to_string();
        let cluster = Cluster { http: SocketAddr::from(([127, 0, 0, 1], http)) };
        (self.launch(name, "server", &config), cluster)
    }

    /// Kills and restarts an agent.
    pub(crate) fn restart_agent(&mut self, n: usize) {
        let (name, config) = &self.agent_configs[n];
        self.agents[n].kill_hard();
        self.agents[n] = self.launch(name, "agent", config);
    }

    /// Rejoins an agent under its existing node id with a new join token, and restarts it.
    pub(crate) fn rejoin_agent(&mut self, n: usize) {
        let dir = self.scratch.path(&self.agent_configs[n].0);
        let node_id = std::fs::read_to_string(dir.join("id")).expect("read node id");
        join_host(
            self.clock,
            &self.scratch.path("member-1"),
            self.rpc_ports[0],
            &["agent", "--node-id", node_id.trim()],
            &dir,
        );
        self.restart_agent(n);
    }

    /// Stops a server gracefully and restarts it with the new or the old binary.
    pub(crate) fn upgrade_server(&mut self, n: usize, is_new: bool) {
        let status = self.servers[n].process.terminate(seconds(10));
        assert!(status.success(), "{status}: {}", self.servers[n].process.log_text());
        let before = self.program.clone();
        if is_new {
            self.program = ekiden();
        }
        self.restart_server(n);
        self.program = before;
    }

    /// Stops an agent gracefully and restarts it with the new binary.
    pub(crate) fn upgrade_agent(&mut self, n: usize) {
        let status = self.agents[n].terminate(seconds(10));
        assert!(status.success(), "{status}: {}", self.agents[n].log_text());
        self.program = ekiden();
        self.restart_agent(n);
    }

    /// Destroys all servers and their data, then restores the first from a snapshot and an earlier backup of the keys.
    pub(crate) fn restore(&mut self, snapshot: &Path) {
        let (keys, data_dir) =
            (self.scratch.path("ekiden-keys.tar").display().to_string(), self.scratch.path("member-1"));
        let any = self.scratch.path(&format!("member-{N}")).display().to_string();
        stdout_of("tar", &["-C", &any, "-cf", &keys, "secret-keys", "identity/authority.pem"]);
        self.lose_servers();
        let dir = data_dir.display().to_string();
        let restore = ["server", "restore", &snapshot.display().to_string(), "--data-dir", &dir];
        let refused = run_local(self.clock, &restore).expect_err("restore fails without the keys");
        assert!(refused.contains("nothing was restored") && refused.contains("tar -C"), "{refused}");
        stdout_of("tar", &["-C", &dir, "-xf", &keys]);
        run_local(self.clock, &restore).expect("the cluster is restored");
        self.start_restored();
    }

    /// Replaces all servers with one that is rebuilt from an unpacked backup of the cluster's store.
    pub(crate) fn rebuild(&mut self, archive: &Path) {
        self.lose_servers();
        let dir = self.scratch.path("member-1").display().to_string();
        stdout_of("tar", &["-C", &dir, "-xf", &archive.display().to_string()]);
        let snapshot = format!("{dir}/cluster.snapshot");
        run_local(self.clock, &["server", "restore", &snapshot, "--data-dir", &dir, "--hosts-lost"]).expect("rebuild");
        self.start_restored();
    }

    fn lose_servers(&mut self) {
        for (n, member) in self.servers.iter_mut().enumerate() {
            member.process.kill_hard();
            std::fs::remove_dir_all(self.scratch.path(&format!("member-{}", n + 1))).expect("remove data directory");
        }
        std::fs::create_dir(self.scratch.path("member-1")).expect("create data directory");
    }

    fn start_restored(&mut self) {
        // The bootstrap server list and the server id are out of date.
        let config = std::fs::read_to_string(&self.servers[0].config).expect("read config");
        let config = config.replace("\nid = 1\n", "\n").split("\n[[members]]").next().unwrap_or_default().to_owned();
        std::fs::write(&self.servers[0].config, config).expect("write config");
        self.restart_server(0);
    }

    pub(crate) fn restart_server(&mut self, n: usize) {
        let name = format!("member-{}", n + 1);
        let process = self.launch(&name, "server", &self.servers[n].config);
        self.servers[n].process = process;
        let cluster = self.servers[n].cluster;
        eventually("the server responds", seconds(20), || match http::get(cluster.http, "/v2/info") {
            Ok(response) if response.json()["elected"] == true => Ok(()),
            Ok(response) => Err(response.to_string()),
            Err(error) => Err(error.to_string()),
        });
    }

    fn launch(&self, name: &str, role: &str, config: &str) -> Process {
        launch(self.clock, &self.program, &self.scratch, name, role, config)
    }
}

/// The wall clock that a process sees.
#[derive(Clone, Copy)]
enum Clock {
    Real,
    /// An offset in libfaketime's format, such as `1h` or `20d`.
    Ahead(&'static str),
}

impl Clock {
    /// Calls `start` with a command line that runs the program under this clock.
    fn wrap<T>(self, program: &Path, args: &[&str], start: impl FnOnce(&Path, &[&str]) -> T) -> T {
        let Self::Ahead(by) = self else { return start(program, args) };
        let (library, by) = (format!("LD_PRELOAD={}", Tool::Faketime.path().display()), format!("FAKETIME=+{by}"));
        let before = [&library, &by, "FAKETIME_DONT_FAKE_MONOTONIC=1", &program.display().to_string()];
        start("/usr/bin/env".as_ref(), &[&before, args].concat())
    }
}

/// Joins a new host with a join token, retrying until the issuing server responds.
fn join_host(clock: Clock, member: &Path, link: u16, who: &[&str], data_dir: &Path) {
    let (member, data_dir) = (member.display().to_string(), data_dir.display().to_string());
    let address = format!("127.0.0.1:{link}");
    eventually("the new host joins", seconds(20), || {
        let line =
            run_local(clock, &[&["server", "join-token", "--data-dir", &member, "--address", &address], who].concat())?;
        let words: Vec<&str> = line.split_whitespace().skip(1).chain(["--data-dir", &data_dir]).collect();
        run_local(clock, &words)
    });
}

/// Runs a local `ekiden` command. Returns its stdout, or its stderr on failure.
fn run_local(clock: Clock, args: &[&str]) -> Result<String, String> {
    let output = clock.wrap(&ekiden(), args, |program, args| run(program, args));
    let text = |it: &[u8]| String::from_utf8_lossy(it).into_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

fn launch(clock: Clock, program: &Path, scratch: &Scratch, name: &str, role: &str, config: &str) -> Process {
    let log = scratch.path(&format!("{name}.log"));
    let name = format!("ekiden {role} {name}");
    clock.wrap(program, &[role, "--config", config], |program, args| Process::start(&name, program, args, &log))
}

impl<const N: usize> Drop for World<N> {
    fn drop(&mut self) {
        let _ = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            self.agents.iter_mut().for_each(Process::kill_hard);
            self.servers.iter_mut().for_each(|it| it.process.kill_hard());
            if !self.id.is_empty() {
                docker::remove_all(&self.id);
            }
        }));
    }
}
