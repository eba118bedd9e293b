//! What agents and gateways find when they try what users depend on: a write, a connection or a request.
//!
//! The reports travel in heartbeats, as fields that earlier releases ignore, and never enter the Raft log. Each replaces
//! the previous one and lists only failures.

use crate::{AppId, InstanceId, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A report older than this says nothing about the present. Agents repeat theirs every 10 s, and gateways every 2 s.
const STALE_AFTER_MS: u64 = 30_000;

/// The latest reports that the leader has, by agent ID.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcomes {
    pub agents: BTreeMap<u64, Report<AgentOutcomes>>,
    pub gateways: BTreeMap<u64, Report<GatewayOutcomes>>,
}

/// A report, and the time since it arrived.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report<T> {
    pub age_ms: u64,
    pub outcomes: Arc<T>,
}

/// The results of an agent's probes. `None` means that a probe has no result.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AgentOutcomes {
    pub disks: Option<Vec<DiskFailure>>,
    pub databases: Option<Vec<DatabaseFailure>>,
    pub store: Option<StoreOutcome>,
}

/// A file system with persistent volumes that did not accept a synced write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskFailure {
    /// The directory on the node that was tested.
    pub path: String,
    /// Set if the file system is mounted for this reservation alone. Otherwise it holds the node's volumes in general.
    pub reservation: Option<InstanceId>,
    pub fault: DiskFault,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiskFault {
    Full,
    NoInodes,
    ReadOnly,
    Hung,
    /// An I/O error, or a fault that only a later release knows.
    #[serde(other)]
    Other,
}

/// A running instance of a backing service that did not accept a new connection or a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseFailure {
    pub instance: InstanceId,
    /// It accepts connections, but no writes.
    #[serde(default)]
    pub is_read_only: bool,
    /// It may quote the server.
    pub reason: String,
}

/// The latest read of the node's current snapshot store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreOutcome {
    pub url: String,
    pub error: Option<String>,
}

/// The results of a gateway's probes, and of the requests that it carries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GatewayOutcomes {
    pub ports: Vec<PortFailure>,
    pub requests: Vec<RequestFailure>,
}

/// A gateway's port that the reporting gateway cannot use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortFailure {
    pub node: NodeId,
    pub port: u16,
    /// It is an edge's port for HTTP, HTTPS or a TCP route, and not the port for other gateways.
    pub is_public: bool,
    pub reason: String,
}

/// Requests, or TCP connections, that keep failing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestFailure {
    pub app: AppId,
    /// The route's name. Empty for the service address, and with `instance`.
    pub route: String,
    /// Set if these are all requests to one instance on the gateway's node, whichever gateway accepted them.
    pub instance: Option<InstanceId>,
    /// The most common fault among the latest failures.
    pub fault: RequestFault,
    /// The share that has failed since the failures began.
    pub percent: u8,
    /// The time since the latest failure.
    pub quiet_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestFault {
    /// The app responded with a 5xx status.
    ErrorStatus,
    NoInstance,
    /// No connection to an instance, or to its node's gateway, could be opened.
    Unreachable,
    /// The client or the gateway gave up waiting.
    NoResponse,
    /// The route's authentication could not decide.
    Authentication,
    /// The connection broke or the response was invalid. Also a fault that only a later release knows.
    #[serde(other)]
    Broken,
}

impl<T> Report<T> {
    /// Returns the outcomes unless they are stale.
    pub fn current(&self) -> Option<&T> {
        (self.age_ms <= STALE_AFTER_MS).then_some(&*self.outcomes)
    }
}
