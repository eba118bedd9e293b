//! Health checks and their results.

use super::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A health check, all defaults filled in (RAML `AppHealthCheck`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HealthCheck {
    /// The command, for `COMMAND`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<Command>,
    /// Delay before the first probe.
    pub delay_seconds: u64,
    /// Time after the start during which failures are ignored.
    pub grace_period_seconds: u64,
    /// Whether to ignore HTTP statuses 100–199.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ignore_http1xx: Option<bool>,
    /// Interval between probes.
    pub interval_seconds: u64,
    /// `IPv4` or `IPv6`, for probes over the network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip_protocol: Option<String>,
    /// Consecutive failures after which the instance is killed. 0 means never.
    pub max_consecutive_failures: u32,
    /// Request path for HTTP checks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// Port number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// Index into the app's ports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port_index: Option<u32>,
    /// `HTTP`, `HTTPS`, `TCP`, `COMMAND`, `MESOS_HTTP`, `MESOS_HTTPS` or `MESOS_TCP`.
    pub protocol: String,
    /// Timeout of each probe.
    pub timeout_seconds: u64,
}

/// A health check command (RAML `AppCommandCheck`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Command {
    /// Command line for `/bin/sh -c`.
    pub value: String,
}

/// One check's results for one instance (RAML `Health`).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Health {
    /// Whether the last success is newer than the last failure.
    pub alive: bool,
    /// Failures in a row.
    pub consecutive_failures: Number,
    /// First success.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_success: Option<String>,
    /// Last success.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_success: Option<String>,
    /// Last failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<String>,
    /// The cause of the last failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_failure_cause: Option<String>,
    /// The instance ID.
    pub instance_id: String,
}
