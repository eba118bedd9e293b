//! Measures the overhead of TLS and authentication on the API.

use crate::Scale;
use crate::commands::{Patcher, Sample, create};
use crate::docker::{DockerDaemon, IMAGE};
use crate::http::{self, ApiEndpoint, Connection};
use crate::load::median;
use crate::process::Scratch;
use crate::report::{Row, Table, figure};
use crate::servers::BenchCluster;
use anyhow::{Context as _, Result, bail};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

pub(crate) const TITLE: &str = "TLS and authentication overhead";

const METHOD: &str = "\
The write benchmark runs against an *open* cluster with plain HTTP, and a *secured* one with TLS 1.3, tokens and an audit log.";

const CLIENTS: [usize; 3] = [1, 16, 64];
/// Containers started per cluster and round.
const N_STARTED: usize = 5;
const APP: &str = "/bench/started";

/// Runs this section.
pub(crate) async fn run(table: &mut Table, scratch: &Scratch, scale: &Scale) -> Result<()> {
    table.section(TITLE);
    table.describe_method(METHOD);
    table.progress("starting a private Docker daemon and two three-server clusters");
    let engine = DockerDaemon::start(scratch).await?;
    let open = BenchCluster::start(scratch).await?;
    let (secured, door) = BenchCluster::secured(scratch).await?;
    let both = [("open", ApiEndpoint::from(open.leader), open), ("secured", door, secured)];
    for (_, door, _) in &both {
        for n in 0..CLIENTS[CLIENTS.len() - 1] {
            create(door, n).await?;
        }
    }
    let mut commands = CLIENTS.map(|_| [Vec::new(), Vec::new()]);
    for round in 0..scale.n_rounds {
        for (n_clients, seen) in CLIENTS.into_iter().zip(&mut commands) {
            for ((who, door, members), seen) in both.iter().zip(seen) {
                let mut patchers = Vec::new();
                for n in 0..n_clients {
                    patchers.push(Patcher::connect(door, n, round).await?);
                }
                let sample = Sample::take(patchers, &members.processes, scale.load).await?;
                table.progress(&format!("{n_clients} clients, {who}: {:.0} writes/s", sample.stats.rate));
                seen.push(sample);
            }
        }
    }
    let mut agents = Vec::new();
    for (who, door, members) in &both {
        // Otherwise the agent would launch the write benchmark's apps.
        let (status, response) = http::send_request(door.clone(), "DELETE", "/v2/groups//bench?force=true", "").await?;
        if status != 200 {
            bail!("removing the apps failed with {status}: {response}");
        }
        agents.push(members.agent(scratch, who)?);
        until(door, "/v3/nodes", |it| it["nodes"].as_array().is_some_and(|it| !it.is_empty())).await?;
    }
    let mut starts = [Vec::new(), Vec::new()];
    for _ in 0..scale.n_rounds {
        for ((who, door, _), seen) in both.iter().zip(&mut starts) {
            let mut times = Vec::new();
            for _ in 0..N_STARTED {
                times.push(start(door).await?);
            }
            table.progress(&format!("POST to running, {who}: {:.0} ms", median(times.iter().copied()) * 1e3));
            seen.push(median(times));
        }
    }
    drop((agents, both));
    engine.remove_all().await?;
    report_results(table, &commands, &starts);
    Ok(())
}

fn report_results(table: &mut Table, commands: &[[Vec<Sample>; 2]], starts: &[Vec<f64>; 2]) {
    let mut lines = Vec::new();
    for (n_clients, [open, secured]) in CLIENTS.into_iter().zip(commands) {
        let ratio = median(secured.iter().zip(open).map(|(ours, other)| ours.stats.rate / other.stats.rate));
        let what = format!("writes/s at {n_clients} clients, secured / open");
        table.push(Row::at_least(what, ratio, 0.9, "×").published());
        for (who, rounds) in [("open", open), ("secured", secured)] {
            let of = |of: fn(&Sample) -> f64| figure(median(rounds.iter().map(of)));
            let figures = [of(|it| it.stats.rate), of(|it| it.servers_us), of(|it| it.stats.client_us)];
            lines.push([vec![n_clients.to_string(), who.to_owned()], figures.to_vec()].concat());
        }
    }
    let [open, secured] = starts;
    let ratio = median(open.iter().zip(secured).map(|(open, secured)| open / secured));
    table.push(Row::at_least("speed from POST to running, secured / open", ratio, 0.9, "×"));
    let heads = ["clients", "cluster", "writes/s", "server CPU µs", "client CPU µs"];
    table.raw("Medians over all rounds, with CPU time per write", &heads, &lines);
}

/// Starts one container and returns the seconds until it runs.
async fn start(door: &ApiEndpoint) -> Result<f64> {
    let app = json!({
        "id": APP, "instances": 1, "cpus": 0.01, "mem": 32,
        "container": { "type": "DOCKER", "docker": { "image": IMAGE } },
        "networks": [{ "mode": "container/bridge" }],
    });
    let begun = Instant::now();
    let (status, response) = http::send_request(door.clone(), "POST", "/v2/apps", &app.to_string()).await?;
    if status != 201 {
        bail!("app was rejected with {status}: {response}");
    }
    until(door, &format!("/v2/apps/{APP}"), |it| it["app"]["tasksRunning"] == 1).await?;
    let took = begun.elapsed().as_secs_f64();
    let (status, response) =
        http::send_request(door.clone(), "DELETE", &format!("/v2/apps/{APP}?force=true"), "").await?;
    if status != 200 {
        bail!("removing the app failed with {status}: {response}");
    }
    until(door, "/v2/deployments", |it| it.as_array().is_some_and(Vec::is_empty)).await?;
    Ok(took)
}

/// Polls `path` until `is_so` accepts the response.
async fn until(door: &ApiEndpoint, path: &str, is_so: impl Fn(&Value) -> bool) -> Result<()> {
    let mut connection = Connection::open(door.clone()).await?;
    let request = door.request("GET", path, "");
    let begun = Instant::now();
    loop {
        let response = connection.exchange(&request).await?;
        let response: Value = serde_json::from_slice(response.body).context("response is not JSON")?;
        if is_so(&response) {
            return Ok(());
        }
        if begun.elapsed() > Duration::from_mins(1) {
            bail!("timed out after a minute; GET {path} returned: {response}");
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}
