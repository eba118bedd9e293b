//! The time scale of a run. Most runs are short and dense. Long runs simulate hours, with users who work in bursts and
//! faults that are minutes apart, to expose bugs that only appear over time.

use super::faults::Options;
use super::rng::Rng;
use cluster::{AppSpec, Command, LockOptions, Unreachable};

/// Seeds from this value up produce long runs.
pub const FIRST_LONG_SEED: u64 = 1_000_000;

/// The time scale of a run. Durations are in milliseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimeScale {
    /// The factor by which durations are stretched.
    pub factor: u64,
    /// The length of a burst of user activity.
    pub work_ms: u64,
    /// The idle time between bursts, or 0 for none.
    pub rest_ms: u64,
    /// The interval between agent ticks.
    pub wake_ms: u64,
    /// How long the cluster must stay converged at the end, without new log entries.
    pub quiet_ms: u64,
    /// The interval between convergence checks.
    pub check_ms: u64,
}

impl TimeScale {
    /// The time scale of a short run.
    pub const SHORT: Self = Self { factor: 1, work_ms: 0, rest_ms: 0, wake_ms: 100, quiet_ms: 8_000, check_ms: 2_000 };

    /// Returns `at` if it falls in a burst of activity, or else a time in the next burst.
    pub const fn next_active_time(&self, at: u64) -> u64 {
        let day = self.work_ms + self.rest_ms;
        if self.rest_ms == 0 || at % day < self.work_ms { at } else { (at / day + 1) * day + at % self.work_ms }
    }

    /// Stretches the durations in a command to this time scale.
    pub fn slow_down(&self, command: &mut Command) {
        match command {
            Command::PutApps { apps, .. } => apps.iter_mut().for_each(|it| self.slow_down_app(&mut it.0)),
            Command::Deploy { request } => request.apps.iter_mut().for_each(|it| self.slow_down_app(&mut it.0)),
            Command::PutGroup { update, .. } => {
                update.apps.iter_mut().flatten().for_each(|it| self.slow_down_app(it));
            }
            Command::Lock { options, .. }
            | Command::Pin { options, .. }
            | Command::RestoreApp { pin: Some(options), .. } => {
                self.slow_down_lock(options);
            }
            _ => {}
        }
    }

    fn slow_down_app(&self, app: &mut AppSpec) {
        let policy = &mut app.policy;
        if policy.backoff_max_ms != 5_000 {
            // Already stretched when it was first submitted.
            return;
        }
        policy.backoff_max_ms *= self.factor;
        policy.health_checks.iter_mut().for_each(|it| it.interval_ms *= self.factor.min(20));
        if let Unreachable::After { inactive_ms, expunge_ms } = &mut policy.unreachable {
            (*inactive_ms, *expunge_ms) = (*inactive_ms * self.factor, *expunge_ms * self.factor);
        }
        if let Some(deadline_s) = policy.settings.deadline_s.value() {
            policy.settings.deadline_s = (deadline_s * self.factor).into();
        }
    }

    const fn slow_down_lock(&self, options: &mut LockOptions) {
        if let Some(for_ms) = &mut options.for_ms {
            *for_ms *= self.factor;
        }
    }
}

impl Options {
    /// Turns these options into a long run.
    pub(super) fn make_long(&mut self, rng: &mut Rng) {
        let factor = *rng.pick(&[20, 60, 60, 120]);
        self.time_scale = TimeScale {
            factor,
            work_ms: rng.range(30_000, 180_000),
            rest_ms: rng.range(5, 90) * 60_000,
            wake_ms: 500,
            quiet_ms: 1_800_000,
            check_ms: 60_000,
        };
        self.storm_ms = rng.range(2 * 3_600_000, 6 * 3_600_000);
        self.settle_ms = 4 * 3_600_000;
        self.heartbeat_timeout_ms = *rng.pick(&[10_000, 10_000, 60_000, 600_000]);
        for rate in [
            &mut self.partition_ms,
            &mut self.crash_ms,
            &mut self.pause_ms,
            &mut self.agent_ms,
            &mut self.daemon_ms,
            &mut self.container_ms,
            &mut self.node_ms,
            &mut self.clock_ms,
            &mut self.silence_ms,
            &mut self.copy_ms,
            &mut self.operator_ms,
            &mut self.membership_ms,
        ] {
            *rate *= factor;
        }
    }
}
