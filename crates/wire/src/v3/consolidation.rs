//! Plans for running the cluster on fewer nodes.

use super::node::Move;
use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/consolidation`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Consolidation {
    /// The nodes that can be freed, in the order in which to drain them. Cordon all of them before the first drain.
    pub freed: Vec<FreedNode>,
    /// The other nodes, sorted by name.
    pub kept: Vec<KeptNode>,
    /// The total monthly price of the freed nodes that have a price. Absent if none has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub monthly_saving: Option<Number>,
    /// Why no node can be freed at present, such as a deployment in progress. Both lists are then empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub postponed: Option<String>,
}

impl Consolidation {
    /// The cordon reason that marks a node as part of a consolidation. Later plans consider such nodes first.
    pub const CORDON_REASON: &str = model::CONSOLIDATION_REASON;
}

/// A node that the cluster does not need.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FreedNode {
    /// The node name.
    pub node: String,
    /// Whether an earlier consolidation has already cordoned it.
    pub cordoned: bool,
    /// Where its instances would move.
    pub moves: Vec<Move>,
    /// Its monthly price, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub monthly_price: Option<Number>,
}

/// A node that stays.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KeptNode {
    /// The node name.
    pub node: String,
    /// Whether an earlier consolidation has cordoned it. The plan assumes that it is uncordoned.
    pub cordoned: bool,
    /// What keeps it.
    pub blocker: ConsolidationBlocker,
    /// A readable description.
    pub reason: String,
}

/// What keeps a node in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ConsolidationBlocker {
    /// The request excludes it.
    Requested,
    /// It is lost, degraded or cordoned for another reason.
    Unavailable,
    /// A server runs on it.
    Server,
    /// Its gateway receives public traffic.
    Edge,
    /// It holds a persistent volume, or an instance writes to a host directory.
    Volume,
    /// A job is running on it.
    Job,
    /// It has orphaned containers.
    Orphans,
    /// An app is locked, or would be unavailable during the move.
    App,
    /// No other node meets an app's constraints.
    Constraint,
    /// The other nodes lack the capacity.
    Capacity,
    /// Without it, the cluster could not absorb the loss of another node.
    Failover,
    /// The search reached its work limit.
    Limit,
}
