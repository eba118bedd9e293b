//! The interface between the HTTP API and the control plane.
//!
//! `api` and `background` call [`ControlPlane`] to submit commands, read the state, subscribe to events and query
//! agents. `scheduler` implements it, so they do not depend on `scheduler`. [`snapshot`] defines the file format of
//! cluster backups.

pub mod snapshot;

use async_trait::async_trait;
use cluster::Hash128;
use cluster::autoscale::TrafficSample;
use cluster::idleness::UsageReports;
use cluster::replication::{Outcome, Probe};
use cluster::{
    AppSpec, Applied, Ciphertext, ClusterTime, Command, Event, NodeId, PathId, Plaintext, Principal, Rejected, State,
    Timestamp,
};
use futures::stream::BoxStream;
use hyper_util::client::legacy::connect::{Connected, Connection};
use model::gateway::{CanaryTraffic, LATENCY_BOUNDS_MS, Traffic};
use model::protocol::{
    BlobRequest, BlobResponse, CopyProgress, DataQuery, DataResponse, ExecQuery, FromExec, ImageResponse, LogQuery,
    LogResponse, OrphanResponse, StatsQuery, StatsResponse, ToExec, TunnelQuery, UsageHistoryResponse, VolumeUsage,
};
use model::{AppId, InstanceId};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

