//! Summaries and statuses of apps and pods.

use super::Job;
use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Response of `GET /v3/apps`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AppSummaryList {
    /// The apps and pods, sorted by ID.
    pub apps: Vec<AppSummary>,
}

/// An app's status. `docs/reference/events-and-statuses.md` explains the values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppStatus {
    /// `running`, `deploying`, `waiting`, `delayed`, `suspended`, `sleeping`, `waking`, `degraded`, `crash-looping` or
    /// `lost`. Jobs can also be `idle` or `failed`.
    pub status: String,
    /// A short reason, if any, such as `memory`, `exit code 1` or `2 of 3`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// When the status began. Consecutive failures do not reset it.
    pub since: String,
    /// The time of the next launch attempt, during backoff.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_retry_at: Option<String>,
    /// Instances that failed and were replaced since the last definition change or restart.
    pub restarts: u32,
    /// Whether the app is waiting for a node or a retry: true for `lost`, `crash-looping`, `delayed` and `waiting`.
    pub waits: bool,
}

/// A summary of an app or pod.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppSummary {
    /// Its path.
    pub id: String,
    /// `app` or `pod`.
    pub kind: String,
    /// The status.
    #[serde(flatten)]
    pub how: AppStatus,
    /// Instance counts.
    pub instances: AppInstances,
    /// CPU cores per instance.
    pub cpus: Number,
    /// MiB of memory per instance.
    pub mem: Number,
    /// The desired version.
    pub version: String,
    /// When anything other than the instance count last changed.
    pub configured_at: String,
    /// The launch versions of those instances, including the last failed one, that have an earlier definition or
    /// predate a restart. Scaling does not outdate a version. Omitted in lists.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outdated_versions: Vec<String>,
    /// The image, if any. For a pod, that of its first container.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The images of the running instances, sorted. Absent when they all run `image`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub running_images: Vec<String>,
    /// The digest (`sha256:…`) that `image` resolved to when it was accepted. Instances use it even if the tag moves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
    /// The active deployment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment: Option<String>,
    /// The jobs, such as its release job, that must succeed before the desired version starts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blocked_by: Vec<String>,
    /// The version that runs while the desired one is blocked, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fallback_version: Option<String>,
    /// The app file's environment, such as `production`, of the last deployment that named one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// The last release that gave the app the definition that it has now, such as `/pay/1.4.0`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
    /// The last instance failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<FailureSummary>,
    /// The cause and the fix, if it is failing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diagnosis: Option<super::Diagnosis>,
    /// Why its last import failed, truncated to 200 bytes. Absent after a day, or once its definition has changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub import_error: Option<String>,
    /// Job details, if the app is a job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job: Option<Job>,
    /// The backup schedule and routes that a `/v2` write removed in the last week, unless they are back or a deploy has
    /// since defined the app without them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dropped_settings: Option<DroppedSettings>,
    /// The labels. Lists include at most 32 and omit long ones.
    pub labels: BTreeMap<String, String>,
    /// Its waiting and running operations, apart from its deployment.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub operations: Vec<super::Operation>,
}

/// The backup schedule, job settings and routes that an app lost in a `/v2` write.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DroppedSettings {
    /// When it last lost one.
    pub at: String,
    /// The last version that had them.
    pub last_version_with: String,
    /// Whether it lost its backup schedule.
    pub backup: bool,
    /// Whether it was a job, and is now restarted whenever it exits.
    pub job: bool,
    /// The names of the routes that it lost.
    pub routes: Vec<String>,
    /// The names of the routes that it still has, but that lost their authentication or their allow list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unprotected_routes: Vec<String>,
}

/// An app's instance counts, excluding stopping instances.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppInstances {
    /// Desired instances.
    pub wanted: u32,
    /// Instances that still need to be launched.
    pub missing: u32,
    /// Starting instances.
    pub staged: u32,
    /// Running instances.
    pub running: u32,
    /// Running instances that pass their health checks, or all running instances if there are no checks.
    pub healthy: u32,
    /// Running instances that fail their health checks.
    pub unhealthy: u32,
    /// Instances on lost nodes, whose state is unknown.
    pub lost: u32,
    /// Running instances that have an earlier definition than the desired one. Absent if there are none.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub outdated: u32,
    /// Running instances that fail changed health checks, and keep their earlier ones. Absent if there are none.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub failing_new_checks: u32,
    /// Whether the app has health checks.
    pub checked: bool,
}

/// A summary of an instance failure.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "ShortFailure")]
pub struct FailureSummary {
    /// When the cluster detected it.
    pub at: String,
    /// The task ID.
    pub task: String,
    /// The node that it ran on.
    pub node: String,
    /// The app version that it was launched for.
    pub version: String,
    /// The reason, truncated to 200 bytes.
    pub message: String,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(n: &u32) -> bool {
    *n == 0
}
