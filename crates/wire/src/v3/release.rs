//! Releases, and how long it takes until customers have them.

use super::Provenance;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Answer of `GET /v3/releases`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReleaseList {
    /// The releases, the newest first, without their contents.
    pub releases: Vec<Release>,
}

/// What a build made, under a name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Release {
    /// The group that the app file names as its project.
    pub project: String,
    /// Its name, such as `1.4.0`.
    pub name: String,
    /// When it was made.
    pub at: String,
    /// When its commit was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub committed_at: Option<String>,
    /// The commit and the build.
    #[serde(flatten)]
    pub provenance: Provenance,
    /// What is in it; absent in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<ReleaseContent>,
}

/// What is in a release.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReleaseContent {
    /// What has changed since the one before, in Markdown.
    #[serde(default)]
    pub notes: String,
    /// The app file, as it was.
    pub file: String,
    /// The image of each app, by its name in the file: with its digest, where that is known.
    pub images: BTreeMap<String, String>,
}

/// Body of `PUT /v3/releases/{id}`, whose last part is the release's name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReleaseRequest {
    /// What is in it.
    pub content: ReleaseContent,
    /// When its commit was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub committed_at: Option<String>,
    /// The commit, as in `POST /v3/deploy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub git: Option<super::Commit>,
    /// The build, as in `POST /v3/deploy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ci: Option<super::Build>,
}

/// Answer of `GET /v3/flow`: how long changes take until customers have them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Flow {
    /// So many days are looked at; fewer where less is remembered.
    pub days: u32,
    /// Which deployments count: those to this environment; absent: all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// How many deployments ended.
    pub deployments: u32,
    /// How many of them a day.
    pub deployments_per_day: crate::v2::Number,
    /// How many of them failed, or were rolled back.
    pub failed: u32,
    /// From the end of one that failed to the next one of the same app that did not: the median, seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_seconds: Option<u64>,
    /// From the commit, or the making of a release, to its last instance in place: the median, seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub median_seconds: Option<u64>,
    /// The same of the slowest tenth.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub p90_seconds: Option<u64>,
    /// Each release that has arrived, the newest first.
    pub releases: Vec<ReleaseFlow>,
}

/// How a release came to an environment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReleaseFlow {
    /// Its project and its name: `/pay/1.4.0`.
    pub release: String,
    /// The environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The deployment that brought it.
    pub deployment: String,
    /// When it had arrived.
    pub at: String,
    /// How long it took in all.
    pub seconds: u64,
    /// Where that time went, in order.
    pub stages: Vec<Stage>,
    /// The stage that took longest.
    pub slowest: String,
}

/// A part of the way.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Stage {
    /// `build`: from the commit to the release. `tests`: until somebody wanted it here. `lock`: behind what others held. `place`:
    /// until nodes were found. `start`: images and containers. `health`: until instances were healthy and ready. `rest`: one
    /// after the other, and what they depend on.
    pub name: String,
    /// How long it took.
    pub seconds: u64,
}
