//! Recommended CPU and memory for apps.

use super::usage::UsageNotice;
use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/recommendations`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RecommendationList {
    /// One entry per app, sorted by ID. Pods and jobs are omitted.
    pub recommendations: Vec<Recommendation>,
    /// The sum of the apps' savings. Absent if no node has a price.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub monthly_saving: Option<Number>,
    /// The nodes whose usage history is missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notices: Vec<UsageNotice>,
}

/// The recommendation for one app.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Recommendation {
    /// The app.
    pub app: String,
    /// The outcome.
    pub status: RecommendationStatus,
    /// The desired number of instances.
    pub instances: u32,
    /// What each instance reserves now.
    pub current: InstanceSize,
    /// What each instance should reserve. Equal to `current` unless the status is `resize`.
    pub recommended: InstanceSize,
    /// The measured usage.
    pub usage: ObservedUsage,
    /// The reasons and caveats, as readable sentences.
    pub reasons: Vec<String>,
    /// The monthly price of the released capacity, for all instances. Negative if the app grows. Absent if no node has
    /// a price.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub monthly_saving: Option<Number>,
}

/// The outcome of a recommendation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RecommendationStatus {
    /// CPU or memory should change.
    Resize,
    /// The app has the right size.
    Keep,
    /// The history is shorter than a day, or a node that runs the app did not report it.
    InsufficientData,
}

/// The CPU and memory of one instance, in the units of an app definition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct InstanceSize {
    /// CPU cores.
    pub cpus: Number,
    /// Memory in MiB.
    pub mem: Number,
}

/// The usage of an app's instances over the last 14 days.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ObservedUsage {
    /// The number of clock hours in which the app was sampled.
    pub hours: u32,
    /// The 95th percentile of one instance's CPU usage, in cores. Absent without samples.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpus_p95: Option<Number>,
    /// The peak working set of one instance. Absent without samples.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_peak_bytes: Option<u64>,
    /// The number of processes that were killed for running out of memory.
    pub oom_kills: u64,
}
