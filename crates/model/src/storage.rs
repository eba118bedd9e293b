//! Volumes, data snapshots, backups and backing services.

mod backing_service;
mod backup;
mod data;
mod import;
mod missing_volume;
mod volume;
mod volume_role;

pub use backing_service::{BACKING_SERVICE_LABEL, CONNECT_LABEL, PASSWORD_SUFFIX};
pub use backup::{
    BACKUP_CHECK_LABEL, BACKUP_CLOCK_SKEW_MS, BACKUP_KEEP_LABEL, BACKUP_LABELS, BACKUP_SCHEDULE_LABEL,
    BACKUP_VERIFY_LABEL, BACKUP_ZONE_LABEL, BackupPolicy,
};
pub use data::{
    ANONYMIZE_LABEL, ANONYMIZE_PREFIX, AmbiguousSnapshot, DATA_LABEL, DUMP_LABEL, DataSnapshot, InitialData,
    ParseSnapshotNameError, RESTORE_LABEL, SNAPSHOT_COMMAND, SnapshotName, SnapshotOrigin, Verification,
    VerificationOutcome, invalid_data_labels, select_snapshot,
};
pub use import::{Baseline, Import, ImportOptions, ImportOutcome, ImportSource};
pub use missing_volume::{MissingCause, MissingVolume};
pub use volume::{ExternalVolume, Fetch, HostVolume, PersistentVolume, Reservation, SecretVolume, Volume, VolumeMode};
pub use volume_role::{Retention, RetentionReason, VolumeChange, VolumeRole};
