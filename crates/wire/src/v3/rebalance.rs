//! Rebalance plans and requests.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/rebalance`: the instances that should move to other nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Rebalance {
    /// Number of moves in progress. No new moves are suggested until they finish.
    pub moving: u32,
    /// Suggested moves, largest benefit first.
    pub moves: Vec<Relocation>,
    /// Apps whose instances should move but cannot.
    pub stays: Vec<BlockedMove>,
}

/// A suggested move of one instance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Relocation {
    /// The task ID.
    pub instance: String,
    /// Its app or pod.
    pub app: String,
    /// The current node.
    pub from: String,
    /// The node on which its replacement would start.
    pub to: String,
    /// The benefit of the move.
    pub why: String,
}

/// An app whose instances cannot move.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Bound")]
pub struct BlockedMove {
    /// The path of the app or pod.
    pub app: String,
    /// The reason.
    pub why: String,
}

/// Body of `POST /v3/rebalance`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = RebalanceRequest::example())]
pub struct RebalanceRequest {
    /// The instances to move, from `GET /v3/rebalance`. Instances that cannot move are skipped. Earlier moves that are
    /// not listed are cancelled.
    pub instances: Vec<String>,
}

impl RebalanceRequest {
    fn example() -> Self {
        Self { instances: vec!["pay_api.instance-0f3c2a9e-1d4b-11ef-8a7e-6b1f0c9d2e3a._app.1".to_owned()] }
    }
}
