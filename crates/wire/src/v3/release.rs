//! Releases and their lead times.

use super::Provenance;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Response of `GET /v3/releases`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReleaseList {
    /// The releases, newest first, without their contents.
    pub releases: Vec<Release>,
}

/// The named output of a build.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Release {
    /// The project group from the app file.
    pub project: String,
    /// Its name, such as `1.4.0`.
    pub name: String,
    /// The creation time.
    pub at: String,
    /// The commit time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub committed_at: Option<String>,
    /// The commit and the build.
    #[serde(flatten)]
    pub provenance: Provenance,
    /// The contents. Absent in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<ReleaseContent>,
}

/// The contents of a release.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReleaseContent {
    /// Release notes in Markdown.
    #[serde(default)]
    pub notes: String,
    /// The app file at the time of the release.
    pub file: String,
    /// The image of each app, by its name in the file, with the digest if known.
    pub images: BTreeMap<String, String>,
    /// The content of each source that the app file names in `files`, by the path inside it. The empty path is the
    /// source itself.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, BTreeMap<String, crate::v2::MountedFile>>,
}

/// Body of `PUT /v3/releases/{id}`. The last path segment is the release name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReleaseRequest {
    /// The contents.
    pub content: ReleaseContent,
    /// The commit time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub committed_at: Option<String>,
    /// The commit, as in `POST /v3/deploy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub git: Option<super::Commit>,
    /// The build, as in `POST /v3/deploy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ci: Option<super::Build>,
}

/// Response of `GET /v3/flow`: deployment frequency and release lead times.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Flow")]
pub struct ReleaseStats {
    /// The reporting period in days. The retained history may be shorter.
    pub days: u32,
    /// The environment filter. Absent means all environments.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Number of finished deployments.
    pub deployments: u32,
    /// Finished deployments per day.
    pub deployments_per_day: crate::v2::Number,
    /// Number of failed or rolled-back deployments.
    pub failed: u32,
    /// Median time from a failed deployment to the app's next successful one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_seconds: Option<u64>,
    /// Median lead time, from the commit (or the release's creation) until the rollout is complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub median_seconds: Option<u64>,
    /// The 90th percentile of the lead time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub p90_seconds: Option<u64>,
    /// The deployed releases, newest first.
    pub releases: Vec<ReleaseTimeline>,
}

/// The timeline of a release's rollout to an environment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "ReleaseFlow")]
pub struct ReleaseTimeline {
    /// The project and release name, such as `/pay/1.4.0`.
    pub release: String,
    /// The environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The deployment that rolled it out.
    pub deployment: String,
    /// When the rollout finished.
    pub at: String,
    /// The total lead time.
    pub seconds: u64,
    /// The stages, in order.
    pub stages: Vec<Stage>,
    /// The stage that took longest.
    pub slowest: String,
}

/// One stage of the lead time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Stage {
    /// `build` (commit to release), `tests` (until the deploy request), `lock` (waiting for locks), `place` (finding
    /// nodes), `start` (pulling images and starting containers), `health` (waiting for health and readiness checks) or
    /// `rest` (rolling through instances and dependencies).
    pub name: String,
    /// How long it took.
    pub seconds: u64,
}
