//! Three machines, each with a member, an agent, a Consul and a Docker engine of its own, that can be broken:
//! `tests/lab/machines` makes them. What needs them is not part of `make test`.
//!
//! | read | to learn |
//! |---|---|
//! | [`faults`] | what breaks |
//! | [`chaos`] | whether all is as wanted again after it: `make chaos` |
//! | [`witness`] | whether containers were ended on the way |
//! | [`failover`] | how long it takes until somebody else serves: `make failover` |
//! | [`lost`] | how a machine is replaced that never comes back: `make failover` |
//! | [`steady`] | what costs nobody an instance: `make failover` |

mod chaos;
mod failover;
mod faults;
mod lost;
mod steady;
mod witness;

use crate::harness::cluster::{Cluster, list, text};
use crate::harness::ekiden::ekiden;
use crate::harness::process::says;
use crate::harness::{Tool, eventually, http, seconds};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

/// How many machines.
const N: u64 = 3;

/// The machines, and the cluster on them.
struct Lab {
    dir: PathBuf,
    members: Vec<Cluster>,
}

/// Sends everybody home when it goes, also by a panic: nobody would wait for those who never end.
struct Ends<'a>(&'a AtomicBool);

impl Drop for Ends<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// What serves an app, by host and port.
type Served = BTreeSet<(String, u16)>;

fn address(n: u64, port: u16) -> SocketAddr {
    SocketAddr::from(([10, 77, 0, 10 + n as u8], port))
}

/// The demo's app under another name. All machines share one processor here: who answers late is not replaced at once, which
/// would make the others late.
fn web(id: &str, instances: u32) -> Value {
    let mut app = crate::harness::web(id, instances);
    // Three machines of two cores have room for all that there is, and for what an update has besides.
    app["cpus"] = json!(0.05);
    let check = &mut app["healthChecks"][0];
    check["timeoutSeconds"] = json!(5);
    check["gracePeriodSeconds"] = json!(20);
    check["maxConsecutiveFailures"] = json!(10);
    app
}

/// Runs a verb of `machines`.
fn does(verb: &str) -> String {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("lab/machines");
    says(script, &verb.split(' ').collect::<Vec<_>>())
}

/// What a machine's Consul names to whoever asks for an app by DNS: what stands in the catalog on nodes that live.
fn named(n: u64, app: &str) -> Result<Served, String> {
    // As DNS has it: each Consul answers with what it knows, whoever leads.
    named_as(n, app, "stale")
}

/// The same in one of Consul's consistency modes.
fn named_as(n: u64, app: &str, mode: &str) -> Result<Served, String> {
    ask_consul(n, app, mode).map(|it| it.0)
}

/// Follows what is [`named`]: each call waits a while for news. To ask all the time would take a twentieth of the
/// processors that the machines share.
fn follow(n: u64, app: &str) -> impl FnMut() -> Result<Served, String> {
    let mut index = 0;
    move || {
        let named;
        (named, index) = ask_consul(n, app, &format!("stale&index={index}&wait=1s"))?;
        Ok(named)
    }
}

/// What serves an app, and as of which index of Consul.
fn ask_consul(n: u64, app: &str, query: &str) -> Result<(Served, u64), String> {
    let service: Vec<&str> = app.trim_start_matches('/').rsplit('/').collect();
    let path = format!("/v1/health/service/{}?passing&{query}", service.join("-"));
    let answer = http::get(address(n, 8500), &path).map_err(|it| it.to_string())?;
    let entry = |it: &Value| {
        (text(&it["Service"]["Address"]).to_owned(), it["Service"]["Port"].as_u64().unwrap_or_default() as u16)
    };
    let index = answer.header("x-consul-index").and_then(|it| it.parse().ok()).unwrap_or_default();
    if answer.status == 200 { Ok((list(&answer.json()).map(entry).collect(), index)) } else { Err(answer.to_string()) }
}

impl Lab {
    /// The machines, with nothing on them.
    fn empty() -> Self {
        let dir = PathBuf::from(std::env::var("LAB").expect("`scripts/lab` says where the machines are"));
        Self { dir, members: (1..=N).map(|it| Cluster { http: address(it, 8080) }).collect() }
    }

