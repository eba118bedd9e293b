//! Deployments.

use super::{Asker, Evidence, Provenance, Violation};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Answer of `GET /v3/deployments`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeploymentList {
    /// Those under way and those that are remembered, oldest first.
    pub deployments: Vec<Deployment>,
}

/// A deployment, also one that has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Deployment {
    /// Its name.
    pub id: String,
    /// The version that the apps move to; also when it was accepted.
    pub version: String,
    /// `running`, `succeeded`, `failed`, `superseded`, `rolled-back` or `cancelled`.
    pub status: String,
    /// What a CI job may end with, once it has ended: 0 where it succeeded, 3 where it failed, 5 where it was rolled
    /// back, 9 where it was cancelled or superseded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<u8>,
    /// By whom it is paused, and since when; absent: it is not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<Pause>,
    /// The deployment that superseded it or rolled it back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// When it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<String>,
    /// It has failed when it makes no progress for so long; absent: it waits for ever.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_seconds: Option<u64>,
    /// Whether it is rolled back when it has failed.
    pub rollback: bool,
    /// Whether it restores earlier definitions; omitted if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_rollback: bool,
    /// Who asked for it, and what it was made of.
    #[serde(flatten)]
    pub provenance: Provenance,
    /// What it changes.
    pub changes: Vec<Change>,
    /// What it waits for, in sentences; once it has failed, what it waited for then; empty if it ended otherwise.
    pub waiting: Vec<String>,
    /// What instances of its apps left behind that failed: the last of each app; absent if there is nothing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<Evidence>,
}

/// That a deployment does nothing until it is told to go on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Pause {
    /// Who wished it.
    pub by: Asker,
    /// Since when.
    pub since: String,
}

/// Answer of `POST /v3/deploy`: the deployment, and what is to be said of the request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Deployed {
    /// The deployment, as it is now.
    #[serde(flatten)]
    pub deployment: Deployment,
    /// The apps that are as wanted already, and run so.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unchanged: Vec<String>,
    /// What was accepted, and perhaps not meant.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Violation>,
}

/// What a deployment does to one app.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Change {
    /// Which app.
    pub app: String,
    /// `create`, `remove`, `replace` or `scale`.
    pub action: String,
    /// Its version before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// Its version after.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Whether this part is done.
    pub settled: bool,
    /// What runs of the app now; absent once the deployment has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instances: Option<InstanceCounts>,
}

/// What runs of an app, old and new.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct InstanceCounts {
    /// How many shall run.
    pub wanted: u32,
    /// Those of the wanted version that are on their way.
    pub new_staged: u32,
    /// Those of the wanted version that run.
    pub new_running: u32,
    /// Those of the wanted version that serve: they run, and are healthy where the app has health checks.
    pub new_serving: u32,
    /// Those of older versions that have not ended.
    pub old: u32,
    /// Those of older versions that serve.
    pub old_serving: u32,
}
