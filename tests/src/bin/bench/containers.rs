//! Measures container start and replacement time for a bare Docker API client, Ekiden and Docker Swarm.

use crate::Scale;
use crate::docker::{self, DockerDaemon, IMAGE};
use crate::http;
use crate::load::median;
use crate::process::{Process, Scratch, ekiden, free_ports};
use crate::report::{Row, Table, figure};
use anyhow::{Context as _, Result, bail};
use bollard::Docker;
use bollard::models::{ContainerCreateBody, EventMessage, ServiceSpec, SwarmInitRequest};
use bollard::query_parameters::{
    EventsOptionsBuilder, KillContainerOptionsBuilder, LeaveSwarmOptionsBuilder, ListServicesOptionsBuilder,
};
use futures::stream::{StreamExt as _, TryStreamExt as _};
use serde_json::json;
use std::collections::{BTreeMap, HashMap};
use std::future::Future;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

pub(crate) const TITLE: &str = "Container start and replacement time";

const METHOD: &str = "\
Containers have a small preloaded image and one published port, on a private Docker daemon.
*Bare* is a Docker API client that only creates and starts them, at its fastest concurrency; Swarm publishes ports in its faster `host` mode.
A start is timed from the request until all containers run, and a replacement from the kill until Docker's start event, without backoff.
Replacement ratios are relative to one bare create and start.";

/// How many containers the bare client starts concurrently.
const CONCURRENCY: [usize; 3] = [4, 8, 12];
/// The name of the baseline for replacement time.
const BARE: &str = "bare create and start";
/// The bare client does not poll, and frequent polls would take CPU time from Docker.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const MEMORY: u64 = 32 << 20;
/// The instance count of the app in the kill benchmark.
const N_KILL_INSTANCES: usize = 3;

/// Runs this section.
pub(crate) async fn run(table: &mut Table, scratch: &Scratch, scale: &Scale) -> Result<()> {
    table.section(TITLE);
    table.describe_method(METHOD);
    table.progress("starting a private Docker daemon");
    let engine = DockerDaemon::start(scratch).await?;
    let bench = Bench { engine, scratch };
    table.progress("warming up");
    bench.bare(4, 4).await?;
    bench.starts(table, scale).await?;
    bench.replacements(table, scale).await?;
    bench.update(table, scale).await
}

struct Bench<'a> {
    engine: DockerDaemon,
    scratch: &'a Scratch,
}