    /// Forms a cluster on them, as `docs/operations.md` has it.
    fn form() -> Self {
        let lab = Self::empty();
        let program = ekiden().display().to_string();
        for n in 1..=N {
            lab.configure(n, &program);
            does(&format!("boot {n}"));
        }
        does(&format!("in 1 {program} server init --data-dir {}/member", lab.disk(1)));
        lab.ready(1, "server");
        eventually("the first member answers", seconds(30), || http::get(lab.members[0].http, "/ping"));
        for n in 2..=N {
            lab.join(n, "server", "member", &program);
        }
        for n in 1..=N {
            lab.join(n, "agent", "agent", &program);
        }
        eventually("all nodes are there", seconds(60), || {
            let nodes = lab.ask("GET", "/v3/nodes", &Value::Null)?;
            if list(&nodes["nodes"]).count() as u64 == N { Ok(()) } else { Err(nodes.to_string()) }
        });
        lab.load_images();
        lab
    }

    fn own(&self, n: u64) -> String {
        self.dir.join(n.to_string()).display().to_string()
    }

    fn disk(&self, n: u64) -> String {
        format!("{}/disk", self.own(n))
    }

    /// Writes a machine's files, and what it does whenever its power comes.
    fn configure(&self, n: u64, program: &str) {
        let (own, disk, ip) = (self.own(n), self.disk(n), address(n, 0).ip());
        let all = |port| (1..=N).map(|it| format!("\"{}\"", address(it, port))).collect::<Vec<_>>().join(", ");
        let server = format!(
            "data_dir = \"{disk}/member\"\nlisten = \"{ip}:8080\"\nlink_listen = \"{ip}:4800\"\ninsecure = true\n\
             [tls]\noff = true\n[settings]\nmin_live = \"0s\"\n[consul]\naddress = \"http://127.0.0.1:8500\"\n",
        );
        let agent = format!(
            "data_dir = \"{disk}/agent\"\nname = \"machine-{n}\"\naddress = \"{ip}\"\nservers = [{}]\n\
             [docker]\nhost = \"unix://{own}/docker.sock\"\ndisk_max_percent = 100\n[consul]\naddress = \"http://127.0.0.1:8500\"\n",
            all(4800)
        );
        // Not itself: a Consul that has reached any of these tries no more, and would stay alone where the others were away.
        let others: Vec<String> = (1..=N).filter(|it| *it != n).map(|it| address(it, 0).ip().to_string()).collect();
        let consul = json!({
            "node_name": format!("machine-{n}"),
            // Who comes back with nothing would be another one by chance, whom the others do not let have this name.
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
            // Who is without power for a moment keeps his vote.
            "autopilot": { "cleanup_dead_servers": false, "server_stabilization_time": "1s" },
        });
        // Only what is shown, not what time is measured by. Looked at every second.
        let clock = format!(
            "LD_PRELOAD={} FAKETIME_TIMESTAMP_FILE={own}/clock FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_CACHE_DURATION=1",
            Tool::Faketime.path().display()
        );
        let consul_program = Tool::Consul.path().display().to_string();
        // Consul's Raft log is not on the disk that fills. Consul 1.8 takes an entry for stored that it could not store, and
        // never starts again with the gap that this leaves (hashicorp/raft, issue 429).
        let boot = format!(
            "#!/bin/bash\nagain() {{ while :; do \"$@\" >>{own}/$name.log 2>&1; sleep 0.5; done; }}\n\
             mkdir -p {own}/raft {disk}/consul && ln -sfn {own}/raft {disk}/consul/raft\n\
             name=consul; again {consul_program} agent -config-file {own}/consul.json &\n\
             name=agent; again sh -c \"[ -e {disk}/agent.ready ] && exec {program} agent --config {own}/agent.toml\" &\n\
             export {clock}\n\
             name=server; again sh -c \"[ -e {disk}/server.ready ] && exec {program} server --config {own}/server.toml\" &\n\
             wait\n"
        );
        let files = [
            ("server.toml", server),
            ("agent.toml", agent),
            ("consul.json", consul.to_string()),
            ("clock", "+0".to_owned()),
            ("boot", boot),
        ];
        for (name, content) in files {
            std::fs::write(format!("{own}/{name}"), content).expect("the lab's directory");
        }
        says("chmod", &["+x", &format!("{own}/boot")]);
    }

