//! What instances have used.

use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Answer of `GET /v3/stats`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Usage {
    /// From one value to the next, seconds.
    pub step: u64,
    /// What all instances that were asked for used together.
    pub total: Vec<Used>,
    /// Those that run, then those that ended last: at most 50 where values of some time are told.
    pub instances: Vec<InstanceUsage>,
    /// How many more there are; they are in `total`.
    #[serde(default)]
    pub left_out: u32,
    /// What is missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notices: Vec<UsageNotice>,
}

/// What one instance used.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct InstanceUsage {
    /// Its name, as a task's id.
    pub instance: String,
    /// Its app or pod.
    pub app: String,
    /// Its node.
    pub node: String,
    /// Its number among those of its app on the node, as Prometheus knows it; whoever takes its place there gets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slot: Option<u32>,
    /// Cores that it asks for.
    pub cpus_asked: Number,
    /// Memory that it may have; absent where that is as much as there is, or is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_limit_bytes: Option<u64>,
    /// When it was found to have ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<String>,
    /// It ended without being told to.
    pub failed: bool,
    /// What of it cannot be measured, and why.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
    /// What was measured, in the order of time; nothing stands for a time at which nothing was.
    pub values: Vec<Used>,
}

/// What was used from a moment on until the next one. What is not known is absent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Used {
    /// The moment.
    pub time: String,
    /// Of all together: how many instances were measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instances: Option<u32>,
    /// Of all together: how many ended without being told to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failures: Option<u32>,
    /// Of all together: cores that they ask for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpus_asked: Option<Number>,
    /// Of all together: memory that they may have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_limit_bytes: Option<u64>,
    /// Cores that were used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpus: Option<Number>,
    /// Part of the time, up to 1, in which something was ready to run and had no core; of all together, the largest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting: Option<Number>,
    /// The most memory that could not be taken back without harm.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_bytes: Option<u64>,
    /// Processes that the kernel ended for want of memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oom_kills: Option<u64>,
    /// What came over the instance's own network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub received_bytes_per_second: Option<u64>,
    /// What went over it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent_bytes_per_second: Option<u64>,
    /// What was read from disks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_bytes_per_second: Option<u64>,
    /// What was written to disks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub written_bytes_per_second: Option<u64>,
}

/// What is said about measurements that are missing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UsageNotice {
    /// For people.
    pub message: String,
    /// The node that did not answer, or not to the end.
    pub node: String,
}
