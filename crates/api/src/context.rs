//! The state shared by all request handlers: the control plane, configuration and caches.

use crate::images::ImageResolver;
use crate::login::{OidcConfig, Provider};
use crate::preview_jobs;
use crate::route_auth;
use crate::scoped::Scoped;
use crate::shared::audit::Audit;
use crate::shared::callbacks::{Callbacks, Source};
use crate::shared::definition_cache::DefinitionCache;
use crate::shared::event_cache::{EventCache, Frame, Position};
use crate::shared::logging::Logging;
use crate::shared::metrics::HttpMetrics;
use crate::shared::wait_queue::WaitingRequests;
use crate::transport::bodies::BodyBudget;
use crate::transport::connection::Limits;
use crate::transport::error::Error;
use crate::transport::origin::AllowedHosts;
use crate::transport::proxy::Proxy;
use crate::transport::request::Request;
use crate::transport::subscribers::{SubscriberLimits, Subscribers};
use crate::transport::ui::Asset;
use background::TaskResults;
use background::archive::Archive;
use background::autoscaler::AutoscaleDecisions;
use background::cluster_backups::Backups;
use background::cost::CostMeter;
use background::data_backups::DataBackups;
use background::notifications::{Origin, Sender};
use background::problem_list::ProblemTask;
use background::replication::Monitors;
use background::store_backups::StoreTester;
use background::volume_moves::MoveActivities;
use background::volume_usage::VolumeUsages;
use cluster::{Applied, Command, PathId, State};
use control::{ControlPlane, Freshness, SubmitError};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{Semaphore, broadcast};
use tokio_util::sync::CancellationToken;
use wire::v2::EventBody;

/// Notice backlog per subscriber. A slow subscriber misses the oldest ones.
pub(crate) const NOTICES_WAITING_MAX: usize = 1024;
/// Threads for processing large bodies. A parsed body can take 30 times its size in memory, and servers have few cores,
/// so there are few.
const LONG_WORK_THREADS: usize = 2;
/// Maximum number of concurrent image uploads. Each takes a few MiB.
const UPLOADS_MAX: usize = 16;

/// API configuration and limits.
#[derive(Clone, Debug)]
pub struct Config {
    /// Ekiden's version.
    pub version: String,
    /// The commit that the binary was built from, if it is known.
    pub commit: Option<&'static str>,
    /// The cluster name, as it appears in certificates.
    pub cluster: String,
    /// Body size limit in bytes. Larger bodies get a 413.
    pub body_bytes_max: usize,
    /// Limit on the total size of all buffered bodies. Further requests get a 503.
    pub bodies_bytes_max: usize,
    /// Timeout for receiving a body. Slower requests get a 408.
    pub body_timeout: Duration,
    /// The keepalive interval of event streams. Marathon uses 10 s.
    pub heartbeat: Duration,
    /// Hosts that may receive event callbacks, as `host:port` or a bare host for port 80. Empty by default.
    pub event_callbacks: Vec<String>,
    /// The allowed host names, which are also the origins that may make changes.
    pub allowed_hosts: AllowedHosts,
    /// Whether the servers' APIs use TLS, so that their URLs start with `https`.
    pub is_secure: bool,
    /// Limits on concurrent event stream subscribers.
    pub readers_max: SubscriberLimits,
    /// Changes log levels at runtime, if supported.
    pub logging: Option<Arc<dyn Logging>>,
    /// The web UI's files. Empty if the binary was built without the UI.
    pub ui: &'static [Asset],
    /// The directory for the deployment archive and the audit log. Both are disabled if `None`.
    pub archive: Option<PathBuf>,
    /// The file for the initial admin token. If `None`, no token is required until one is created.
    pub first_token: Option<PathBuf>,
    /// OIDC settings, if single sign-on is enabled.
    pub login: Option<OidcConfig>,
    /// Whether deploys publish ports for Consul.
    pub consul: ConsulUse,
    /// The results of this server's background tasks.
    pub tasks: TaskResults,
}

