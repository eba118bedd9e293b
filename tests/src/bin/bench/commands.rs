//! Measures durable write throughput on three servers, compared with etcd.

use crate::Scale;
use crate::etcd::{Etcd, Putter};
use crate::http::{self, ApiEndpoint};
use crate::load::{Client, LoadStats, drive, median};
use crate::process::{Process, Scratch};
use crate::report::{Row, Table, figure};
use crate::servers::BenchCluster;
use anyhow::{Result, bail};
use serde_json::json;
use std::time::Duration;

pub(crate) const TITLE: &str = "Writes: three servers on one host, compared with etcd";

const METHOD: &str = "\
Each system runs three servers with default settings on one disk, and each client has one request in flight to the leader.
Ekiden's write scales an app with `PATCH /v2/apps/{id}?force=true`, which stores a version and a deployment but launches nothing.
etcd's is a `Put` of 256 bytes over gRPC.";

const CLIENTS: [usize; 4] = [1, 16, 64, 256];
const N_ROUNDS: usize = 3;

/// Runs this section.
pub(crate) async fn run(table: &mut Table, scratch: &Scratch, scale: &Scale) -> Result<()> {
    table.section(TITLE);
    table.describe_method(METHOD);
    table.progress("starting three Ekiden servers and three etcd servers");
    let members = BenchCluster::start(scratch).await?;
    let etcd = Etcd::start(scratch).await?;
    for n in 0..CLIENTS[CLIENTS.len() - 1] {
        create(&members.leader.into(), n).await?;
    }
    let mut seen: Vec<[Vec<Sample>; 2]> = CLIENTS.map(|_| [Vec::new(), Vec::new()]).into();
    let mut turn = 0;
    for round in 1..=N_ROUNDS {
        for (n_clients, seen) in CLIENTS.into_iter().zip(&mut seen) {
            let mut putters = Vec::new();
            for n in 0..n_clients {
                putters.push(Putter::connect(etcd.leader, &format!("bench/{n:05}")).await?);
            }
            let theirs = Sample::take(putters, &etcd.members, scale.load).await?;
            log_sample(table, round, n_clients, "etcd", &theirs);

            let mut patchers = Vec::new();
            for n in 0..n_clients {
                patchers.push(Patcher::connect(&members.leader.into(), n, turn).await?);
            }
            turn += 1;
            let ours = Sample::take(patchers, &members.processes, scale.load).await?;
            log_sample(table, round, n_clients, "Ekiden", &ours);
            seen[0].push(theirs);
            seen[1].push(ours);
        }
    }
    report_results(table, &seen);
    table.push(Row::plain("memory of the largest server at the end", members.rss_mib()?, "MiB"));
    Ok(())
}

/// The result of one round at one client count.
pub(crate) struct Sample {
    pub(crate) stats: LoadStats,
    /// CPU time of all three servers per write, in microseconds.
    pub(crate) servers_us: f64,
}

impl Sample {
    pub(crate) async fn take<C: Client>(clients: Vec<C>, members: &[Process], time: Duration) -> Result<Self> {
        let cpu_seconds = || members.iter().map(Process::cpu_seconds).sum::<f64>();
        let before = cpu_seconds();
        let stats = drive(clients, time).await?;
        Ok(Self { servers_us: (cpu_seconds() - before) * 1e6 / stats.n_total as f64, stats })
    }
}

fn log_sample(table: &Table, round: usize, n_clients: usize, who: &str, sample: &Sample) {
    let LoadStats { rate, p50_ms, p99_ms, client_us, .. } = sample.stats;
    table.progress(&format!(
        "round {round}, {n_clients} clients: {who}: {rate:.0}/s, p50 {p50_ms:.2} ms, p99 {p99_ms:.2} ms, CPU per \
         write: servers {:.0} µs, client {client_us:.0} µs",
        sample.servers_us
    ));
}

fn report_results(table: &mut Table, seen: &[[Vec<Sample>; 2]]) {
    let ratio = |n: usize, of: fn(&Sample) -> f64| {
        let [theirs, ours] = &seen[n];
        median(ours.iter().zip(theirs).map(|(ours, theirs)| of(ours) / of(theirs)))
    };
    let latency = ratio(0, |it| it.stats.p50_ms);
    table.push(Row::at_most("median write latency at 1 client, Ekiden / etcd", latency, 0.9, "×").published());
    for (n, n_clients) in CLIENTS.into_iter().enumerate() {
        let what = format!("write throughput at {n_clients} clients, Ekiden / etcd");
        let rate = ratio(n, |it| it.stats.rate);
        let row = if n_clients >= 64 { Row::at_least(what, rate, 2.0, "×") } else { Row::plain(what, rate, "×") };
        table.push(row.published_if(n_clients == 256));
        let [_, ours] = &seen[n];
        let rate = median(ours.iter().map(|sample| sample.stats.rate));
        let row = Row::plain(format!("write throughput at {n_clients} clients, Ekiden"), rate, "/s");
        table.push(row.published_if(n_clients == 256));
    }
    let mut lines = Vec::new();
    for (n_clients, both) in CLIENTS.into_iter().zip(seen) {
        for (who, rounds) in ["etcd", "Ekiden"].into_iter().zip(both) {
            let of = |of: fn(&Sample) -> f64| figure(median(rounds.iter().map(of)));
            let rates: Vec<_> = rounds.iter().map(|it| figure(it.stats.rate)).collect();
            let mut line = vec![n_clients.to_string(), who.to_owned()];
            line.extend([
                of(|it| it.stats.rate),
                of(|it| it.stats.p50_ms),
                of(|it| it.stats.p99_ms),
                rates.join(", "),
                of(|it| it.servers_us),
                of(|it| it.stats.client_us),
            ]);
            lines.push(line);
        }
    }
    let heads =
        ["clients", "system", "writes/s", "p50 ms", "p99 ms", "writes/s per round", "server CPU µs", "client CPU µs"];
    table.raw("Medians over all rounds, with CPU time per write", &heads, &lines);
}

/// Creates the app of client `n`.
pub(crate) async fn create(leader: &ApiEndpoint, n: usize) -> Result<()> {
    let app = json!({ "id": format!("/bench/app-{n}"), "cmd": "sleep 1000", "cpus": 0.1, "mem": 32, "instances": 0,
        "container": { "type": "DOCKER", "docker": { "image": "ekiden-demo:1" } } });
    let (status, response) = http::send_request(leader.clone(), "POST", "/v2/apps", &app.to_string()).await?;
    if status != 201 {
        bail!("POST /v2/apps: {status}: {response}");
    }
    Ok(())
}

/// A client that scales one app up and down over its own connection.
pub(crate) struct Patcher {
    connection: http::Connection,
    requests: [Vec<u8>; 2],
    next: usize,
}

impl Patcher {
    pub(crate) async fn connect(leader: &ApiEndpoint, n: usize, turn: usize) -> Result<Self> {
        let requests = [1, 2].map(|instances| {
            let body = format!("{{\"instances\":{instances}}}");
            leader.request("PATCH", &format!("/v2/apps//bench/app-{n}?force=true"), &body)
        });
        Ok(Self { connection: http::Connection::open(leader.clone()).await?, requests, next: turn })
    }
}

impl Client for Patcher {
    async fn run_once(&mut self) -> Result<()> {
        self.next += 1;
        let response = self.connection.exchange(&self.requests[self.next % 2]).await?;
        if response.status != 200 {
            bail!("PATCH: {}: {}", response.status, String::from_utf8_lossy(response.body));
        }
        Ok(())
    }
}
