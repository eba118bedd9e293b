//! Orphans (containers without an assignment) and their adoption.

use super::Problem;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/orphans`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OrphanList {
    /// The orphans, sorted by node.
    pub orphans: Vec<Orphan>,
}

/// A container of this cluster that no longer has an assignment. It is left untouched until a user removes or adopts
/// it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Orphan {
    /// The container's instance ID.
    pub id: String,
    /// The node that it is on.
    pub node: String,
    /// The app's path, from the container's label.
    pub app: String,
    /// The node whose agent created it, from the container's label.
    #[serde(rename = "madeBy")]
    pub created_by: String,
    /// Whether it is running.
    pub running: bool,
    /// Why it has no assignment.
    pub reason: String,
    /// When it was found.
    pub since: String,
    /// Whether its removal was requested.
    pub removing: bool,
}

/// Response of `GET` and `POST /v3/orphans/adoption`: the predicted or actual result.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Adoption {
    /// The orphans' apps, sorted by ID.
    pub apps: Vec<AdoptedApp>,
    /// Orphans that cannot be adopted, regardless of their app.
    pub left: Vec<SkippedOrphan>,
}

/// An app whose orphans are adopted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AdoptedApp {
    /// Its path.
    pub id: String,
    /// The orphans' instance IDs.
    pub orphans: Vec<String>,
    /// The image of the newest orphan.
    pub image: String,
    /// Whether the app no longer exists and is re-created by the adoption.
    pub returns: bool,
    /// The app's instance count after the adoption.
    pub instances: u32,
    /// Number of additional instances started.
    pub started: u32,
    /// Number of instances stopped because they had replaced the orphans or are outdated.
    pub stopped: u32,
    /// The error, if the adoption is rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<Problem>,
}

/// An orphan that cannot be adopted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "LeftOrphan")]
pub struct SkippedOrphan {
    /// The container's instance ID.
    pub id: String,
    /// The node that it is on.
    pub node: String,
    /// The app's path, from the container's label.
    pub app: String,
    /// The reason.
    pub why: String,
}