/// The control plane as the HTTP API sees it. Clones share state.
#[async_trait]
pub trait ControlPlane: Send + Sync + 'static {
    /// Proposes a command and returns its result once it is committed and applied.
    async fn submit(&self, principal: Principal, command: Command) -> Result<Applied, SubmitError>;

    /// Returns a snapshot of the cluster.
    async fn view(&self, freshness: Freshness) -> Result<Arc<State>, SubmitError>;

    /// Streams events in log order, starting after index `after`, or from now on.
    ///
    /// The stream ends when this server loses leadership, and after [`EventItem::Lagged`]. A gap can only be the first
    /// item.
    fn events(&self, after: Option<u64>) -> BoxStream<'static, EventItem>;

    /// Returns the nodes whose agents can be queried.
    fn queryable_nodes(&self) -> Vec<NodeId>;

    /// Streams container logs from a node's agent. Errors are stream items. When following, the agent sends something
    /// at least every few seconds.
    fn logs(&self, node: &NodeId, query: LogQuery) -> BoxStream<'static, LogResponse>;

    /// Streams resource usage from a node's agent. Errors are stream items.
    fn stats(&self, node: &NodeId, query: StatsQuery) -> BoxStream<'static, StatsResponse>;

    /// Streams the usage history of the apps at or under `path` from a node's agent. Errors are stream items.
    fn usage_history(&self, node: &NodeId, path: PathId) -> BoxStream<'static, UsageHistoryResponse>;

    /// Asks a node's agent to resolve an image name in its registry. Errors are stream items.
    fn image(&self, node: &NodeId, name: &str, spec: &AppSpec) -> BoxStream<'static, ImageResponse>;

    /// Asks a node's agent for what it has recorded about its orphaned containers. Errors are stream items.
    fn orphan_records(&self, node: &NodeId) -> BoxStream<'static, OrphanResponse>;

    /// Runs a data snapshot operation on a node's agent. Errors are stream items.
    fn data(&self, node: &NodeId, query: DataQuery) -> BoxStream<'static, DataResponse>;

    /// Runs one pass of a volume move between two agents. Dropping the future ends it.
    async fn copy_volume(
        &self,
        copy: &VolumeCopy,
        on_progress: &(dyn Fn(CopyProgress) + Sync),
    ) -> Result<CopyProgress, CopyError>;

    /// Asks a node's agent for the disk space that its volumes use.
    ///
    /// # Errors
    /// Returns a user-facing reason if the agent does not respond.
    async fn volume_usage(&self, node: &NodeId) -> Result<VolumeUsage, String>;

    /// Connects to a node's store of uploaded images.
    ///
    /// # Errors
    /// Returns a user-facing reason if the agent cannot be reached.
    async fn blob_store(&self, node: &NodeId) -> Result<Box<dyn BlobStore>, String>;

    /// Gives a replica of `service` its role and the service's newest password, and reads its state.
    async fn probe_replica(&self, service: &AppId, probe: &Probe) -> Outcome;

    /// Encrypts a value for the secret at `path`. Only the encrypted form is submitted, stored or shown.
    ///
    /// # Errors
    /// Returns a user-facing reason on failure.
    fn encrypt_secret(&self, path: &PathId, value: &Plaintext) -> Result<Ciphertext, String>;

    /// Returns whether `sealed`, a value of the secret at `path`, is `value`. False if it cannot be decrypted.
    fn is_secret_value(&self, path: &PathId, sealed: &Ciphertext, value: &Plaintext) -> bool;

    /// Returns what `examine` finds in `sealed`, a value of the secret at `path`, so that the value stays here. `None` if
    /// it cannot be decrypted or is not text.
    fn examine_secret(&self, path: &PathId, sealed: &Ciphertext, examine: &SecretExaminer<'_>) -> Option<String>;

    /// Decrypts the URL or signing secret of a notification channel or the heartbeat. It cannot decrypt other secrets.
    fn decrypt_notification_secret(&self, sealed: &Ciphertext) -> Option<Plaintext>;

    /// Decrypts the stores' credentials and the snapshot keys of these settings. It cannot decrypt other secrets.
    fn decrypt_settings(&self, settings: &model::NodeDefaults) -> model::protocol::DeliveredDefaults;

    /// Decrypts the credentials for the edges' DNS records. It cannot decrypt other secrets.
    fn decrypt_dns_secret(&self, sealed: &Ciphertext) -> Option<Plaintext>;

    /// Signs the session of a route's visitor, which edges then accept.
    ///
    /// # Errors
    /// Returns a user-facing reason on failure.
    fn sign_route_session(&self, message: &[u8]) -> Result<Vec<u8>, String>;

    /// Runs a command in a container through a node's agent. The first message reports whether it started.
    ///
    /// # Errors
    /// Returns a user-facing reason if the agent cannot be reached.
    async fn exec(&self, node: &NodeId, query: ExecQuery) -> Result<ExecSession, String>;

    /// Like [`Self::exec`], for a port or the files of a container.
    async fn tunnel(&self, node: &NodeId, query: TunnelQuery) -> Result<ExecSession, String>;

    /// Returns the node-loss circuit breaker's state if it is open. Only the leader has it.
    fn open_breaker(&self) -> Option<OpenBreaker>;

    /// Returns what the gateways have reported. Only the leader has it.
    fn gateway_activity(&self) -> GatewayActivity;

    /// Returns the latest results of the agents' and gateways' probes. Only the leader receives them.
    fn outcomes(&self) -> model::outcomes::Outcomes;

    /// Returns each app's traffic over its period in milliseconds. Only the leader receives the gateways' reports.
    fn traffic_samples(&self, state: &State, apps: Vec<(AppId, u64)>) -> Vec<(AppId, TrafficSample)>;

    /// Returns which apps that can sleep have had traffic since the previous call. Only the leader has the reports.
    fn take_usage(&self) -> UsageReports;

    /// Returns an app's traffic from `from` until `now`. `None` unless this leader records it.
    fn traffic_history(&self, app: &AppId, from: Timestamp, now: Timestamp) -> Option<TrafficHistory>;

    /// Returns what the gateways have reported about each app's canary release since the previous call.
    fn take_canary_traffic(&self) -> BTreeMap<AppId, Vec<CanaryTraffic>>;

    /// Returns the current term if this server is its leader.
    fn leader_term(&self) -> Option<u64>;

    /// Returns leadership as this server sees it.
    fn leadership(&self) -> Leadership;

    /// Opens an authenticated connection to another server's API. `member` is its client-facing `host:port`.
    async fn connect_to_server(&self, member: &str) -> io::Result<Box<dyn Channel>>;
    /// Returns the `host:port` of the other servers' APIs.
    fn other_servers(&self) -> Vec<String>;

    /// Returns this server's own status.
    async fn server_status(&self) -> MemberState;

    /// Transfers leadership to the most up-to-date server and waits for the transfer.
    ///
    /// # Errors
    /// Fails if this server is not the leader, there is no other server, or the transfer times out. Leadership is then
    /// unchanged.
    async fn step_down(&self) -> Result<(), SubmitError>;

    /// Returns this server's wall-clock time, for display.
    fn now(&self) -> Timestamp;

    /// Returns the current cluster time, which has advanced since [`State::moment`]. Use it for remaining delays.
    fn moment(&self) -> ClusterTime;
}

