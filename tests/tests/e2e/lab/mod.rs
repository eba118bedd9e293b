//! Tests on three lab hosts, each with its own server, agent, Consul and Docker daemon. `tests/lab/machines` creates
//! the hosts and injects faults. These tests are not part of `make test`.
//!
//! | Module | Contents |
//! |---|---|
//! | [`faults`] | the fault kinds |
//! | [`chaos`] | convergence after random faults: `make chaos` |
//! | [`stack`] | gateways, a database and an autoscaled app: `make chaos STACK=1` |
//! | [`witness`] | checks that no container stopped without a reason |
//! | [`disaster`] | recovery of databases with the printed commands, their failover, and the list of problems: `make disaster`, `make replicas`, `make problems` |
//! | [`failover`] | failover time: `make failover` |
//! | [`lost`] | replacing a permanently lost host: `make failover` |
//! | [`steady`] | faults that must not cause node loss: `make failover` |
//! | [`images`] | deploys without a registry, and their speed: `make images`, `make image-bench` |
//! | [`gateway`] | gateways and service addresses, without Consul: `make gateway` |

mod chaos;
mod disaster;
mod failover;
mod faults;
mod gateway;
mod images;
mod lost;
mod stack;
mod steady;
mod witness;

use crate::harness::cluster::{Cluster, list, text};
use crate::harness::ekiden::ekiden;
use crate::harness::process::stdout_of;
use crate::harness::{Tool, eventually, http, seconds};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

/// The number of hosts.
const N: u64 = 3;

/// The lab hosts and their cluster.
struct Lab {
    dir: PathBuf,
    servers: Vec<Cluster>,
}

/// Sets a stop flag on drop, so that scoped threads also exit after a panic.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// The host and port of each instance of an app.
type Endpoints = BTreeSet<(String, u16)>;

fn address(n: u64, port: u16) -> SocketAddr {
    SocketAddr::from(([10, 77, 0, 10 + n as u8], port))
}

/// The demo app with lenient health checks. All hosts share the same CPUs, so replacing a slow instance would slow down
/// the others.
fn web(id: &str, instances: u32) -> Value {
    let mut app = crate::harness::web(id, instances);
    // Leave room on three two-core hosts for all apps plus their updates.
    app["cpus"] = json!(0.05);
    let check = &mut app["healthChecks"][0];
    check["timeoutSeconds"] = json!(5);
    check["gracePeriodSeconds"] = json!(20);
    check["maxConsecutiveFailures"] = json!(10);
    app
}

/// Runs a `tests/lab/machines` command.
fn lab_command(command: &str) -> String {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("lab/machines");
    stdout_of(script, &command.split(' ').collect::<Vec<_>>())
}

/// Returns what a host's Consul would serve over DNS for an app: the catalog entries on live nodes.
fn consul_endpoints(n: u64, app: &str) -> Result<Endpoints, String> {
    // Like DNS, allow stale reads from any Consul server.
    consul_endpoints_with_mode(n, app, "stale")
}

/// Like [`consul_endpoints`], with a Consul consistency mode.
fn consul_endpoints_with_mode(n: u64, app: &str, mode: &str) -> Result<Endpoints, String> {
    query_consul(n, app, mode).map(|it| it.0)
}

/// Returns a closure that long-polls [`consul_endpoints`]. Busy polling would use 5% of the CPU that the hosts share.
fn follow(n: u64, app: &str) -> impl FnMut() -> Result<Endpoints, String> {
    let mut index = 0;
    move || {
        let named;
        (named, index) = query_consul(n, app, &format!("stale&index={index}&wait=1s"))?;
        Ok(named)
    }
}

