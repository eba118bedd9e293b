//! Failure reasons that the state stores as codes.
//!
//! Servers compare checksums of the stored form, so a released variant never changes. Its wording is not stored, and
//! may change at any time.

use crate::{AppId, InstanceId};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Part of every agent's error for a volume whose directory no longer exists. Released agents send it, so it is part of
/// the agent protocol.
pub const VOLUME_DISAPPEARED: &str = "has disappeared from this node";

/// Why an instance failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FailureCode {
    /// A volume that had data no longer has its directory on the node.
    VolumeDisappeared { volume: InstanceId, directory: String },
    /// PostgreSQL did not start, because the image does not sort text like the one that wrote the data.
    SortOrder,
}

impl FailureCode {
    /// Recognizes an agent's error for an instance that could not start on `volume`. The result is stored, so a change
    /// here needs a new format version.
    pub fn from_agent_message(message: &str, volume: InstanceId) -> Option<Self> {
        let (_, details) = message.split_once(&format!("{volume} {VOLUME_DISAPPEARED}: "))?;
        // A long message is truncated.
        let directory = details.split_once(" is missing").map_or(details, |(directory, _)| directory);
        Some(Self::VolumeDisappeared { volume, directory: directory.to_owned() })
    }
}

impl fmt::Display for FailureCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SortOrder => f.write_str(
                "the image's sort order does not match the database's indexes, so it was not started; run `ekiden \
                 explain E0233` for the ways to change the image",
            ),
            Self::VolumeDisappeared { volume, directory } => write!(
                f,
                "volume {volume} has disappeared from this node: {directory} is missing. If the node's disk is not \
                 mounted, mount it"
            ),
        }
    }
}

/// Why a deployment failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeploymentFailure {
    /// One of its instances failed with [`FailureCode::SortOrder`].
    SortOrder,
    /// A database of its release commands was given other data.
    DatabaseRestored,
}

impl fmt::Display for DeploymentFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SortOrder => f.write_str("a database refused an image with another sort order"),
            Self::DatabaseRestored => {
                f.write_str("a database that its release command uses was restored; deploy again")
            }
        }
    }
}

/// Why a scheduled run was skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunSkip {
    /// The job is in a preview, and can reach the data of its base.
    BaseData,
}

impl fmt::Display for RunSkip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BaseData => f.write_str("it could change data that the preview shares with its base"),
        }
    }
}

/// Why a failed deployment could not be rolled back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RollbackConflict {
    /// The earlier version of a backing service has several instances.
    ServiceInstances { app: AppId },
    /// The earlier versions do not allow a volume to be shared as it is now.
    SharedVolume,
}

impl fmt::Display for RollbackConflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ServiceInstances { app } => {
                write!(f, "service '{app}' would have more than one instance, each with its own data")
            }
            Self::SharedVolume => f.write_str("an app could no longer mount the volume that it shares with another"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ClusterId;

    #[test]
    fn recognizes_the_messages_of_all_agents() {
        let [volume, other] = [1, 2].map(|index| InstanceId::derive(ClusterId(1), index, 0));
        let expected = FailureCode::VolumeDisappeared { volume, directory: "/var/lib/my disk".to_owned() };
        for message in [
            format!(
                "persistent volume '/data' of reservation {volume} has disappeared from this node: /var/lib/my disk is \
                 missing. Restore it or remount its disk"
            ),
            format!("volume {volume} has disappeared from this node: /var/lib/my disk is missing. If the node's disk"),
            format!("volume {volume} has disappeared from this node: /var/lib/my disk"),
        ] {
            assert_eq!(FailureCode::from_agent_message(&message, volume).as_ref(), Some(&expected), "{message}");
            assert_eq!(FailureCode::from_agent_message(&message, other), None, "{message}");
        }
        assert_eq!(FailureCode::from_agent_message(&format!("cannot mount volume {volume}"), volume), None);
    }
}
