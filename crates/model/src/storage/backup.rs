//! An app's backup schedule.

use crate::settings::{AppSettings, SettingsTable, Verify};
use crate::{AppSpec, Schedule};

/// A backup dated further ahead than this was taken with a wrong clock. It must not suppress backups until then.
pub const BACKUP_CLOCK_SKEW_MS: u64 = 60 * 1000;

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
    /// Returns an app's backup policy, unless it has no schedule or the policy is invalid.
    pub fn of(settings: &AppSettings) -> Option<Self> {
        let schedule = Schedule::new(&settings.backup_schedule, &settings.backup_zone)?;
        let declared = AppSettings::DECLARED;
        let own = [declared.backup_keep.label, declared.backup_verify.label];
        if settings.entries().any(|entry| own.contains(&entry.declaration.label) && entry.problem().is_some()) {
            return None;
        }
        let verify_interval_ms = match settings.backup_verify() {
            Verify::Off => None,
            Verify::Every(interval_ms) => Some(interval_ms),
        };
        Some(Self { schedule, keep: settings.backup_keep(), verify_interval_ms })
    }

    /// Turns scheduled and continuous backups off.
    pub fn clear(settings: &mut AppSettings) {
        settings.backup_schedule.clear();
        settings.backup_zone.clear();
        settings.backup_keep.clear();
        settings.backup_continuous.clear();
        settings.backup_window_s.clear();
        settings.on_node_loss.clear();
    }
}

impl AppSpec {
    /// Returns whether the app is a PostgreSQL service.
    pub fn is_postgres(&self) -> bool {
        self.backing_service().is_some_and(|service| service.starts_with("postgres:"))
    }

    /// Returns whether agents archive the app's WAL.
    pub fn has_continuous_backup(&self) -> bool {
        self.is_postgres() && self.policy.settings.backup_continuous.value() == Some(true)
    }
}