/// Returns an app's endpoints and Consul's index.
fn query_consul(n: u64, app: &str, query: &str) -> Result<(Endpoints, u64), String> {
    let service: Vec<&str> = app.trim_start_matches('/').rsplit('/').collect();
    let path = format!("/v1/health/service/{}?passing&{query}", service.join("-"));
    let response = http::get(address(n, 8500), &path).map_err(|it| it.to_string())?;
    let entry = |it: &Value| {
        (text(&it["Service"]["Address"]).to_owned(), it["Service"]["Port"].as_u64().unwrap_or_default() as u16)
    };
    let index = response.header("x-consul-index").and_then(|it| it.parse().ok()).unwrap_or_default();
    if response.status == 200 {
        Ok((list(&response.json()).map(entry).collect(), index))
    } else {
        Err(response.to_string())
    }
}

impl Lab {
    /// Returns the hosts without a cluster.
    fn empty() -> Self {
        let dir = PathBuf::from(std::env::var("LAB").expect("LAB is set by `scripts/lab`"));
        Self { dir, servers: (1..=N).map(|it| Cluster { http: address(it, 8080) }).collect() }
    }

    /// Sets up a cluster on the hosts, following the documented procedure.
    fn form() -> Self {
        let lab = Self::form_with(Self::configure);
        lab.load_images();
        lab
    }

    /// Sets up a cluster without images. `configure` writes a host's config files and boot script.
    fn form_with(configure: impl Fn(&Self, u64, &str)) -> Self {
        Self::form_from(&ekiden(), configure)
    }

    /// Like [`Self::form_with`], with any release's binary.
    fn form_from(program: &Path, configure: impl Fn(&Self, u64, &str)) -> Self {
        let lab = Self::empty();
        let program = program.display().to_string();
        for n in 1..=N {
            configure(&lab, n, &program);
            lab_command(&format!("boot {n}"));
        }
        lab_command(&format!("in 1 {program} server init --data-dir {}/member", lab.disk(1)));
        lab.mark_ready(1, "server");
        eventually("the first server responds", seconds(30), || http::get(lab.servers[0].http, "/ping"));
        for n in 2..=N {
            lab.join(n, "server", "member", &program);
        }
        for n in 1..=N {
            lab.join(n, "agent", "agent", &program);
        }
        eventually("all nodes have joined", seconds(60), || {
            let nodes = lab.request("GET", "/v3/nodes", &Value::Null)?;
            if list(&nodes["nodes"]).count() as u64 == N { Ok(()) } else { Err(nodes.to_string()) }
        });
        lab
    }

    fn host_dir(&self, n: u64) -> String {
        self.dir.join(n.to_string()).display().to_string()
    }

    fn disk(&self, n: u64) -> String {
        format!("{}/disk", self.host_dir(n))
    }