/// A connection to a node's store of uploaded images. The agent deletes nothing while it is open. An error is a
/// user-facing reason, and leaves the connection unusable.
#[async_trait]
pub trait BlobStore: Send {
    /// Sends a request that has no response.
    async fn send(&mut self, request: &BlobRequest) -> Result<(), String>;

    /// Waits for a response, which is never `Working` or `Failed`.
    async fn next_response(&mut self) -> Result<BlobResponse, String>;

    /// Sends a request and waits for its response.
    async fn call(&mut self, request: &BlobRequest) -> Result<BlobResponse, String> {
        self.send(request).await?;
        self.next_response().await
    }
}

/// One pass of a volume move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VolumeCopy {
    pub app: AppId,
    pub from: NodeId,
    pub to: NodeId,
    pub source: InstanceId,
    pub target: InstanceId,
    /// [`model::VolumeMove::generation`].
    pub generation: u64,
    /// No container has the source, so the copy must be exact.
    pub is_final: bool,
}

/// Why a pass did not finish.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CopyError {
    /// An agent could not be reached, or stopped responding.
    Interrupted(String),
    /// An agent reported this error.
    Failed(String),
}

/// Looks for a problem in a secret's value, and describes it without quoting the value.
pub type SecretExaminer<'a> = dyn Fn(&str) -> Option<String> + 'a;

/// The open node-loss circuit breaker: so many nodes are unresponsive that the leader may be the one partitioned, so
/// none is marked lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenBreaker {
    /// The unresponsive nodes.
    pub unresponsive: Vec<NodeId>,
    /// When the breaker opened.
    pub since: Timestamp,
}

/// What the gateways have reported to the leader.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GatewayActivity {
    /// The problems of each connected gateway, by agent ID.
    pub connected: BTreeMap<u64, Vec<String>>,
    /// The ports of TCP routes that cannot be opened, each with the agent IDs of the gateways that report it.
    pub closed_ports: BTreeMap<u16, Vec<u64>>,
    /// Recent traffic by app and route name, summed over all gateways.
    pub traffic: BTreeMap<(AppId, String), Traffic>,
    /// The time that `traffic` covers, in milliseconds.
    pub window_ms: u64,
}

/// An app's past traffic, summed over its routes and service address and over all gateways.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrafficHistory {
    /// When the leader began to record.
    pub since: Timestamp,
    /// The length of a period.
    pub step_ms: u64,
    /// Consecutive periods, oldest first.
    pub periods: Vec<TrafficPeriod>,
}

/// The sum of the [`Traffic`] reports of one period.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrafficPeriod {
    pub start: Timestamp,
    /// How much of the period was recorded. Only the first and the last can be incomplete.
    pub covered_ms: u64,
    pub requests: u64,
    pub errors: u64,
    pub latency: [u64; LATENCY_BOUNDS_MS.len() + 1],
}

/// A byte stream that carries HTTP requests.
pub trait Channel: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Channel for T {}

