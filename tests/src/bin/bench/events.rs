//! Measures how 1,000 event subscribers slow a deployment, and checks that each receives every event.

use crate::Scale;
use crate::agents::Agents;
use crate::http;
use crate::load::median;
use crate::process::{Scratch, cpu_seconds};
use crate::report::{Row, Table, figure};
use crate::servers::BenchCluster;
use anyhow::{Result, bail};
use serde_json::json;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpSocket;
use tokio::runtime::Runtime;

pub(crate) const TITLE: &str = "Event fan-out to 1,000 subscribers";

const METHOD: &str = "\
Three servers deploy an app to 50 simulated agents, while each subscriber reads `GET /v2/events` from the leader.
The time runs from the request to the end of the deployment, and includes the minimum healthy time of 5 s.";

const N_NODES: usize = 50;
/// Delivery counts as complete after this long without an event.
const QUIET: Duration = Duration::from_secs(1);
const STEP_TIMEOUT: Duration = Duration::from_mins(3);

/// Runs this section.
pub(crate) async fn run(table: &mut Table, scratch: &Scratch, scale: &Scale) -> Result<()> {
    table.section(TITLE);
    table.describe_method(METHOD);
    let members = BenchCluster::start(scratch).await?;
    let mut agents = Agents::start(&members, N_NODES).await?;
    let mut rounds: [Vec<Round>; 2] = Default::default();
    // Warm-up round, to exclude one-time allocations.
    Round::run(&members, scale.n_instances, 0).await?;
    for round in 1..=scale.n_rounds {
        for (n_readers, rounds) in [0, scale.n_readers].into_iter().zip(&mut rounds) {
            table.progress(&format!("round {round} with {n_readers} subscribers"));
            rounds.push(Round::run(&members, scale.n_instances, n_readers).await?);
            agents.check().await?;
        }
    }
    report_results(table, scale, &rounds);
    Ok(())
}

/// The measurements of one deployment.
struct Round {
    /// Seconds until the deployment finished.
    deployed: f64,
    /// Seconds until the last subscriber received the last event.
    delivered: f64,
    /// CPU seconds of the leader and of the benchmark.
    leader: f64,
    client: f64,
    /// The leader's resident bytes: without subscribers, with subscribers, and at peak during the deployment.
    memory: [u64; 3],
    /// Events received by each subscriber.
    events: Vec<u64>,
    n_bytes: u64,
    n_disconnected: usize,
}

impl Round {
    async fn run(members: &BenchCluster, n_instances: usize, n_readers: usize) -> Result<Self> {
        let leader = members.leading();
        let alone = leader.rss()?;
        let readers = Subscribers::open(members.leader, n_readers).await?;
        readers.quiet().await?;
        let before = readers.counts();
        let (bytes, attached) = (readers.n_bytes(), leader.rss()?);
        leader.reset_peak()?;
        let cpu = || (leader.cpu_seconds(), cpu_seconds("self"));
        let (leader_cpu, client_cpu) = cpu();

        let start = Instant::now();
        let (status, response) = http::send_request(members.leader, "POST", "/v2/apps", &app(n_instances)).await?;
        if status != 201 {
            bail!("POST /v2/apps: {status}: {response}");
        }
        wait_for_deployments(members).await?;
        let deployed = start.elapsed().as_secs_f64();
        let last = readers.quiet().await?;
        let delivered = last.map_or(deployed, |it| (it - start).as_secs_f64());
        let (leader_end, client_end) = cpu();
        let memory = [alone, attached, leader.peak()?];
        let events = readers.counts().iter().zip(&before).map(|(now, before)| now - before).collect();
        let n_bytes = readers.n_bytes() - bytes;
        let n_disconnected = readers.n_disconnected();
        drop(readers);

        let (status, response) = http::send_request(members.leader, "DELETE", "/v2/apps//bench/read", "").await?;
        if status != 200 {
            bail!("DELETE /v2/apps: {status}: {response}");
        }
        wait_for_deployments(members).await?;
        let (leader, client) = (leader_end - leader_cpu, client_end - client_cpu);
        Ok(Self { deployed, delivered, leader, client, memory, events, n_bytes, n_disconnected })
    }

