//! Queries that a server sends to an agent on a dedicated connection, and their responses.
//!
//! The server sends one [`AgentQuery`]. The agent streams responses until it is done or the server disconnects.
//! Backpressure stops at the agent, so a slow reader affects only its own query.

use super::secrets::plaintext;
use super::{Assignment, Observation, Secrets};
use crate::{
    AppId, ClusterId, DataSnapshot, InitialData, InstanceId, NodeId, PathId, Plaintext, Resources, SnapshotName,
    SnapshotOrigin, Stream, Timestamp, Verification, VerificationOutcome,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A query to an agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AgentQuery {
    /// Read container logs.
    Logs(LogQuery),
    /// Read resource usage.
    Stats(StatsQuery),
    /// Run a command in a container. [`ToExec`] and [`FromExec`] messages follow.
    Exec(ExecQuery),
    /// Reach a port or the files of a container. [`ToExec`] and [`FromExec`] messages follow.
    Tunnel(super::TunnelQuery),
    /// Resolve an image name to its current digest in the registry.
    Image(ImageQuery),
    /// List running orphans with their saved assignments.
    Orphans,
    /// Manage data snapshots.
    Data(DataQuery),
    /// Read the usage history of the apps at or under a path. Older agents close the connection.
    UsageHistory(PathId),
    /// Send or receive a volume. [`super::CopyMessage`]s follow in both directions.
    Copy(Box<super::CopyQuery>),
    /// Use the store of uploaded images. [`super::BlobRequest`]s follow.
    Blobs,
    /// Read the disk space that volumes use. One [`super::VolumeUsage`] follows.
    VolumeUsage,
    /// Give a replica its role and read its state. One `Result<String, String>` follows.
    Replica(Box<super::ReplicaQuery>),
    /// Like [`Self::Data`], with a [`DataResponse::Heartbeat`] every few seconds while the agent waits for its store.
    DataWithHeartbeats(DataQuery),
}

/// A request about data snapshots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DataQuery {
    /// List stored and in-progress snapshots.
    List,
    /// Take a snapshot. The agent responds once it has started; [`Self::List`] shows progress.
    Take(Box<TakeSnapshotRequest>),
    /// Remove a stored snapshot.
    Remove(SnapshotName),
    /// Verify a snapshot. The agent responds once it has started; [`Self::List`] shows the result. Older agents close
    /// the connection.
    Verify(Box<VerifyRequest>),
    /// List the recovery windows in the store. On this and the next two, older agents close the connection.
    ListWindows,
    /// List the status of the instances whose WAL the agent archives.
    ListArchivers,
    /// Archive an app's latest commits now.
    FlushWal(PathId),
    /// Check the node's stores, or else a store that is about to become the cluster's.
    CheckStores(Option<Box<super::DeliveredStore>>),
    /// List the stored snapshots of these names, and all that are in progress or have failed. Without names, the agent
    /// does not read its store. An older agent lists everything, so the caller must filter the response.
    ListNamed(Vec<PathId>),
    /// List the recovery windows of these names. An older agent lists them all.
    ListNamedWindows(Vec<PathId>),
    /// Stop taking or verifying the snapshot with this name and time. The agent responds once it has stopped, and keeps
    /// a snapshot that was already complete. Agents before revision 4 close the connection.
    Cancel(SnapshotName),
    /// Remove the manual snapshots that this stored one replaces. Agents before revision 4 close the connection.
    Evict(Box<TakeSnapshotRequest>),
}

impl DataQuery {
    /// Returns the query in the form that the node's agent knows.
    pub fn for_agent(self, node: Option<&crate::NodeDescription>) -> AgentQuery {
        match self {
            query if node.is_some_and(crate::NodeDescription::lists_snapshots_by_name) => {
                AgentQuery::DataWithHeartbeats(query)
            }
            Self::ListNamed(_) => AgentQuery::Data(Self::List),
            Self::ListNamedWindows(_) => AgentQuery::Data(Self::ListWindows),
            query => AgentQuery::Data(query),
        }
    }
}

