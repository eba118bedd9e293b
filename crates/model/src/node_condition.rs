//! What is wrong with a node, by kind, so that people and alerts tell it apart.

use serde::{Deserialize, Serialize};

/// A kind of thing that is wrong with a node that is there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum NodeCondition {
    /// Docker does not answer: nothing new starts, and what runs is seen no more.
    DockerAway,
    /// Docker's disk is full, or nearly: nothing new starts.
    DiskPressure,
    /// Its agent does not get on: nothing new starts.
    AgentStuck,
    /// Several apps could not be started there: it is tried with care.
    StartsFail,
    /// Consul cannot be told: what starts is not found.
    ConsulAway,
    /// Its machine's clock is wrong: times and logs from there are.
    ClockWrong,
}

impl NodeCondition {
    /// All of them.
    pub const ALL: [Self; 6] =
        [Self::DockerAway, Self::DiskPressure, Self::AgentStuck, Self::StartsFail, Self::ConsulAway, Self::ClockWrong];

    /// With these words an agent begins to say that Docker does not answer.
    pub const DOCKER_AWAY: &'static str = "Docker does not answer";

    /// With these words an agent begins to say that Docker's disk is full, or nearly.
    pub const DISK_PRESSURE: &'static str = "Docker's disk is";

    /// Which kind it is for which an agent takes no new instances. Agents of every version say it in the same words.
    pub fn of_reason(reason: &str) -> Self {
        if reason.starts_with(Self::DOCKER_AWAY) {
            Self::DockerAway
        } else if reason.starts_with(Self::DISK_PRESSURE) {
            Self::DiskPressure
        } else {
            Self::AgentStuck
        }
    }

    /// Its name, for people and metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::DockerAway => "docker-away",
            Self::DiskPressure => "disk-pressure",
            Self::AgentStuck => "agent-stuck",
            Self::StartsFail => "starts-fail",
            Self::ConsulAway => "consul-away",
            Self::ClockWrong => "clock-wrong",
        }
    }
}
