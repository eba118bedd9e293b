//! Nodes: capacity, conditions, cordons and drains.

use super::{Breaker, Orphan, Suggestion};
use crate::v2::{Number, Task};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Response of `GET /v3/nodes`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct NodeList {
    /// The nodes, sorted by name.
    pub nodes: Vec<Node>,
    /// The node-loss circuit breaker.
    #[serde(default)]
    pub breaker: Breaker,
}

/// A host that runs instances.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Node {
    /// Its name.
    pub name: String,
    /// The address at which its instances' ports are reachable.
    pub address: String,
    /// `ready`, `cordoned`, `draining`, `degraded`, `silent` (unresponsive while the circuit breaker is open) or
    /// `lost`.
    pub status: String,
    /// Why it is cordoned, drained or degraded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// When it was marked as lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_since: Option<String>,
    /// The cordon, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cordon: Option<Cordon>,
    /// Total resources.
    pub capacity: Resources,
    /// Resources allocated to instances and orphans.
    pub used: Resources,
    /// The host port range.
    pub ports: PortRange,
    /// Number of host ports allocated to instances and orphans.
    pub used_ports: u32,
    /// Attributes that constraints can refer to.
    pub attributes: BTreeMap<String, String>,
    /// Versions of its agent and Docker daemon.
    pub versions: BTreeMap<String, String>,
    /// Number of instances, including terminated ones whose containers are not yet confirmed as removed.
    pub n_instances: u32,
    /// Orphaned containers, if any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub orphans: Vec<Orphan>,
    /// Detected problems. Absent if there are none or the node is lost.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<NodeCondition>,
    /// Its instances; for `GET /v3/nodes/{node}` only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tasks: Option<Vec<Task>>,
}

impl Node {
    /// Returns whether its agent is too old to announce a restart.
    pub fn stops_unannounced(&self) -> bool {
        model::NodeDescription::stops_unannounced(&self.versions)
    }
}

/// A problem on a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NodeCondition {
    /// `docker-away`, `disk-pressure`, `agent-stuck`, `starts-fail`, `consul-away` or `clock-wrong`. The first four
    /// prevent new instances from starting.
    pub name: String,
    /// When it began, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// A readable description.
    pub message: String,
}

/// A cordon, which keeps new instances off a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Cordon {
    /// Whether the node is also being drained.
    pub drain: bool,
    /// The user who cordoned it.
    pub by: String,
    /// The reason. May be empty.
    pub reason: String,
    /// When it was cordoned.
    pub since: String,
    /// The expiry time. Absent means no expiry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
}

/// Body of `PUT /v3/nodes/{node}/cordon`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = CordonRequest::example())]
pub struct CordonRequest {
    /// Also move the node's instances to other nodes. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain: Option<bool>,
    /// The reason for the cordon.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Duration, such as `90m`, up to a week. Default: no expiry.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
}

impl CordonRequest {
    fn example() -> Self {
        let text = |it: &str| Some(it.to_owned());
        Self { drain: Some(true), reason: text("kernel update"), lasts: text("2h") }
    }
}

/// Response of `GET /v3/nodes/{node}/drain`: the planned or remaining moves of a drain.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Drain {
    /// Instances that will move, by app.
    pub moves: Vec<Move>,
    /// Instances that cannot move, by app.
    pub stays: Vec<BlockedDrain>,
    /// The services whose replica on the node stops, after a switchover if it is the primary.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replicas: Vec<String>,
}

/// The destinations of an app's instances.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Move {
    /// The path of the app or pod.
    pub app: String,
    /// Number of new instances per node.
    pub to: BTreeMap<String, u32>,
}

/// Instances of an app that cannot move.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Stay")]
pub struct BlockedDrain {
    /// The path of the app or pod.
    pub app: String,
    /// Number of instances.
    pub instances: u32,
    /// The reason.
    pub why: String,
    /// Whether they stay only because of their volumes, which `POST /v3/moves` can move.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub can_move_volumes: bool,
    /// Definition changes that would let them move, smallest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub suggestions: Vec<Suggestion>,
}

/// An amount of resources, in the units of app definitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Resources {
    /// Cores.
    pub cpus: Number,
    /// MiB of memory.
    pub mem: Number,
    /// MiB of disk.
    pub disk: Number,
}

/// An inclusive port range.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PortRange {
    /// The first port.
    pub first: u16,
    /// The last port.
    pub last: u16,
}