    fn join(&self, n: u64, role: &str, directory: &str, program: &str) {
        let (who, first) = (if role == "server" { "member" } else { "agent" }, address(1, 4800));
        let line =
            does(&format!("in 1 {program} server invite {who} --data-dir {}/member --address {first}", self.disk(1)));
        let words = line.trim().strip_prefix("ekiden ").expect("a line to type");
        does(&format!("in {n} {program} {words} --data-dir {}/{directory}", self.disk(n)));
        self.ready(n, role);
    }

    /// A daemon has what it needs, and starts from now on whenever its machine does.
    fn ready(&self, n: u64, role: &str) {
        does(&format!("in {n} touch {}/{role}.ready", self.disk(n)));
        does(&format!("in {n} sync --file-system {}", self.disk(n)));
    }

    fn load_images(&self) {
        crate::harness::docker::images();
        let image = self.dir.join("image.tar").display().to_string();
        says("docker", &["save", "--output", &image, "ekiden-demo:1"]);
        (1..=N).for_each(|it| drop(self.docker(it, &["load", "--input", &image])));
        std::fs::remove_file(&image).expect("it was written");
    }

    fn docker(&self, n: u64, args: &[&str]) -> String {
        let host = format!("unix://{}/docker.sock", self.own(n));
        says("docker", &[&["--host", &host], args].concat())
    }

    /// The apps of all containers on a machine, by their instances.
    fn containers(&self, n: u64) -> BTreeMap<String, String> {
        let said =
            self.docker(n, &["ps", "--all", "--format", r#"{{.Label "ekiden.instance"}} {{.Label "ekiden.app"}}"#]);
        said.lines().filter_map(|it| it.split_once(' ')).map(|(name, app)| (name.to_owned(), app.to_owned())).collect()
    }

    /// Asks one member after the other until one answers as asked for.
    fn ask(&self, method: &str, path: &str, body: &Value) -> Result<Value, String> {
        let body = if body.is_null() { Vec::new() } else { body.to_string().into_bytes() };
        let mut said = String::new();
        for member in &self.members {
            match http::send(member.http, method, path, &body) {
                Ok(answer) if answer.status < 300 => return Ok(answer.json()),
                Ok(answer) => _ = write!(said, "{answer}; "),
                Err(error) => _ = write!(said, "{error}; "),
            }
        }
        Err(said)
    }

    /// What is not as wanted, if anything is not: on every member, on every engine, and in Consul.
    fn trouble(&self) -> Result<(), String> {
        let nodes = self.ask("GET", "/v3/nodes", &Value::Null)?;
        // Where starts have failed the next one is a trial, and nothing here brings one.
        let awaits_trial = |it: &Value| list(&it["conditions"]).map(|it| text(&it["name"])).eq(["starts-fail"]);
        let is_well = |it: &&Value| it["status"] == "ready" || (it["status"] == "degraded" && awaits_trial(it));
        let ready = list(&nodes["nodes"]).filter(is_well).filter(|it| it["orphans"].is_null()).count();
        if ready as u64 != N {
            return Err(format!("nodes: {nodes}"));
        }
        let deployments = self.ask("GET", "/v2/deployments", &Value::Null)?;
        if deployments != json!([]) {
            return Err(format!("deployments: {deployments}"));
        }
        let said = self.members.iter().map(|it| http::get(it.http, "/v2/apps?embed=apps.tasks"));
        let all: Vec<Value> = said.map(|it| it.map_or_else(|it| json!(it.to_string()), |it| it.json())).collect();
        if all.iter().any(|it| *it != all[0]) {
            return Err(format!("members differ: {all:?}"));
        }
        let mut wanted = BTreeSet::new();
        let mut serving: BTreeMap<&str, Served> = BTreeMap::new();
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
            return Err(format!("containers: {:?} are missing, {:?} are nobody's", &wanted - &there, &there - &wanted));
        }
        for (app, serving) in serving {
            for n in 1..=N {
                let named = named(n, app)?;
                if named != serving {
                    return Err(format!("{app} is at {serving:?}; the Consul of machine {n} says {named:?}"));
                }
            }
        }
        Ok(())
    }
}
