//! Measures server memory and the latency of listing all apps.

use crate::Scale;
use crate::http;
use crate::load::{Client, drive};
use crate::plan::{BenchState, Mix, app};
use crate::process::{Scratch, rss};
use crate::report::{Row, Table, figure};
use crate::servers::BenchCluster;
use anyhow::{Context as _, Result, bail};
use cluster::{Command, Expect};
use serde_json::{Value, json};
use std::process::Stdio;

pub(crate) const TITLE: &str = "Server memory and app list latency";

const METHOD: &str = "\
Memory per instance is the growth in resident size of a process that holds a leader's state for 10,000 nodes.
Lists are linearizable reads from the leader of three servers, and each app has variables, labels, a port and a health check.";

/// The flag with which the benchmark runs itself, to measure memory in a fresh process.
pub(crate) const CHILD_FLAG: &str = "--memory-of";

const N_NODES: usize = 10_000;

/// Runs this section.
pub(crate) async fn run(table: &mut Table, scratch: &Scratch, scale: &Scale) -> Result<()> {
    table.section(TITLE);
    table.describe_method(METHOD);
    for n_instances in [100_000, 1_000_000] {
        table.progress(&format!("memory of {n_instances} instances"));
        let program = std::env::current_exe()?;
        let child = tokio::process::Command::new(program)
            .args([CHILD_FLAG, &n_instances.to_string()])
            .stdin(Stdio::null())
            .stderr(Stdio::inherit())
            .kill_on_drop(true)
            .output()
            .await?;
        let bytes: f64 =
            String::from_utf8(child.stdout)?.trim().parse().context("child process did not print a number")?;
        let per = bytes / f64::from(n_instances) * 100_000.0 / f64::from(1 << 20);
        table.push(Row::plain(format!("memory per 100,000 instances, at {n_instances}"), per, "MiB").published());
    }

    table.progress(&format!("a cluster with {} apps", scale.n_apps));
    let members = BenchCluster::start(scratch).await?;
    table.push(Row::plain("memory of an empty server", members.rss_mib()?, "MiB").published());
    for n in 0..scale.n_apps {
        let (status, response) =
            http::send_request(members.leader, "POST", "/v2/apps", &definition(n).to_string()).await?;
        if status != 201 {
            bail!("POST /v2/apps: {status}: {response}");
        }
    }
    let request = http::request("GET", "/v2/apps", "");
    let n_bytes = http::Connection::open(members.leader).await?.exchange(&request).await?.body.len();
    let mut lines = Vec::new();
    for n_clients in [1, 8] {
        let mut clients = Vec::new();
        for _ in 0..n_clients {
            clients
                .push(Lister { connection: http::Connection::open(members.leader).await?, request: request.clone() });
        }
        let seen = drive(clients, scale.load).await?;
        let what = format!("`GET /v2/apps`, {} apps, {n_clients} clients", scale.n_apps);
        table.push(Row::plain(format!("{what}, p50"), seen.p50_ms, "ms").published());
        table.push(Row::plain(format!("{what}, p99"), seen.p99_ms, "ms"));
        lines.push(vec![n_clients.to_string(), figure(seen.rate), figure(seen.p50_ms), figure(seen.p99_ms)]);
    }
    table.push(Row::plain("response size", n_bytes as f64 / 1024.0, "KiB"));
    table.push(Row::plain("memory of the largest server afterwards", members.rss_mib()?, "MiB"));
    table.raw("App list", &["clients", "lists/s", "p50 ms", "p99 ms"], &lines);
    Ok(())
}

/// Runs in the child process. Prints how many bytes of resident memory `n_instances` running instances add.
pub(crate) fn child(n_instances: &str) -> Result<()> {
    let n_instances: usize = n_instances.parse()?;
    let mut world = BenchState::new(N_NODES);
    let before = rss("self")?;
    for n in 0..n_instances / 100 {
        world.apply(Command::PutApps { apps: vec![(app(n, 100, Mix::Mixed), Expect::Any)], force: false });
    }
    world.settle();
    world.run_all();
    world.settle();
    println!("{}", rss("self")?.saturating_sub(before));
    Ok(())
}

/// Returns the definition of the `n`-th app.
pub(crate) fn definition(n: usize) -> Value {
    json!({
        "id": format!("/team-{}/app-{n}", n % 40),
        "instances": 2,
        "cpus": 0.1,
        "mem": 64,
        "env": { "LOG_LEVEL": "info", "NUMBER": n.to_string(), "DATABASE": "postgres://db.internal:5432/orders" },
        "labels": { "team": format!("team-{}", n % 40), "tier": "backend" },
        "container": {
            "type": "DOCKER",
            "docker": { "image": format!("registry.example/team/app-{n}:1.0.{n}") },
            "portMappings": [{ "containerPort": 8080, "hostPort": 0, "name": "http" }],
        },
        "networks": [{ "mode": "container/bridge" }],
        "healthChecks": [{ "protocol": "HTTP", "path": "/health", "portIndex": 0 }],
    })
}

/// A client that requests a list over its own connection.
pub(crate) struct Lister {
    pub(crate) connection: http::Connection,
    pub(crate) request: Vec<u8>,
}

impl Client for Lister {
    async fn run_once(&mut self) -> Result<()> {
        let response = self.connection.exchange(&self.request).await?;
        if response.status != 200 {
            bail!("list request returned {}", response.status);
        }
        Ok(())
    }
}
