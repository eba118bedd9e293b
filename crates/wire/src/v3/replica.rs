//! Replicated services.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/replicas`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReplicatedServiceList {
    /// The services, ordered by ID.
    pub services: Vec<ReplicatedService>,
}

/// A service with a primary and standbys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReplicatedService {
    /// The service.
    pub app: String,
    /// `serving`, `switching`, `promoting`, or `unconfirmed` after a cluster restore.
    pub phase: String,
    /// The primary, and then the standbys.
    pub replicas: Vec<Replica>,
    /// Why the primary last changed: `failover`, `switchover` or `forced`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promoted_by: Option<String>,
    /// When the primary last changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promoted_at: Option<String>,
    /// The ID of the switchover or failover that is in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<String>,
}

/// One replica of a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Replica {
    /// The id of its volume.
    pub volume: String,
    /// Its node.
    pub node: String,
    /// `primary`; `synchronous` for a standby that has every acknowledged commit; `asynchronous`; or `unknown`.
    pub role: String,
    /// Its instance, if that runs on a node that is not lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// The end of the WAL on its disk when it last reported, in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<u64>,
    /// The bytes of WAL that a streaming standby has not replayed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_bytes: Option<u64>,
    /// What it is busy with, or what is wrong with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub activity: Option<String>,
}

/// Body of `POST /v3/switchovers/{id}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SwitchoverRequest {
    /// The node of the new primary. The default is the synchronous standby with the least lag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// While the primary is down, promote a replica even if it may lack acknowledged commits.
    #[serde(default)]
    pub force: bool,
}
