//! What an operation points to, and the commands for the kinds that have no other record.

use super::OperationFailure;
use crate::protocol::TakeSnapshotRequest;
use crate::{
    AppId, DeploymentId, ImportOptions, ImportSource, InstanceId, NodeId, OperationId, PathId, SnapshotName, Timestamp,
};
use serde::{Deserialize, Serialize};

/// Identifies the change that an operation stands for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Work {
    /// The kind and the subject identify it.
    Subject,
    /// This deployment, or a part of it.
    Deployment(DeploymentId),
    /// An import that has not had its turn.
    QueuedImport {
        source: Option<ImportSource>,
        options: ImportOptions,
    },
    /// The import with this [`crate::Import::entry`].
    Import {
        entry: u64,
    },
    /// The move with this [`crate::VolumeMove::target`].
    Move {
        target: InstanceId,
    },
    /// The promotion of this replica.
    Promotion {
        to: InstanceId,
    },
    Backup(Box<Backup>),
    Verification(Box<VerificationRequest>),
}

/// A request for a snapshot or dump.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupRequest {
    pub app: AppId,
    /// The snapshot's name.
    pub name: PathId,
    /// The time that identifies the snapshot.
    pub at: Timestamp,
    /// The [`crate::Reservation::data_id`] of the volume, if the app has volumes.
    pub volume: Option<InstanceId>,
    /// The preferred instance of an app without volumes.
    pub instance: Option<InstanceId>,
    /// How many manual snapshots of this name to retain.
    pub keep: u32,
    /// When a scheduled backup became due.
    pub due: Option<Timestamp>,
}

/// A snapshot or dump.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backup {
    pub request: BackupRequest,
    /// Where it reads the data. That is chosen when its turn comes.
    pub source: Option<BackupSource>,
    pub stage: BackupStage,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupSource {
    pub node: NodeId,
    pub reservation: Option<InstanceId>,
    /// The running instance that has the data.
    pub instance: Option<InstanceId>,
}

/// Whether a backup's data can be trusted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupStage {
    /// No complete copy has been reported.
    Unconfirmed,
    /// It was completed under its claims, which it no longer holds. Older snapshots may now be removed.
    Stored,
    /// It lost its claims first. Whatever its agent has stored is hidden, and must be removed.
    Void,
    /// It was void, and has been removed.
    Discarded,
}

/// A request to verify a snapshot of an app on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerificationRequest {
    pub app: AppId,
    pub snapshot: SnapshotName,
    pub node: NodeId,
    /// Its [`crate::Verification::started`].
    pub at: Timestamp,
}

/// A command about an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperationChange {
    BeginBackup(BackupRequest),
    BeginVerification(VerificationRequest),
    Cancel(OperationId),
    /// The leader has seen a backup in the store.
    Stored(OperationId),
    /// The leader ends a backup or verification.
    Finish {
        id: OperationId,
        failure: Option<OperationFailure>,
    },
    /// The leader has removed a void backup.
    Discarded(OperationId),
}

impl BackupRequest {
    pub fn snapshot(&self) -> SnapshotName {
        SnapshotName { name: self.name.clone(), taken: Some(self.at) }
    }
}

impl From<&TakeSnapshotRequest> for BackupRequest {
    fn from(take: &TakeSnapshotRequest) -> Self {
        let TakeSnapshotRequest { at, instance, data_id, keep, due, .. } = *take;
        Self { app: take.app.clone(), name: take.name.clone(), at, volume: data_id, instance, keep, due }
    }
}

impl OperationChange {
    /// Returns whether users may submit it. The others are the leader's.
    pub const fn is_for_users(&self) -> bool {
        matches!(self, Self::BeginBackup(_) | Self::BeginVerification(_) | Self::Cancel(_))
    }
}
