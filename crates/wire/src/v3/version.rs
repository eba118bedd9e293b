//! Versions of apps, and the way back to one.

use super::{Lock, Provenance};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Answer of `GET /v3/apps/{id}/versions`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct VersionList {
    /// The versions that are kept, newest first.
    pub versions: Vec<VersionInfo>,
}

/// A version of an app or pod, and how it came.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VersionInfo {
    /// Its name: when it was accepted.
    pub version: String,
    /// Whether it is the one that is wanted now.
    pub wanted: bool,
    /// The image; those of a pod's containers, with commas between them.
    pub image: String,
    /// What that stood for when the version was accepted, where a registry said it; of a pod, with commas between them.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub digest: String,
    /// How many instances it asks for.
    pub instances: u32,
    /// The deployment that brought it; absent where that is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment: Option<String>,
    /// How that ended for this app: `running`, `succeeded`, `failed`, `superseded`, `rolled-back` or `cancelled`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<String>,
    /// Who asked for it, and what it was made of.
    #[serde(flatten)]
    pub provenance: Provenance,
}

/// Body of `POST /v3/apps/{id}/rollback`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RollbackRequest {
    /// The version to go back to; absent: the last one before that had another definition and went well.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Whether the app is pinned there; it is unless this is false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pin: Option<bool>,
    /// Why, for whoever meets the pin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// For how long it is pinned, such as `90m`; absent: until it is unpinned.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// Where to read more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
}

/// Answer of `POST /v3/apps/{id}/rollback`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Rollback {
    /// The version whose definition the app has again.
    pub to: String,
    /// The new version that has it.
    pub version: String,
    /// The deployment that carries it out.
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
    /// The app's id.
    pub id: String,
    /// The version whose definition the app has again.
    pub to: String,
}
