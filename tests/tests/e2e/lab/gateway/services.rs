//! Apps find their own databases by name across nodes, and a preview reaches nothing else.

use super::hosts::{CLIENT, Hosts, host_of, output_of, repository};
use crate::harness::cluster::Task;
use crate::harness::process::{Process, stdout_of};
use crate::harness::wait::print_measurement;
use crate::harness::{Tool, eventually, seconds};
use crate::lab::{N, address};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;

/// The number of database connections that the base and the preview each open.
const CONNECTIONS: usize = 500;

/// The host name and the title of the only note, in the base and in its preview.
const SITES: [(&str, &str); 2] = [("notes.lab.test", "base"), ("web-pr-7.lab.test", "preview")];

/// Replaces text that must be there, so that a change to the example cannot disable part of the test.
#[track_caller]
pub(super) fn replace(text: &str, from: &str, to: &str) -> String {
    assert!(text.contains(from), "`{from}` is not in:\n{text}");
    text.replace(from, to)
}

#[test]
#[ignore = "needs lab hosts: make gateway"]
fn example_and_preview_use_their_own_databases() {
    let hosts = Hosts::form();
    let _pebble = start_pebble(&hosts);
    stdout_of(repository("scripts/stack-images"), &[]);
    let notes = load_notes_image(&hosts);
    let redis = hosts.load_image("ekiden-test-redis:1");
    let changes = [
        ("build: .", format!("image: {notes}")),
        ("version: 17", format!("image: '{}'", hosts.load_image("ekiden-test-postgres:1"))),
        ("redis:7", format!("{{ type: redis, image: '{redis}' }}")),
        ("instances: 2", "instances: 3\n    place: { spread: hostname }".to_owned()),
        ("notes.localhost", SITES[0].0.to_owned()),
    ];
    let file = fs::read_to_string(repository("examples/web-postgres/ekiden.yaml")).expect("the example's app file");
    hosts.deploy(&changes.iter().fold(file, |file, (from, to)| replace(&file, from, to)));
    let printed = hosts.cli(&format!("preview up --pr 7 --base /notes --full --set web={notes} --wait --timeout 5m"));
    assert!(printed.contains(&format!("https://{}", SITES[1].0)), "{printed}");
    let nodes: BTreeSet<u64> = hosts.api().tasks("/notes/web").iter().map(host_of).collect();
    assert_eq!(nodes.len() as u64, N);

    count_connections(&hosts);
    preview_cannot_reach_production(&hosts, &redis);
    import_compose_file(&hosts, &redis);
}

/// Starts an ACME CA that resolves every name to host 1, and makes the test's clients trust it.
fn start_pebble(hosts: &Hosts) -> [Process; 2] {
    let (pebble, path) = (Tool::Pebble.path(), |name| hosts.scratch.path(name));
    let edge = address(1, 0).ip().to_string();
    let args = ["-defaultIPv4", &edge, "-defaultIPv6", "", "-http01", "", "-https01", "", "-tlsalpn01", ""];
    let dns = Process::start("DNS", &pebble.with_file_name("pebble-challtestsrv"), &args, &path("dns.log"));
    let config = json!({ "pebble": {
        "listenAddress": format!("{CLIENT}:14000"),
        "managementListenAddress": format!("{CLIENT}:15000"),
        "certificate": path("leaf.pem"),
        "privateKey": path("leaf.key"),
        "httpPort": 80,
        "tlsPort": 443,
    }});
    let config = hosts.scratch.write("pebble.json", config.to_string()).display().to_string();
    let program = pebble.display().to_string();
    let args = ["PEBBLE_VA_NOSLEEP=1", &program, "-config", &config, "-dnsserver", "127.0.0.1:8053"];
    let ca = Process::start("Pebble", "env".as_ref(), &args, &path("pebble.log"));
    let url = format!("https://{CLIENT}:15000/roots/0");
    hosts.wait_for(1, &url);
    let trusted = fs::read_to_string(path("ca.pem")).expect("the lab's CA") + &output_of(hosts.curl(1).arg(url));
    hosts.scratch.write("ca.pem", trusted);
    [dns, ca]
}

/// Builds the example's Dockerfile on a base image that already has the libraries.
pub(super) fn load_notes_image(hosts: &Hosts) -> String {
    let context = hosts.scratch.path("notes").display().to_string();
    stdout_of("cp", &["-r", &repository("examples/web-postgres"), &context]);
    let dockerfile = fs::read_to_string(format!("{context}/Dockerfile")).expect("the example's Dockerfile");
    let dockerfile = replace(&dockerfile, "python:3.13-slim", "ekiden-test-python:1");
    hosts.scratch.write("notes/Dockerfile", replace(&dockerfile, "RUN pip install", "# pip install"));
    stdout_of("docker", &["build", "--quiet", "--tag", "ekiden-test-notes:lab", &context]);
    hosts.load_image("ekiden-test-notes:lab")
}