/// A request to restore a snapshot into a temporary instance without a network, and to check it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifyRequest {
    /// The snapshot, with its time.
    pub snapshot: SnapshotName,
    /// The leader's time.
    pub at: Timestamp,
    /// The node that runs it.
    pub node: NodeId,
    /// The temporary instance. Without one, the agent only reads the snapshot.
    pub assignment: Option<Assignment>,
    /// Why there is no instance, or why it may be unhealthy although its data is good.
    pub limitation: Option<String>,
    /// What the node's apps may use beside the instance. The agent ends the verification if they need more.
    pub room_for_apps: Resources,
    /// The instance's secrets. The server adds them when it sends the request.
    #[serde(with = "plaintext")]
    pub secrets: Vec<(InstanceId, Secrets)>,
}

impl VerifyRequest {
    /// Returns the verification that this request starts.
    pub fn verification(&self) -> Verification {
        let outcome = VerificationOutcome::Running;
        Verification { started: self.at, duration_ms: 0, node: self.node.clone(), outcome }
    }
}

/// A request to take a data snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakeSnapshotRequest {
    /// The snapshot's name.
    pub name: PathId,
    /// The timestamp that identifies the snapshot.
    pub at: Timestamp,
    /// The app that owns the data.
    pub app: AppId,
    /// The instance that uses the data, if any.
    pub instance: Option<InstanceId>,
    /// The reservation that holds its persistent volumes.
    pub reservation: Option<InstanceId>,
    /// Its [`crate::Reservation::data_id`]. Earlier servers send none.
    #[serde(default)]
    pub data_id: Option<InstanceId>,
    /// The volumes' paths in the container.
    pub volumes: Vec<String>,
    /// A command to run in the container that dumps the data to stdout. Without one, the volumes are copied.
    pub dump: Option<String>,
    /// Number of snapshots of this name to retain. Older ones are removed, apart from scheduled ones.
    pub keep: u32,
    /// The cluster that requests it.
    #[serde(default)]
    pub cluster: Option<ClusterId>,
    /// For a scheduled backup, the time at which it became due. The agent takes one backup per due time, and removes
    /// nothing afterwards.
    #[serde(default)]
    pub due: Option<Timestamp>,
    /// Where the volume got its first data.
    #[serde(default)]
    pub initial_data: Option<InitialData>,
    /// Where to put the snapshot in the store.
    #[serde(default)]
    pub layout: StoreLayout,
}

/// How a snapshot's name becomes a directory of the store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoreLayout {
    /// One directory with escaped slashes, `shop%252fdb`. Earlier releases read only this.
    #[default]
    Escaped,
    /// One directory for each part of the name, `shop/db`. Snapshots of volumes may be incremental.
    Nested,
}

impl TakeSnapshotRequest {
    /// Returns the snapshot that this request starts, still without its sizes.
    pub fn snapshot(&self) -> DataSnapshot {
        DataSnapshot {
            name: self.name.clone(),
            taken: self.at,
            app: self.app.clone(),
            volumes: if self.dump.is_some() { Vec::new() } else { self.volumes.clone() },
            bytes: 0,
            kept_bytes: 0,
            origin: SnapshotOrigin {
                scheduled: self.due.is_some(),
                cluster: self.cluster,
                volume: self.data_id.or(self.reservation),
                node_local: false,
                is_moment: false,
                initial_data: self.initial_data,
            },
            format: crate::SnapshotFormat::default(),
            verification: None,
            verification_attempt: None,
        }
    }
}

