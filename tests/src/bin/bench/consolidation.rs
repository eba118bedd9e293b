//! Measures how long a consolidation plan takes in a large cluster, and whether it delays writes.

use crate::Scale;
use crate::agents::Agents;
use crate::api::definition;
use crate::events;
use crate::fleet::{raise_open_files_limit, until};
use crate::http::{self, Connection};
use crate::load::median;
use crate::process::Scratch;
use crate::report::{Row, Table};
use crate::servers::BenchCluster;
use anyhow::{Result, ensure};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

pub(crate) const TITLE: &str = "Consolidation of a large cluster";

const METHOD: &str = "\
The leader of three servers computes `GET /v3/consolidation` for simulated nodes whose CPU is half reserved, while one client writes.
Apps have 20 instances, and half have a `UNIQUE` or `MAX_PER` constraint.";

const PER_NODE: usize = 10;
const PER_APP: usize = 20;
const WRITE_PAUSE: Duration = Duration::from_millis(5);

/// Runs this section.
pub(crate) async fn run(table: &mut Table, scratch: &Scratch, scale: &Scale) -> Result<()> {
    table.section(TITLE);
    table.describe_method(METHOD);
    let n_nodes = scale.n_nodes / 2;
    raise_open_files_limit(n_nodes)?;
    let servers = BenchCluster::start(scratch).await?;
    table.progress(&format!("{n_nodes} agents with {} instances", n_nodes * PER_NODE));
    let mut agents = Agents::start(&servers, n_nodes).await?;
    for n in 0..n_nodes * PER_NODE / PER_APP {
        let (status, response) = http::send_request(servers.leader, "POST", "/v2/apps", &app(n).to_string()).await?;
        ensure!(status == 201, "POST /v2/apps: {status}: {response}");
    }
    until(&mut agents, |it| it.n_running() == (n_nodes * PER_NODE) as u64).await?;
    events::wait_for_deployments(&servers).await?;

    let mut writer = Connection::open(servers.leader).await?;
    let begun = Instant::now();
    let idle = write_until(&mut writer, || begun.elapsed() > scale.load).await?;

    table.progress("planning");
    let mut planner = Connection::open(servers.leader).await?;
    let planning = tokio::spawn(async move {
        let begun = Instant::now();
        let response = planner.exchange(&http::request("GET", "/v3/consolidation", "")).await?;
        anyhow::Ok((begun.elapsed(), serde_json::from_slice::<Value>(response.body)?))
    });
    let busy = write_until(&mut writer, || planning.is_finished()).await?;
    let (took, plan) = planning.await??;
    let kept = || plan["kept"].as_array().into_iter().flatten();
    ensure!(kept().count() > 0, "there is no plan: {plan}");
    ensure!(kept().all(|it| it["blocker"] != "limit"), "the search reached its work limit");
    agents.check().await?;

    let what = format!("{n_nodes} nodes, {} instances: time to plan", n_nodes * PER_NODE);
    table.push(Row::at_most(what, took.as_secs_f64(), 10.0, "s").published());
    table.push(Row::plain("nodes freed", (n_nodes - kept().count()) as f64, ""));
    let slowest = |times: &[f64]| times.iter().copied().fold(0.0, f64::max);
    table.push(Row::plain("slowest write, idle", slowest(&idle), "ms"));
    table.push(Row::plain("slowest write, while planning", slowest(&busy), "ms"));
    let (idle, busy) = (median(idle), median(busy));
    table.push(Row::plain("median write, idle", idle, "ms"));
    table.push(Row::at_most("median write while planning, relative to idle", busy / idle, 1.5, "×").published());
    Ok(())
}

/// Returns the `n`-th app. The average instance reserves a twentieth of a node's 256 cores.
fn app(n: usize) -> Value {
    let mut app = definition(n);
    app["instances"] = json!(PER_APP);
    app["cpus"] = json!([2, 6, 12, 16, 28][n % 5]);
    app["mem"] = json!(1_024 << (n % 7));
    app["constraints"] = match n % 4 {
        0 => json!([["hostname", "UNIQUE"]]),
        1 => json!([["hostname", "MAX_PER", "2"]]),
        _ => json!([]),
    };
    app
}

/// Writes until `is_done`, and returns the latencies in milliseconds.
async fn write_until(connection: &mut Connection, is_done: impl Fn() -> bool) -> Result<Vec<f64>> {
    let mut times = Vec::new();
    while times.is_empty() || !is_done() {
        let body = json!({ "value": times.len().to_string() }).to_string();
        let begun = Instant::now();
        let status = connection.exchange(&http::request("PUT", "/v3/secrets/bench/counter", &body)).await?.status;
        ensure!(status < 300, "a write returned {status}");
        times.push(begun.elapsed().as_secs_f64() * 1e3);
        tokio::time::sleep(WRITE_PAUSE).await;
    }
    Ok(times)
}
