//! Applying a directory of apps, secrets and policies, and its drift.

use super::{FieldChange, Plan, Requester};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Response of `POST /v3/apply/plan`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplyPlan {
    /// The plan of the deployment. Its `changes` also counts secrets and policies.
    #[serde(flatten)]
    pub plan: Plan,
    /// The directory's secrets and policies.
    pub objects: Vec<PlannedObject>,
    /// The objects that the directory applied earlier and no longer defines.
    pub dropped: Vec<DroppedObject>,
    /// The paths of existing objects that the directory defines for the first time. It does not prune them later,
    /// unless `adopt` is set.
    pub not_owned: Vec<String>,
    /// Whether applying would have no effect at all.
    pub up_to_date: bool,
}

/// The planned change to a secret or policy.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PlannedObject {
    /// `secret` or `policy`.
    pub kind: String,
    /// Its path.
    pub path: String,
    /// `create`, `update` or `unchanged`.
    pub action: String,
    /// Changes to a policy's rules.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub diff: Vec<FieldChange>,
}

/// An object that a directory no longer defines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DroppedObject {
    /// `app`, `secret` or `policy`.
    pub kind: String,
    /// Its path.
    pub path: String,
    /// The file that defined it, or empty if unknown.
    pub file: String,
    /// Why it is kept. Absent if it is removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept: Option<String>,
}

/// Response of `GET /v3/drift`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Drift {
    /// The number of objects that the directory has applied.
    pub objects: u32,
    /// How they differ from what it applied.
    pub changes: Vec<DriftChange>,
    /// Apps in the directory's groups that no directory defines.
    pub unmanaged: Vec<String>,
    /// The scope of the caller's token, if it is limited. Objects outside it were not compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
}

/// A change that was made after a directory was applied.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct DriftChange {
    /// `app`, `secret` or `policy`.
    pub kind: String,
    /// The object's path.
    pub path: String,
    /// `changed`, `removed`, or `recreated` (removed and created again).
    pub action: String,
    /// The changed field of an app or policy. `before` is the applied value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<FieldChange>,
    /// Who made the change. Empty if the control plane did, as in an automatic rollback.
    pub by: Requester,
    /// When the change was made.
    pub at: String,
    /// The comment given with the change.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub comment: String,
}

/// Response of `GET /v3/directories`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AppliedDirectoryList {
    /// The directories, sorted by name and environment.
    pub directories: Vec<AppliedDirectory>,
}

/// A directory that `ekiden apply` has applied for one environment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AppliedDirectory {
    /// Its name, such as `git.example/shop//deploy`.
    pub name: String,
    /// The environment that it was applied with, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// The apps that it defines, each with its file within the directory, or an empty string if that is unknown.
    pub apps: BTreeMap<String, String>,
    /// The paths of its apps, secrets and policies that have changed since. `GET /v3/drift` has the details.
    pub drifted: Vec<String>,
}