/// A response to [`AgentQuery::Data`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DataResponse {
    /// A snapshot and its state.
    Snapshot(DataSnapshot, DataState),
    /// A recovery window.
    Window(crate::RecoveryWindow),
    /// The status of an instance's WAL archiving.
    Archiver(crate::ArchiverStatus),
    /// The result of [`DataQuery::CheckStores`].
    Stores(Box<super::StoreReport>),
    /// A list lacks what an earlier store holds, or a description that cannot be read.
    Incomplete { reason: String },
    /// The agent is still working on the query.
    Heartbeat,
    /// The agent is verifying a snapshot, which a response to [`DataQuery::ListNamed`] may not include.
    Verifying,
    /// End of the response.
    End,
    /// The request failed.
    Failed {
        /// The error message.
        reason: String,
    },
}

/// The state of a data snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DataState {
    /// Stored.
    Kept,
    /// In progress.
    Making,
    /// Failed for this reason.
    Failed(String),
    /// Stored but incomplete, so it cannot be used.
    Broken(String),
}

/// A running orphan and its last assignment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdoptableOrphan {
    /// The last assignment.
    pub assignment: Assignment,
    /// Its current state.
    pub seen: Observation,
}

/// A response to [`AgentQuery::Orphans`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OrphanResponse {
    /// One orphan.
    Remembered(Box<AdoptableOrphan>),
    /// End of the response.
    End,
    /// The query failed.
    Failed {
        /// The error message.
        reason: String,
    },
}

/// A request to resolve an image name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageQuery {
    /// The image name.
    pub name: String,
    /// Registry credentials as a Docker `config.json`, used in addition to the node's own.
    #[serde(with = "plaintext::one")]
    pub login: Option<Plaintext>,
}

/// A response to [`AgentQuery::Image`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImageResponse {
    /// The image's digest.
    Digest(String),
    /// End of the response. Without a digest, the registry has no such image or it was built on the node.
    End,
    /// The agent could not resolve the tag. Unlike [`Self::Failed`], this says nothing about other images in the registry.
    Unresolved {
        /// The error message.
        reason: String,
    },
    /// The registry was unreachable.
    Failed {
        /// The error message.
        reason: String,
    },
}

/// A command to run in a container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExecQuery {
    pub instance: InstanceId,
    /// The pod's container. Empty for an app.
    #[serde(default)]
    pub container: String,
    /// The program and its arguments.
    pub command: Vec<String>,
    /// The user to run as: `name`, `id` or `id:group`. Defaults to the container's user.
    #[serde(default)]
    pub user: Option<String>,
    /// Allocates a terminal of this size.
    #[serde(default)]
    pub terminal: Option<TerminalSize>,
}

/// Returns whether `text` is empty or a pod container name, which is safe to use in paths.
pub fn is_container_name(text: &str) -> bool {
    text.bytes().all(|it| it.is_ascii_alphanumeric() || matches!(it, b'-' | b'_'))
}

/// A terminal's size in characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TerminalSize {
    /// Columns.
    pub width: u16,
    /// Rows.
    pub height: u16,
}

impl Default for TerminalSize {
    fn default() -> Self {
        Self { width: 80, height: 24 }
    }
}

/// Input to an exec session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ToExec {
    /// Data for stdin.
    Input(#[serde(with = "serde_bytes")] Vec<u8>),
    /// Closes stdin.
    InputEnds,
    /// Resizes the terminal.
    Resize(TerminalSize),
}

/// Output from an exec session. The command is terminated when the server disconnects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FromExec {
    /// Docker started the command.
    Started,
    /// Output data. With a terminal, everything is [`Stream::Stdout`].
    Output(Stream, #[serde(with = "serde_bytes")] Vec<u8>),
    /// A forwarded port sends no more data, but may still receive some.
    OutputEnds,
    /// A keepalive.
    Alive,
    /// The command exited.
    Ended {
        /// Its exit code.
        code: i64,
    },
    /// The command did not start, or its status is unknown.
    Failed {
        /// The error message.
        reason: String,
    },
}

