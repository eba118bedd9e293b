//! The node agent. It runs the assigned containers in Docker, checks their health, registers healthy ones in Consul,
//! and reports to the control plane.
//!
//! The pure state machine in [`agent_core`] makes the decisions; this crate performs the I/O.
//!
//! | Module | Purpose |
//! |---|---|
//! | [`config`] | configuration |
//! | `driver` | the event loop, which performs each [`agent_core::Output`] |
//! | `connection` | the connection to the control plane |
//! | `query_handler` | queries from servers |
//! | `known_servers` | the server addresses that the cluster reports |
//! | `renewal` | certificate renewal |
//! | `logs` | reading, retaining and serving container logs |
//! | `stats` | resource usage |
//! | `docker`, `docker/spec` | the Docker client; container definitions |
//! | `disk`, `image_gc` | Docker's disk usage; removal of unused images |
//! | `dirs` | sandboxes and persistent volumes |
//! | `data` | taking and restoring data snapshots |
//! | `fetch` | files fetched before an instance starts |
//! | `diagnostics` | failure diagnostics |
//! | `blocking_pool` | thread pools for disk work |
//! | `probe` | health and readiness checks |
//! | `http_client` | single HTTP requests for probes and fetches |
//! | `processes` | host processes: leftovers of checks, and listening ports |
//! | [`consul`] | service registration |
//! | `state` | state that survives a restart |
//!
//! Containers keep running when the agent stops or restarts.

mod answer;
mod capture;
mod clock;
pub mod config;
pub mod consul;
mod data;
mod dirs;
mod disk;
mod docker;
mod driver;
mod evidence;
mod exec;
mod fetch;
mod hands;
mod image_gc;
pub mod inventory;
mod line;
mod logs;
mod members;
mod metrics;
#[cfg(test)]
mod patience;
mod probe;
mod processes;
mod renewal;
mod state;
mod stats;
mod web;

pub use config::{Args, Config, ConfigError, EvidenceConfig};
pub use consul_agent::Config as ConsulConfig;
#[cfg(feature = "testing")]
pub use docker::said;
pub use docker::{
    LABEL_AGENT, LABEL_APP, LABEL_CLUSTER, LABEL_CONTAINER, LABEL_GRACE, LABEL_INSTANCE, LABEL_NETWORK, LABEL_NODE,
    LABEL_POD, LABEL_RESERVATION, LABEL_VERSION, VolumeError,
};
pub use fetch::{FetchConfig, Reach};
pub use state::{Error as StateError, identity_of, is_in_use};

use agent_core::{Agent, Settings};
use answer::Answerer;
use clock::Clock;
use consul::Consul;
use data::Data;
use dirs::Dirs;
use disk::Disks;
use docker::{Docker, PlaceOfNode, Places};
use driver::{Driver, Event, Pulse};
use evidence::Archive;
use fetch::Fetcher;
use hands::Hands;
use identity::{Identity, Role};
use image_gc::ImageGc;
use line::Line;
use logs::Shelf;
use members::Known;
use metrics::Metrics;
use model::NodeDescription;
use probe::Asker;
use stats::{Meter, Running};
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

