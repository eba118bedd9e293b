//! The node-loss circuit breaker.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The node-loss circuit breaker. It opens when more than half of at least four nodes are unresponsive, because the
/// leader itself may be partitioned.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Breaker {
    /// Whether the breaker is open. No nodes are marked as lost while it is.
    pub open: bool,
    /// When it opened. Absent while it is closed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// The unresponsive nodes. Empty while it is closed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub silent: Vec<String>,
    /// Total number of nodes that are not lost.
    pub n_nodes: u32,
    /// Instances on the unresponsive nodes, which are not being replaced.
    pub n_instances: u32,
}

/// Response of `POST /v3/breaker/force`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "GivenUp")]
pub struct BreakerForceResponse {
    /// The nodes that were marked as lost.
    pub nodes: Vec<String>,
}
