//! Verifications: test restores of a snapshot into a temporary, isolated instance.

use crate::{NodeId, Timestamp};
use serde::{Deserialize, Serialize};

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
