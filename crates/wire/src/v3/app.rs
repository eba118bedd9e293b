//! Apps and pods as lists and pages show them: how each is, and the little that is asked of all of them at once.

use super::Job;
use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Answer of `GET /v3/apps`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AppSummaryList {
    /// The apps and pods, by id.
    pub apps: Vec<AppSummary>,
}

/// How an app is. `docs/status.md` says which word means what.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppStatus {
    /// `running`, `deploying`, `waiting`, `delayed`, `suspended`, `degraded`, `crash-looping` or `lost`; of a job also `idle` or
    /// `failed`.
    pub status: String,
    /// Why, in a few words: `memory`, `exit code 1`, `2 of 3`; absent where there is nothing to say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Since when. It does not begin anew with each of several failures in a row.
    pub since: String,
    /// When the next launch is tried, where that is put off after failures.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_retry_at: Option<String>,
    /// How many instances failed and had to be replaced since the definition was changed last, or the app restarted.
    pub restarts: u32,
    /// Whether it waits for a node or for better times: `lost`, `crash-looping`, `delayed` and `waiting` do.
    pub waits: bool,
}

/// An app or a pod, in short.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppSummary {
    /// Its path.
    pub id: String,
    /// `app` or `pod`.
    pub kind: String,
    /// How it is.
    #[serde(flatten)]
    pub how: AppStatus,
    /// What there is of it.
    pub instances: AppInstances,
    /// Cores of each instance.
    pub cpus: Number,
    /// MiB of memory of each instance.
    pub mem: Number,
    /// The wanted version.
    pub version: String,
    /// When anything but the number of instances was changed last.
    pub configured_at: String,
    /// The launch versions of those instances, including the last failed one, that have an earlier definition or
    /// predate a restart. Scaling does not outdate a version. Omitted in lists.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outdated_versions: Vec<String>,
    /// The image; of a pod, that of its first container. Absent where none is named.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The images of the running instances, sorted. Absent when they all run `image`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub running_images: Vec<String>,
    /// What `image` stood for when it was accepted, `sha256:…`: all instances have it, whatever the tag leads to by now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
    /// The deployment that changes it now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment: Option<String>,
    /// How an instance failed last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<ShortFailure>,
    /// What it has besides where it is a job: it runs to its end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job: Option<Job>,
    /// Its labels; in lists only those whose name and value are short, and no more than 32.
    pub labels: BTreeMap<String, String>,
}

/// An app's instances, counted; those that are to end count no more.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppInstances {
    /// How many shall run.
    pub wanted: u32,
    /// How many are missing, and are to be launched.
    pub missing: u32,
    /// Those on their way.
    pub staged: u32,
    /// Those that run.
    pub running: u32,
    /// Those of them that serve: healthy, where the app has health checks.
    pub healthy: u32,
    /// Those of them that fail their health checks.
    pub unhealthy: u32,
    /// Those on nodes that are lost: nobody knows how they are.
    pub lost: u32,
    /// Running instances that have an earlier definition than the desired one. Absent if there are none.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub outdated: u32,
    /// Whether the app has health checks.
    pub checked: bool,
}

/// How an instance failed, in short.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ShortFailure {
    /// When the cluster learnt of it.
    pub at: String,
    /// Which instance, as a task's id.
    pub task: String,
    /// Where it ran.
    pub node: String,
    /// The app's version it was launched for.
    pub version: String,
    /// Why, as far as it fits into 200 bytes.
    pub message: String,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(n: &u32) -> bool {
    *n == 0
}
