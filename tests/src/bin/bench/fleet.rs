//! Measures the leader's load with many agents: idle, in a reconnect storm, and after losing a tenth of them.

use crate::Scale;
use crate::agents::Agents;
use crate::api::{Lister, definition};
use crate::events;
use crate::http;
use crate::idle_gateways::{Gateways, identities};
use crate::load::drive;
use crate::process::{Process, Scratch, as_root, open_files_max};
use crate::report::{Row, Table};
use crate::servers::BenchCluster;
use anyhow::{Context as _, Result, bail, ensure};
use serde_json::json;
use std::time::{Duration, Instant};

pub(crate) const TITLE: &str = "Thousands of agents: idle, reconnect storm and node loss";

const METHOD: &str = "\
Three servers manage simulated agents with 50 instances each.
The heartbeat timeout is 10 s, because the host cannot run both ends at the default of 4 s, which costs the leader about twice as much.
The idle figure includes a gateway per node and usage sampling.
A reconnect storm follows a restart of all servers, and the time after a node loss includes its detection.";

pub(crate) const PER_NODE: usize = 50;
const PER_APP: usize = 100;
/// How often the leader samples the usage of all instances.
const USAGE_INTERVAL: Duration = Duration::from_mins(5);
/// Heartbeats that were late during the storm extend a node's timeout for this long.
const REGULAR_AFTER: Duration = Duration::from_secs(62);
/// Timeout for each step.
const STEP_TIMEOUT: Duration = Duration::from_mins(10);

/// Runs this section.
pub(crate) async fn run(table: &mut Table, scratch: &Scratch, scale: &Scale) -> Result<()> {
    table.section(TITLE);
    table.describe_method(METHOD);
    let n_nodes = scale.n_nodes;
    let n_instances = (n_nodes * PER_NODE) as u64;
    let (members, mut agents, took) = populate(table, scratch, n_nodes).await?;
    let what = format!("{n_nodes} agents, {n_instances} instances");
    table.push(Row::plain(format!("{what}: time to create and assign all"), took, "s").published());

    measure_idle(table, &members, &agents, scale).await?;
    let request = http::request("GET", "/v2/apps", "");
    let connection = http::Connection::open(members.leader).await?;
    let seen = drive(vec![Lister { connection, request }], scale.load).await?;
    let n_apps = n_instances as usize / PER_APP;
    table.push(Row::plain(format!("`GET /v2/apps`, {n_apps} apps, p50"), seen.p50_ms, "ms"));
    table.push(Row::plain("`GET /v2/apps`, p99", seen.p99_ms, "ms"));
    agents.check().await?;

    table.progress("reconnect storm");
    drop(agents);
    let members = members.restarted().await?;
    let leader = members.leading();
    let (begun, before) = (Instant::now(), leader.cpu_seconds());
    let mut agents = Agents::start_concurrently(&members, n_nodes)?;
    until(&mut agents, |it| it.n_settled() == n_nodes as u64).await?;
    table.push(
        Row::plain("reconnect storm: time until all agents are in sync", begun.elapsed().as_secs_f64(), "s")
            .published(),
    );
    table.push(Row::plain("reconnect storm: leader CPU time", leader.cpu_seconds() - before, "s"));
    table.push(Row::at_most("reconnect storm: nodes marked lost", members.count_in_logs("node lost")? as f64, 0.0, ""));

    table.progress("10% node loss");
    events::wait_for_deployments(&members).await?;
    tokio::time::sleep(REGULAR_AFTER).await;
    let (begun, before) = (Instant::now(), leader.cpu_seconds());
    agents.disconnect(n_nodes / 10);
    until(&mut agents, |it| it.n_running() < n_instances).await?;
    until(&mut agents, |it| it.n_running() == n_instances).await?;
    table.push(
        Row::plain("10% node loss: time until all instances run again", begun.elapsed().as_secs_f64(), "s").published(),
    );
    table.push(Row::plain("10% node loss: leader CPU time", leader.cpu_seconds() - before, "s"));
    Ok(())
}

