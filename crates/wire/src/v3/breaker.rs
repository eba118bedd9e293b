//! The guard against giving up most nodes at once.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Whether silent nodes are given up. While more than half of four or more are silent at once none is: it may be the leader who
/// is cut off from them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Breaker {
    /// Whether it is open, and none is given up.
    pub open: bool,
    /// Since when; absent while it is closed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// The nodes that are silent; none while it is closed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub silent: Vec<String>,
    /// Of how many that are not given up.
    pub n_nodes: u32,
    /// How many instances on them are not replaced.
    pub n_instances: u32,
}

/// Answer of `POST /v3/breaker/force`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct GivenUp {
    /// The nodes that are lost from now on.
    pub nodes: Vec<String>,
}