impl Bench<'_> {
    async fn starts(&self, table: &mut Table, scale: &Scale) -> Result<()> {
        let (n, n_rounds) = (scale.n_containers, scale.n_rounds);
        let mut seen: BTreeMap<String, Vec<f64>> = BTreeMap::new();
        for round in 1..=n_rounds {
            for concurrency in CONCURRENCY {
                let took = self.bare(n, concurrency).await?;
                record_round(table, &mut seen, round, &bare_name(concurrency), took);
            }
            record_round(table, &mut seen, round, "Swarm", self.swarm(n).await?);
            record_round(table, &mut seen, round, "Ekiden", self.ekiden(n).await?);
        }
        let best = CONCURRENCY.map(bare_name);
        let best =
            best.iter().min_by(|a, b| median_of(&seen, a).total_cmp(&median_of(&seen, b))).context("no baseline")?;
        let ratio = |name: &str| median(seen[name].iter().zip(&seen[best]).map(|(it, bare)| it / bare));
        let seconds = median_of(&seen, "Ekiden");
        table.push(Row::plain(format!("starting {n} containers, Ekiden"), seconds, "s").published());
        table.push(
            Row::at_most(format!("starting {n} containers, Ekiden / {best}"), ratio("Ekiden"), 1.05, "×").published(),
        );
        table.push(Row::plain(format!("starting {n} containers, Swarm / {best}"), ratio("Swarm"), "×").published());
        let lines: Vec<_> = seen
            .iter()
            .map(|(name, times)| {
                let mut line =
                    vec![name.clone(), figure(median_of(&seen, name)), figure(n as f64 / median_of(&seen, name))];
                line.extend(times.iter().map(|it| figure(*it)));
                line
            })
            .collect();
        let rounds: Vec<_> = (1..=n_rounds).map(|it| format!("round {it}")).collect();
        let mut heads = vec!["system", "median", "containers/s"];
        heads.extend(rounds.iter().map(String::as_str));
        table.raw(&format!("Seconds to {n} running containers"), &heads, &lines);
        Ok(())
    }

    async fn replacements(&self, table: &mut Table, scale: &Scale) -> Result<()> {
        let n = scale.n_kills;
        let mut seen: BTreeMap<String, Vec<f64>> = BTreeMap::new();
        table.progress(&format!("{n} single containers, bare"));
        for _ in 0..n {
            let mut events = Events::watch(&self.engine.docker).await?;
            let asked = Instant::now();
            create_and_start(&self.engine.docker, 0).await?;
            seen.entry(BARE.to_owned()).or_default().push(events.started_after(asked).await?.started);
        }
        self.engine.remove_all().await?;

        table.progress(&format!("{n} containers killed, bare"));
        for k in 0..N_KILL_INSTANCES {
            create_and_start(&self.engine.docker, k).await?;
        }
        let supervisor = tokio::spawn(replace_exited(self.engine.docker.clone()));
        let all_run = || async { until(N_KILL_INSTANCES, async || self.n_running().await).await };
        self.kill("bare, killed", n, &mut seen, all_run).await?;
        supervisor.abort();
        self.engine.remove_all().await?;

        table.progress(&format!("{n} containers killed, Ekiden"));
        let server = self.start_ekiden().await?;
        server.deploy(N_KILL_INSTANCES).await?;
        self.kill("Ekiden", n, &mut seen, || server.until_running(N_KILL_INSTANCES)).await?;
        drop(server);
        self.engine.remove_all().await?;

        for (name, delay) in [("Swarm, delay 0", Some(0)), ("Swarm, default delay", None)] {
            let n = if delay.is_some() { n } else { n.min(3) };
            table.progress(&format!("{n} containers killed, {name}"));
            let swarm = Swarm::init(&self.engine.docker).await?;
            swarm.create(N_KILL_INSTANCES, delay).await?;
            swarm.until_running(N_KILL_INSTANCES).await?;
            self.kill(name, n, &mut seen, || swarm.until_running(N_KILL_INSTANCES)).await?;
            swarm.leave().await?;
            self.engine.remove_all().await?;
        }

        let ratio = |name: &str| median_of(&seen, name) / median_of(&seen, BARE);
        table.push(Row::plain("kill to replacement, Ekiden", median_of(&seen, "Ekiden") * 1e3, "ms").published());
        table.push(
            Row::at_most("kill to replacement, Ekiden / bare create and start", ratio("Ekiden"), 1.2, "×").published(),
        );
        table.push(Row::plain(
            "kill to replacement, bare client reacting to the exit event",
            ratio("bare, killed"),
            "×",
        ));
        table.push(
            Row::plain("kill to replacement, Swarm with restart delay 0", ratio("Swarm, delay 0"), "×").published(),
        );
        table.push(Row::plain("kill to replacement, Swarm with default delay", ratio("Swarm, default delay"), "×"));
        let lines: Vec<_> = seen
            .iter()
            .map(|(name, times)| {
                let all: Vec<_> = times.iter().map(|it| figure(it * 1e3)).collect();
                vec![name.clone(), figure(median_of(&seen, name) * 1e3), all.join(", ")]
            })
            .collect();
        table.raw("Milliseconds until the container or its replacement runs", &["system", "median", "samples"], &lines);
        Ok(())
    }

    async fn n_running(&self) -> Result<u64> {
        Ok(self.engine.docker.list_containers(None).await?.len() as u64)
    }

    /// Kills the oldest container of a settled app `n` times. Records the seconds until its exit event and until the
    /// replacement starts.
    async fn kill<F: Future<Output = Result<()>>>(
        &self,
        name: &str,
        n: usize,
        seen: &mut BTreeMap<String, Vec<f64>>,
        settled: impl Fn() -> F,
    ) -> Result<()> {
        for _ in 0..n {
            settled().await?;
            // Outlive the backoff, which grows with each kill.
            tokio::time::sleep(Duration::from_millis(2_500)).await;
            let running = self.engine.docker.list_containers(None).await?;
            let oldest =
                running.into_iter().min_by_key(|it| it.created).and_then(|it| it.id).context("no running container")?;
            let mut events = Events::watch(&self.engine.docker).await?;
            let options = KillContainerOptionsBuilder::new().signal("SIGKILL").build();
            let asked = Instant::now();
            self.engine.docker.kill_container(&oldest, Some(options)).await?;
            let heard = events.started_after(asked).await?;
            seen.entry(name.to_owned()).or_default().push(heard.started);
            seen.entry(format!("{name}: exit event only")).or_default().extend(heard.exited);
        }
        Ok(())
    }

    async fn bare(&self, n: usize, concurrency: usize) -> Result<f64> {
        let start = Instant::now();
        futures::stream::iter(0..n)
            .map(|k| create_and_start(&self.engine.docker, k))
            .buffer_unordered(concurrency)
            .try_collect::<Vec<_>>()
            .await?;
        let took = start.elapsed();
        self.engine.remove_all().await?;
        Ok(took.as_secs_f64())
    }

    async fn ekiden(&self, n: usize) -> Result<f64> {
        let server = self.start_ekiden().await?;
        let start = Instant::now();
        server.deploy(n).await?;
        let took = start.elapsed();
        drop(server);
        self.engine.remove_all().await?;
        Ok(took.as_secs_f64())
    }

    /// Times a rolling update, one instance at a time. The minimum healthy time should be paid twice in total, not per
    /// instance.
    async fn update(&self, table: &mut Table, scale: &Scale) -> Result<()> {
        let n = scale.n_kills;
        table.progress(&format!("rolling update of {n} containers, one at a time"));
        let server = self.start_ekiden().await?;
        server.deploy(n).await?;
        server.until_deployed().await?;
        let start = Instant::now();
        server.change("PUT", "/v2/apps//bench", &json!({ "env": { "VERSION": "2" } })).await?;
        server.until_deployed().await?;
        let took = start.elapsed().as_secs_f64();
        drop(server);
        self.engine.remove_all().await?;
        let waits = 2.0 * cluster::Settings::default().min_live_ms as f64 / 1e3;
        table.push(Row::plain(format!("rolling update of {n} containers, one at a time"), took, "s"));
        table.push(Row::plain(
            "per container, excluding the two minimum healthy time waits",
            (took - waits) / n as f64,
            "s",
        ));
        Ok(())
    }

    async fn swarm(&self, n: usize) -> Result<f64> {
        let swarm = Swarm::init(&self.engine.docker).await?;
        let start = Instant::now();
        swarm.create(n, None).await?;
        swarm.until_running(n).await?;
        let took = start.elapsed();
        swarm.leave().await?;
        self.engine.remove_all().await?;
        Ok(took.as_secs_f64())
    }

    /// Starts `ekiden dev` on the private daemon and waits for its node.
    async fn start_ekiden(&self) -> Result<Ekiden> {
        let [port] = free_ports()?;
        let listen = format!("127.0.0.1:{port}");
        let dir = self.scratch.fresh("ekiden-dev")?;
        let dir = dir.to_str().context("path is not UTF-8")?;
        let command = [&ekiden()?, "dev", "--data-dir", dir, "--listen", &listen];
        let host = docker::host();
        let envs = [("DOCKER_HOST", host.as_str()), ("EKIDEN_LOG", "info")];
        let mut process = Process::start(&command, &envs, &self.scratch.file("ekiden-dev.log"))?;
        let address = listen.parse()?;
        let start = Instant::now();
        while !is_ready(address).await {
            process.check()?;
            if start.elapsed() > Duration::from_secs(20) {
                bail!("ekiden dev has no node after 20 s; its log is target/bench/ekiden-dev.log");
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        // Let startup work finish.
        tokio::time::sleep(Duration::from_millis(500)).await;
        Ok(Ekiden { _process: process, address })
    }
}

fn bare_name(concurrency: usize) -> String {
    format!("bare, {concurrency} at a time")
}

fn record_round(table: &Table, seen: &mut BTreeMap<String, Vec<f64>>, round: usize, name: &str, took: f64) {
    table.progress(&format!("round {round}: {name}: {took:.2} s"));
    seen.entry(name.to_owned()).or_default().push(took);
}

fn median_of(seen: &BTreeMap<String, Vec<f64>>, name: &str) -> f64 {
    median(seen[name].iter().copied())
}

/// Starts a new container on every exit event.
async fn replace_exited(docker: Docker) -> Result<()> {
    let mut events = Events::watch(&docker).await?;
    while let Some((what, _)) = events.received.recv().await {
        if what == ContainerEvent::Exited {
            create_and_start(&docker, 0).await?;
        }
    }
    Ok(())
}

async fn create_and_start(docker: &Docker, k: usize) -> Result<()> {
    let spec: ContainerCreateBody = serde_json::from_value(json!({
        "Image": IMAGE,
        "Env": [format!("N={k}")],
        "Labels": { "bench": "bare" },
        "ExposedPorts": { "8080/tcp": {} },
        "HostConfig": {
            "Memory": MEMORY,
            "CpuShares": 20,
            "PidsLimit": 4096,
            "PortBindings": { "8080/tcp": [{ "HostIp": "", "HostPort": "" }] },
            "LogConfig": { "Type": "json-file", "Config": { "max-size": "10m", "max-file": "2" } },
        },
    }))?;
    let made = docker.create_container(None, spec).await?;
    docker.start_container(&made.id, None).await?;
    Ok(())
}

async fn is_ready(address: SocketAddr) -> bool {
    match http::send_request(address, "GET", "/v3/nodes", "").await {
        Ok((200, nodes)) => nodes.get("nodes").unwrap_or(&nodes).as_array().is_some_and(|it| !it.is_empty()),
        _ => false,
    }
}

/// A running `ekiden dev`.
struct Ekiden {
    _process: Process,
    address: SocketAddr,
}

impl Ekiden {
    /// Creates the app and waits until all its instances run.
    async fn deploy(&self, n: usize) -> Result<()> {
        let app = json!({
            "id": "/bench",
            "instances": n,
            "cpus": 0.02,
            "mem": 32,
            "container": {
                "type": "DOCKER",
                "docker": { "image": IMAGE },
                "portMappings": [{ "containerPort": 8080, "hostPort": 0 }],
            },
            "networks": [{ "mode": "container/bridge" }],
            "upgradeStrategy": { "minimumHealthCapacity": 1, "maximumOverCapacity": 0 },
        });
        self.change("POST", "/v2/apps", &app).await?;
        self.until_running(n).await
    }

    async fn change(&self, method: &str, path: &str, body: &serde_json::Value) -> Result<()> {
        let (status, response) = http::send_request(self.address, method, path, &body.to_string()).await?;
        if !(200..300).contains(&status) {
            bail!("{method} {path}: {status}: {response}");
        }
        Ok(())
    }

    /// Waits until no deployment is in progress.
    async fn until_deployed(&self) -> Result<()> {
        let mut connection = http::Connection::open(self.address).await?;
        let request = http::request("GET", "/v2/deployments", "");
        until(0, async || {
            let response = connection.exchange(&request).await?;
            let list: serde_json::Value = serde_json::from_slice(response.body)?;
            list.as_array().map(|it| it.len() as u64).with_context(|| format!("{}: {list}", response.status))
        })
        .await
    }

    async fn until_running(&self, n: usize) -> Result<()> {
        let mut connection = http::Connection::open(self.address).await?;
        let request = http::request("GET", "/v2/apps//bench", "");
        until(n, async || {
            let response = connection.exchange(&request).await?;
            let app: serde_json::Value = serde_json::from_slice(response.body)?;
            app["app"]["tasksRunning"].as_u64().with_context(|| format!("{}: {app}", response.status))
        })
        .await
    }
}

/// Polls until `running` returns `n`.
async fn until(n: usize, mut running: impl AsyncFnMut() -> Result<u64>) -> Result<()> {
    let start = Instant::now();
    loop {
        let n_running = running().await?;
        if n_running == n as u64 {
            return Ok(());
        }
        if start.elapsed() > Duration::from_mins(3) {
            bail!("count is {n_running} after three minutes, expected {n}");
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The Docker daemon in swarm mode.
struct Swarm<'a> {
    docker: &'a Docker,
}

impl<'a> Swarm<'a> {
    async fn init(docker: &'a Docker) -> Result<Self> {
        let request: SwarmInitRequest =
            serde_json::from_value(json!({ "ListenAddr": "127.0.0.1:2377", "AdvertiseAddr": "127.0.0.1" }))?;
        docker.init_swarm(request).await?;
        // Let startup work finish.
        tokio::time::sleep(Duration::from_secs(2)).await;
        Ok(Self { docker })
    }

    /// Creates the service. `delay` is the restart delay in nanoseconds.
    async fn create(&self, n: usize, delay: Option<i64>) -> Result<()> {
        let service: ServiceSpec = serde_json::from_value(json!({
            "Name": "bench",
            "TaskTemplate": {
                "ContainerSpec": { "Image": IMAGE },
                "Resources": { "Limits": { "MemoryBytes": MEMORY, "Pids": 4096 } },
                "RestartPolicy": delay.map(|it| json!({ "Condition": "any", "Delay": it })),
            },
            "Mode": { "Replicated": { "Replicas": n } },
            "EndpointSpec": { "Ports": [{ "Protocol": "tcp", "TargetPort": 8080, "PublishMode": "host" }] },
        }))?;
        self.docker.create_service(service, None).await?;
        Ok(())
    }

    async fn until_running(&self, n: usize) -> Result<()> {
        until(n, async || {
            let options = ListServicesOptionsBuilder::new().status(true).build();
            let services = self.docker.list_services(Some(options)).await?;
            let status = services.into_iter().next().and_then(|it| it.service_status);
            Ok(status.and_then(|it| it.running_tasks).unwrap_or(0))
        })
        .await
    }

    async fn leave(self) -> Result<()> {
        self.docker.delete_service("bench").await?;
        self.docker.leave_swarm(Some(LeaveSwarmOptionsBuilder::new().force(true).build())).await?;
        Ok(())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ContainerEvent {
    Started,
    Exited,
}

/// Event latencies, in seconds since a request.
struct EventLatency {
    /// Time to the preceding exit event, if any.
    exited: Option<f64>,
    /// Time to the start event.
    started: f64,
}

/// Docker's container start and exit events, each with the time it was received.
struct Events {
    received: mpsc::UnboundedReceiver<(ContainerEvent, Instant)>,
    task: tokio::task::JoinHandle<()>,
}

impl Events {
    async fn watch(docker: &Docker) -> Result<Self> {
        let docker = docker.clone();
        let (say, received) = mpsc::unbounded_channel();
        let task = tokio::spawn(async move {
            let filters = HashMap::from([("type", vec!["container"]), ("event", vec!["start", "die"])]);
            let mut events = Box::pin(docker.events(Some(EventsOptionsBuilder::new().filters(&filters).build())));
            while let Some(Ok(EventMessage { action, .. })) = events.next().await {
                let what =
                    if action.as_deref() == Some("die") { ContainerEvent::Exited } else { ContainerEvent::Started };
                if say.send((what, Instant::now())).is_err() {
                    return;
                }
            }
        });
        // Docker does not signal when the subscription is active.
        tokio::time::sleep(Duration::from_millis(200)).await;
        Ok(Self { received, task })
    }

    /// Waits for the next start event. Also reports the last exit event before it.
    async fn started_after(&mut self, asked: Instant) -> Result<EventLatency> {
        let mut exited = None;
        loop {
            let next = tokio::time::timeout(Duration::from_mins(1), self.received.recv());
            let (what, at) =
                next.await.context("nothing started within a minute")?.context("Docker event stream closed")?;
            let after = at.saturating_duration_since(asked).as_secs_f64();
            match what {
                ContainerEvent::Exited => exited = Some(after),
                ContainerEvent::Started => return Ok(EventLatency { exited, started: after }),
            }
        }
    }
}

impl Drop for Events {
    fn drop(&mut self) {
        self.task.abort();
    }
}
