//! The node agent. It runs the assigned containers in Docker, checks their health, registers healthy ones in Consul,
//! and reports to the control plane.
//!
//! The pure state machine in [`agent_core`] makes the decisions; this crate performs the I/O.
//!
//! | Module | Purpose |
//! |---|---|
//! | [`config`], `state` | Configuration, and the data directory |
//! | `driver` | The event loop, which performs each [`agent_core::Output`] |
//! | `connection`, `known_servers`, `renewal` | The control plane connection, server addresses and certificate renewal |
//! | `query_handler`, `exec`, `tunnel` | Queries from servers, exec sessions, forwarded ports and file copies |
//! | `docker`, [`inventory`] | The Docker client, and listing the containers of all agents |
//! | `disk`, `image_gc` | Docker's disk usage, and removal of unused images |
//! | `uploads` | Images that were uploaded to the cluster, and their transfer between nodes |
//! | `probe`, `http_get`, `processes` | Health and readiness checks, and their HTTP client and host processes |
//! | [`consul`], `gateway` | Service registration, and the connection to the node's gateway |
//! | `dirs`, `data`, `fetch` | Sandboxes and volumes, data snapshots, and fetched files |
//! | `outcomes` | Probes of the volumes' disks and the databases, for the list of problems |
//! | `programs` | The versions of rsync and restic |
//! | `logs`, `capture`, `diagnostics` | Container logs, exact job output and failure diagnostics |
//! | `stats`, `metrics` | Resource usage and Prometheus metrics |
//! | `blocking_pool`, `writeback`, `clock` | Thread pools for disk work, early flushes, and the time source |
//!
//! Containers keep running when the agent stops or restarts.

mod blocking_pool;
mod capture;
mod clock;
pub mod config;
mod connection;
pub mod consul;
mod data;
mod diagnostics;
mod dirs;
mod disk;
mod docker;
mod docker_facts;
mod driver;
mod exec;
mod fetch;
mod gateway;
mod http_get;
mod image_gc;
pub mod inventory;
mod known_servers;
mod logs;
mod metrics;
mod outcomes;
mod probe;
mod processes;
mod programs;
mod query_handler;
mod renewal;
mod replica;
mod state;
mod stats;
#[cfg(test)]
mod test_wait;
mod tunnel;
mod uploads;
mod volume_copy;
mod volume_usage;
mod writeback;

pub use config::{Args, Config, ConfigError, DiagnosticsConfig};
pub use consul_agent::Config as ConsulConfig;
#[cfg(any(test, feature = "testing"))]
pub use data::fake_bucket::{BucketRequest, FakeBucket};
#[cfg(feature = "testing")]
pub use docker::parse;
pub use docker::{
    LABEL_AGENT, LABEL_APP, LABEL_CLUSTER, LABEL_CONTAINER, LABEL_GRACE, LABEL_INSTANCE, LABEL_NETWORK, LABEL_NODE,
    LABEL_POD, LABEL_RESERVATION, LABEL_VERSION, VolumeError,
};
pub use fetch::{AllowedNetworks, FetchConfig};
pub use gateway::{connect_to_gateway, shares_host_network};
pub use state::{Error as StateError, is_in_use, node_id_of};
#[cfg(feature = "testing")]
pub use stats::samples::sample_metrics;

use agent_core::{Agent, Settings};
use blocking_pool::BlockingPool;
use clock::Clock;
use connection::Connector;
use consul::Consul;
use data::Data;
use diagnostics::DiagnosticsStore;
use dirs::Dirs;
use disk::Disks;
use docker::{Docker, NodeContext, StagingDir};
use driver::{Driver, Event, Liveness};
use fetch::Fetcher;
use identity::{Identity, Role};
use image_gc::ImageGc;
use known_servers::ClusterInfo;
use logs::LogStore;
use metrics::Metrics;
use model::NodeDescription;
use probe::Prober;
use query_handler::{QueryHandler, Storage};
use stats::{Meter, Running};
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use volume_copy::VolumeCopier;
use volume_usage::VolumeMeter;

