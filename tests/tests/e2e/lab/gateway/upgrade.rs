//! The release in `EKIDEN_BEFORE` deploys `examples/web-postgres` and an app with a volume. Under load, every server,
//! agent and gateway is upgraded, and each CLI in `EKIDEN_RELEASES` deploys the example again.

use super::hosts::{Hosts, install, repository};
use super::services::{load_notes_image, replace, shell};
use crate::harness::cluster::list;
use crate::harness::ekiden::{all_clis, ekiden, has_command, run_program_in};
use crate::harness::process::stdout_of;
use crate::harness::wait::print_measurement;
use crate::harness::{eventually, http, seconds};
use crate::lab::{N, StopOnDrop, address, lab_command};
use cluster::state::format_version::FORMAT_VERSION;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const DB: &str = "/notes/db";
const FILES: &str = "/store/files";

/// The apps that must keep their containers.
const STATEFUL: [&str; 3] = [DB, "/notes/cache", FILES];

/// The only note in the earlier release's snapshot.
const FIRST_NOTE: &str = "first";

#[test]
#[ignore = "needs lab hosts: make upgrade"]
fn example_keeps_its_requests_rows_and_database() {
    let before = std::env::var_os("EKIDEN_BEFORE").map_or_else(ekiden, PathBuf::from);
    if !has_command(&before, "route") {
        test_skip::skip("releases before 0.3.0 have no gateway and no backing services");
        return;
    }
    let hosts = Hosts::form_from(&before);
    let example = fill(&hosts, &before);
    let running = containers(&hosts);
    assert_eq!(running.len(), STATEFUL.len(), "{running:?}");

    let mut written = while_writing(|| {
        upgrade(&hosts);
        assert_eq!(containers(&hosts), running, "after the upgrade");
        for (round, program) in (1..).zip(all_clis().iter().filter(|program| has_command(program, "route"))) {
            deploy(&hosts, program, &example, round);
            assert_eq!(containers(&hosts), running, "after the deploy of {}", program.display());
            run(&hosts, program, &format!("data snapshot {DB}"));
        }
    });
    written.insert(FIRST_NOTE.to_owned());
    for edge in 1..=N {
        assert_eq!(titles(edge), written, "the notes through host {edge}");
    }
    assert_eq!(in_volume(&hosts, "cat file"), "changed");

    hosts.cli(&format!("data snapshot {DB} --name notes/after"));
    for (snapshot, expected) in [("before", [FIRST_NOTE.to_owned()].into()), ("after", written)] {
        hosts.cli(&format!("data import {DB} notes/{snapshot} --yes --wait"));
        assert_eq!(titles(1), expected, "the snapshot from {snapshot} the upgrade");
    }
    hosts.cli(&format!("data import {FILES} {FILES} --yes --wait"));
    assert_eq!(in_volume(&hosts, "cat file"), "saved");
}

/// Deploys the apps, gives them data and takes snapshots. Returns the example's app file, with the lab's images.
fn fill(hosts: &Hosts, program: &Path) -> String {
    stdout_of(repository("scripts/stack-images"), &[]);
    let notes = load_notes_image(hosts);
    let changes = [
        ("build: .", format!("image: {notes}")),
        ("version: 17", format!("image: '{}'", hosts.load_image("ekiden-test-postgres:1"))),
        ("redis:7", format!("{{ type: redis, image: '{}' }}", hosts.load_image("ekiden-test-redis:1"))),
        ("notes.localhost", "{ host: notes.lab.test, tls: off }".to_owned()),
    ];
    let file = std::fs::read_to_string(repository("examples/web-postgres/ekiden.yaml")).expect("read the example");
    let example = changes.iter().fold(file, |file, (from, to)| replace(&file, from, to));
    deploy(hosts, program, &example, 0);
    for edge in 1..=N {
        eventually("the edge serves the example", seconds(60), || {
            request(edge, "PUT", &format!("/notes/{FIRST_NOTE}"))
        });
    }
    run(hosts, program, &format!("data snapshot {DB} --name notes/before"));

    let volume = "volumes: { data: { path: /data, size: 10MiB } }";
    let app = format!("image: '{notes}', run: [sleep, infinity], user: root, cpus: 0.05, {volume}");
    hosts.scratch.write("files.yaml", format!("apps: {{ {FILES}: {{ {app} }} }}"));
    run(hosts, program, "deploy files.yaml --wait --timeout 5m");
    in_volume(hosts, "echo saved >file");
    run(hosts, program, &format!("data snapshot {FILES}"));
    in_volume(hosts, "echo changed >file");
    example
}

/// Rolls out a new version of the example's own apps.
fn deploy(hosts: &Hosts, program: &Path, example: &str, round: u32) {
    let mut file = replace(example, "defaults:", &format!("defaults:\n  env: {{ ROUND: {round} }}"));
    if !has_command(program, "port-forward") {
        // 0.3.0 rejects `version`. These changes give its own copy of the example.
        file = replace(&file, "version: 2\n", "");
        file = replace(&file, "defaults:", "defaults:\n  cpus: 0.1");
        file = replace(&file, "health: /healthz", "health: { http: /healthz, interval: 5s, delay: 1s }");
    }
    hosts.scratch.write("ekiden.yaml", file);
    run(hosts, program, "deploy --wait --timeout 5m");
    for task in hosts.api().settled("/notes/web", 2) {
        assert_eq!(shell(hosts, &task, "echo $ROUND"), round.to_string());
    }
}

