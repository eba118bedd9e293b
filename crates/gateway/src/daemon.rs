//! The gateway process: connects the proxy and the resolver to the leader, the agent and the disk.
//!
//! | Module | Purpose |
//! |---|---|
//! | `startup`, `data_dir`, `sockets`, `route_ports` | The data directory and the listening sockets |
//! | `leader`, `assembler`, `traffic`, `usage`, `outcomes` | The stream from the leader, and reports to it |
//! | `agent`, `checks` | The agent's sockets |
//! | `routing`, `saved` | The state, in effect and on disk |
//! | `handover`, `predecessor`, `retirement` | Upgrades |
//! | `metrics` | `/metrics` and `/ping` |

mod agent;
mod assembler;
mod checks;
mod data_dir;
mod error;
mod handover;
mod leader;
mod metrics;
mod outcomes;
mod predecessor;
mod retirement;
mod route_ports;
mod routing;
mod saved;
mod sockets;
mod startup;
mod traffic;
mod usage;

pub use data_dir::{SOCKET_PATH_MAX, create_data_dir};
pub use error::Error;
pub use handover::running_pid;
pub use sockets::{Purpose, Sockets};

use crate::config::{AGENT_SOCKET, Config, ServiceNames};
use crate::names::Names;
use crate::proxy::{Listener, Proxy, ProxyConfig};
use checks::Checks;
use data_dir::DataDir;
use leader::{Follower, Problems, Update};
use metrics::Metrics;
use model::NodeId;
use model::gateway::{AgentToGateway, GatewayInfo, GatewayToAgent, NameMode};
use predecessor::{Change, Predecessor};
use prometheus::{IntGauge, Registry};
use route_ports::RoutePorts;
use routing::Routing;
use saved::{Membership, State};
use startup::Inheritance;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use tokio::net::{TcpListener, UnixListener, UnixStream};
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{interval, timeout};
use tokio_util::sync::CancellationToken;
use traffic::TrafficSource;

/// How often the gateway retries ports that are in use.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// How long shutdown waits for the final save.
const FINAL_SAVE_TIMEOUT: Duration = Duration::from_secs(5);

/// A gateway that accepts connections. [`Gateway::run`] keeps it up to date.
pub struct Gateway {
    config: Config,
    dir: DataDir,
    sockets: Sockets,
    routing: Routing,
    route_ports: RoutePorts,
    checks: Checks,
    /// A problem that lasts as long as the process.
    startup_problem: Option<String>,
    traffic: TrafficSource,
    upgrades: UnixListener,
    updates: mpsc::Receiver<Update>,
    agent_messages: mpsc::Receiver<agent::Message>,
    registered: watch::Receiver<bool>,
    problems: watch::Sender<Problems>,
    n_problems: IntGauge,
    to_save: watch::Sender<State>,
    save_problem: watch::Receiver<Option<String>>,
    saver: JoinHandle<()>,
    /// Cancelled when another process becomes responsible for the saved state.
    replaced: CancellationToken,
    /// The tasks that end as soon as the gateway stops accepting connections.
    tasks: JoinSet<()>,
    stop_resolver: CancellationToken,
}