/// Why an agent cannot start.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The data directory is unusable.
    #[error(transparent)]
    State(#[from] StateError),
    /// The certificate is not an agent's.
    #[error("the certificate is for {0}, which is not an agent")]
    NotAnAgent(Role),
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
        return Err(Error::NotAnAgent(identity.subject().role));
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
    let (disk_pool, file_pool) = (BlockingPool::for_directories(), BlockingPool::for_files(config.fetch.timeout));
    let data = Data::new(config.data.clone(), config.snapshot_keys.clone(), dirs.clone(), BlockingPool::for_data());
    let place = NodeContext {
        agent: dir.id,
        node: config.name.clone(),
        address: config.address.clone(),
        volumes_allowed: config.volumes_allowed.clone(),
        volume_drivers: config.volume_drivers.clone(),
        grants: config.grants.clone(),
        log_max_mib: config.log_max_mib,
        network: config.network.clone(),
        dirs: dirs.clone(),
        pool: disk_pool.clone(),
        fetcher: Fetcher::new(
            config.fetch.clone(),
            dirs.clone(),
            &config.address,
            disk_pool.clone(),
            file_pool.clone(),
        ),
        credentials: config.docker_config.clone(),
        data_dir: config.data_dir.clone(),
    };
    let store = LogStore::new(&config.data_dir, config.diagnostics, disk_pool.clone());
    let diagnostics = DiagnosticsStore::new(
        &config.data_dir,
        config.name.clone(),
        config.diagnostics,
        disk_pool.clone(),
        store.clone(),
    );
    StagingDir::new(dir.id).clear();
    let docker = Docker::new(&config.docker_host, place, metrics.clone());
    let description = NodeDescription {
        id: config.name.clone(),
        agent: dir.id,
        address: config.address.clone(),
        capacity: config.capacity,
        ports: config.ports,
        attributes: config.attributes.clone(),
        versions: node_versions(config.commit, config.consul.is_some()),
        grants: config.grants.clone(),
    };
    if let Some(reason) = description.validation_error() {
        return Err(Error::Description(reason));
    }
    tracing::info!(node = %config.name, address = config.address, dir = %config.data_dir.display(), "agent starting");

    let (events, inbox) = mpsc::unbounded_channel();
    let (cluster, watched_cluster) = watch::channel(agent.cluster());
    let (consul_requests, watched_orders) = watch::channel(None);
    let (description, watched_description) = watch::channel(description);
    let mut tasks = tokio::task::JoinSet::new();
    tasks.spawn(data.clone().watch_store_access(description.clone()));
    tasks.spawn(programs::describe_forever(
        description.clone(),
        docker_facts::describe_docker(docker.clone(), description),
    ));
    let disks = Disks::new(docker.clone(), config.containerd_root.clone());
    tasks.spawn(disks.clone().watch(config.disk_max_percent, events.clone()));
    tasks.spawn(diagnostics.clone().prune_forever());
    tasks.spawn(store.clone().run(docker.clone()));
    tasks.spawn(data.clean_up(docker.clone()));
    tasks.spawn(data.clone().sweep_verifications_forever(docker.clone()));
    tasks.spawn(data.clone().prune_forever());
    let tidied = docker.clone();
    tasks.spawn(async move { tidied.kill_leftovers_forever().await });
    tasks.spawn(driver::watch_docker(docker.clone(), watched_cluster.clone(), events.clone()));
    let (liveness, watched_pulse) = watch::channel(Liveness::of(&agent));
    let (known, watched_known) = watch::channel(ClusterInfo::load(&config.data_dir));
    tasks.spawn(renewal::renew_forever(
        identity.clone(),
        config.servers.clone(),
        watched_known.clone(),
        metrics.clone(),
    ));
    let leader = uploads::Leader::through_servers(identity.clone(), config.servers.clone(), watched_known.clone());
    let uploads = uploads::Uploads::new(&config.data_dir, leader);
    docker.use_uploads(uploads.clone());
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
    let (local_state, watched_local_state) = watch::channel(gateway::LocalState::default());
    let inputs = events.clone();
    let gateway_client = gateway::Client {
        socket: config.gateway_socket.clone(),
        node: config.name.clone(),
        identity: identity.clone(),
        servers: config.servers.clone(),
        known: watched_known.clone(),
        state: watched_local_state,
        send: move |input| drop(inputs.send(Event::Input(input))),
    };
    tasks.spawn(gateway_client.run());
    let access = gateway::access(&config.address, &config.docker_host).await;
    tasks.spawn(known_servers::persist_changes(config.data_dir.clone(), watched_known));
    let storage = Storage { copier: VolumeCopier::new(dirs.clone()), meter: VolumeMeter::default(), uploads };
    tasks.spawn(storage.meter.clone().run(dirs.clone()));
    let (results, databases) = (outcomes::Results::default(), watch::Sender::default());
    tasks.spawn(outcomes::disks::probe_forever(dirs.clone(), results.clone()));
    tasks.spawn(data.clone().probe_store_forever(results.clone()));
    // Services have no host ports, so only their containers' own addresses lead to them.
    if access.is_direct {
        tasks.spawn(outcomes::databases::probe_forever(databases.subscribe(), docker.clone(), results.clone()));
    }
    let line = Connector {
        identity: identity.clone(),
        servers: config.servers.clone(),
        known,
        description: watched_description,
        cluster: watched_cluster,
        events: events.clone(),
        liveness: watched_pulse,
        results,
        query_handler: QueryHandler::new(
            identity,
            store,
            docker.clone(),
            meter.clone(),
            data.clone(),
            storage,
            events.clone(),
        ),
    };
    let (running, watched_running) = watch::channel(Running::new());
    tasks.spawn(meter.clone().run(docker.clone(), watched_running));
    tasks.spawn(line.dial());
    if let Some(consul) = &config.consul {
        let consul = Consul::new(consul)?;
        let (responses, mut answered) = mpsc::unbounded_channel();
        let inputs = events.clone();
        tasks.spawn(consul::sync_loop(consul, watched_orders, responses, metrics.clone()));
        tasks.spawn(async move {
            while let Some(input) = answered.recv().await {
                if inputs.send(Event::Input(input)).is_err() {
                    return;
                }
            }
        });
    }
    let usage_saver = tokio::spawn(meter.clone().persist(config.data_dir.clone(), shutdown.clone()));
    let driver = Driver {
        agent,
        node: config.name,
        identity: dir.id,
        clock: Clock::new(),
        docker: docker.clone(),
        data: data.clone(),
        dirs,
        diagnostics,
        prober: Prober::new(),
        metrics,
        state_store: dir.writer(),
        events,
        inbox,
        cluster,
        consul_requests,
        gateway: gateway::Publisher { access, state: local_state },
        outbox: None,
        starts: HashMap::new(),
        probes: Driver::probe_semaphore(),
        liveness,
        running,
        databases,
        meter,
        disk_pool,
        file_pool,
        // A single thread, because every save rewrites the same file.
        save_pool: BlockingPool::new(1, "saved assignments", Duration::from_secs(10)),
        is_saving: false,
        is_stalled: false,
    };
    driver.run(shutdown, config.announces_restart).await;
    data.stop_archivers();
    docker.end_pauses().await;
    data.stop_verification().await;
    tasks.shutdown().await;
    // A hung disk must not prevent the exit.
    let _ = tokio::time::timeout(Duration::from_secs(2), usage_saver).await;
    tracing::info!("agent stopped; its containers keep running");
    Ok(())
}

/// The node's versions at startup. The web UI shows Consul names only if a node has the entry `consul`.
fn node_versions(commit: Option<&str>, uses_consul: bool) -> BTreeMap<String, String> {
    let mut versions = BTreeMap::from([
        ("agent".to_owned(), env!("CARGO_PKG_VERSION").to_owned()),
        ("format".to_owned(), model::FORMAT_VERSION.to_string()),
        (model::PROTOCOL_REVISION_KEY.to_owned(), model::PROTOCOL_REVISION.to_string()),
    ]);
    versions.extend(commit.map(|commit| ("commit".to_owned(), commit.to_owned())));
    versions.extend(uses_consul.then(|| ("consul".to_owned(), "enabled".to_owned())));
    versions
}
