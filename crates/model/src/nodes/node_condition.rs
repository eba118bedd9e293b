//! Kinds of node problems, for display and alerting.

use serde::{Deserialize, Serialize};

/// A kind of problem on a connected node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum NodeCondition {
    /// Docker is unresponsive. Nothing can start, and running containers cannot be observed.
    #[serde(rename = "DockerAway")]
    DockerUnavailable,
    /// Docker's disk is full or nearly full. Nothing can start.
    DiskPressure,
    /// The agent is stuck. Nothing can start.
    AgentStuck,
    /// Several apps failed to start there, so placement is limited.
    #[serde(rename = "StartsFail")]
    StartsFailing,
    /// Consul cannot be updated, so new instances are not discoverable.
    #[serde(rename = "ConsulAway")]
    ConsulUnavailable,
    /// The node's clock is wrong, and so are its timestamps.
    #[serde(rename = "ClockWrong")]
    ClockSkew,
}

impl NodeCondition {
    /// All conditions.
    pub const ALL: [Self; 6] = [
        Self::DockerUnavailable,
        Self::DiskPressure,
        Self::AgentStuck,
        Self::StartsFailing,
        Self::ConsulUnavailable,
        Self::ClockSkew,
    ];

    /// The prefix of an agent's message that Docker is unresponsive.
    pub const DOCKER_AWAY: &'static str = "Docker does not answer";

    /// The prefix of an agent's message that Docker's disk is full or nearly full.
    pub const DISK_PRESSURE: &'static str = "Docker's disk is";

    /// The reason with which an agent announces its restart. Earlier servers take it for any other reason.
    pub const RESTARTING: &'static str = "its agent has stopped and is expected to restart";

    /// Classifies an agent's reason for being degraded. Agents of all versions use the same prefixes.
    pub fn of_reason(reason: &str) -> Self {
        if reason.starts_with(Self::DOCKER_AWAY) {
            Self::DockerUnavailable
        } else if reason.starts_with(Self::DISK_PRESSURE) {
            Self::DiskPressure
        } else {
            Self::AgentStuck
        }
    }

    /// Returns the name used in the API and metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::DockerUnavailable => "docker-away",
            Self::DiskPressure => "disk-pressure",
            Self::AgentStuck => "agent-stuck",
            Self::StartsFailing => "starts-fail",
            Self::ConsulUnavailable => "consul-away",
            Self::ClockSkew => "clock-wrong",
        }
    }
}