/// Starts servers and agents, and runs [`PER_NODE`] instances on each. Also returns the seconds until all were assigned.
pub(crate) async fn populate(table: &Table, scratch: &Scratch, n_nodes: usize) -> Result<(BenchCluster, Agents, f64)> {
    let n_instances = (n_nodes * PER_NODE) as u64;
    raise_open_files_limit(n_nodes)?;
    let members = BenchCluster::start_with(scratch, "heartbeat_timeout = '10s'").await?;
    table.progress(&format!("{n_nodes} agents with {n_instances} instances"));
    let mut agents = Agents::start(&members, n_nodes).await?;
    let begun = Instant::now();
    for n in 0..n_nodes * PER_NODE / PER_APP {
        let mut app = definition(n);
        app["instances"] = json!(PER_APP);
        let (status, response) = http::send_request(members.leader, "POST", "/v2/apps", &app.to_string()).await?;
        if status != 201 {
            bail!("POST /v2/apps: {status}: {response}");
        }
    }
    until(&mut agents, |it| it.n_running() == n_instances).await?;
    let took = begun.elapsed().as_secs_f64();
    events::wait_for_deployments(&members).await?;
    Ok((members, agents, took))
}

/// Connects a gateway per node, and measures the servers while nothing changes.
async fn measure_idle(table: &mut Table, members: &BenchCluster, agents: &Agents, scale: &Scale) -> Result<()> {
    table.progress("connecting gateways");
    let mut gateways = Gateways::start(members, &identities(members, scale.n_nodes)?).await?;

    table.progress("idle");
    // The last registrations are still being sent to the other gateways.
    tokio::time::sleep(scale.load).await;
    let entry = applied(members).await?;
    let (begun, before) = (Instant::now(), cpu_usage(members));
    tokio::time::sleep(scale.load.max(Duration::from_secs(1)) * 5).await;
    let (after, seconds) = (cpu_usage(members), begun.elapsed().as_secs_f64());
    let [leader, followers] = [0, 1].map(|it| (after[it] - before[it]) / seconds);
    let entries = (applied(members).await? - entry) as f64 / seconds;

    let (begun, before) = (Instant::now(), members.leading().cpu_seconds());
    let (status, response) = http::send_request(members.leader, "GET", "/v3/cost", "").await?;
    let sampling = members.leading().cpu_seconds() - before - leader * begun.elapsed().as_secs_f64();
    ensure!(status == 200, "GET /v3/cost: {status}: {response}");
    ensure!(agents.n_sampled() == agents.n_running(), "only {} instances were sampled", agents.n_sampled());
    gateways.check()?;

    let total = (leader + sampling / USAGE_INTERVAL.as_secs_f64()) * 1e3;
    let what = format!("idle leader with {} agents: CPU time per second", scale.n_nodes);
    table.push(Row::at_most(what, total, 50.0, "ms").published());
    table.push(Row::plain("leader CPU time for one round of usage sampling", sampling, "s"));
    table.push(Row::at_most("idle: CPU time per second of both followers", followers * 1e3, 20.0, "ms"));
    table.push(Row::at_most("idle: Raft log entries per second", entries, 0.2, ""));
    Ok(())
}

/// Each agent and each gateway needs a file descriptor here and one in the leader.
pub(crate) fn raise_open_files_limit(n_nodes: usize) -> Result<()> {
    let needed = 2 * n_nodes as u64 + 1_000;
    if open_files_max()? < needed {
        as_root(&["prlimit", "--pid", &std::process::id().to_string(), &format!("--nofile={needed}:{needed}")])?;
    }
    Ok(())
}

/// Returns the CPU seconds of the leader and of all followers combined.
fn cpu_usage(members: &BenchCluster) -> [f64; 2] {
    let all: f64 = members.processes.iter().map(Process::cpu_seconds).sum();
    let leader = members.leading().cpu_seconds();
    [leader, all - leader]
}

/// Returns the highest applied log index.
async fn applied(members: &BenchCluster) -> Result<u64> {
    let (_, response) = http::send_request(members.leader, "GET", "/v3/members", "").await?;
    let all = response["members"].as_array().into_iter().flatten();
    all.filter_map(|it| it["state"]["applied"].as_u64()).max().with_context(|| format!("no index in {response}"))
}

/// Waits for a condition, and fails if an agent loses its connection.
pub(crate) async fn until(agents: &mut Agents, is_so: impl Fn(&Agents) -> bool) -> Result<()> {
    let begun = Instant::now();
    while !is_so(agents) {
        agents.check().await?;
        if begun.elapsed() > STEP_TIMEOUT {
            bail!(
                "timed out after {STEP_TIMEOUT:?} with {} instances running and {} agents in sync",
                agents.n_running(),
                agents.n_settled()
            );
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}