/// Every request opens a new database connection, and its response shows which database that reached.
fn count_connections(hosts: &Hosts) {
    for (host, title) in SITES {
        (1..=N).for_each(|edge| hosts.wait_for(edge, &format!("https://{host}/healthz")));
        output_of(hosts.curl(1).args(["-X", "PUT", "-d", "text", &format!("https://{host}/notes/{title}")]));
    }
    let count_wrong = |(edge, (host, title)): (u64, (&str, &str))| {
        let urls = format!("https://{host}/notes?n=[1-{CONNECTIONS}]");
        let output = output_of(hosts.curl(edge).args(["--parallel", "--parallel-max", "4", &urls]));
        let is_right = |line: &&str| {
            let notes: Value = serde_json::from_str(line).unwrap_or_default();
            notes.as_object().is_some_and(|it| it.keys().eq([title]))
        };
        CONNECTIONS - output.lines().filter(is_right).count()
    };
    let wrong: usize = (2..).zip(SITES).map(count_wrong).sum();
    print_measurement("web-postgres", format!("{wrong} of {} connections missed their database", 2 * CONNECTIONS));
    assert_eq!(wrong, 0);
}

/// Runs a shell line in a task's container and returns its output, even if it fails.
pub(super) fn shell(hosts: &Hosts, task: &Task, line: &str) -> String {
    let (n, filter) = (host_of(task), format!("label=ekiden.instance={}", task.instance()));
    let container = hosts.lab.docker(n, &["ps", "--quiet", "--filter", &filter]);
    hosts.lab.docker(n, &["exec", container.trim(), "sh", "-c", &format!("{line} 2>&1; true")]).trim().to_owned()
}

fn preview_cannot_reach_production(hosts: &Hosts, redis: &str) {
    hosts.deploy(&format!(
        "project: production
apps:
  cache:
    image: {redis}
    instances: 3
    cpus: 0.05
    place: {{ spread: hostname }}
    health: {{ command: redis-cli ping | grep -q PONG, interval: 2s, timeout: 20s }}
"
    ));
    let name = "cache.production.ekiden.internal";
    let preview = hosts.api().tasks("/previews/pr-7/web").remove(0);
    let on_same_host = |app| {
        let found = hosts.api().tasks(app).into_iter().find(|it| it.host == preview.host);
        found.unwrap_or_else(|| panic!("{app} does not run on {}", preview.host))
    };
    let (base, cache) = (on_same_host("/notes/web"), on_same_host("/production/cache"));
    let service_address = shell(hosts, &base, &format!("getent hosts {name} | cut -d ' ' -f 1"));
    let container_address = shell(hosts, &cache, "hostname -i");
    for target in [name, &service_address, &container_address] {
        let ping = format!("timeout 5 redis-cli -h {target} ping");
        // The same command works from an app that is not isolated.
        assert_eq!(shell(hosts, &base, &ping), "PONG", "{target} from the base");
        assert_ne!(shell(hosts, &preview, &ping), "PONG", "{target} from the preview");
    }
    print_measurement("preview", "cannot reach production by name, service address or container address");
}

fn import_compose_file(hosts: &Hosts, redis: &str) {
    let compose = format!(
        "name: shop
services:
  store:
    image: {redis}
  client:
    image: {redis}
    command: sleep infinity
    depends_on: [store]
    deploy: {{ replicas: 3 }}
"
    );
    hosts.scratch.write("compose.yaml", compose);
    hosts.cli("init --from compose.yaml --force");
    hosts.cli("deploy --wait --timeout 5m");
    let (store, clients) = (hosts.api().tasks("/shop/store").remove(0), hosts.api().tasks("/shop/client"));
    assert!(clients.iter().any(|it| it.host != store.host), "all containers run on {}", store.host);
    for (n, client) in (1..).zip(&clients) {
        eventually("the client reaches the store", seconds(30), || {
            let response = shell(hosts, client, "timeout 5 redis-cli -h store ping");
            if response == "PONG" { Ok(()) } else { Err(response) }
        });
        assert_eq!(shell(hosts, client, "redis-cli -h store incr visits"), format!("{n}"));
    }
    print_measurement("Compose import", format!("{} clients reached one store across nodes", clients.len()));
}
