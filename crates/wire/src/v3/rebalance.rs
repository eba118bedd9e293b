//! Instances that would be better off on other nodes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Answer of `GET /v3/rebalance`: which instances would be better off on other nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Rebalance {
    /// So many were told to move before, and are still to go; nothing else is proposed until then.
    pub moving: u32,
    /// Which had best move, those that gain most first.
    pub moves: Vec<Relocation>,
    /// Apps of which instances would be better off elsewhere, and cannot go.
    pub stays: Vec<Bound>,
}

/// An instance that would be better off on another node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Relocation {
    /// Which one, as a task's id.
    pub instance: String,
    /// Its app or pod.
    pub app: String,
    /// The node on which it is.
    pub from: String,
    /// The node on which its successor would start.
    pub to: String,
    /// What is better then, in a sentence.
    pub why: String,
}

/// An app whose instances stay where they are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Bound {
    /// Which app or pod.
    pub app: String,
    /// Why, in a sentence.
    pub why: String,
}

/// Body of `POST /v3/rebalance`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = RebalanceRequest::example())]
pub struct RebalanceRequest {
    /// The instances that are to move, as `GET /v3/rebalance` names them. Those that cannot are passed over, and who was told
    /// before and is not among them stays.
    pub instances: Vec<String>,
}

impl RebalanceRequest {
    fn example() -> Self {
        Self { instances: vec!["pay_api.instance-0f3c2a9e-1d4b-11ef-8a7e-6b1f0c9d2e3a._app.1".to_owned()] }
    }
}