impl Gateway {
    /// Starts serving from the saved state. If a gateway is running on the same data directory, takes over its state
    /// and sockets instead. `sockets` may hold sockets that the caller has already bound.
    ///
    /// # Errors
    /// A failure leaves the running gateway, if any, unchanged.
    pub async fn start(config: Config, sockets: Sockets, registry: &Registry) -> Result<Self, Error> {
        let metrics = Metrics::register(registry)?;
        let dir = DataDir::create(&config.data_dir)
            .map_err(|source| Error::DataDir { path: config.data_dir.clone(), source })?;
        let Inheritance { state, mut sockets, mut previous } = startup::inherit(&config, &dir, sockets).await?;
        startup::bind(&config, &mut sockets)?;
        let port = |purpose| sockets.address(purpose).map(|it| it.port());

        let https_port = port(Purpose::Https).unwrap_or(config.proxy.https_port);
        let proxy = Proxy::start(ProxyConfig { https_port, ..config.proxy.clone() }, registry)?;
        let (names, mode) = match &config.names {
            ServiceNames::Off => (None, NameMode::Off),
            ServiceNames::Aliases => (None, NameMode::Aliases),
            ServiceNames::Resolver { config: settings, .. } => {
                let names = Names::new(settings.clone(), &config.data_dir, proxy.clone(), registry)?;
                let mode = NameMode::Resolver(names.resolver());
                (Some(names), mode)
            }
        };
        let info = GatewayInfo {
            peer_port: port(Purpose::Peer).unwrap_or_default(),
            http_port: port(Purpose::Http),
            https_port: port(Purpose::Https),
            names: mode,
        };
        let traffic = TrafficSource::new(proxy.clone());
        let predecessor = Predecessor::new(None, traffic.clone());
        let servers = watch::Sender::new(None);
        let mut routing = Routing { state: State::default(), proxy, names, predecessor, servers };
        routing.load(state);

        // Everything that can fail comes before the commit.
        let mut listeners = Vec::new();
        for (purpose, kind) in
            [(Purpose::Http, Listener::Http), (Purpose::Https, Listener::Https), (Purpose::Peer, Listener::Peer)]
        {
            if port(purpose).is_some() {
                listeners.push((kind, sockets.duplicate(purpose)?));
            }
        }
        let resolver = match routing.names.clone() {
            Some(names) => Some((names, sockets.duplicate(Purpose::Dns)?, sockets.duplicate(Purpose::Redirected)?)),
            None => None,
        };
        let metrics_listener =
            config.metrics_listen.map(|_| TcpListener::from_std(sockets.duplicate(Purpose::Metrics)?)).transpose()?;
        let agent_listener = UnixListener::from_std(sockets.duplicate(Purpose::Agent)?)?;
        let upgrades = UnixListener::from_std(sockets.duplicate(Purpose::Upgrade)?)?;
        if let Some(stream) = &mut previous {
            let committed = timeout(handover::TIMEOUT, handover::commit(stream)).await;
            committed.unwrap_or_else(|it| Err(it.into())).map_err(Error::Takeover)?;
            tracing::info!("took over from the running gateway");
        }
        routing.predecessor = Predecessor::new(previous, traffic.clone());

        for (kind, socket) in listeners {
            routing.proxy.listen(kind, socket);
        }
        let stop_resolver = CancellationToken::new();
        if let Some((names, dns, redirected)) = resolver {
            tokio::spawn(names.serve(dns, redirected, stop_resolver.clone()));
        }
        let mut tasks = JoinSet::new();
        if let Some(listener) = metrics_listener {
            tasks.spawn(metrics::serve(listener, registry.clone()));
        }
        let (from_agent, agent_messages) = mpsc::channel(1);
        tasks.spawn(agent::serve(agent_listener, from_agent, metrics.agent));
        let (from_leader, updates) = mpsc::channel(1);
        let (problems, (set_registered, registered)) = (watch::Sender::default(), watch::channel(false));
        let (results, outcomes) = watch::channel(None);
        tasks.spawn(outcomes::observe(routing.proxy.clone(), results));
        let follower = Follower {
            info,
            cluster: routing.state.cluster,
            servers: routing.servers.subscribe(),
            updates: from_leader,
            proxy: routing.proxy.clone(),
            usage: usage::UsageSource::new(routing.proxy.clone()),
            traffic: traffic.clone(),
            problems: problems.subscribe(),
            outcomes,
            registered: set_registered,
            connected: metrics.leader,
        };
        tasks.spawn(follower.run());
        let (to_save, states) = watch::channel(State::default());
        let ((set_save_problem, save_problem), replaced) = (watch::channel(None), CancellationToken::new());
        let saver =
            tokio::spawn(saved::save_changes(config.data_dir.clone(), states, set_save_problem, replaced.clone()));
        let mut gateway = Self {
            checks: Checks::listen(&dir, &config.names),
            startup_problem: None,
            config,
            dir,
            sockets,
            routing,
            route_ports: RoutePorts::default(),
            traffic,
            upgrades,
            updates,
            agent_messages,
            registered,
            problems,
            n_problems: metrics.problems,
            to_save,
            save_problem,
            saver,
            replaced,
            tasks,
            stop_resolver,
        };
        gateway.sync_route_ports();
        // The previous process may have left changes unsaved.
        gateway.save();
        if let Err(error) = sd_notify::notify(&[sd_notify::NotifyState::Ready]) {
            tracing::warn!(%error, "cannot report readiness to systemd");
        }
        Ok(gateway)
    }

    /// Returns the address of a listening socket.
    pub fn address(&self, purpose: Purpose) -> Option<SocketAddr> {
        self.sockets.address(purpose)
    }

    /// Returns the path at which an agent in this process can connect.
    pub fn agent_socket(&self) -> PathBuf {
        self.dir.socket_path(AGENT_SOCKET)
    }

    /// Returns whether the leader has registered the gateway on its current connection.
    pub fn registered(&self) -> watch::Receiver<bool> {
        self.registered.clone()
    }

    /// Returns whether the gateway has the node's credentials.
    pub const fn is_configured(&self) -> bool {
        self.routing.state.membership.is_some()
    }

    /// Sets what the agent would send first, so that the gateway can register before the agent starts.
    pub fn configure(&mut self, node: NodeId, credentials: String, servers: Vec<String>) {
        self.routing.apply(Change::Membership(Membership { node, credentials, servers }));
        self.save();
    }

    /// Reports a problem to the leader for as long as this process runs.
    pub fn report_problem(&mut self, problem: String) {
        self.startup_problem = Some(problem);
    }

