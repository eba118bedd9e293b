//! An app's recent history, from which its status derives a start time and restart count.

use crate::{ClusterTime, Instance, TerminationKind, Timestamp};
use serde::{Deserialize, Serialize};

/// A failure after being healthy for this long counts as isolated, not as part of a crash loop.
pub const STABLE_MS: u64 = 60_000;

/// A failure streak ends after the app has been healthy for twice the failed instances' lifetime, but at least this
/// long. Even a crash-looping app is briefly up.
const RECOVERY_MS_MIN: u64 = 5_000;

/// The maximum healthy time needed to end a failure streak.
const RECOVERY_MS_MAX: u64 = 60_000;

/// An app's recent history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusHistory {
    /// Whether all desired instances of its target version are healthy.
    pub whole: bool,
    /// When `whole` last changed, in wall-clock time. 0 if written by an older version.
    pub since: Timestamp,
    /// When `whole` last changed, in cluster time.
    pub moment: ClusterTime,
    /// The number of failed instances since the last definition change or restart.
    pub restarts: u32,
    /// The current failure streak, if any.
    pub streak: Option<Streak>,
    /// A placement failure has been reported.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub declined: bool,
}

/// Consecutive failures with no stable period between them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Streak {
    /// The first failure, in wall-clock time.
    pub since: Timestamp,
    /// The first failure, in cluster time.
    pub moment: ClusterTime,
    /// An instance that was launched after the first failure has failed as well.
    pub again: bool,
    /// Whether the last failed instance had started.
    pub ran: bool,
    /// The longest lifetime among the failed instances, in milliseconds.
    pub lived_ms: u64,
}

/// A summary of a failed instance.
#[derive(Clone, Copy, Debug)]
pub struct FailedInstance {
    /// When it was launched.
    pub(crate) launched: ClusterTime,
    /// Whether its container had run.
    pub(crate) ran: bool,
    /// How long it ran.
    pub(crate) lived_ms: u64,
    /// Whether it became healthy, or has no health checks.
    pub(crate) was_healthy: bool,
}

impl FailedInstance {
    /// Summarizes an instance that is failing now.
    pub fn of(it: &Instance, is_checked: bool, kind: TerminationKind, now: ClusterTime) -> Self {
        let was_healthy = || !it.checks.is_empty() && it.checks.iter().all(|it| it.first_success.is_some());
        Self {
            launched: it.launched,
            ran: kind != TerminationKind::NotStarted,
            lived_ms: it.since.running.map_or(0, |since| now.since_ms(since)),
            was_healthy: !is_checked || was_healthy(),
        }
    }
}

impl Streak {
    /// Returns how long the app must stay healthy to end the streak.
    pub fn calm_ms(&self) -> u64 {
        self.lived_ms.saturating_mul(2).clamp(RECOVERY_MS_MIN, RECOVERY_MS_MAX)
    }
}

impl StatusHistory {
    /// Records whether all desired instances are healthy.
    pub fn set_healthy(&mut self, whole: bool, (since, moment): (Timestamp, ClusterTime)) {
        (self.whole, self.since, self.moment, self.declined) = (whole, since, moment, false);
    }

    /// Records an instance failure.
    pub fn record_failure(&mut self, it: FailedInstance, (since, moment): (Timestamp, ClusterTime)) {
        self.restarts = self.restarts.saturating_add(1);
        if it.was_healthy && it.lived_ms >= STABLE_MS {
            return;
        }
        let streak = self.failing(moment).unwrap_or(Streak { since, moment, ..Streak::default() });
        self.streak = Some(Streak {
            again: streak.again || it.launched > streak.moment,
            ran: it.ran,
            lived_ms: streak.lived_ms.max(it.lived_ms),
            ..streak
        });
    }

    /// Clears the failure history after a definition change or restart.
    pub(crate) fn reset_failures(&mut self) {
        (self.restarts, self.streak, self.declined) = (0, None, false);
    }

    /// Returns the failure streak, unless it has ended.
    pub fn failing(&self, now: ClusterTime) -> Option<Streak> {
        self.streak.filter(|it| !self.whole || now.since_ms(self.moment) < it.calm_ms())
    }
}
