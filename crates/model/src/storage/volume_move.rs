//! Moves: a volume is copied to another node while its app runs, and the app switches to the copy.

use crate::{App, AppId, InstanceId, NodeId, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// The latest move of one of an app's volumes, running or finished.
///
/// The source has the app's data until the log entry that applies [`MoveStep::Switch`], and the target after it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeMove {
    /// The volume that is copied.
    pub source: InstanceId,
    /// The copy.
    pub target: InstanceId,
    /// The source's node when the move started.
    pub from: NodeId,
    /// The target's node when the move started.
    pub to: NodeId,
    pub started: Timestamp,
    pub phase: MovePhase,
    /// The index of the log entry that began the phase. Steps and copies of an earlier phase are rejected.
    pub generation: u64,
    /// How often the move has entered [`MovePhase::Finishing`].
    pub n_stops: u32,
    /// The move stopped an instance that has not been replaced yet. It may start again on a cordoned source node.
    pub owes_restart: bool,
    /// The apps that share the source and that the move stopped. They too may start again on a cordoned source node.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub stopped_sharers: BTreeSet<AppId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MovePhase {
    /// The app runs on the source, which is copied until little is left.
    Copying,
    /// No instance starts on the source, and the rest is copied once its container is gone.
    Finishing,
    /// The app has the target, and the source is retained.
    Succeeded,
    /// A user cancelled the move or removed the app.
    Cancelled,
    /// The app still has the source.
    Failed(MoveFailure),
}

/// The leader's change to a running move.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveStep {
    /// Stops the source's instance for the last copy.
    Stop,
    /// Lets the instance start again, because the last copy was interrupted.
    Resume,
    /// Gives the app the verified copy.
    Switch,
    Fail(MoveFailure),
}

/// Why a move failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveFailure {
    /// An agent reported this error.
    Copy(String),
    /// The target's node cannot run the app for this reason.
    NoRoom(String),
    /// The last copy was interrupted too often.
    Interrupted,
    /// The node of the source or of the target was removed.
    NodeRemoved,
    /// The app no longer uses the source.
    SourceReplaced,
    /// The cluster was restored from a backup.
    ClusterRestored,
    /// The retained source was restored or destroyed, or its copy was destroyed.
    NoLongerRetained,
}

impl fmt::Display for MoveFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Copy(error) => write!(f, "cannot copy the volume: {error}"),
            Self::NoRoom(reason) => write!(f, "the new node can no longer run the app: {reason}"),
            Self::Interrupted => f.write_str("the last copy was interrupted repeatedly"),
            Self::NodeRemoved => f.write_str("one of its nodes was removed"),
            Self::SourceReplaced => f.write_str("the app no longer uses the volume"),
            Self::NoLongerRetained => f.write_str("the volume was restored or destroyed meanwhile"),
            Self::ClusterRestored => f.write_str("the cluster was restored from a backup"),
        }
    }
}

impl VolumeMove {
    pub const fn is_running(&self) -> bool {
        matches!(self.phase, MovePhase::Copying | MovePhase::Finishing)
    }
}

impl App {
    /// The volume move that is in progress.
    pub fn running_move(&self) -> Option<&VolumeMove> {
        self.volume_move.as_deref().filter(|volume_move| volume_move.is_running())
    }

    /// The move whose source no instance may start on, because the last changes are being copied.
    pub fn finishing_move(&self) -> Option<&VolumeMove> {
        self.running_move().filter(|volume_move| volume_move.phase == MovePhase::Finishing)
    }

    /// The volume whose instance was stopped for a move that did not finish.
    pub fn volume_to_restart(&self) -> Option<InstanceId> {
        self.volume_move.as_ref().filter(|volume_move| volume_move.owes_restart).map(|volume_move| volume_move.source)
    }
}
