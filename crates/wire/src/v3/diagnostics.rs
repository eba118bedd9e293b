//! Failure diagnostics.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Why an app is failing, and how to fix it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Diagnosis {
    /// The app.
    pub app: String,
    /// `image`, `command`, `start`, `memory`, `exit`, `port`, `health` or `data`.
    pub kind: String,
    /// What goes wrong.
    pub cause: String,
    /// What to change.
    pub fix: String,
    /// Whether the app is not expected to recover without a change.
    pub certain: bool,
}

/// Diagnostics of a failed instance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Evidence")]
pub struct FailureDiagnostics {
    /// Its app.
    pub app: String,
    /// The task ID.
    pub task: String,
    /// The node that it ran on.
    pub node: String,
    /// The app version that it was launched for.
    pub version: String,
    /// When the cluster detected the failure.
    pub at: String,
    /// The reason for the failure.
    pub message: String,
    /// For a pod, the container that exited first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<String>,
    /// The exit code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i64>,
    /// The signal that killed it, such as `KILL`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signal: Option<String>,
    /// Whether it was killed for running out of memory.
    pub out_of_memory: bool,
    /// The error reported by Docker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The last failed health check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health: Option<FailedHealthCheck>,
    /// The last log lines, oldest first. Empty until the agent has reported them.
    pub lines: Vec<LogLine>,
    /// Number of earlier lines that the agent keeps on the node.
    pub more_lines: u32,
    /// Why the log lines are unavailable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<String>,
}

/// The result of a failed health check.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "HealthAnswer")]
pub struct FailedHealthCheck {
    /// The time of the check.
    pub at: String,
    /// The HTTP status, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// Why the check failed.
    pub cause: String,
    /// The start of the response body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<String>,
}

/// A container log line.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogLine {
    /// The timestamp from Docker.
    pub at: String,
    /// `stdout` or `stderr`.
    pub stream: String,
    /// The line, without the newline.
    pub text: String,
}
