//! Readiness checks and their results.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A readiness check, all defaults filled in (RAML `ReadinessCheck`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReadinessCheck {
    /// HTTP statuses that mean ready.
    pub http_status_codes_for_ready: Vec<u16>,
    /// Interval between probes.
    pub interval_seconds: u64,
    /// Its name.
    pub name: String,
    /// Path and query.
    pub path: String,
    /// The name of the port to check.
    pub port_name: String,
    /// Whether to keep the last response for display.
    pub preserve_last_response: bool,
    /// `HTTP` or `HTTPS`.
    pub protocol: String,
    /// Timeout of each probe.
    pub timeout_seconds: u64,
}

/// An instance's latest readiness result (RAML `TaskReadinessCheckResult`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReadinessResult {
    /// The check's name.
    pub name: String,
    /// The task ID.
    pub task_id: String,
    /// Whether it is ready.
    pub ready: bool,
    /// The last response, if `preserveLastResponse` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_response: Option<ReadinessResponse>,
}

/// An HTTP response (RAML `ReadinessCheckHttpResponse`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReadinessResponse {
    /// Status.
    pub status: u16,
    /// Content type.
    pub content_type: String,
    /// The start of the body.
    pub body: String,
}
