//! Health and readiness checks and their results.

use crate::Timestamp;
use serde::{Deserialize, Serialize};

/// One check that the agent runs against each instance of an app (`docs/reference/api-v2.md`).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HealthCheck {
    /// The kind of probe.
    pub kind: HealthKind,
    /// The pod container to probe. Empty for an app.
    pub container: String,
    /// Whether the user chose Marathon's `MESOS_` form. Stored to echo it back.
    pub mesos: bool,
    /// Failures within this time after the start are ignored until the first success.
    pub grace_ms: u64,
    /// The interval between probes.
    pub interval_ms: u64,
    /// The timeout of each probe.
    pub timeout_ms: u64,
    /// Consecutive failures after which the instance is killed. 0 means never.
    pub max_failures: u32,
    /// The delay before the first probe. Marathon uses it for its `MESOS_` forms.
    pub delay_ms: u64,
    /// Probe the instance's IPv6 address.
    pub ipv6: bool,
}

/// Checks whether a new instance may replace an old one (`docs/reference/api-v2.md`). It runs until the first
/// success, after which the instance stays ready.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadinessCheck {
    pub name: String,
    /// Use TLS, without certificate verification.
    pub tls: bool,
    /// Path and query, with its leading slash.
    pub path: String,
    /// The name of the port to probe.
    pub port_name: String,
    /// The interval between probes.
    pub interval_ms: u64,
    /// The timeout of each probe.
    pub timeout_ms: u64,
    /// The status codes that mean ready.
    pub codes: Vec<u16>,
    /// Whether to keep the last response for display.
    pub keep_response: bool,
}

/// The result of a readiness check.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Readiness {
    /// The check has succeeded, or there is none.
    pub ready: bool,
    /// The last response, if it is kept.
    pub response: Option<Box<ReadinessResponse>>,
    /// Why a port in [`crate::gateway::Attachment::awaited_ports`] accepts no connections yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub closed_port: Option<String>,
}

/// The response to a readiness check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadinessResponse {
    /// HTTP status.
    pub status: u16,
    /// The content type, or empty.
    pub content_type: String,
    /// The first 1,000 bytes of the body.
    pub body: String,
}

impl HealthCheck {
    /// Returns the parts that determine whether a probe passes, excluding the interval and failure threshold.
    pub fn probe_key(&self) -> (&HealthKind, &str, bool, u64) {
        (&self.kind, &self.container, self.ipv6, self.timeout_ms)
    }
}

/// The kind of a health check.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum HealthKind {
    /// `GET path`; 200–399 is a success, redirects are not followed.
    Http {
        /// Path and query, with its leading slash.
        path: String,
        port: CheckPort,
        /// Use TLS, without certificate verification.
        tls: bool,
        /// Ignore 1xx responses.
        ignore_1xx: bool,
    },
    /// A TCP connection that opens is a success.
    Tcp { port: CheckPort },
    /// A command inside the container; exit code 0 is a success.
    Command {
        /// The command line.
        value: String,
        /// The line is split into a program and its arguments, instead of being passed to `/bin/sh -c`.
        #[serde(default, skip_serializing_if = "crate::is_default")]
        is_exec: bool,
    },
}

impl HealthKind {
    /// Returns the program and arguments that a command check runs, or nothing for another check.
    pub fn argv(&self) -> Vec<String> {
        let Self::Command { value, is_exec } = self else { return Vec::new() };
        let words = is_exec.then(|| shlex::split(value)).flatten();
        words.unwrap_or_else(|| vec!["/bin/sh".to_owned(), "-c".to_owned(), value.clone()])
    }
}

/// The port a probe goes to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CheckPort {
    /// The n-th port of the app.
    Index(u32),
    /// This port number: of the container in bridge networks, of the host otherwise.
    Number(u16),
}

/// The combined result of an instance's health checks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Health {
    /// At least one check has no result yet, or there are no checks. This is not a failure.
    #[default]
    Unknown,
    /// Every check's last result is a success.
    Healthy,
    /// At least one check's last result is a failure that counts.
    Unhealthy,
    /// A check failed [`HealthCheck::max_failures`] times in a row: the instance is to be replaced.
    Failed,
}

/// One check's results so far (RAML `HealthCheckResult`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckResult {
    /// Whether the last success is newer than the last failure.
    pub alive: bool,
    /// Consecutive failures.
    pub consecutive_failures: u32,
    /// It is failing, but below the threshold for deregistering a previously healthy instance.
    #[serde(rename = "forgiven", default)]
    pub below_threshold: bool,
    /// First success.
    pub first_success: Option<Timestamp>,
    /// The last success that changed the result. The agent does not report every success.
    pub last_success: Option<Timestamp>,
    /// Last failure.
    pub last_failure: Option<Timestamp>,
    /// The cause of the last failure.
    pub last_failure_cause: Option<String>,
}
