//! TLS with no configuration, using the cluster's own CA, through any server.

use crate::harness::cluster::{Cluster, text};
use crate::harness::ekiden::{ekiden, run_cli, run_cli_in};
use crate::harness::process::{free_ports, run, stdout_of};
use crate::harness::wait::print_measurement;
use crate::harness::world::World;
use crate::harness::{Tool, docker, eventually, have, http, seconds, web};
use crate::tokens::prometheus_reaches;
use serde_json::{Value, json};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

#[test]
fn clients_with_ca_use_tls_with_any_server() {
    if !have(&[Tool::Docker, Tool::Curl, Tool::Python, Tool::Prometheus, Tool::Promtool]) {
        return;
    }
    let mut world = World::<3>::start_on(own_address());
    let [agent_port, closed_port] = free_ports().map(|port| port.to_string());
    world.agent("node-1", "node-1", &format!("listen = '127.0.0.1:{agent_port}'"));
    let members = world.servers.each_ref().map(|it| it.cluster);

    let (fingerprint, ca) = ca(&world, 1, &[]);
    let ca = world.scratch.write("ca.pem", ca).display().to_string();
    let root = first_token(&world);
    let curl = |member: Cluster, path: &str, body: &Value| curl(&ca, &root, member, path, body);
    let ask = |member: Cluster, path: &str, body: &Value| {
        curl(member, path, body).map(|it| serde_json::from_str::<Value>(&it).unwrap_or_default())
    };
    let leader = eventually("the cluster has a node and a leader", seconds(30), || {
        let nodes = ask(members[0], "/v3/nodes", &Value::Null)?;
        let leader = ask(members[0], "/v2/leader", &Value::Null)?;
        if nodes["nodes"][0]["status"] == "ready" {
            Ok(text(&leader["leader"]).to_owned())
        } else {
            Err(nodes.to_string())
        }
    });
    world.id = text(&ask(members[0], "/v2/info", &Value::Null).expect("a response")["frameworkId"]).to_owned();
    let follower = *members.iter().find(|it| it.http.to_string() != leader).expect("a follower");
    let url = format!("https://{}", follower.http);

    // A plaintext request is rejected with an explanation.
    let refused = http::get(follower.http, "/v2/apps").expect("a response");
    assert!(refused.status == 400 && refused.text().contains("use https://ekiden/v2/apps"), "{refused}");
    // Server status is collected over cluster RPC too.
    let all = ask(follower, "/v3/members", &Value::Null).expect("a response");
    let silent = all["members"].as_array().expect("members").iter().filter(|it| it["status"] == "unreachable").count();
    assert_eq!(silent, 0, "{all}");

    let make = |name: &str, role: &str, scope: &str| {
        let made = ask(follower, "/v3/tokens", &json!({ "name": name, "role": role, "scope": scope }));
        text(&made.expect("a token")["token"]).to_owned()
    };
    let ci = make("ci", "deployer", "/pay");
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/e2e/marathon_user.py").display().to_string();
    let python = Tool::Python.path().display().to_string();
    let trusts = format!("REQUESTS_CA_BUNDLE={ca}");
    let output = run("/usr/bin/env", &[&trusts, &python, &script, &url, &ci, "ekiden-demo:1"]);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    // The second run finds the files of the first.
    let admin = world.scratch.write("admin", &root).display().to_string();
    let [servers_only, config] = [closed_port, agent_port].map(|port| {
        let access = ["--token-file", &admin, "--url", &url, "--ca-fingerprint", &fingerprint];
        let args = [&["cluster", "prometheus", "--agent-port", &port][..], &access].concat();
        let printed = run_cli_in(&follower, &world.scratch.path(""), &args);
        assert_eq!(printed.code, 0, "{}", printed.err);
        printed.out
    });
    assert!(!servers_only.contains("ekiden-agents") && !config.contains("ekiden-gateways"), "{servers_only}{config}");
    let saved = world.scratch.write("prometheus.yml", &config).display().to_string();
    let checked = run(Tool::Promtool.path(), &["check", "config", &saved]);
    assert!(checked.status.success(), "{checked:?}");
    prometheus_reaches(&world, &config.replace("15s", "1s"), 4);

    let file = world.scratch.write("token", ci).display().to_string();
    let who = ["whoami", "--token-file", &file, "--url", &url];
    let said = run_cli(&follower, &[&who[..], &["--ca-fingerprint", &fingerprint]].concat());
    assert_eq!((said.code, said.out.as_str()), (0, "ci, deployer of /pay\n"), "{}", said.err);
    let said = run_cli(&follower, &who);
    assert!(said.code == 69 && said.err.contains(&fingerprint), "{}", said.err);
}

