//! Why a snapshot was not taken.

use super::restic;
use crate::blocking_pool::WorkerFailed;
use crate::docker::{self, PAUSE_MAX, ResumedEarly};
use model::SnapshotName;
use std::io;

#[derive(Debug, thiserror::Error)]
pub(super) enum SnapshotError {
    #[error("it was cancelled")]
    Cancelled,
    #[error(
        "the volumes changed while they were being read; stop any process of the node that writes to them, and take \
         the snapshot again"
    )]
    Changed,
    #[error("the volume is incomplete: the restore of {0} has not finished")]
    Incomplete(SnapshotName),
    #[error("the app has no dump command, and no volume on the disk of this node; for a shared volume, name its owner")]
    NoVolume,
    #[error("the dump command needs a running instance")]
    NoInstance,
    #[error(
        "the files that changed during the snapshot cannot be read within the {} s for which a container may be \
         paused; stop the app first, or give it a dump command",
        PAUSE_MAX.as_secs()
    )]
    PauseTooLong,
    #[error(
        "the volumes cannot be read within the {} s for which a container may be paused; stop the app first, or give \
         it a dump command. The snapshot is not incremental, because {limitation}",
        PAUSE_MAX.as_secs()
    )]
    ArchiveTooSlow { limitation: String },
    /// The volumes have gained files that the installed restic cannot restore.
    #[error("{limitation}; take the snapshot again")]
    Unsupported { limitation: &'static str },
    #[error("cannot read the volumes: {0}")]
    Read(io::Error),
    #[error("{0}")]
    Archive(io::Error),
    #[error("cannot write the snapshot to the node's disk: {0}")]
    Staging(io::Error),
    /// The dump command failed, or its output is unusable.
    #[error("{0}")]
    Dump(String),
    /// The store or its key cannot be used.
    #[error("{0}")]
    Store(String),
    #[error(transparent)]
    ResumedEarly(#[from] ResumedEarly),
    #[error(transparent)]
    Docker(#[from] docker::Error),
    #[error(transparent)]
    Restic(#[from] restic::Error),
    #[error(transparent)]
    Worker(#[from] WorkerFailed),
}

impl SnapshotError {
    /// Returns whether to read the volumes again: a container may have started to write, and can now be paused, or a
    /// prune has deleted data that the snapshot needs.
    pub(super) const fn needs_another_read(&self) -> bool {
        matches!(self, Self::Changed | Self::Restic(restic::Error::Damaged(_)))
    }
}
