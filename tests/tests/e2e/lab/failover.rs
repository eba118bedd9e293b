//! Measures failover time: `make failover`.
//!
//! A host with twenty instances loses power. Then the leader is killed, powered off, frozen or partitioned. Docker
//! Swarm runs the first scenario on the same hosts, before the cluster is formed.

use super::{Lab, N, address, follow, lab_command, web};
use crate::harness::cluster::text;
use crate::harness::process::run;
use crate::harness::wait::print_measurement;
use crate::harness::{Tool, eventually, have, http, seconds};
use serde_json::{Value, json};
use std::fmt::Display;
use std::thread;
use std::time::{Duration, Instant};

const N_INSTANCES: usize = 20;

/// Runs a lab command and returns the time until `look` succeeds.
fn time_recovery<T, E: Display>(command: &str, what: &str, look: impl FnMut() -> Result<T, E>) -> Duration {
    thread::scope(|scope| {
        let began = Instant::now();
        scope.spawn(|| lab_command(command));
        eventually(what, seconds(90), look);
        began.elapsed()
    })
}

fn median(mut all: Vec<Duration>) -> Duration {
    all.sort();
    all[all.len() / 2]
}

fn report(what: &str, all: Vec<Duration>) {
    let each: Vec<String> = all.iter().map(|it| format!("{:.1}", it.as_secs_f64())).collect();
    print_measurement(what, format!("median {:.1?}, of {}", median(all), each.join(" ")));
}

fn rounds() -> u64 {
    std::env::var("ROUNDS").ok().and_then(|it| it.parse().ok()).unwrap_or(10)
}

/// Powers off the host that runs all instances. Returns the time until the replacements are healthy and in Consul.
fn node_without_power(lab: &Lab, round: u64) -> Duration {
    let (victim, app) = (1 + round % N, "/failover");
    let cordon = |it: u64, on: bool| {
        let method = if on { "PUT" } else { "DELETE" };
        lab.request(method, &format!("/v3/nodes/machine-{it}/cordon"), &json!({})).expect("a cordon")
    };
    (1..=N).filter(|it| *it != victim).for_each(|it| drop(cordon(it, true)));
    lab.request("POST", "/v2/apps", &web(app, N_INSTANCES as u32)).expect("the app is accepted");
    let (here, witness) = (address(victim, 0).ip().to_string(), 1 + victim % N);
    let mut named = follow(witness, app);
    let mut all_served = |elsewhere: bool| {
        let named = named()?;
        let there = named.iter().filter(|it| (it.0 != here) == elsewhere).count();
        if there == N_INSTANCES && named.len() == N_INSTANCES { Ok(()) } else { Err(format!("{named:?}")) }
    };
    eventually("all instances are running", seconds(60), || all_served(false));
    (1..=N).filter(|it| *it != victim).for_each(|it| drop(cordon(it, false)));
    // Twenty starts overload the host, and a recently overloaded node gets a longer timeout.
    thread::sleep(seconds(65));
    let leads = if leader(lab) == victim { " (the leader)" } else { "" };
    let took = time_recovery(&format!("off {victim}"), "the replacements are healthy", || all_served(true));
    print_measurement(&format!("failover after powering off host {victim}{leads}"), format!("{took:.2?}"));
    for it in (1..=N).filter(|it| *it != victim) {
        let output = std::fs::read_to_string(format!("{}/agent.log", lab.host_dir(it))).expect("an agent's log");
        let last = output.lines().rfind(|it| it.contains("connected to the leader")).unwrap_or_default();
        assert!(last.ends_with("relayed=false"), "host {it} uses a relay although it can reach the leader: {last}");
    }
    eventually("the stale Consul entries are gone", seconds(60), || {
        let left = http::get(address(witness, 8500), &format!("/v1/catalog/node/machine-{victim}"))?.json();
        let is_ours = |it: &Value| it["Service"] == "failover";
        let n = left["Services"].as_object().into_iter().flatten().filter(|it| is_ours(it.1)).count();
        if n == 0 { Ok(()) } else { Err(std::io::Error::other(format!("{n} entries"))) }
    });
    lab_command(&format!("on {victim}"));
    lab.request("DELETE", &format!("/v2/apps{app}"), &Value::Null).expect("the app is removed");
    eventually("nothing is left", seconds(60), || lab.check_converged());
    took
}

/// Returns the host that runs the leader.
pub(super) fn leader(lab: &Lab) -> u64 {
    eventually("there is a leader", seconds(30), || {
        let output = lab.request("GET", "/v2/leader", &Value::Null)?;
        let host = text(&output["leader"]).to_owned();
        (1..=N).find(|it| host == address(*it, 8080).to_string()).ok_or(host)
    })
}

