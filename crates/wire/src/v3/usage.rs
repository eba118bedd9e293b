//! Resource usage of instances.

use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/stats`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Usage {
    /// Seconds between data points.
    pub step: u64,
    /// Total usage of all matching instances.
    pub total: Vec<UsagePoint>,
    /// Running instances, then the most recently terminated. At most 50 for a time range.
    pub instances: Vec<InstanceUsage>,
    /// Number of omitted instances. They are included in `total`.
    #[serde(rename = "leftOut", default)]
    pub omitted: u32,
    /// Notices about missing data.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notices: Vec<UsageNotice>,
}

/// The usage of one instance.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct InstanceUsage {
    /// The task ID.
    pub instance: String,
    /// Its app or pod.
    pub app: String,
    /// Its node.
    pub node: String,
    /// Its index among the app's instances on the node, as in Prometheus metrics. Its replacement on that node reuses
    /// the index.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slot: Option<u32>,
    /// Requested CPU cores.
    #[serde(rename = "cpusAsked")]
    pub requested_cpus: Number,
    /// The memory limit. Absent if unlimited or unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_limit_bytes: Option<u64>,
    /// When its termination was detected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<String>,
    /// Whether it exited unexpectedly.
    pub failed: bool,
    /// Metrics that cannot be measured, and why.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
    /// Data points in chronological order. Intervals without data are omitted.
    pub values: Vec<UsagePoint>,
    /// The disk space that its persistent volumes use now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume_bytes: Option<u64>,
}

/// Usage during one interval. Unknown values are absent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Used")]
pub struct UsagePoint {
    /// The start of the interval.
    pub time: String,
    /// In totals: the number of instances sampled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instances: Option<u32>,
    /// In totals: the number of instances that exited unexpectedly.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failures: Option<u32>,
    /// In totals: the requested CPU cores.
    #[serde(rename = "cpusAsked", default, skip_serializing_if = "Option::is_none")]
    pub requested_cpus: Option<Number>,
    /// In totals: the sum of the memory limits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_limit_bytes: Option<u64>,
    /// CPU cores used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpus: Option<Number>,
    /// Fraction of time, up to 1, that a runnable process waited for a CPU. In totals: the maximum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting: Option<Number>,
    /// Peak memory use, excluding reclaimable memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_bytes: Option<u64>,
    /// Processes killed for running out of memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oom_kills: Option<u64>,
    /// Traffic received on the instance's own network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub received_bytes_per_second: Option<u64>,
    /// Traffic sent on the instance's own network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent_bytes_per_second: Option<u64>,
    /// Disk read rate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_bytes_per_second: Option<u64>,
    /// Disk write rate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub written_bytes_per_second: Option<u64>,
}

/// A notice about missing data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UsageNotice {
    /// A readable description.
    pub message: String,
    /// The node whose response was missing or incomplete.
    pub node: String,
}
