//! WebSocket and gRPC work through two gateways: the edge, and that of the instance's node.

use super::hosts::{Hosts, host_of, output_of, repository};
use crate::harness::cluster::text;
use crate::harness::wait::print_measurement;
use crate::harness::{Tool, eventually, seconds};
use crate::lab::N;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Lines, Write as _};
use std::process::{Child, ChildStdout, Command, Stdio};

/// Returns the app file of an echo app with one instance, at `NAME.lab.test`.
fn echo(image: &str, name: &str, mode: &str, version: u32) -> String {
    let protocol = if mode == "grpc" { "grpc" } else { "http" };
    format!(
        "project: lab
apps:
  {name}:
    image: {image}
    run: [python, /echo.py, {mode}]
    cpus: 0.05
    mem: 512MiB
    env: {{ VERSION: v{version} }}
    ports: {{ main: {{ port: 8080, host: 0, appProtocol: {protocol} }} }}
    health: {{ command: 'bash -c \": </dev/tcp/127.0.0.1/8080\"', interval: 3s, timeout: 20s, grace: 120s }}
    ingress: {{ host: {name}.lab.test, tls: {{ secret: lab/certificate }} }}
"
    )
}

/// A client that is driven line by line.
struct Conversation {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Conversation {
    fn start(command: &mut Command) -> Self {
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("start a client");
        let lines = BufReader::new(child.stdout.take().expect("a pipe")).lines();
        Self { child, lines }
    }

    /// Sends a line, and reads until a line contains `expected`.
    #[track_caller]
    fn exchange(&mut self, line: &str, expected: &str) {
        writeln!(self.child.stdin.as_mut().expect("a pipe"), "{line}").expect("the client is running");
        let found = self.lines.any(|it| it.expect("text").contains(expected));
        assert!(found, "the client exited without a response to {line}");
    }

    /// Closes the client's input, expects it to succeed, and returns the rest of its output.
    #[track_caller]
    fn finish(mut self) -> Vec<String> {
        drop(self.child.stdin.take());
        let rest = self.lines.map(|it| it.expect("text")).collect();
        assert!(self.child.wait().expect("wait for the client").success(), "{rest:?}");
        rest
    }
}

#[test]
#[ignore = "needs lab hosts: make gateway"]
fn websocket_and_grpc_work_across_nodes() {
    let hosts = Hosts::form();
    let image = hosts.load_echo_image();
    hosts.deploy(&echo(&image, "socket", "websocket", 1));
    let task = hosts.api().settled("/lab/socket", 1).remove(0);
    let edge = host_of(&task) % N + 1;

    let mut socket = Conversation::start(&mut python_client(&hosts, edge, "wss://socket.lab.test"));
    socket.exchange("opened", "opened");
    for version in 1..=2 {
        hosts.deploy(&echo(&image, "grpc", "grpc", version));
        socket.exchange("deployed", "deployed");
    }
    stream_both_ways(&hosts);
    hosts.api().remove("/lab/grpc");
    socket.exchange("removed", "removed");
    socket.finish();
    print_measurement("WebSocket", "stayed open while another app was created, updated and removed");

    // Autobahn's Python 2 has no TLS.
    hosts.deploy(&echo(&image, "socket", "websocket", 1).replace("{ secret: lab/certificate }", "off"));
    eventually("the route no longer redirects", seconds(30), || {
        let mut client = python_client(&hosts, edge, "ws://socket.lab.test");
        let output = client.output().expect("start Python");
        if output.status.success() { Ok(()) } else { Err(format!("{output:?}")) }
    });
    let direct = autobahn(&hosts, edge, "direct", &format!("ws://{}", task.address()));
    let proxied = autobahn(&hosts, edge, "gateway", "ws://socket.lab.test");
    let mut counts = BTreeMap::new();
    for verdict in proxied.values() {
        *counts.entry(verdict).or_insert(0) += 1;
    }
    print_measurement("Autobahn", format!("{} cases through the gateway: {counts:?}", proxied.len()));
    assert!(direct.values().any(|it| it == "OK/OK"), "{direct:?}");
    let differences: Vec<_> =
        direct.iter().map(|(case, it)| (case, it, proxied.get(case))).filter(|it| Some(it.1) != it.2).collect();
    assert!(differences.is_empty(), "case, direct and through the gateway: {differences:?}");
}

fn python_client(hosts: &Hosts, edge: u64, url: &str) -> Command {
    let mut client = hosts.client(edge, "python3");
    client.env("PYTHONPATH", Tool::Echo.path()).env("SSL_CERT_FILE", "ca.pem");
    client.args([&repository("tests/lab/echo/echo.py"), "client", url]);
    client
}

/// Each response arrives before the next message is sent, so neither direction is buffered.
fn stream_both_ways(hosts: &Hosts) {
    for edge in 1..=N {
        let mut client = hosts.client(edge, Tool::Grpcurl.path());
        client.args(["-v", "-max-time", "60", "-cacert", "ca.pem", "-import-path", &repository("tests/lab/echo")]);
        let mut chat =
            Conversation::start(client.args(["-proto", "echo.proto", "-d", "@", "grpc.lab.test:443", "Echo/Chat"]));
        for word in ["first", "second", "third"] {
            chat.exchange(&json!({ "text": word }).to_string(), word);
        }
        let rest = chat.finish();
        assert!(rest.iter().any(|it| it == "messages: 3"), "no trailer in {rest:?}");
    }
    print_measurement("grpcurl", "streamed both ways, with trailers, through every edge");
}

/// Returns the verdict on each case's messages and close handshake. `AUTOBAHN=all` adds the slow sections.
fn autobahn(hosts: &Hosts, edge: u64, name: &str, url: &str) -> BTreeMap<String, String> {
    let is_complete = std::env::var("AUTOBAHN").is_ok_and(|it| it == "all");
    let excluded: &[&str] = if is_complete { &[] } else { &["9.*", "12.*", "13.*"] };
    let spec = json!({
        "outdir": name,
        "servers": [{ "agent": name, "url": url }],
        "cases": ["*"],
        "exclude-cases": excluded,
        "exclude-agent-cases": {},
    });
    hosts.scratch.write("autobahn.json", spec.to_string());
    output_of(hosts.client(edge, Tool::Autobahn.path()).args(["--mode", "fuzzingclient", "--spec", "autobahn.json"]));
    let index = std::fs::read(hosts.scratch.path(name).join("index.json")).expect("Autobahn's report");
    let index: Value = serde_json::from_slice(&index).expect("JSON");
    let verdict = |it: &Value| format!("{}/{}", text(&it["behavior"]), text(&it["behaviorClose"]));
    index[name].as_object().expect("results by case").iter().map(|(case, it)| (case.clone(), verdict(it))).collect()
}
