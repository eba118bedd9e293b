//! Verifications: test restores of a snapshot into a temporary, isolated instance.

use crate::{ClusterId, InstanceId, NodeId, Timestamp};
use serde::{Deserialize, Serialize};

/// The largest index that fits into an ID. No log reaches it.
const VERIFICATION_INDEX: u64 = (1 << 48) - 1;

/// One verification of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verification {
    /// When the leader requested it.
    pub started: Timestamp,
    /// How long it took. 0 while it runs.
    pub duration_ms: u64,
    /// The node that ran it.
    pub node: NodeId,
    /// Its result.
    pub outcome: VerificationOutcome,
}

/// The result of a verification.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VerificationOutcome {
    /// It has not finished.
    Running,
    /// The app became healthy on the restored data.
    Passed,
    /// The data is complete, but for this reason the app could not be checked on it.
    Readable(String),
    /// The snapshot cannot be restored, for this reason.
    Failed(String),
    /// It could not run to its end, for this reason. That proves nothing about the snapshot.
    Skipped(String),
}

impl InstanceId {
    /// Returns the ID for the temporary instance and volume of a verification that starts at this time.
    pub const fn for_verification(cluster: ClusterId, started: Timestamp) -> Self {
        Self::derive(cluster, VERIFICATION_INDEX, started.0 as u32)
    }

    /// Returns whether it belongs to a verification, so that no app has it.
    pub const fn is_verification(self) -> bool {
        self.index() == VERIFICATION_INDEX
    }
}

impl VerificationOutcome {
    /// Returns whether the snapshot passed every check that is possible for its app.
    pub const fn is_success(&self) -> bool {
        matches!(self, Self::Passed | Self::Readable(_))
    }

    /// Returns the outcome's public name.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Passed => "passed",
            Self::Readable(_) => "readable",
            Self::Failed(_) => "failed",
            Self::Skipped(_) => "skipped",
        }
    }

    /// Returns the cause of the outcome.
    pub fn reason(&self) -> Option<&str> {
        match self {
            Self::Running | Self::Passed => None,
            Self::Readable(reason) | Self::Failed(reason) | Self::Skipped(reason) => Some(reason),
        }
    }
}