/// Fails the leader. Returns the longest gap between acknowledged writes through another server.
fn leader_lost(lab: &Lab, command: &str, back: &str) -> Duration {
    let leader = leader(lab);
    let other = lab.servers[(leader % N) as usize];
    let command = command.replace('@', &leader.to_string());
    let mut longest = Duration::ZERO;
    thread::scope(|scope| {
        let (began, mut last) = (Instant::now(), Instant::now());
        scope.spawn(|| lab_command(&command));
        for n in 0.. {
            let change = json!({ "labels": { "change": n.to_string() } }).to_string();
            let response = http::send(other.http, "PUT", "/v2/apps/calm?force=true", change.as_bytes());
            if response.is_ok_and(|it| it.status == 200) {
                longest = longest.max(last.elapsed());
                last = Instant::now();
                if began.elapsed() > seconds(5) {
                    break;
                }
            }
            assert!(last.elapsed() < seconds(60), "writes are no longer accepted");
            thread::sleep(Duration::from_millis(10));
        }
    });
    if !back.is_empty() {
        lab_command(&back.replace('@', &leader.to_string()));
    }
    eventually("the cluster converges again", seconds(60), || lab.check_converged());
    longest
}

#[test]
#[ignore = "needs the lab hosts and disrupts them: make failover"]
fn measures_failover_time() {
    if !have(&[Tool::Docker, Tool::Consul, Tool::Faketime]) {
        return;
    }
    let lab = Lab::form();
    report(
        "power loss of a node with 20 instances, until replacements are healthy and in DNS",
        (0..rounds()).map(|it| node_without_power(&lab, it)).collect(),
    );
    lab.request("POST", "/v2/apps", &web("/calm", 0)).expect("the app is accepted");
    for (what, command, back) in [
        ("killed", "in @ pkill -KILL -f ekiden.server", ""),
        ("powered off", "off @", "on @"),
        ("frozen", "freeze @", "thaw @"),
        ("partitioned", "cut @", "heal @"),
    ] {
        let all = (0..rounds()).map(|_| leader_lost(&lab, command, back)).collect();
        report(&format!("leader {what}: longest gap between writes through another server"), all);
    }
}

/// Every host runs a Swarm manager, just as it runs an Ekiden server.
#[test]
#[ignore = "needs the lab hosts and disrupts them: make failover"]
fn measures_swarm_failover_time() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let lab = Lab::empty();
    lab.load_images();
    let docker = |n: u64, args: &str| lab.docker(n, &args.split(' ').collect::<Vec<_>>());
    // Swarm's managers return errors while they have no leader.
    let asked = |n: u64, args: &str| {
        let host = format!("unix://{}/docker.sock", lab.host_dir(n));
        let args = [&["--host", &host], &args.split(' ').collect::<Vec<_>>()[..]].concat();
        String::from_utf8_lossy(&run("docker", &args).stdout).into_owned()
    };
    docker(1, &format!("swarm init --advertise-addr {}", address(1, 0).ip()));
    let token = docker(1, "swarm join-token --quiet manager");
    (2..=N).for_each(|it| drop(docker(it, &format!("swarm join --token {} {}", token.trim(), address(1, 2377)))));
    let all = (0..rounds()).map(|round| {
        let victim = 1 + round % N;
        let witness = 1 + victim % N;
        let open = |to: &str| {
            let others = (1..=N).filter(|it| *it != victim);
            others.for_each(|it| drop(docker(witness, &format!("node update --availability {to} machine-{it}"))));
        };
        let run_on = |others: bool| {
            let output = asked(witness, "service ps web --format {{.Node}}/{{.CurrentState}}");
            let here = |it: &&str| it.starts_with(&format!("machine-{victim}/")) != others && it.contains("/Running");
            if output.lines().filter(here).count() == N_INSTANCES { Ok(()) } else { Err(output) }
        };
        open("drain");
        docker(witness, &format!("service create --detach --name web --replicas {N_INSTANCES} ekiden-demo:1"));
        eventually("all tasks are running", seconds(90), || run_on(false));
        open("active");
        let took = time_recovery(&format!("off {victim}"), "the replacements are running", || run_on(true));
        lab_command(&format!("on {victim}"));
        docker(witness, "service rm web");
        eventually("all managers are back", seconds(60), || {
            let output = asked(witness, "node ls --format {{.Status}}/{{.ManagerStatus}}");
            let well =
                output.lines().filter(|it| it.starts_with("Ready/") && !it.ends_with("/Unreachable")).count() == 3;
            if well { Ok(()) } else { Err(output) }
        });
        took
    });
    report("Docker Swarm: power loss of a node with 20 tasks, until replacements run", all.collect());
}