    /// Runs until `shutdown` or until another process takes over, and then finishes the open connections.
    pub async fn run(mut self, shutdown: CancellationToken) {
        let successor = self.serve(&shutdown).await;
        if successor.is_some() {
            self.replaced.cancel();
        }
        self.stop_resolver.cancel();
        self.tasks.shutdown().await;
        let Self { config, mut sockets, mut routing, traffic, upgrades, checks, to_save, saver, .. } = self;
        drop((upgrades, checks, to_save));
        // The resolver's saved addresses belong to the next process.
        routing.names = None;
        let (proxy, predecessor) = (routing.proxy.clone(), routing.predecessor.clone());
        let Some(successor) = successor else {
            sockets.retain(|it| it == Purpose::Lock);
            let release = async {
                if timeout(FINAL_SAVE_TIMEOUT, saver).await.is_err() {
                    tracing::warn!("the disk is unresponsive; the gateway's latest state may not be saved");
                }
                drop(sockets);
            };
            tokio::join!(proxy.shutdown(config.shutdown_timeout), release);
            return;
        };
        drop(sockets);
        tracing::info!("a new gateway process has taken over; finishing the open connections");
        let finished = async {
            // An even earlier process gets its changes through this one.
            let earlier = timeout(config.upgrade_timeout, predecessor.exited());
            let finishing = async { tokio::join!(proxy.shutdown(config.upgrade_timeout), earlier) };
            if shutdown.run_until_cancelled(finishing).await.is_none() {
                proxy.shutdown(config.shutdown_timeout).await;
            }
        };
        retirement::follow(successor, &mut routing, traffic, finished).await;
    }

    /// Applies changes. Returns the connection to the process that took over, or `None` on shutdown.
    async fn serve(&mut self, shutdown: &CancellationToken) -> Option<UnixStream> {
        let mut retry = interval(RETRY_INTERVAL);
        loop {
            tokio::select! {
                () = shutdown.cancelled() => return None,
                Some(update) = self.updates.recv() => self.on_update(update),
                Some(message) = self.agent_messages.recv() => self.on_agent_message(message),
                stream = self.checks.accept() => self.checks.start(stream, &self.config.names, &self.routing.state.instances),
                Ok((mut stream, _)) = self.upgrades.accept() => {
                    let handover = handover::respond(&mut stream, self.routing.state.clone(), &self.sockets);
                    match timeout(handover::TIMEOUT, handover).await.unwrap_or_else(|it| Err(it.into())) {
                        Ok(true) => return Some(stream),
                        Ok(false) => {}
                        Err(error) => tracing::warn!(%error, "a new process failed to take over; this one continues"),
                    }
                }
                _ = retry.tick() => {
                    if self.route_ports.problems().next().is_some() {
                        self.sync_route_ports();
                    }
                    self.publish_problems();
                }
            }
        }
    }

    fn on_update(&mut self, Update { cluster, received, applied }: Update) {
        let changes = received.into_changes(&self.routing.state.table);
        let has_services = !changes.services.is_empty();
        self.routing.state.cluster = Some(cluster);
        self.routing.apply(Change::Table(changes));
        if has_services {
            self.sync_route_ports();
        }
        self.save();
        let _ = applied.send(());
    }

    fn on_agent_message(&mut self, (message, respond): agent::Message) {
        match message {
            AgentToGateway::Configure { node, credentials, servers } => self.configure(node, credentials, servers),
            AgentToGateway::Instances(instances) => {
                self.routing.apply(Change::Instances(instances));
                self.save();
            }
            AgentToGateway::Drain { instance, timeout_ms } => {
                let drain = self.routing.drain(instance, timeout_ms);
                tokio::spawn(async move {
                    drain.await;
                    // After a reconnect, the agent repeats its request.
                    let _ = respond.send(GatewayToAgent::Drained { instance });
                });
            }
        }
    }

    fn sync_route_ports(&mut self) {
        if let Some(edge) = self.config.edge {
            self.route_ports.sync(&self.routing.state.table, edge.http.ip(), &mut self.sockets, &self.routing.proxy);
            self.publish_problems();
        }
    }

    fn publish_problems(&self) {
        let mut messages = self.checks.problems();
        messages.extend(self.startup_problem.clone());
        messages.extend(self.routing.proxy.problems());
        for problem in messages.iter().filter(|problem| !self.problems.borrow().messages.contains(problem)) {
            tracing::warn!("{problem}");
        }
        messages.extend(self.save_problem.borrow().iter().chain(self.route_ports.problems()).cloned());
        self.n_problems.set(messages.len() as i64);
        let problems = Problems { messages, closed_ports: self.route_ports.closed() };
        if *self.problems.borrow() != problems {
            self.problems.send_replace(problems);
        }
    }

    fn save(&self) {
        self.to_save.send_replace(self.routing.state.clone());
    }
}
