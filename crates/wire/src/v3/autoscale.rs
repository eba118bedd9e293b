//! The autoscaler's settings and decisions.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How an app is autoscaled.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Autoscaling {
    /// The fewest instances.
    pub min: u32,
    /// The most instances.
    pub max: u32,
    /// The current count.
    pub instances: u32,
    /// The time between decisions.
    pub interval_seconds: u64,
    /// How long the load must stay low before instances are removed.
    pub scale_down_after_seconds: u64,
    /// The latest decision. Absent until the current leader has made one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest: Option<AutoscaleDecision>,
    /// The last 20 decisions that changed the count, newest first.
    pub history: Vec<AutoscaleDecision>,
}

/// A decision of the autoscaler, with its inputs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AutoscaleDecision {
    /// When it was made.
    pub at: String,
    /// The count before it.
    pub from: u32,
    /// The count after it.
    pub to: u32,
    /// `scale-up`, `scale-down`, `steady`, `at-min`, `at-max`, `awaiting-instances`, `stabilizing`, `missing-samples`,
    /// `deploying`, `paused` or `stopped`.
    pub reason: String,
    /// A readable description.
    pub message: String,
    /// The load, by each metric that has a target.
    pub readings: Vec<AutoscaleReading>,
}

/// An app's load by one metric.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AutoscaleReading {
    /// `cpu`, `rps` or `concurrency`.
    pub metric: String,
    /// The sum over all instances or gateways. CPU is in percent of one instance's `cpus`.
    pub total: f64,
    /// The load that one instance should carry.
    pub target: u32,
    /// The number of instances that carry the load at the target.
    pub needed: u32,
    /// Whether the whole load was measured. Otherwise `total` is a lower bound.
    pub complete: bool,
    /// A readable description.
    pub message: String,
}
