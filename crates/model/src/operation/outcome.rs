//! How an operation ends.

use super::OperationKind;
use crate::{MoveFailure, Timestamp};
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationEnd {
    pub outcome: OperationOutcome,
    pub at: Timestamp,
    /// The index of the log entry that ended it, which orders the history.
    pub entry: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperationOutcome {
    Succeeded,
    Failed(OperationFailure),
    /// A user cancelled it, or removed what it was changing.
    Cancelled,
    /// An operation of this kind ended it.
    Preempted(OperationKind),
}

/// Why an operation failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperationFailure {
    /// Its deployment has the reason.
    Deployment,
    /// Its job's last run has the reason.
    Job,
    /// An agent or an instance reported this error.
    Reported(String),
    Move(MoveFailure),
    /// The request to its agent failed with this error, but may have arrived.
    NotStarted(String),
    /// A dump found no running instance.
    NoInstance,
    /// Its agent no longer knows of it.
    Interrupted,
    TimedOut,
    NodeLost,
    /// It could not start when its turn came.
    NoLongerPossible,
    /// The standby of a switchover did not take over.
    NotPromoted,
    ClusterRestored,
    /// The app gave up the new volume of an import or move before everything had restarted on it.
    NotRestarted,
}

impl OperationOutcome {
    /// Returns its name in the API.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed(_) => "failed",
            Self::Cancelled => "cancelled",
            Self::Preempted(_) => "preempted",
        }
    }

    /// Returns why the operation did not succeed, for display.
    pub fn reason(&self) -> Option<String> {
        match self {
            Self::Succeeded => None,
            Self::Failed(failure) => Some(failure.to_string()),
            Self::Cancelled => Some("it was cancelled".to_owned()),
            Self::Preempted(by) => Some(format!("it was ended by a later {}", by.noun())),
        }
    }
}

impl fmt::Display for OperationFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Deployment => "its deployment failed",
            Self::Job => "its job failed",
            Self::NoInstance => "the dump command needs a running instance",
            Self::Reported(error) | Self::NotStarted(error) => error.as_str(),
            Self::Move(failure) => return write!(f, "{failure}"),
            Self::Interrupted => "it was interrupted; its agent may have restarted",
            Self::TimedOut => "it did not finish before its deadline",
            Self::NodeLost => "its node was lost",
            Self::NoLongerPossible => "the app's instances or volumes changed before it could start",
            Self::NotPromoted => "the standby did not take over",
            Self::NotRestarted => "its new volume went out of use before the apps were healthy on it",
            Self::ClusterRestored => "the cluster was restored from a backup",
        })
    }
}