    /// Returns the number of subscribers that missed events or were disconnected.
    fn n_incomplete(&self) -> usize {
        let most = self.events.iter().max().copied().unwrap_or(0);
        self.events.iter().filter(|it| **it != most).count().max(self.n_disconnected)
    }
}

fn report_results(table: &mut Table, scale: &Scale, [alone, read]: &[Vec<Round>; 2]) {
    let of = |rounds: &[Round], of: fn(&Round) -> f64| median(rounds.iter().map(of));
    let mib = f64::from(1 << 20);
    let n_events = read.iter().filter_map(|it| it.events.iter().min()).min().copied().unwrap_or(0);
    let n_wrong = read.iter().map(Round::n_incomplete).max().unwrap_or(0);
    let what = format!("deployment of {} instances", scale.n_instances);
    table.push(Row::plain(format!("{what}, no subscribers"), of(alone, |it| it.deployed), "s").published());
    table.push(
        Row::plain(format!("{what}, {} subscribers", scale.n_readers), of(read, |it| it.deployed), "s").published(),
    );
    table.push(Row::plain("time until the last event was delivered", of(read, |it| it.delivered), "s"));
    let least = 4.0 * scale.n_instances as f64;
    table.push(Row::at_least("minimum events per subscriber", n_events as f64, least, ""));
    table.push(Row::at_most("subscribers that missed events or were disconnected", n_wrong as f64, 0.0, ""));
    table.push(Row::plain("leader CPU time, no subscribers", of(alone, |it| it.leader), "s"));
    table.push(Row::plain(format!("leader CPU time, {} subscribers", scale.n_readers), of(read, |it| it.leader), "s"));
    let per = of(read, |it| it.leader * 1e6 / it.events.iter().sum::<u64>() as f64);
    table.push(Row::plain("leader CPU time per event sent", per, "µs").published());
    table.push(Row::plain("leader memory, no subscribers", of(read, |it| it.memory[0] as f64) / mib, "MiB"));
    table.push(Row::plain("leader memory, all subscribers connected", of(read, |it| it.memory[1] as f64) / mib, "MiB"));
    table.push(Row::plain("leader peak memory during the deployment", of(read, |it| it.memory[2] as f64) / mib, "MiB"));
    let mut lines = Vec::new();
    for (n_readers, rounds) in [0, scale.n_readers].into_iter().zip([alone, read]) {
        for round in rounds {
            let events = round.events.iter().min().copied().unwrap_or(0);
            lines.push(vec![
                n_readers.to_string(),
                figure(round.deployed),
                figure(round.delivered),
                events.to_string(),
                round.n_incomplete().to_string(),
                format!("{:.0}", round.n_bytes as f64 / mib),
                figure(round.leader),
                figure(round.client),
                figure(round.memory[2] as f64 / mib),
            ]);
        }
    }
    let heads = [
        "subscribers",
        "deployed s",
        "delivered s",
        "events each",
        "incomplete subscribers",
        "MiB sent",
        "leader CPU s",
        "client CPU s",
        "leader memory MiB",
    ];
    table.raw("Each deployment", &heads, &lines);
}

fn app(n_instances: usize) -> String {
    json!({ "id": "/bench/read", "cmd": "sleep 1000", "cpus": 0.1, "mem": 32, "instances": n_instances,
        "container": { "type": "DOCKER", "docker": { "image": "ekiden-demo:1" } } })
    .to_string()
}

