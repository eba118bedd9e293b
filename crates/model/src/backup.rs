//! An app's backup schedule, which its labels define.

use super::Schedule;
use std::collections::BTreeMap;

/// The label with the cron schedule on which an app's data is backed up.
pub const BACKUP_SCHEDULE_LABEL: &str = "EKIDEN_BACKUP_SCHEDULE";

/// The label with the time zone of that schedule. Defaults to UTC.
pub const BACKUP_ZONE_LABEL: &str = "EKIDEN_BACKUP_TIME_ZONE";

/// The label with the number of scheduled backups to keep.
pub const BACKUP_KEEP_LABEL: &str = "EKIDEN_BACKUP_KEEP";

/// All labels that configure backups.
pub const BACKUP_LABELS: [&str; 3] = [BACKUP_SCHEDULE_LABEL, BACKUP_ZONE_LABEL, BACKUP_KEEP_LABEL];

/// A backup dated further ahead than this was taken with a wrong clock. It must not suppress backups until then.
pub const BACKUP_CLOCK_SKEW_MS: u64 = 60 * 1000;

/// A week of daily backups.
const KEEP_DEFAULT: u32 = 7;

/// The same limit as for manual snapshots. Listing a store reads every snapshot's description.
const KEEP_MAX: u32 = 1_000;

/// When an app's data is backed up, and how many backups stay.
#[derive(Clone, Debug)]
pub struct BackupPolicy {
    /// When backups are due.
    pub schedule: Schedule,
    /// The number of scheduled backups to keep per volume.
    pub keep: u32,
}

impl BackupPolicy {
    /// Parses the policy from labels. Returns `None` for an app without a backup schedule.
    ///
    /// # Errors
    ///
    /// Returns the invalid label and the error message.
    pub fn of(labels: &BTreeMap<String, String>) -> Result<Option<Self>, (&'static str, String)> {
        let Some(schedule) = Schedule::from_labels(labels, BACKUP_SCHEDULE_LABEL, BACKUP_ZONE_LABEL)? else {
            let stray = BACKUP_LABELS.into_iter().find(|it| labels.contains_key(*it));
            return stray.map_or(Ok(None), |it| Err((it, format!("requires the label {BACKUP_SCHEDULE_LABEL}"))));
        };
        let keep = labels.get(BACKUP_KEEP_LABEL).map_or(Some(KEEP_DEFAULT), |it| it.parse().ok());
        let keep = keep.filter(|it| (1..=KEEP_MAX).contains(it));
        let keep = keep.ok_or_else(|| (BACKUP_KEEP_LABEL, format!("must be a whole number from 1 to {KEEP_MAX}")))?;
        Ok(Some(Self { schedule, keep }))
    }
}
