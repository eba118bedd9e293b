//! An app's backup schedule, which its labels define.

use crate::Schedule;
use std::collections::BTreeMap;

/// The label with the cron schedule on which an app's data is backed up.
pub const BACKUP_SCHEDULE_LABEL: &str = "EKIDEN_BACKUP_SCHEDULE";

/// The label with the time zone of that schedule. Defaults to UTC.
pub const BACKUP_ZONE_LABEL: &str = "EKIDEN_BACKUP_TIME_ZONE";

/// The label with the number of scheduled backups to keep.
pub const BACKUP_KEEP_LABEL: &str = "EKIDEN_BACKUP_KEEP";

/// The label with the interval between verifications of the backups, such as `1d`, or `off`.
pub const BACKUP_VERIFY_LABEL: &str = "EKIDEN_BACKUP_VERIFY";

/// The label with a command that checks the restored data in a verification, instead of the health checks.
pub const BACKUP_CHECK_LABEL: &str = "EKIDEN_BACKUP_CHECK";

/// The labels that configure when backups are taken and removed.
pub const BACKUP_LABELS: [&str; 3] = [BACKUP_SCHEDULE_LABEL, BACKUP_ZONE_LABEL, BACKUP_KEEP_LABEL];

/// A backup dated further ahead than this was taken with a wrong clock. It must not suppress backups until then.
pub const BACKUP_CLOCK_SKEW_MS: u64 = 60 * 1000;

/// A week of daily backups.
const KEEP_DEFAULT: u32 = 7;

/// The same limit as for manual snapshots. Listing a store reads every snapshot's description.
const KEEP_MAX: u32 = 1_000;

/// A week.
const VERIFY_INTERVAL_MS_DEFAULT: u64 = 7 * 24 * 60 * 60 * 1000;

/// When an app's data is backed up, and how many backups stay.
#[derive(Clone, Debug)]
pub struct BackupPolicy {
    /// When backups are due.
    pub schedule: Schedule,
    /// The number of scheduled backups to keep per volume.
    pub keep: u32,
    /// The interval between verifications. `None` turns them off.
    pub verify_interval_ms: Option<u64>,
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
        let verify_interval_ms = match labels.get(BACKUP_VERIFY_LABEL).map(String::as_str) {
            None | Some("true") => Some(VERIFY_INTERVAL_MS_DEFAULT),
            Some("off" | "false") => None,
            Some(text) => {
                let invalid = || (BACKUP_VERIFY_LABEL, "must be an interval, such as 12h or 30d, or off".to_owned());
                Some(parse_interval_ms(text).ok_or_else(invalid)?)
            }
        };
        Ok(Some(Self { schedule, keep, verify_interval_ms }))
    }
}

/// Parses a positive whole number with the unit `s`, `m`, `h`, `d` or `w`.
fn parse_interval_ms(text: &str) -> Option<u64> {
    let units = [('s', 1), ('m', 60), ('h', 3_600), ('d', 86_400), ('w', 604_800)];
    let (number, seconds) = units.into_iter().find_map(|(unit, seconds)| Some((text.strip_suffix(unit)?, seconds)))?;
    number.parse::<u64>().ok().filter(|it| *it > 0)?.checked_mul(seconds * 1000)
}