/// Waits until no deployment is in progress.
pub(crate) async fn wait_for_deployments(members: &BenchCluster) -> Result<()> {
    let start = Instant::now();
    loop {
        let (status, response) = http::send_request(members.leader, "GET", "/v2/deployments", "").await?;
        if status == 200 && response.as_array().is_some_and(Vec::is_empty) {
            return Ok(());
        }
        if start.elapsed() > STEP_TIMEOUT {
            bail!("deployment timed out: {status}: {response}");
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// One subscriber's counters.
#[derive(Default)]
struct Subscriber {
    n_events: AtomicU64,
    n_bytes: AtomicU64,
    disconnected: AtomicBool,
}

/// Event subscribers on their own thread. Dropping this disconnects them.
struct Subscribers {
    all: Vec<Arc<Subscriber>>,
    runtime: Option<Runtime>,
}

impl Subscribers {
    /// Opens `n` streams and waits for the first event on each.
    async fn open(address: SocketAddr, n: usize) -> Result<Self> {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let mut readers = Self { all: Vec::new(), runtime: None };
        // A server limits the streams per client address.
        for host in (1..=10).cycle().take(n) {
            let reader = Arc::new(Subscriber::default());
            readers.all.push(Arc::clone(&reader));
            runtime.spawn(async move {
                let _ = reader.read(SocketAddr::from(([127, 0, 0, host], 0)), address).await;
                reader.disconnected.store(true, Ordering::Relaxed);
            });
        }
        readers.runtime = Some(runtime);
        let start = Instant::now();
        while readers.counts().contains(&0) {
            if start.elapsed() > STEP_TIMEOUT || readers.n_disconnected() > 0 {
                bail!(
                    "{} of {n} subscribers failed to connect",
                    readers.counts().iter().filter(|it| **it == 0).count()
                );
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(readers)
    }

    fn counts(&self) -> Vec<u64> {
        self.all.iter().map(|it| it.n_events.load(Ordering::Relaxed)).collect()
    }

    fn n_bytes(&self) -> u64 {
        self.all.iter().map(|it| it.n_bytes.load(Ordering::Relaxed)).sum()
    }

    fn n_disconnected(&self) -> usize {
        self.all.iter().filter(|it| it.disconnected.load(Ordering::Relaxed)).count()
    }

    /// Waits until events stop arriving. Returns the time of the last one, or `None` without subscribers.
    async fn quiet(&self) -> Result<Option<Instant>> {
        if self.all.is_empty() {
            return Ok(None);
        }
        let start = Instant::now();
        let (mut counts, mut last) = (self.counts(), start);
        while last.elapsed() < QUIET {
            if start.elapsed() > STEP_TIMEOUT {
                bail!("the event stream never went idle");
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
            let now = self.counts();
            if now != counts {
                (counts, last) = (now, Instant::now());
            }
        }
        Ok(Some(last))
    }
}

impl Drop for Subscribers {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl Subscriber {
    async fn read(&self, from: SocketAddr, address: SocketAddr) -> Result<()> {
        let socket = TcpSocket::new_v4()?;
        socket.bind(from)?;
        let mut stream = socket.connect(address).await?;
        stream.write_all(b"GET /v2/events HTTP/1.1\r\nhost: bench\r\naccept: text/event-stream\r\n\r\n").await?;
        let mut buffer = vec![0; 16 * 1024];
        // Keep the previous two bytes at the front, because an event marker may span two reads.
        loop {
            let n = stream.read(&mut buffer[2..]).await?;
            if n == 0 {
                return Ok(());
            }
            self.n_bytes.fetch_add(n as u64, Ordering::Relaxed);
            self.n_events.fetch_add(n_events(&buffer[..n + 2]), Ordering::Relaxed);
            buffer.copy_within(n..n + 2, 0);
        }
    }
}

/// Counts lines that start with `ev`, as in `event: …`. Chunk sizes contain no `v`, and the JSON contains no newline.
fn n_events(text: &[u8]) -> u64 {
    let starts = text.iter().zip(&text[1..]).zip(&text[2..]);
    starts.filter(|((a, b), c)| **a == b'\n' && **b == b'e' && **c == b'v').count() as u64
}