    /// Writes a host's config files and boot script.
    fn configure(&self, n: u64, program: &str) {
        let (own, disk, ip) = (self.host_dir(n), self.disk(n), address(n, 0).ip());
        let all = |port| (1..=N).map(|it| format!("\"{}\"", address(it, port))).collect::<Vec<_>>().join(", ");
        let server = format!(
            "data_dir = \"{disk}/member\"\nlisten = \"{ip}:8080\"\nrpc_listen = \"{ip}:4800\"\ninsecure = true\n\
             [tls]\ndisabled = true\n[settings]\nmin_healthy_time = \"0s\"\n[consul]\naddress = \"http://127.0.0.1:8500\"\n",
        );
        let agent = format!(
            "data_dir = \"{disk}/agent\"\nname = \"machine-{n}\"\naddress = \"{ip}\"\nservers = [{}]\n\
             [docker]\nhost = \"unix://{own}/docker.sock\"\ndisk_max_percent = 100\n[resources]\ndisk = 10240\n\
             [consul]\naddress = \"http://127.0.0.1:8500\"\n",
            all(4800)
        );
        // Exclude the host itself. Consul stops retrying after one successful join, so it would stay alone if the
        // others were down.
        let others: Vec<String> = (1..=N).filter(|it| *it != n).map(|it| address(it, 0).ip().to_string()).collect();
        let consul = json!({
            "node_name": format!("machine-{n}"),
            // A wiped Consul would otherwise pick a random id, and its peers would reject it for reusing the name.
            "node_id": format!("00000000-0000-0000-0000-00000000000{n}"),
            "data_dir": format!("{disk}/consul"),
            "bind_addr": ip,
            "client_addr": "0.0.0.0",
            "server": true,
            "bootstrap_expect": N,
            "retry_join": others,
            "retry_interval": "1s",
            "disable_update_check": true,
            "log_level": "warn",
            "performance": { "raft_multiplier": 1 },
            // Keep a server's vote during a short outage.
            "autopilot": { "cleanup_dead_servers": false, "server_stabilization_time": "1s" },
        });
        // Fake only the wall clock, not the monotonic clock. The offset is reread every second.
        let clock = format!(
            "LD_PRELOAD={} FAKETIME_TIMESTAMP_FILE={own}/clock FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_CACHE_DURATION=1",
            Tool::Faketime.path().display()
        );
        let consul_program = Tool::Consul.path().display().to_string();
        let gateway = format!("{program} gateway");
        // Keep Consul's Raft log off the disk that gets filled. Consul 1.8 treats a failed write as stored, and the
        // resulting gap prevents it from starting (hashicorp/raft, issue 429).
        let boot = format!(
            "#!/bin/bash\nagain() {{ while :; do \"$@\" >>{own}/$name.log 2>&1; sleep 0.5; done; }}\n\
             mkdir -p {own}/raft {disk}/consul && ln -sfn {own}/raft {disk}/consul/raft\n\
             name=consul; again {consul_program} agent -config-file {own}/consul.json &\n\
             name=agent; again sh -c \"[ -e {disk}/agent.ready ] && exec {program} agent --config {own}/agent.toml\" &\n\
             name=gateway; again sh -c \"[ -e {disk}/gateway.ready ] && {gateway} setup --config {own}/gateway.toml && \
             exec {gateway} --config {own}/gateway.toml\" &\n\
             export {clock}\n\
             name=server; again sh -c \"[ -e {disk}/server.ready ] && exec {program} server --config {own}/server.toml\" &\n\
             wait\n"
        );
        let files = [
            ("server.toml", server),
            ("agent.toml", agent),
            ("gateway.toml", format!("data_dir = \"{disk}/gateway\"\nedge = true\n")),
            ("consul.json", consul.to_string()),
            ("clock", "+0".to_owned()),
            ("boot", boot),
        ];
        for (name, content) in files {
            std::fs::write(format!("{own}/{name}"), content).expect("write host config");
        }
        stdout_of("chmod", &["+x", &format!("{own}/boot")]);
    }

    fn join(&self, n: u64, role: &str, directory: &str, program: &str) {
        let first = address(1, 4800);
        let line = lab_command(&format!(
            "in 1 {program} server join-token {role} --data-dir {}/member --address {first}",
            self.disk(1)
        ));
        let words = line.trim().strip_prefix("ekiden ").expect("a join command");
        lab_command(&format!("in {n} {program} {words} --data-dir {}/{directory}", self.disk(n)));
        self.mark_ready(n, role);
    }

    /// Marks a daemon as configured, so that the boot script starts it from now on.
    fn mark_ready(&self, n: u64, role: &str) {
        lab_command(&format!("in {n} touch {}/{role}.ready", self.disk(n)));
        lab_command(&format!("in {n} sync --file-system {}", self.disk(n)));
    }

    fn load_images(&self) {
        crate::harness::docker::images();
        self.copy_images(&["ekiden-demo:1"]);
    }

    /// Copies local images to every host.
    fn copy_images(&self, tags: &[&str]) {
        let image = self.dir.join("image.tar").display().to_string();
        stdout_of("docker", &[&["save", "--output", &image], tags].concat());
        (1..=N).for_each(|it| drop(self.docker(it, &["load", "--input", &image])));
        std::fs::remove_file(&image).expect("remove the image archive");
    }

