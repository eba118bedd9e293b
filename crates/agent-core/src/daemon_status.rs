//! Tracks the Docker daemon's availability and schedules container listings.

use model::{NodeCondition, Timestamp};

/// Interval between full listings. Listings are authoritative; events are only hints.
const LIST_INTERVAL_MS: u64 = 10_000;

/// Delay after the first failed listing. Doubles up to [`LIST_RETRY_MAX_MS`].
const LIST_RETRY_MS: u64 = 500;

/// Maximum delay after a failed listing. Bounds the time to notice that Docker has recovered.
const LIST_RETRY_MAX_MS: u64 = 4_000;

/// How long the node accepts no new instances after a start failed on a full disk.
const DISK_FULL_COOLDOWN_MS: u64 = 30_000;

/// Percentage points by which disk usage must fall below the limit before instances can start again.
const DISK_HYSTERESIS: u8 = 5;

/// Consecutive failures after which Docker counts as unavailable. A single failure may be transient.
const DEGRADED_AFTER: u32 = 2;

/// The known status of the Docker daemon.
#[derive(Clone, Debug, Default)]
pub(super) struct DaemonStatus {
    /// A listing has succeeded since this process started.
    pub(super) listed: bool,
    /// A listing is in progress.
    listing: bool,
    list_at: Timestamp,
    failures: u32,
    unavailable: Option<String>,
    full: Option<(Timestamp, String)>,
    /// The disk usage limit in percent, while the node is under disk pressure.
    disk_pressure: Option<u8>,
}

impl DaemonStatus {
    /// Returns whether a listing is due, and if so marks it as in progress.
    pub(super) fn list_due(&mut self, now: Timestamp) -> bool {
        let due = !self.listing && self.list_at <= now;
        self.listing |= due;
        due
    }

    /// Records a successful listing.
    pub(super) fn listed(&mut self, now: Timestamp) {
        self.listing = false;
        self.listed = true;
        self.list_at = now.plus_ms(LIST_INTERVAL_MS);
        self.failures = 0;
        self.unavailable = None;
    }

    /// Records a failed listing.
    pub(super) fn list_failed(&mut self, message: &str, now: Timestamp) {
        self.listing = false;
        let pause = LIST_RETRY_MS.saturating_mul(1 << self.failures.min(10)).min(LIST_RETRY_MAX_MS);
        self.list_at = now.plus_ms(pause);
        self.failed(message);
    }

    /// Schedules an immediate listing after a slow call, to detect a hung daemon.
    pub(super) fn on_slow_call(&mut self, now: Timestamp) {
        self.list_at = self.list_at.min(now);
    }

    /// Records a failed call and schedules an immediate listing to check the daemon.
    pub(super) fn on_failed_call(&mut self, message: &str, now: Timestamp) {
        self.list_at = self.list_at.min(now);
        self.failed(message);
    }

    /// Records that a start failed because Docker's disk is full.
    pub(super) fn on_disk_full(&mut self, message: String, now: Timestamp) {
        self.full = Some((now.plus_ms(DISK_FULL_COOLDOWN_MS), message));
    }

    /// Records the disk usage and its limit, in percent.
    pub(super) fn on_disk_usage(&mut self, used: u8, max: u8) {
        let most = if self.disk_pressure.is_some() { max.saturating_sub(DISK_HYSTERESIS) } else { max };
        self.disk_pressure = (used >= most && max < 100).then_some(max);
    }

    /// Returns why new instances cannot start, if they cannot.
    pub(super) fn reason(&self) -> Option<String> {
        let full = self.full.as_ref().map(|(_, message)| message);
        let pressed = |max: u8| {
            let (words, throttle) = (NodeCondition::DISK_PRESSURE, max.saturating_sub(DISK_HYSTERESIS));
            format!("{words} more than {max} % full: no new instances start until usage is below {throttle} %")
        };
        self.unavailable.as_ref().or(full).cloned().or_else(|| self.disk_pressure.map(pressed))
    }

    /// Expires the disk-full condition.
    pub(super) fn tick(&mut self, now: Timestamp) {
        if self.full.as_ref().is_some_and(|(until, _)| *until <= now) {
            self.full = None;
        }
    }

    /// Returns when [`DaemonStatus::list_due`] or [`DaemonStatus::reason`] changes next.
    pub(super) fn wake_at(&self) -> Option<Timestamp> {
        let list = (!self.listing).then_some(self.list_at);
        let full = self.full.as_ref().map(|(until, _)| *until);
        list.into_iter().chain(full).min()
    }

    fn failed(&mut self, message: &str) {
        self.failures = self.failures.saturating_add(1);
        if self.failures >= DEGRADED_AFTER {
            // Keep the first reason, because each change would add a Raft log entry.
            self.unavailable.get_or_insert_with(|| format!("{}: {message}", NodeCondition::DOCKER_AWAY));
        }
    }
}