/// A session with a command running in a container. Dropping it ends the command.
pub struct ExecSession {
    /// Input to the command.
    pub input: mpsc::Sender<ToExec>,
    /// Output from the command, until it exits.
    pub output: BoxStream<'static, FromExec>,
}

impl fmt::Debug for ExecSession {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ExecSession").finish_non_exhaustive()
    }
}

/// One server's status.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberState {
    /// The server ID.
    pub id: u64,
    /// Whether it is a voter. Otherwise it is a learner that is catching up.
    pub is_voter: bool,
    /// The current Raft term.
    pub term: u64,
    /// The last applied index.
    pub applied: u64,
    /// How many milliseconds its wall clock is ahead of the servers' median.
    pub clock_ahead_ms: i64,
    /// The directory of its log.
    pub data_dir: String,
    /// Free and total bytes on that disk, or `None` if they could not be read in time.
    pub disk: Option<(u64, u64)>,
    /// Whether the disk is full, so that changes are rejected.
    pub is_full: bool,
}

/// The consistency of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// Includes every change acknowledged before the read.
    Linearizable,
    /// Returns the local state without contacting other servers. It is stale on a partitioned server.
    Local,
}

/// Why a control plane request failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// The cluster rejected the command. Nothing was changed.
    #[error(transparent)]
    Rejected(#[from] Rejected),
    /// This server is not the leader. Nothing was proposed.
    #[error("this server is not the leader")]
    NotLeader {
        /// The leader's API, `host:port`, if known.
        leader: Option<String>,
    },
    /// The control plane is temporarily unavailable. Nothing was proposed.
    #[error("the control plane is unavailable: {why}")]
    Unavailable {
        /// A user-facing reason.
        why: String,
    },
    /// The change was proposed but its outcome is unknown. Check before retrying.
    #[error(
        "the change was proposed, but its outcome is unknown ({why}): check whether it was applied before you \
             retry"
    )]
    Unknown {
        /// A user-facing reason.
        why: String,
    },
}

/// One item of the event stream.
#[derive(Clone, Debug)]
pub enum EventItem {
    /// The events of one log entry.
    Batch(Arc<EventBatch>),
    /// The requested events, up to and including index `through`, are no longer available.
    Gap {
        /// The last entry whose events are missing.
        through: u64,
    },
    /// The subscriber was too slow and events were dropped. The stream ends here.
    Lagged,
}

/// The events of one log entry.
#[derive(Debug)]
pub struct EventBatch {
    /// The entry's index.
    pub index: u64,
    /// The entry's wall-clock time.
    pub time: Timestamp,
    /// Who submitted the entry.
    pub principal: Principal,
    /// The events in order. Never empty.
    pub events: Vec<Event>,
}

/// The control plane's leadership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leadership {
    /// Whether this server is the leader.
    pub leading: bool,
    /// The leader's API, `host:port`, if known.
    pub leader_http: Option<String>,
    /// This server's advertised API address, `host:port`.
    pub this_http: String,
}

/// A connection from another server.
pub struct PeerConnection {
    /// The server's ID, from its certificate.
    pub member: u64,
    /// The server's address.
    pub address: SocketAddr,
    /// The stream that carries HTTP.
    pub stream: Box<dyn Channel>,
    /// When cancelled, the connection closes after the current request.
    pub close: CancellationToken,
}

/// Returns the hash that the cluster stores instead of a token.
pub fn truncated_sha256(bytes: impl AsRef<[u8]>) -> Hash128 {
    let sum = Sha256::digest(bytes);
    let half = |at: usize| sum[at..at + 8].iter().fold(0, |number, it| number << 8 | u64::from(*it));
    Hash128(half(0), half(8))
}

impl fmt::Debug for PeerConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FromMember").field("member", &self.member).finish_non_exhaustive()
    }
}

// Lets the API forward requests to the leader over a channel.
impl Connection for Box<dyn Channel> {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}