#[test]
fn ca_rotation_fails_no_request() {
    if !have(&[Tool::Docker, Tool::Curl]) {
        return;
    }
    let mut world = World::<3>::start_on(own_address());
    let [metrics] = free_ports();
    world.agent("node-1", "node-1", &format!("listen = \"127.0.0.1:{metrics}\""));
    let agent = SocketAddr::from(([127, 0, 0, 1], metrics));
    let members = world.servers.each_ref().map(|it| it.cluster);
    let (before, known) = ca(&world, 1, &[]);
    let known = world.scratch.write("ca.pem", known).display().to_string();
    let root = first_token(&world);
    let ask = |ca: &str, member: Cluster, path: &str, body: &Value| curl(ca, &root, member, path, body);
    let parsed = |text: String| serde_json::from_str::<Value>(&text).unwrap_or_default();
    eventually("a node is ready", seconds(30), || {
        let nodes = parsed(ask(&known, members[0], "/v3/nodes", &Value::Null)?);
        if nodes["nodes"][0]["status"] == "ready" { Ok(()) } else { Err(nodes.to_string()) }
    });
    world.id =
        text(&parsed(ask(&known, members[0], "/v2/info", &Value::Null).expect("a response"))["frameworkId"]).to_owned();
    ask(&known, members[0], "/v2/apps", &web("/web", 2)).expect("the app is accepted");
    let containers = eventually("the app is healthy", seconds(60), || {
        let app = parsed(ask(&known, members[1], "/v2/apps//web", &Value::Null)?);
        let running = docker::running(&world.id);
        if app["app"]["tasksHealthy"] == 2 && running.len() == 2 { Ok(running) } else { Err(app.to_string()) }
    });

    let over = AtomicBool::new(false);
    let n_asked = std::thread::scope(|scope| {
        let ends = StopOnDrop(&over);
        let prober = scope.spawn(|| {
            let mut n_asked = 0;
            while !over.load(Ordering::Relaxed) {
                for member in members {
                    let response = ask(&known, member, "/v2/apps//web", &Value::Null);
                    assert!(response.is_ok_and(|it| it.contains("/web")), "request {n_asked} to {member:?}");
                    n_asked += 1;
                }
                // Leave CPU for the cluster.
                std::thread::sleep(Duration::from_millis(20));
            }
            n_asked
        });
        let (after, both) = ca(&world, 1, &["rotate", "--grace-period", "45s"]);
        assert!(after != before && both.matches("BEGIN CERTIFICATE").count() == 2, "{before} {after}: {both}");
        let trusted_cas = |it: Cluster| -> Result<u64, String> {
            let text = ask(&known, it, "/metrics/prometheus", &Value::Null)?;
            number(&text, "ekiden_link_authorities")
        };
        let of_agent =
            || number(&http::get(agent, "/metrics").map_err(|it| it.to_string())?.text(), "ekiden_agent_authorities");
        let all = || -> Result<Vec<u64>, String> { members.into_iter().map(trusted_cas).chain([of_agent()]).collect() };
        eventually("servers and agents trust both CAs", seconds(40), || {
            let all = all()?;
            if all == [2; 4] { Ok(()) } else { Err(format!("{all:?}")) }
        });
        // Update the clients' CA bundle, as an operator would.
        let (next, file) = (world.scratch.write("ca-next.pem", both), world.scratch.path("ca.pem"));
        std::fs::rename(next, file).expect("replace the CA bundle");
        eventually("only the new CA is trusted", seconds(90), || {
            let all = all()?;
            if all == [1; 4] { Ok(()) } else { Err(format!("{all:?}")) }
        });
        drop(ends);
        let n_asked: usize = prober.join().expect("every request succeeds");
        let (alone, only) = ca(&world, 3, &[]);
        assert!(alone == after && only.matches("BEGIN CERTIFICATE").count() == 1, "{alone}");
        n_asked
    });
    print_measurement("requests served during CA rotation", n_asked.to_string());
    assert_eq!(docker::running(&world.id), containers, "no container was touched");
    let (_, only) = ca(&world, 2, &[]);
    let only = world.scratch.write("only.pem", only).display().to_string();
    world.restart_agent(0);
    eventually("a client with only the new CA reaches every server", seconds(30), || {
        for member in members {
            let nodes = parsed(ask(&only, member, "/v3/nodes", &Value::Null)?);
            if nodes["nodes"][0]["status"] != "ready" {
                return Err(nodes.to_string());
            }
        }
        Ok(())
    });
}