/// Selects log lines from current and past containers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogQuery {
    /// Include these apps and pods.
    #[serde(default)]
    pub apps: Vec<AppId>,
    /// Also include everything in this group, recursively.
    #[serde(default)]
    pub group: Option<PathId>,
    /// Only these instances. Empty means all.
    #[serde(default)]
    pub instances: Vec<InstanceId>,
    /// Only this container of a pod.
    #[serde(default)]
    pub container: Option<String>,
    /// Inclusive start time, in nanoseconds since the Unix epoch.
    #[serde(default)]
    pub since_ns: Option<u64>,
    /// Exclusive end time, in nanoseconds since the Unix epoch.
    #[serde(default)]
    pub until_ns: Option<u64>,
    /// Return at most this many of the latest existing lines.
    #[serde(default)]
    pub tail: Option<u64>,
    /// Keep streaming new lines until the server disconnects.
    #[serde(default)]
    pub follow: bool,
    /// Only this stream.
    #[serde(default)]
    pub stream: Option<Stream>,
    /// Only lines that match this regular expression.
    #[serde(default)]
    pub pattern: Option<String>,
    /// Invert the match.
    #[serde(default)]
    pub invert: bool,
    /// Resume after these cursors. `since_ns` and `tail` apply only to containers without one.
    #[serde(default)]
    pub after: BTreeMap<LogSource, LogPosition>,
    /// Requests a job's exact output instead of lines, where the agent has captured it. Older agents ignore this.
    #[serde(default)]
    pub exact: bool,
}

/// Identifies a container's log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LogSource {
    pub instance: InstanceId,
    /// The pod's container; empty for an app.
    #[serde(default)]
    pub container: String,
}

/// A position between two lines of a container's log. Only its agent can interpret it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LogPosition {
    /// The time of the file's first line, in nanoseconds since the Unix epoch.
    #[serde(rename = "born_ns")]
    pub first_entry_ns: u64,
    /// The file's inode number.
    pub inode: u64,
    /// The byte offset in the file.
    pub offset: u64,
    /// Number of lines after the offset that were already sent.
    #[serde(rename = "told")]
    pub delivered: u64,
}

/// A response to [`AgentQuery::Logs`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogResponse {
    /// Lines in best-effort time order.
    Lines(LogLines),
    /// End of the response.
    End,
    /// The query failed.
    Failed {
        /// The error message.
        reason: String,
    },
}

/// A batch of log lines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogLines {
    /// The containers that the lines come from.
    pub sources: Vec<AppLogSource>,
    pub lines: Vec<LoggedLine>,
    /// Read positions that are past the last matching line.
    #[serde(default)]
    pub places: BTreeMap<LogSource, LogPosition>,
    /// Gaps where matching lines were dropped.
    #[serde(default)]
    pub skipped: Vec<LogSkipped>,
    /// A best-effort lower bound on the time of later lines, in nanoseconds since the Unix epoch.
    #[serde(default)]
    pub until_ns: u64,
    /// All lines written before the query have been sent.
    #[serde(default)]
    pub caught_up: bool,
}

/// A log source and its app.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppLogSource {
    /// Its app or pod.
    pub app: AppId,
    /// The container.
    pub source: LogSource,
}

/// A log line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedLine {
    /// An index into [`LogLines::sources`].
    pub from: u32,
    /// When Docker read it, in nanoseconds since the Unix epoch.
    pub time_ns: u64,
    /// The stream it was written to.
    pub stream: Stream,
    /// The line without its terminator.
    pub text: String,
    /// The position after the line.
    pub place: LogPosition,
    /// A chunk of exact output, in place of `text`. See [`LogQuery::exact`].
    #[serde(default, with = "serde_bytes", skip_serializing_if = "Option::is_none")]
    pub data: Option<Vec<u8>>,
    /// Whether this is the container's last chunk.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub last: bool,
}

/// A gap in a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogSkipped {
    /// The container.
    pub source: LogSource,
    /// The number of dropped lines, if known.
    pub lines: Option<u64>,
    /// Why they were dropped.
    pub reason: String,
}

/// The sampling interval for resource usage. Samples are aligned to the Unix epoch so that values from different agents
/// can be summed.
pub const SAMPLE_INTERVAL_MS: u64 = 5_000;

