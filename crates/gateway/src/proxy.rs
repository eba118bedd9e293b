//! The gateway's data plane: accepts connections, routes them and forwards them to instances.
//!
//! Each worker thread has a single-threaded runtime and its own connection pool. Workers read an immutable view of the
//! table, which an update replaces without touching any open connection.
//!
//! | Module | Purpose |
//! |---|---|
//! | `inbound` | listeners, handshakes, HTTP connections, URL encoding and requests |
//! | `outbound` | connection pools, retries and request bodies |
//! | `view`, `router`, `certificates`, `passwords`, `logouts` | the table in the form that workers need |
//! | `options` | route options, such as allow lists, limits and compression |
//! | `balance`, `load`, `node` | choosing instances, ejecting and draining them, and noticing lost nodes |
//! | `sleep` | the use of apps that can sleep, and the calls that wait for them |
//! | `call`, `headers` | what is sent to apps and other gateways |
//! | `relay`, `websocket` | plain TCP and upgraded connections |
//! | `canary` | comparing the versions of a canary release |
//! | `outcomes`, `reachability` | finding calls that keep failing, and probing other gateways |
//! | `stats`, `metrics`, `access_log`, `warning` | observability |
//! | `fuzz` | fuzz targets for the parsers |

mod access_log;
mod activity;
mod balance;
mod call;
mod canary;
mod certificates;
mod config;
#[cfg(any(test, feature = "fuzz"))]
pub mod fuzz;
mod headers;
mod http1;
mod inbound;
mod load;
mod logouts;
mod metrics;
mod node;
mod options;
mod outbound;
mod outcomes;
mod passwords;
mod reachability;
mod relay;
mod router;
mod shared;
mod signal;
mod sleep;
mod socket;
mod stats;
mod view;
mod warning;
mod websocket;
mod worker;

pub use config::{AccessLog, AuthUrls, Limits, Listener, ProxyConfig};
pub use reachability::Reachability;

use access_log::Logger;
use certificates::Certificates;
use identity::Identity;
use inbound::accept::{Arrival, Workers};
use metrics::Metrics;
use model::gateway::{LocalInstance, Logouts, Table, TableUpdate, Traffic, Usage};
use model::outcomes::{PortFailure, RequestFailure};
use model::{AppId, InstanceId, NodeId};
use passwords::Passwords;
use shared::{Connections, Shared};
use signal::Flag;
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;
use std::{fmt, io};
use view::ViewBuilder;
use warning::Warning;

/// A running proxy. Its methods may be called from any thread, and changes apply before they return.
///
/// Clones share the proxy. Dropping the last one closes all connections.
#[derive(Clone)]
pub struct Proxy {
    inner: Arc<Inner>,
}

struct Inner {
    shared: Arc<Shared>,
    workers: Workers,
    certificates: Arc<Certificates>,
    builder: Mutex<ViewBuilder>,
}

impl Proxy {
    /// Starts the worker threads and registers the metrics.
    pub fn start(mut config: ProxyConfig, registry: &prometheus::Registry) -> io::Result<Self> {
        config.workers = config.workers.max(1);
        let (builder, view) = (ViewBuilder::default(), Arc::default());
        let metrics = Metrics::register(registry, Arc::clone(&view)).map_err(io::Error::other)?;
        let certificates = Certificates::new().map_err(io::Error::other)?;
        let shared = Arc::new(Shared {
            view,
            view_changed: tokio::sync::Notify::new(),
            waker: sleep::Waker::new(),
            identity: Arc::clone(&builder.identity),
            tls: Arc::new(Arc::clone(&certificates).server_config().map_err(io::Error::other)?).into(),
            external_tls: OnceLock::new(),
            passwords: Passwords::new(),
            logouts: logouts::EndedSessions::default(),
            untrusted_proxy: Warning::default(),
            private_auth_url: Warning::default(),
            logger: Logger::start(&config.access_log, metrics.dropped_log_entries.clone())?,
            metrics,
            connections: Connections::new(config.workers),
            stopping: Flag::default(),
            going_away: Flag::default(),
            stopped: Flag::default(),
            config,
        });
        let workers = Workers::start(&shared)?;
        Ok(Self { inner: Arc::new(Inner { shared, workers, certificates, builder: Mutex::new(builder) }) })
    }

    /// Applies changes to the table. `table` already includes them.
    pub fn update(&self, table: &Table, changes: &TableUpdate) {
        self.change(|builder| {
            self.inner.certificates.update(changes);
            self.inner.shared.passwords.update(changes);
            self.inner.shared.logouts.update(changes);
            builder.update(table, changes);
        });
    }

    /// Replaces the list of instances on this node.
    pub fn set_local(&self, instances: Vec<LocalInstance>) {
        self.change(|builder| builder.set_local(instances));
    }

    /// Sets this node's name, and the credentials for connections to and from other gateways.
    pub fn set_identity(&self, node: NodeId, identity: Identity) {
        self.change(|builder| builder.set_identity(node, identity));
    }

    /// Accepts connections on `socket`, instead of any earlier socket of this kind.
    pub fn listen(&self, kind: Listener, socket: TcpListener) {
        self.inner.workers.listen(kind, Some(socket));
    }

    /// Closes a listener shortly after returning. Its open connections continue.
    pub fn close(&self, kind: Listener) {
        self.inner.workers.listen(kind, None);
    }

    /// Serves a connection to `port` of the service address of `target`. Closes it if `caller` may not call that app.
    pub fn forward(&self, stream: TcpStream, caller: Option<AppId>, target: AppId, port: u16) {
        self.inner.workers.serve(stream, Arrival::Service { caller, target, port });
    }