/// Sets a stop flag on drop, including after a panic.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Returns an integer metric.
fn number(text: &str, name: &str) -> Result<u64, String> {
    let found = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse::<u64>().ok());
    found.ok_or_else(|| format!("there is no {name}"))
}

/// Runs `ekiden server ca` on a server's data directory. Returns the fingerprint and the certificates.
fn ca(world: &World<3>, member: usize, command: &[&str]) -> (String, String) {
    let dir = world.scratch.path(&format!("member-{member}")).display().to_string();
    let output = run(ekiden(), &[&["server", "ca"][..], command, &["--data-dir", &dir]].concat());
    let [out, err] = [output.stdout, output.stderr].map(|it| String::from_utf8_lossy(&it).into_owned());
    assert!(output.status.success(), "{err}");
    (err.split_whitespace().last().unwrap_or_default().to_owned(), out)
}

/// Returns a non-loopback address of this host.
fn own_address() -> IpAddr {
    let addresses = stdout_of("hostname", &["-I"]);
    addresses.split_whitespace().next().and_then(|it| it.parse().ok()).expect("a non-loopback address")
}

/// Returns the admin token that the first leader wrote.
fn first_token(world: &World<3>) -> String {
    eventually("the first leader creates a token", seconds(30), || {
        let files = (1..=3).map(|it| world.scratch.path(&format!("member-{it}")).join("admin-token"));
        let mut tokens = files.filter_map(|it| std::fs::read_to_string(it).ok()).map(|it| it.trim().to_owned());
        tokens.next_back().filter(|it| !it.is_empty()).ok_or("no token yet")
    })
}

/// Sends a request over TLS, trusting `ca`. A non-null body makes it a `POST`.
fn curl(ca: &str, token: &str, member: Cluster, path: &str, body: &Value) -> Result<String, String> {
    let (bearer, url) = (format!("authorization: Bearer {token}"), format!("https://{}{path}", member.http));
    let body = body.to_string();
    let mut args = vec!["-sS", "--fail-with-body", "--max-time", "20", "--cacert", ca, "-H", &bearer, &url];
    if body != "null" {
        args.extend(["-H", "content-type: application/json", "-d", &body]);
    }
    let output = run(Tool::Curl.path(), &args);
    let said = [output.stdout, output.stderr].map(|it| String::from_utf8_lossy(&it).into_owned());
    if output.status.success() { Ok(said[0].clone()) } else { Err(said.concat()) }
}