    fn docker(&self, n: u64, args: &[&str]) -> String {
        let host = format!("unix://{}/docker.sock", self.host_dir(n));
        stdout_of("docker", &[&["--host", &host], args].concat())
    }

    /// Returns the app of each container on a host, by instance id.
    fn containers(&self, n: u64) -> BTreeMap<String, String> {
        let output =
            self.docker(n, &["ps", "--all", "--format", r#"{{.Label "ekiden.instance"}} {{.Label "ekiden.app"}}"#]);
        output
            .lines()
            .filter_map(|it| it.split_once(' '))
            .map(|(name, app)| (name.to_owned(), app.to_owned()))
            .collect()
    }

    /// Tries each server in turn until one succeeds.
    fn request(&self, method: &str, path: &str, body: &Value) -> Result<Value, String> {
        let body = if body.is_null() { Vec::new() } else { body.to_string().into_bytes() };
        let mut output = String::new();
        for member in &self.servers {
            match http::send(member.http, method, path, &body) {
                Ok(response) if response.status < 300 => return Ok(response.json()),
                Ok(response) => _ = write!(output, "{response}; "),
                Err(error) => _ = write!(output, "{error}; "),
            }
        }
        Err(output)
    }

    /// Checks that all servers, Docker daemons and Consul agents have converged.
    fn check_converged(&self) -> Result<(), String> {
        let nodes = self.request("GET", "/v3/nodes", &Value::Null)?;
        // After failed starts, a node stays degraded until a trial start, which nothing here triggers.
        let awaits_trial = |it: &Value| list(&it["conditions"]).map(|it| text(&it["name"])).eq(["starts-fail"]);
        let is_well = |it: &&Value| it["status"] == "ready" || (it["status"] == "degraded" && awaits_trial(it));
        let ready = list(&nodes["nodes"]).filter(is_well).filter(|it| it["orphans"].is_null()).count();
        if ready as u64 != N {
            return Err(format!("nodes: {nodes}"));
        }
        let deployments = self.request("GET", "/v2/deployments", &Value::Null)?;
        if deployments != json!([]) {
            return Err(format!("deployments: {deployments}"));
        }
        let output = self.servers.iter().map(|it| http::get(it.http, "/v2/apps?embed=apps.tasks"));
        let all: Vec<Value> = output.map(|it| it.map_or_else(|it| json!(it.to_string()), |it| it.json())).collect();
        if all.iter().any(|it| *it != all[0]) {
            return Err(format!("servers differ: {all:?}"));
        }
        let mut wanted = BTreeSet::new();
        let mut serving: BTreeMap<&str, Endpoints> = BTreeMap::new();
        for app in list(&all[0]["apps"]) {
            if app["tasksHealthy"] != app["instances"] || app["tasksRunning"] != app["instances"] {
                return Err(app.to_string());
            }
            let instance = |it: &Value| text(&it["id"]).rsplit('.').next().unwrap_or_default().to_owned();
            wanted.extend(list(&app["tasks"]).map(|it| (text(&it["host"]).to_owned(), instance(it))));
            let task = |it: &Value| (text(&it["host"]).to_owned(), it["ports"][0].as_u64().unwrap_or_default() as u16);
            serving.insert(text(&app["id"]), list(&app["tasks"]).map(task).collect());
        }
        let on = |n| self.containers(n).into_keys().map(move |it| (address(n, 0).ip().to_string(), it));
        let there: BTreeSet<(String, String)> = (1..=N).flat_map(on).collect();
        if there != wanted {
            return Err(format!(
                "containers: {:?} are missing, {:?} are unexpected",
                &wanted - &there,
                &there - &wanted
            ));
        }
        for (app, serving) in serving {
            for n in 1..=N {
                let named = consul_endpoints(n, app)?;
                if named != serving {
                    return Err(format!("{app} is at {serving:?}, but Consul on host {n} lists {named:?}"));
                }
            }
        }
        Ok(())
    }
}
