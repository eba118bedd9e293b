//! The roles of persistent volumes, and the changes that users can request (`docs/how-to/volumes-and-snapshots.md`).

use crate::{
    App, AppId, AppSpec, ClusterTime, ImportOptions, ImportSource, InstanceId, MoveStep, NodeId, PersistentVolume,
    ReplicationStep, Reservation, Timestamp, Volume,
};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The role of a [`Reservation`]'s volumes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum VolumeRole {
    /// It belongs to one of the app's desired instances. Instances are launched only on active volumes.
    #[default]
    Active,
    /// It was left over when the app was scaled down.
    Spare {
        /// It becomes active again when the app is scaled to this many instances.
        from_instances: u32,
    },
    /// It holds the app's previous data while an import runs.
    Fallback,
    /// It belongs to no app and reserves nothing. Users can restore it until it expires.
    Retained(Arc<Retention>),
    /// A move copies another volume into it. It reserves disk space, but the app does not have it yet.
    Incoming,
}

/// Why a volume is retained, and until when.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    /// Why its app no longer uses it.
    pub reason: RetentionReason,
    /// The index of the log entry that retained it.
    pub entry: u64,
    /// When it was retained, in wall-clock time.
    pub since: Timestamp,
    /// When it is destroyed, in cluster time.
    pub until: ClusterTime,
    /// The `from_instances` of a volume that was [`VolumeRole::Spare`].
    pub spare_from: Option<u32>,
    /// The app's last definition with persistent volumes. A restore re-creates a removed app from it.
    pub definition: AppSpec,
    /// A user has restored other volumes of its app since, or it has been copied to another node.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub is_superseded: bool,
}

/// Why an app no longer uses a retained volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RetentionReason {
    /// The app was removed.
    AppRemoved,
    /// An import or a restored volume replaced it.
    Replaced,
    /// It was created for an import that did not succeed, and a container may have written to it.
    ImportFailed,
    /// The cluster was restored from a backup, and cannot tell whether the app still needs it. It does not expire.
    ClusterRestore,
    /// Its node was removed, and joined again after the app had been given other data. It does not expire.
    NodeRejoined,
    /// Its data was moved to another node.
    Moved,
    /// Its node stayed lost, and the leader replaced it with a backup. It does not expire.
    NodeLost,
    /// A user promoted another replica that may lack some of its commits. It does not expire.
    ForcedSwitchover,
}

impl RetentionReason {
    /// Whether the volume is destroyed after the retention time. It is not if no user chose to give it up.
    pub const fn expires(self) -> bool {
        !matches!(self, Self::ClusterRestore | Self::NodeRejoined | Self::NodeLost | Self::ForcedSwitchover)
    }
}

impl Retention {
    /// When the volume is destroyed, unless only a user can destroy it.
    pub fn expiry(&self) -> Option<ClusterTime> {
        self.reason.expires().then_some(self.until)
    }
}

/// A change to persistent volumes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VolumeChange {
    /// Destroys a volume that no instance needs.
    Remove { volume: InstanceId },
    /// Gives retained or spare volumes to an app, and re-creates the app if it was removed.
    Restore {
        volumes: Vec<InstanceId>,
        /// The app that gets them.
        app: AppId,
        /// The app's active volumes that they replace. May be empty if there is only one possibility.
        replace: Vec<InstanceId>,
        /// Replace them even if their instances may still be running.
        #[serde(default, skip_serializing_if = "crate::is_default")]
        force: bool,
    },
    /// Starts an import.
    Import {
        app: AppId,
        /// What to load. `None` gives the app empty volumes.
        source: Option<ImportSource>,
        /// Which volumes it replaces, and on what condition.
        #[serde(default, skip_serializing_if = "crate::is_default")]
        options: ImportOptions,
    },
    /// Cancels the running import of an app.
    CancelImport { app: AppId },
    /// The leader imports a backup in place of a volume whose node stays lost, as its app has asked for.
    ReplaceLost { volume: InstanceId, source: ImportSource },
    /// Starts to move a volume to another node.
    Move { volume: InstanceId, to: NodeId },
    /// Cancels the running move of an app.
    CancelMove { app: AppId },
    /// The leader's next step in the phase of a move that has this [`crate::VolumeMove::generation`].
    StepMove { app: AppId, generation: u64, step: MoveStep },
    /// Makes another replica of a service its primary.
    Switchover { app: AppId, to: InstanceId, force: bool },
    /// The leader's next step for the roles that have this [`crate::Replication::generation`].
    StepReplication { app: AppId, generation: u64, step: ReplicationStep },
}

impl VolumeRole {
    /// Whether it is [`Self::Active`].
    pub const fn is_active(&self) -> bool {
        matches!(self, Self::Active)
    }
}

impl Reservation {
    /// Whether instances may be launched on it.
    pub const fn is_active(&self) -> bool {
        !self.pending_removal && self.role.is_active()
    }

    /// Whether it belongs to an existing app: it is not retained, being destroyed or an unfinished copy.
    pub const fn is_attached(&self) -> bool {
        !self.pending_removal && !matches!(self.role, VolumeRole::Retained(_) | VolumeRole::Incoming)
    }

    /// The ID under which its snapshots are recorded, which stays the same when it is moved.
    pub fn data_id(&self) -> InstanceId {
        self.first_id.unwrap_or(self.id)
    }

    /// Its retention, if it is retained and can still be restored.
    pub fn retention(&self) -> Option<&Retention> {
        match &self.role {
            VolumeRole::Retained(retention) if !self.pending_removal => Some(retention),
            _ => None,
        }
    }
}

impl AppSpec {
    /// Its persistent volumes.
    pub fn persistent_volumes(&self) -> impl Iterator<Item = &PersistentVolume> {
        self.run.volumes.iter().filter_map(|it| if let Volume::Persistent(it) = it { Some(it) } else { None })
    }

    /// The disk space that the persistent volumes of one instance reserve.
    pub fn volume_bytes(&self) -> u64 {
        self.persistent_volumes().map(|it| it.size_mib).sum::<u64>().saturating_mul(1 << 20)
    }
}

impl App {
    /// Its newest definition with persistent volumes. That is an older one if a rollback removed them.
    pub fn volume_definition(&self) -> Option<&AppSpec> {
        self.versions.values().rev().map(|it| &it.spec).find(|it| it.is_resident())
    }
}
