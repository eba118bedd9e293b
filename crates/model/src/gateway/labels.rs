//! The labels that set a port's protocol and an app's drain times.

use super::AppProtocol;
use crate::{Policy, PortSpec};

/// The port label with the protocol that the app speaks: `http`, `h2c`, `grpc` or `tcp`.
pub const APP_PROTOCOL_LABEL: &str = "EKIDEN_APP_PROTOCOL";

/// The app label that limits how long a stopping instance may finish its requests, in seconds.
pub const DRAIN_TIMEOUT_LABEL: &str = "EKIDEN_DRAIN_TIMEOUT";

/// The app label that delays the stop signal so that other proxies notice, in seconds.
pub const STOP_DELAY_LABEL: &str = "EKIDEN_STOP_DELAY";

/// The longest drain timeout and stop delay, in seconds.
pub const DRAIN_SECONDS_MAX: u64 = 3_600;

/// The default drain timeout.
const DRAIN_TIMEOUT_MS: u64 = 30_000;

/// A label and what is wrong with it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LabelProblem {
    /// The label's name.
    pub label: String,
    /// The problem, worded to follow the name.
    pub why: String,
}

impl AppProtocol {
    /// Parses a value of [`APP_PROTOCOL_LABEL`].
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "tcp" => Some(Self::Tcp),
            "http" => Some(Self::Http),
            "h2c" | "grpc" => Some(Self::H2c),
            _ => None,
        }
    }

    /// Returns the protocol that a port declares.
    pub fn of(port: &PortSpec) -> Self {
        port.labels.get(APP_PROTOCOL_LABEL).and_then(|it| Self::parse(it)).unwrap_or_default()
    }
}

/// Returns how long a stopping instance may finish its requests, in milliseconds.
pub fn drain_timeout_ms(policy: &Policy) -> u64 {
    milliseconds(policy, DRAIN_TIMEOUT_LABEL).unwrap_or(DRAIN_TIMEOUT_MS)
}

/// Returns how long to wait before the stop signal, in milliseconds.
pub fn stop_delay_ms(policy: &Policy) -> u64 {
    milliseconds(policy, STOP_DELAY_LABEL).unwrap_or(0)
}

fn milliseconds(policy: &Policy, label: &str) -> Option<u64> {
    Some(policy.labels.get(label)?.parse::<u64>().ok()?.min(DRAIN_SECONDS_MAX) * 1000)
}