    /// Waits until a local instance has no active request, or for `timeout`. It receives nothing afterwards.
    ///
    /// Meanwhile it receives only what no other instance can take, and its WebSockets are closed with code 1001.
    pub async fn drain(&self, instance: InstanceId, timeout: Duration) {
        let load = self.builder().load(instance);
        load.drain(timeout).await;
    }

    /// Returns the traffic since the previous call, for the routes that had any.
    pub fn take_traffic(&self) -> Vec<Traffic> {
        let view = self.inner.shared.view.load_full();
        let apps = view.targets().filter(|it| it.route.is_none()).map(|it| &it.app);
        let canaries = apps.filter_map(|it| it.weights.as_ref()?.counters.take(&it.id));
        view.targets().filter_map(|it| it.stats.take(&it.app.id, &it.name)).chain(canaries).collect()
    }

    /// Judges the calls of the `period` since the previous call. Returns the routes, service addresses and local
    /// instances whose calls keep failing.
    pub fn failing_requests(&self, period: Duration) -> Vec<RequestFailure> {
        let judge = |tally: &outcomes::Tally, app: &AppId, route: &str, instance| {
            let outcomes::Verdict { fault, percent, quiet_ms } = tally.sample(period.as_millis() as u64)?;
            Some(RequestFailure { app: app.clone(), route: route.to_owned(), instance, fault, percent, quiet_ms })
        };
        let view = self.inner.shared.view.load_full();
        let targets =
            view.targets().filter_map(|target| judge(&target.stats.outcomes, &target.app.id, &target.name, None));
        let mut failing: Vec<_> = targets.collect();
        for (local, load) in self.builder().local_loads() {
            failing.extend(judge(&load.outcomes, &local.app, "", Some(local.instance)));
        }
        failing
    }

    /// Probes the ports of a few gateways, and returns those that fail. `None` until this node has its credentials.
    pub async fn probe_gateways(&self, reachability: &mut Reachability) -> Option<Vec<PortFailure>> {
        let (own, nodes) = self.builder().nodes_to_probe(reachability)?;
        let route_ports = self.builder().route_ports_to_probe();
        Some(reachability.probe(&own, &nodes, &route_ports).await)
    }

    /// Returns the logouts that the leader must still pass on to the other edges.
    pub fn unpublished_logouts(&self) -> Logouts {
        self.inner.shared.logouts.unpublished()
    }

    /// Returns the weaknesses in the routes' protection that an operator should fix.
    pub fn problems(&self) -> Vec<String> {
        let shared = &self.inner.shared;
        let warnings = [&shared.untrusted_proxy, &shared.private_auth_url];
        warnings.into_iter().filter_map(Warning::current).chain(shared.passwords.problems()).collect()
    }

    /// Returns the apps that can sleep and were used within `period`, or are in use.
    pub fn usage(&self, period: Duration) -> Usage {
        let (since_ms, mut usage) = (signal::now_ms().saturating_sub(period.as_millis() as u64), Usage::default());
        for target in self.inner.shared.view.load_full().apps.values().filter_map(|it| it.first()) {
            if let Some(sleep) = &target.app.sleep {
                sleep.report(&target.app, since_ms, &mut usage);
            }
        }
        usage
    }

    /// Counts the traffic of the previous process as use of its apps. That process cannot ask the leader to wake them.
    pub fn record_use(&self, traffic: &[Traffic]) {
        let (shared, view) = (&self.inner.shared, self.inner.shared.view.load());
        for it in traffic {
            if let Some(sleep) = view.service(it.app.as_str()).and_then(|target| target.app.sleep.as_ref()) {
                sleep.record_use(&shared.waker, !it.route.is_empty());
            }
        }
    }

    /// Returns when a request is newly held for a sleeping app, so that [`Self::usage`] must be reported immediately.
    pub async fn demand(&self) {
        self.inner.shared.waker.demand.notified().await;
    }

    /// Sets whether a leader receives the usage. Without one, requests to sleeping apps fail.
    pub fn set_leader(&self, has_leader: bool) {
        self.inner.shared.waker.set_leader(has_leader);
    }

    /// Stops accepting, and returns when all connections have ended or after `timeout`.
    ///
    /// HTTP/1 connections close after their next response. Busy HTTP/2 connections and WebSockets are told to reconnect
    /// only in the last quarter of `timeout`, and at most 30 s before its end.
    pub async fn shutdown(&self, timeout: Duration) {
        let shared = &self.inner.shared;
        // A client that is told to reconnect must not reach this process again.
        self.inner.workers.stop_accepting().await;
        shared.stopping.set();
        let last_part = (timeout / 4).min(Duration::from_secs(30));
        let _ = tokio::time::timeout(timeout.saturating_sub(last_part), shared.connections.wait_closed()).await;
        shared.going_away.set();
        let _ = tokio::time::timeout(last_part, shared.connections.wait_closed()).await;
        shared.stopped.set();
        if let Some(logger) = &shared.logger {
            logger.flush().await;
        }
    }

    fn builder(&self) -> MutexGuard<'_, ViewBuilder> {
        self.inner.builder.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change(&self, change: impl FnOnce(&mut ViewBuilder)) {
        let mut builder = self.builder();
        change(&mut builder);
        self.inner.shared.view.store(Arc::new(builder.view.clone()));
        self.inner.shared.view_changed.notify_waiters();
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Proxy").field("config", &self.inner.shared.config).finish_non_exhaustive()
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.shared.stopped.set();
    }
}
