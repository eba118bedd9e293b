//! Operations: the long-running changes of a cluster.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The response of `GET /v3/operations`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OperationList {
    /// The operations, newest first.
    pub operations: Vec<Operation>,
}

/// A long-running change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Operation {
    /// Its ID. A deploy or rotation has the ID of its deployment.
    pub id: String,
    /// `deploy`, `rotation`, `canary`, `release`, `import`, `restore`, `move`, `snapshot`, `dump`, `verification`,
    /// `switchover`, `failover`, `sleep`, `wake` or `drain`.
    pub kind: String,
    /// `waiting`, `running`, `succeeded`, `failed`, `cancelled` or `preempted`.
    pub status: String,
    /// What it is, such as `volume move of /shop/db`.
    pub title: String,
    /// What it is doing or waiting for, or why it did not succeed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// The app that it changes; the first one if there are several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    /// The node that it drains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The deployment that it is, or is a part of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment: Option<String>,
    /// The snapshot that it takes or verifies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot: Option<String>,
    /// What it needs.
    pub claims: Vec<OperationClaim>,
    /// The changes that it waits for.
    pub waiting_for: Vec<OperationConflict>,
    /// The apps that are not healthy yet on the volume that an import or move has switched to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restarting: Vec<String>,
    /// How far it is, if that can be counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress: Option<OperationProgress>,
    /// The user who asked for it. Absent if the cluster began it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// When it was accepted.
    pub requested_at: String,
    /// When it counts as stuck, unless it advances.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline: Option<String>,
    /// When it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<String>,
    /// Whether it is past its deadline.
    pub stuck: bool,
    /// Whether it can be cancelled now.
    pub cancellable: bool,
}

/// Something that an operation needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OperationClaim {
    /// An app's ID, or `node NAME`.
    pub subject: String,
    /// `instances` or `data`.
    pub resource: String,
    /// Shared claims do not conflict with each other.
    pub shared: bool,
}

/// A change that an operation waits for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OperationConflict {
    /// What both need.
    pub subject: String,
    /// A kind of operation, `start` for an instance that is starting, or `job` for a job's run.
    pub kind: String,
    /// Its ID, if it is an operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<String>,
}

/// How far an operation is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OperationProgress {
    /// The amount that is done.
    pub done: u64,
    /// The whole amount.
    pub total: u64,
    /// `apps`, `steps`, `volumes` or `bytes`.
    pub unit: String,
}
