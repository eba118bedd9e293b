//! What a user must do after a node, a volume or the cluster's state was lost.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/recovery`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecoveryList {
    /// The steps. Empty if nothing needs to be recovered.
    pub steps: Vec<RecoveryStep>,
}

/// Something that is missing, and how to get it back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecoveryStep {
    /// `data-missing`, `data-unreachable`, `primary-missing`, `secret-changed` or `cluster-restoring`.
    pub kind: String,
    /// The app, the secret, or `/` for the cluster.
    pub id: String,
    /// The apps that are affected.
    pub apps: Vec<String>,
    /// What is missing, and why.
    pub message: String,
    /// The last good backup of the data, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<String>,
    /// The volume that an import must name, if the app has several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume: Option<String>,
    /// For data that was lost with all hosts, what `ekiden cluster restore` loads: `backup`, `empty` if the app never had
    /// a backup schedule, `lacking` if its backups are absent or damaged, or `unknown` until the stores have been read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// What to do, as a sentence that contains `command` in backticks.
    pub advice: String,
    /// The command that recovers it. Absent if every choice loses data, or if there is nothing to run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
}