/// Upgrades one host at a time, the leader last, and then the agents, as `cluster upgrade` does.
fn upgrade(hosts: &Hosts) {
    let version = env!("CARGO_PKG_VERSION");
    let restart = |n: u64, role: &str| {
        let pid = hosts.pid(n, role);
        lab_command(&format!("in {n} kill -TERM {pid}"));
        Hosts::wait_for_exit(n, &pid);
    };
    let leader = hosts.leader();
    for n in (1..=N).filter(|n| *n != leader).chain([leader]) {
        install(&hosts.lab, n, &ekiden().display().to_string());
        restart(n, "server");
        // The old gateway does not exit while the apps keep their connections to Redis.
        hosts.start_gateway(n);
        eventually("the new gateway takes over", seconds(60), || {
            let log = std::fs::read_to_string(format!("{}/gateway.log", hosts.lab.host_dir(n))).expect("read the log");
            if log.contains("took over from the running gateway") { Ok(()) } else { Err(log) }
        });
        wait_until(hosts, "/v3/members", |found| {
            found["members"][n as usize - 1]["state"]["version"] == version
                && list(&found["members"])
                    .all(|server| server["status"] == "leading" || server["status"] == "following")
        });
        wait_until(hosts, "/v3/gateways", |found| list(&found["gateways"]).all(|gateway| gateway["connected"] == true));
        print_measurement(&format!("after host {n}"), version_findings(hosts));
    }
    for n in 1..=N {
        restart(n, "agent");
        wait_until(hosts, &format!("/v3/nodes/machine-{n}"), |node| {
            node["versions"]["agent"] == version && node["status"] == "ready"
        });
    }
    wait_until(hosts, "/v3/members", |found| found["formatVersion"] == FORMAT_VERSION);
    assert!(version_findings(hosts).contains(&format!("all on {version}")));
}

fn version_findings(hosts: &Hosts) -> String {
    let doctor = run_program_in(&ekiden(), &hosts.api(), &hosts.scratch.path(""), &["doctor"]);
    doctor.out.lines().filter(|line| line.contains(" versions ")).collect::<Vec<_>>().join("\n")
}

#[track_caller]
fn wait_until(hosts: &Hosts, path: &str, is_done: impl Fn(&Value) -> bool) {
    eventually(&format!("{path} shows the upgrade"), seconds(120), || {
        let found = hosts.lab.request("GET", path, &Value::Null)?;
        if is_done(&found) { Ok(()) } else { Err(found.to_string()) }
    });
}

/// Writes notes through every edge during `action`, without retries. Returns their titles, and panics if any failed.
fn while_writing(action: impl FnOnce()) -> BTreeSet<String> {
    let stop = &AtomicBool::new(false);
    let write = |edge: u64| {
        let mut results = Vec::new();
        while !stop.load(Ordering::Relaxed) {
            let title = format!("{edge}-{}", results.len());
            let result = request(edge, "PUT", &format!("/notes/{title}")).map(|_| title);
            results.push(result.inspect_err(|error| print_measurement(&format!("a request to host {edge}"), error)));
            std::thread::sleep(Duration::from_millis(100));
        }
        results
    };
    let results: Vec<Result<String, String>> = std::thread::scope(|scope| {
        let guard = StopOnDrop(stop);
        let writers: Vec<_> = (1..=N).map(|edge| scope.spawn(move || write(edge))).collect();
        action();
        drop(guard);
        writers.into_iter().flat_map(|writer| writer.join().expect("a writer")).collect()
    });
    let n_failed = results.iter().filter(|result| result.is_err()).count();
    print_measurement("upgrade and deploys", format!("{n_failed} of {} requests failed", results.len()));
    results.into_iter().collect::<Result<_, _>>().expect("every request succeeds")
}

fn request(edge: u64, method: &str, path: &str) -> Result<http::HttpResponse, String> {
    let request = format!("{method} {path} HTTP/1.0\r\nhost: notes.lab.test\r\ncontent-length: 0\r\n\r\n");
    let response = http::exchange(address(edge, 80), request.as_bytes()).map_err(|error| error.to_string())?;
    if matches!(response.status, 200 | 204) { Ok(response) } else { Err(response.to_string()) }
}

fn titles(edge: u64) -> BTreeSet<String> {
    let notes = eventually("the notes are listed", seconds(60), || request(edge, "GET", "/notes")).json();
    notes.as_object().expect("notes by title").keys().cloned().collect()
}

#[track_caller]
fn run(hosts: &Hosts, program: &Path, line: &str) {
    let output = run_program_in(program, &hosts.api(), &hosts.scratch.path(""), &line.split(' ').collect::<Vec<_>>());
    assert_eq!(output.code, 0, "{} {line}\n{}{}", program.display(), output.out, output.err);
    print_measurement(&program.display().to_string(), line);
}

fn in_volume(hosts: &Hosts, line: &str) -> String {
    shell(hosts, &hosts.api().tasks(FILES)[0], &format!("cd /data && {line}"))
}

/// Returns the name and start time of each running container of the stateful apps.
fn containers(hosts: &Hosts) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (n, app) in (1..=N).flat_map(|n| STATEFUL.map(|app| (n, app))) {
        for id in hosts.lab.docker(n, &["ps", "--quiet", "--filter", &format!("label=ekiden.app={app}")]).lines() {
            found.insert(hosts.lab.docker(n, &["inspect", "--format", "{{.Name}} {{.State.StartedAt}}", id]));
        }
    }
    found
}
