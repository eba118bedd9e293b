//! App versions and rollbacks.

use super::{Lock, PlannedApp, Problem, Provenance};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/apps/{id}/versions`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct VersionList {
    /// The stored versions, newest first.
    pub versions: Vec<VersionInfo>,
}

/// A version of an app or pod, with its origin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VersionInfo {
    /// The version: the time at which it was accepted.
    pub version: String,
    /// Whether it is the desired version.
    pub wanted: bool,
    /// The image, or a pod's images separated by commas.
    pub image: String,
    /// The digest resolved when the version was accepted, if any. A pod's digests are separated by commas.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub digest: String,
    /// Desired number of instances.
    pub instances: u32,
    /// The deployment that introduced it, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment: Option<String>,
    /// That deployment's outcome for this app: `running`, `succeeded`, `failed`, `superseded`, `rolled-back` or
    /// `cancelled`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<String>,
    /// The requester, commit and build.
    #[serde(flatten)]
    pub provenance: Provenance,
}

/// Body of `POST /v3/apps/{id}/rollback`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RollbackRequest {
    /// The version to restore. Default: the last working version with a different definition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Whether to pin the app at that version. Default: true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pin: Option<bool>,
    /// The reason, shown to users who are blocked by the pin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Duration of the pin, such as `90m`. Default: no expiry.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// A related URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
}

/// Response of `POST /v3/apps/{id}/rollback`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Rollback {
    /// The version whose definition was restored.
    pub to: String,
    /// The new version with that definition.
    pub version: String,
    /// The deployment that performs the rollback.
    pub deployment_id: String,
    /// The pin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lock: Option<Lock>,
    /// For a group: the apps that are rolled back. `to` is then the newest of their versions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub apps: Vec<RolledBackApp>,
    /// For a group: the apps that stay as they are because they have no earlier version to return to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<String>,
}

/// An app that the rollback of its group restores.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RolledBackApp {
    /// The app's path.
    pub id: String,
    /// The version whose definition was restored.
    pub to: String,
}

/// Body of `POST /v3/rollback` and of its dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BatchRollbackRequest {
    /// The apps or groups to roll back.
    pub apps: Vec<RollbackTarget>,
    /// Whether to pin the apps at the restored versions. Default: true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pin: Option<bool>,
    /// The reason, shown to users who are blocked by a pin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Duration of the pins, such as `90m`. Default: no expiry.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// A related URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
}

/// An app or group to roll back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RollbackTarget {
    /// Its path.
    pub id: String,
    /// The version to restore. Default: an app's last working version with a different definition, or a group's state
    /// before its last change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
}

/// Response of `POST /v3/rollback/plan`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RollbackPlan {
    /// The versions that would be restored. Send them as `apps` to restore exactly these.
    pub apps: Vec<RolledBackApp>,
    /// The apps that would stay as they are because they have no earlier version to return to.
    pub kept: Vec<String>,
    /// The changes in deployment order, including those of release jobs.
    pub changes: Vec<PlannedApp>,
    /// Messages that explain what would block the deployment indefinitely.
    pub waiting: Vec<String>,
    /// The error that the rollback would return now, such as a lock conflict. The rest of the plan ignores it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<Problem>,
}
