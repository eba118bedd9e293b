//! Failure diagnostics of exited instances.

use crate::Timestamp;
use serde::{Deserialize, Serialize};

/// The diagnostics that the cluster stores for an exited instance. The agent keeps more on the node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Diagnostics {
    /// The first container of a pod to exit. Empty for an app.
    #[serde(default)]
    pub container: String,
    #[serde(default)]
    pub exit_code: Option<i64>,
    /// The kernel's OOM killer ended it.
    #[serde(default)]
    pub out_of_memory: bool,
    /// Docker's error message, usually empty.
    #[serde(default)]
    pub error: String,
    /// The last response to a failing health check.
    #[serde(default)]
    pub health: Option<HealthCheckFailure>,
    /// Its last log lines, oldest first.
    #[serde(default)]
    pub lines: Vec<LogLine>,
    /// The number of earlier lines stored on the node.
    #[serde(default)]
    pub more_lines: u32,
    /// Why log lines are unavailable.
    #[serde(default)]
    pub missing: String,
}

/// The result of a failed health check.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthCheckFailure {
    /// When the check failed.
    pub at: Timestamp,
    /// The HTTP status, if any.
    #[serde(default)]
    pub status: Option<u16>,
    /// Why it counts as a failure.
    pub cause: String,
    /// The start of the response body.
    #[serde(default)]
    pub body: String,
}

/// A log line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogLine {
    /// When Docker read it: RFC 3339, UTC.
    pub at: String,
    /// The stream it was written to.
    pub stream: Stream,
    /// The line without its terminator.
    pub text: String,
}

/// A container's output stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Stream {
    /// Its standard output, or its terminal.
    Stdout,
    /// Its standard error.
    Stderr,
}

impl Stream {
    /// Returns `stdout` or `stderr`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Stdout => "stdout",
            Self::Stderr => "stderr",
        }
    }
}

impl Diagnostics {
    /// Returns the signal that ended it, based on the exit code.
    pub const fn signal(&self) -> Option<&'static str> {
        match self.exit_code {
            Some(code) => signal(code),
            None => None,
        }
    }
}

/// Returns the signal that an exit code stands for by shell convention.
pub const fn signal(code: i64) -> Option<&'static str> {
    Some(match code {
        129 => "HUP",
        130 => "INT",
        131 => "QUIT",
        132 => "ILL",
        134 => "ABRT",
        135 => "BUS",
        136 => "FPE",
        137 => "KILL",
        139 => "SEGV",
        141 => "PIPE",
        143 => "TERM",
        _ => return None,
    })
}