/// How the cluster uses Consul.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ConsulUse {
    /// The server has no Consul agent.
    #[default]
    None,
    /// Consul lists the apps that publish a port.
    PublishedPorts,
    /// A deploy also publishes an app's first port, where that is safe.
    PublishesPorts,
}

impl Config {
    /// Returns how notifications name this cluster and link to it.
    pub fn origin(&self) -> Origin {
        let public_url = self.login.as_ref().and_then(|login| login.public_url.clone());
        Origin { cluster: self.cluster.clone(), is_secure: self.is_secure, public_url }
    }
}

impl Default for Config {
    fn default() -> Self {
        Self {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            commit: None,
            cluster: "ekiden".to_owned(),
            body_bytes_max: 1024 * 1024,
            bodies_bytes_max: 64 * 1024 * 1024,
            body_timeout: Duration::from_secs(10),
            heartbeat: Duration::from_secs(10),
            event_callbacks: Vec::new(),
            allowed_hosts: AllowedHosts::default(),
            is_secure: false,
            readers_max: SubscriberLimits::for_connections(Limits::default().connections_max),
            logging: None,
            ui: &[],
            archive: None,
            first_token: None,
            login: None,
            consul: ConsulUse::None,
            tasks: TaskResults::default(),
        }
    }
}

/// The HTTP API on top of a control plane. Clones share state.
#[derive(Clone, Debug)]
pub struct Api {
    pub(crate) control: Scoped,
    pub(crate) config: Arc<Config>,
    pub(crate) metrics: HttpMetrics,
    pub(crate) shutdown: CancellationToken,
    pub(crate) definitions: DefinitionCache,
    pub(crate) callbacks: Callbacks,
    pub(crate) rendered: EventCache,
    /// Events that do not come from the log, such as subscribers attaching.
    pub(crate) notices: broadcast::Sender<Frame>,
    pub(crate) proxy: Proxy,
    pub(crate) bodies: BodyBudget,
    pub(crate) readers: Subscribers,
    /// Requests waiting for locks.
    pub(crate) waiting: WaitingRequests,
    /// Finished deployments on this server's disk.
    pub(crate) archive: Option<Archive>,
    /// The audit log on this server's disk.
    pub(crate) audit: Option<Audit>,
    /// This server's scheduled backups.
    pub(crate) backups: Option<Backups>,
    /// Computes costs for the whole cluster, whatever the scope.
    pub(crate) costs: CostMeter,
    /// Computes the problems of the whole cluster, whatever the scope.
    pub(crate) problems: ProblemTask,
    /// The scheduled backups of apps' data, while this server is the leader.
    pub(crate) data_backups: DataBackups,
    pub(crate) moves: MoveActivities,
    pub(crate) volume_usages: VolumeUsages,
    pub(crate) monitors: Monitors,
    /// The autoscaler's latest decisions, while this server is the leader.
    pub(crate) autoscale: AutoscaleDecisions,
    /// Sends test messages.
    pub(crate) notifier: Sender,
    pub(crate) store_tester: StoreTester,
    /// Resolves image names to digests.
    pub(crate) images: ImageResolver,
    /// The OIDC identity provider.
    pub(crate) provider: Option<Provider>,
    /// Limits the threads that process large bodies.
    pub(crate) long_work: Arc<Semaphore>,
    /// Limits the concurrent image uploads.
    pub(crate) uploads: Arc<Semaphore>,
    /// Scoped copies of this API, by scope.
    pub(crate) scoped_apis: Arc<Mutex<BTreeMap<PathId, Self>>>,
}

