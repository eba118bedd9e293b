//! Volumes, data snapshots, backups and backing services.

mod backing_service;
mod backup;
mod data;
mod import;
mod missing_volume;
mod recovery_window;
mod replication;
mod service_template;
mod service_variables;
mod shared_volume;
mod volume;
mod volume_move;
mod volume_role;

pub use backing_service::PASSWORD_SUFFIX;
pub use backup::{BACKUP_CLOCK_SKEW_MS, BackupPolicy};
pub use data::{
    AmbiguousSnapshot, AssignedSnapshot, DataSnapshot, InitialData, ParseSnapshotNameError, ResticSnapshot,
    SNAPSHOT_COMMAND, SnapshotFormat, SnapshotName, SnapshotOrigin, Verification, VerificationOutcome, select_snapshot,
};
pub use import::{Baseline, Import, ImportOptions, ImportOutcome, ImportSource};
pub use missing_volume::{MissingCause, MissingVolume};
pub use recovery_window::{ArchiveId, ArchiverStatus, NoWindow, RecoveryWindow, select_window};
pub use replication::{Promotion, PromotionCause, REPLICAS_MAX, Replication, ReplicationPhase, ReplicationStep};
pub use service_template::{FIRST_TEMPLATE, SORT_ORDER_TEMPLATE, script_checksum, script_revision};
pub use service_variables::{ENV_DEFAULTS, VariableValue, url_parts, url_variable_prefix};
pub use shared_volume::{SharedReservations, SharedVolume};
pub use volume::{ExternalVolume, Fetch, HostVolume, PersistentVolume, Reservation, SecretVolume, Volume, VolumeMode};
pub use volume_move::{MoveFailure, MovePhase, MoveStep, VolumeMove};
pub use volume_role::{Retention, RetentionReason, VolumeChange, VolumeRole};