/// Number of samples that agents retain: one hour's worth.
pub const SAMPLES_RETAINED: u64 = 720;

/// Selects the instances and time range for resource usage.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatsQuery {
    /// Only these apps and pods. Empty means all.
    #[serde(default)]
    pub apps: Vec<AppId>,
    /// Only these instances. Empty means all.
    #[serde(default)]
    pub instances: Vec<InstanceId>,
    /// The index of the first sample, counted from the Unix epoch.
    pub first: u64,
    /// Number of samples aggregated into each value.
    pub step: u32,
    /// Number of values to return.
    pub count: u32,
}

/// A response to [`AgentQuery::Stats`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StatsResponse {
    /// Usage for a batch of instances.
    #[serde(rename = "Used")]
    Usage(Vec<InstanceUsage>),
    /// End of the response.
    End,
    /// The query failed.
    Failed {
        /// The error message.
        reason: String,
    },
}

/// The resource usage of one instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceUsage {
    pub instance: InstanceId,
    /// Its app or pod.
    pub app: AppId,
    /// Its index among the app's instances on the node, used in Prometheus labels. Reused after the instance is gone.
    pub slot: Option<u32>,
    /// Requested CPU in millicores.
    pub cpu_milli: u64,
    /// The memory limit, or `None` if unlimited or unknown.
    pub memory_limit_bytes: Option<u64>,
    /// When its exit was detected, in milliseconds since the Unix epoch.
    pub ended_ms: Option<u64>,
    /// It exited unexpectedly.
    pub failed: bool,
    /// Which metrics are unavailable, and why.
    #[serde(default)]
    pub missing: Vec<String>,
    /// The requested values, with `None` where there is no sample.
    pub used: Usage<Vec<Option<u64>>>,
}

/// Resource metrics, as cumulative counters, per-second rates or time series.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Usage<T: Default> {
    /// CPU time in microseconds. As a rate, millionths of a core.
    pub cpu_micro: T,
    /// Time spent runnable but waiting for a CPU, in microseconds. As a rate, parts per million.
    pub waiting_micro: T,
    /// Non-reclaimable memory. Aggregated by maximum.
    pub memory_bytes: T,
    /// Processes ended by the OOM killer. Always a count, never a rate.
    pub oom_kills: T,
    /// Bytes received on its own network.
    pub received_bytes: T,
    /// Bytes sent on its own network.
    pub sent_bytes: T,
    /// Bytes read from disk.
    pub read_bytes: T,
    /// Bytes written to disk.
    pub written_bytes: T,
}

impl<T: Default> Usage<T> {
    /// Applies a function to each metric.
    pub fn map<U: Default>(self, mut of: impl FnMut(T) -> U) -> Usage<U> {
        Usage {
            cpu_micro: of(self.cpu_micro),
            waiting_micro: of(self.waiting_micro),
            memory_bytes: of(self.memory_bytes),
            oom_kills: of(self.oom_kills),
            received_bytes: of(self.received_bytes),
            sent_bytes: of(self.sent_bytes),
            read_bytes: of(self.read_bytes),
            written_bytes: of(self.written_bytes),
        }
    }

    /// Pairs each metric with its counterpart in `other`.
    pub fn zip<U: Default>(self, other: Usage<U>) -> Usage<(T, U)> {
        Usage {
            cpu_micro: (self.cpu_micro, other.cpu_micro),
            waiting_micro: (self.waiting_micro, other.waiting_micro),
            memory_bytes: (self.memory_bytes, other.memory_bytes),
            oom_kills: (self.oom_kills, other.oom_kills),
            received_bytes: (self.received_bytes, other.received_bytes),
            sent_bytes: (self.sent_bytes, other.sent_bytes),
            read_bytes: (self.read_bytes, other.read_bytes),
            written_bytes: (self.written_bytes, other.written_bytes),
        }
    }
}