/// Why an agent cannot start.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The data directory is unusable.
    #[error(transparent)]
    State(#[from] StateError),
    /// The certificate is not an agent's.
    #[error("the certificate is for {0}, which is not an agent")]
    NoAgent(Role),
    /// The node description is invalid.
    #[error("{0}")]
    Description(String),
    /// The Consul address or certificates are unusable.
    #[error("consul: {0}")]
    Consul(#[from] consul::Error),
    /// The metrics are already registered.
    #[error("cannot register metrics")]
    Metrics(#[from] prometheus::Error),
}

/// Runs an agent until `shutdown`. It authenticates with `identity` and registers its metrics in `registry`. Docker,
/// Consul and the servers need not be up yet.
///
/// # Errors
/// Fails only during startup.
pub async fn run(
    config: Config,
    identity: Identity,
    registry: prometheus::Registry,
    shutdown: CancellationToken,
) -> Result<(), Error> {
    let Role::Agent(certified) = identity.subject().role else {
        return Err(Error::NoAgent(identity.subject().role));
    };
    let metrics = Metrics::new(&registry)?;
    let meter = Meter::new(&config.name, &registry)?;
    let dir = state::Dir::open(&config.data_dir, certified)?;
    let saved = dir.load();
    let settings = Settings {
        node: config.name.clone(),
        agent: dir.id,
        address: config.address.clone(),
        consul: config.consul.is_some(),
        drain_ms: config.drain.as_millis() as u64,
    };
    let agent = Agent::new(settings, saved);
    let dirs = Dirs::new(&config.data_dir);
    let (hands, file_hands) = (Hands::for_directories(), Hands::for_files(config.fetch.timeout));
    let data = Data::new(config.data.clone(), dirs.clone(), Hands::for_data());
    let place = PlaceOfNode {
        agent: dir.id,
        node: config.name.clone(),
        address: config.address.clone(),
        volumes_allowed: config.volumes_allowed.clone(),
        volume_drivers: config.volume_drivers.clone(),
        grants: config.grants.clone(),
        log_max_mib: config.log_max_mib,
        dirs: dirs.clone(),
        hands: hands.clone(),
        fetcher: Fetcher::new(config.fetch.clone(), dirs.clone(), &config.address, hands.clone(), file_hands.clone()),
        credentials: config.docker_config.clone(),
        data_dir: config.data_dir.clone(),
    };
    let shelf = Shelf::new(&config.data_dir, config.evidence, hands.clone());
    let archive = Archive::new(&config.data_dir, config.name.clone(), config.evidence, hands.clone(), shelf.clone());
    Places::new(dir.id).clear();
    let docker = Docker::new(&config.docker_host, place, metrics.clone());
    let description = NodeDescription {
        id: config.name.clone(),
        agent: dir.id,
        address: config.address.clone(),
        capacity: config.capacity,
        ports: config.ports,
        attributes: config.attributes.clone(),
        versions: BTreeMap::from([("agent".to_owned(), env!("CARGO_PKG_VERSION").to_owned())]),
        grants: config.grants.clone(),
    };
    if let Some(reason) = description.objection() {
        return Err(Error::Description(reason));
    }
    tracing::info!(node = %config.name, address = config.address, dir = %config.data_dir.display(), "agent starting");

    let (events, inbox) = mpsc::unbounded_channel();
    let (cluster, watched_cluster) = watch::channel(agent.cluster());
    let (orders, watched_orders) = watch::channel(None);
    let (description, watched_description) = watch::channel(description);
    let mut tasks = tokio::task::JoinSet::new();
    tasks.spawn(driver::describe_docker(docker.clone(), description));
    let disks = Disks::new(docker.clone(), config.containerd_root.clone());
    tasks.spawn(disks.clone().watch(config.disk_max_percent, events.clone()));
    tasks.spawn(archive.clone().tidy());
    tasks.spawn(shelf.clone().run(docker.clone()));
    tasks.spawn(data.tidy(docker.clone()));
    let tidied = docker.clone();
    tasks.spawn(async move { tidied.tidy_inside().await });
    tasks.spawn(driver::watch_docker(docker.clone(), watched_cluster.clone(), events.clone()));
    let (pulse, watched_pulse) = watch::channel(Pulse::of(&agent));
    let (known, watched_known) = watch::channel(Known::load(&config.data_dir));
    tasks.spawn(renewal::keep(identity.clone(), config.servers.clone(), watched_known.clone(), metrics.clone()));
    let image_gc = ImageGc {
        config: config.image_gc,
        docker: docker.clone(),
        disks,
        identity: identity.clone(),
        servers: config.servers.clone(),
        known: watched_known.clone(),
        cluster: watched_cluster.clone(),
    };
    tasks.spawn(image_gc.run());
    tasks.spawn(members::keep(config.data_dir.clone(), watched_known));
    let line = Line {
        identity: identity.clone(),
        servers: config.servers.clone(),
        known,
        description: watched_description,
        cluster: watched_cluster,
        events: events.clone(),
        pulse: watched_pulse,
        answerer: Answerer::new(identity, shelf, docker.clone(), meter.clone(), data.clone(), events.clone()),
    };
    let (running, watched_running) = watch::channel(Running::new());
    tasks.spawn(meter.clone().run(docker.clone(), watched_running));
    tasks.spawn(line.dial());
    if let Some(consul) = &config.consul {
        let consul = Consul::new(consul)?;
        let (answers, mut answered) = mpsc::unbounded_channel();
        let inputs = events.clone();
        tasks.spawn(consul::keep(consul, watched_orders, answers, metrics.clone()));
        tasks.spawn(async move {
            while let Some(input) = answered.recv().await {
                if inputs.send(Event::Input(input)).is_err() {
                    return;
                }
            }
        });
    }
    let driver = Driver {
        agent,
        node: config.name,
        identity: dir.id,
        clock: Clock::new(),
        docker,
        data,
        dirs,
        archive,
        asker: Asker::new(),
        metrics,
        keeper: dir.keeper(),
        events,
        inbox,
        cluster,
        orders,
        outbox: None,
        starts: HashMap::new(),
        probes: Driver::probe_turns(),
        pulse,
        running,
        meter,
        hands,
        file_hands,
        // A single thread, because every save rewrites the same file.
        keeping: Hands::new(1, "saved assignments", Duration::from_secs(10)),
        is_keeping: false,
        is_tied: false,
    };
    driver.run(shutdown).await;
    tasks.shutdown().await;
    tracing::info!("agent stopped; its containers keep running");
    Ok(())
}
