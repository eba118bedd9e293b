//! What a failed instance left behind.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How an instance failed, and what it left behind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Evidence {
    /// Its app.
    pub app: String,
    /// Its name, as in `/v2/tasks`.
    pub task: String,
    /// Where it ran.
    pub node: String,
    /// The app's version it was launched for.
    pub version: String,
    /// When the cluster learnt of it.
    pub at: String,
    /// Why it failed, in a sentence.
    pub message: String,
    /// The container of a pod that ended first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<String>,
    /// The exit code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i64>,
    /// The signal that ended it, such as `KILL`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signal: Option<String>,
    /// The kernel ended it for want of memory.
    pub out_of_memory: bool,
    /// Docker's own remark.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// What a health check that failed was answered last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health: Option<HealthAnswer>,
    /// The last lines that it wrote, oldest first; empty as long as its agent has not told them.
    pub lines: Vec<LogLine>,
    /// How many lines before these its agent keeps on the node.
    pub more_lines: u32,
    /// Why there are no lines although there may have been some.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<String>,
}

/// What a health check was answered that failed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HealthAnswer {
    /// When.
    pub at: String,
    /// The HTTP status, where there was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// Why it counts as a failure.
    pub cause: String,
    /// How the answer's body begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<String>,
}

/// A line that a container wrote.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogLine {
    /// When, as Docker has it.
    pub at: String,
    /// `stdout` or `stderr`.
    pub stream: String,
    /// The line, without its end.
    pub text: String,
}