impl Api {
    /// Creates the API. `shutdown` ends the event streams.
    pub fn new(control: impl ControlPlane, config: Config, metrics: HttpMetrics, shutdown: CancellationToken) -> Self {
        let unscoped: Arc<dyn ControlPlane> = Arc::new(control);
        let control = Scoped::new(Arc::clone(&unscoped));
        Self {
            notifier: Sender::new(Arc::clone(&unscoped), config.tasks.deliveries.clone(), config.origin()),
            bodies: BodyBudget::new(config.bodies_bytes_max, config.body_timeout),
            readers: Subscribers::new(config.readers_max),
            waiting: WaitingRequests::new(config.bodies_bytes_max),
            long_work: Arc::new(Semaphore::new(LONG_WORK_THREADS)),
            uploads: Arc::new(Semaphore::new(UPLOADS_MAX)),
            archive: config.archive.clone().map(Archive::new),
            audit: config.archive.clone().map(Audit::new),
            backups: config.tasks.cluster_backups.clone(),
            store_tester: StoreTester::new(Arc::clone(&unscoped)),
            problems: ProblemTask::new(Arc::clone(&unscoped), config.tasks.clone()),
            costs: CostMeter::new(unscoped, config.tasks.measurements.clone()),
            data_backups: config.tasks.data_backups.clone(),
            moves: config.tasks.moves.clone(),
            monitors: config.tasks.monitors.clone(),
            volume_usages: config.tasks.volume_usages.clone(),
            autoscale: config.tasks.autoscale.clone(),
            images: ImageResolver::default(),
            provider: config.login.clone().map(Provider::new),
            proxy: Proxy::new(control.clone()),
            control,
            config: Arc::new(config),
            metrics,
            shutdown,
            definitions: DefinitionCache::default(),
            callbacks: Callbacks::new(),
            rendered: EventCache::default(),
            notices: broadcast::channel(NOTICES_WAITING_MAX).0,
            scoped_apis: Arc::default(),
        }
    }
}

impl Api {
    /// Returns a state that includes every acknowledged change.
    pub(crate) async fn state(&self) -> Result<Arc<State>, Error> {
        Ok(self.control.view(Freshness::Linearizable).await?)
    }

    /// Returns the local state without contacting other servers. It may be stale.
    pub(crate) async fn local_state(&self) -> Result<Arc<State>, Error> {
        Ok(self.control.view(Freshness::Local).await?)
    }

    /// Returns the latest index if the client's position is beyond it. Such a position comes from another cluster or
    /// from before a restore, and the client would otherwise wait without an error.
    pub(crate) async fn latest_index_if_ahead(&self, reported: Option<Position>) -> Option<u64> {
        let is_later = |newest: &u64| reported.is_some_and(|it| it.index > *newest);
        self.local_state().await.ok().map(|it| it.index()).filter(is_later)?;
        // This server may just be lagging.
        self.state().await.ok().map(|it| it.index()).filter(is_later)
    }

    /// Returns the URL of a server's API.
    pub(crate) fn url_of(&self, member: &str) -> String {
        format!("{}://{member}", if self.config.is_secure { "https" } else { "http" })
    }

    /// Publishes an event that is not in the log, and returns its frame.
    pub(crate) fn notify(&self, body: EventBody) -> Option<Frame> {
        let frame = Frame::new(self.control.now(), body)?;
        // There may be no subscribers.
        let _ = self.notices.send(frame.clone());
        Some(frame)
    }

    /// Submits a command on behalf of the caller. Drop any state snapshot first: holding one forces copy-on-write, and
    /// the last holder pays for freeing it.
    pub(crate) async fn submit(&self, request: &Request, mut command: Command) -> Result<Applied, SubmitError> {
        route_auth::check_command(&self.control, self.config.login.is_some(), &command).await?;
        preview_jobs::check_command(&self.control, &command).await?;
        self.images.look_up_in(&self.control, &mut command, &request.unpinned).await;
        self.control.submit(request.principal(), command).await
    }

    /// Returns the event sources for a subscription.
    pub(crate) fn source(&self) -> Source {
        Source {
            control: self.control.clone(),
            rendered: self.rendered.clone(),
            notices: self.notices.clone(),
            shutdown: self.shutdown.clone(),
        }
    }
}
