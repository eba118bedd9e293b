//! Checks that an app whose instances keep failing is relaunched with its configured backoff.

use super::{Check, SimEvent};
use crate::sim::machine::AppliedEntry;
use cluster::{AppId, Command, Condition, Event, Goal, InstanceId, State, StopReason, TerminationKind};
use std::collections::{BTreeMap, BTreeSet};

/// The failure history of each app.
#[derive(Default)]
pub(super) struct Backoff {
    failures: BTreeMap<AppId, Failures>,
    /// The cluster time at which the history was last reset.
    since: u64,
}

/// Consecutive failures of one app.
#[derive(Default)]
struct Failures {
    delay_ms: u64,
    last_at: u64,
    /// The time of the last failure of an instance that predates the history.
    older_failed_at: u64,
    /// The earliest allowed launch.
    until: u64,
    /// Consecutive plans that launched too early.
    n_early: u32,
}

/// Early launches to tolerate, because a plan may already be in flight when a failure is reported.
const MAX_EARLY_LAUNCHES: u32 = 3;

impl Check for Backoff {
    fn name(&self) -> &'static str {
        "backoff"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        // A version has no failures when its step starts, which may be long after its deployment started.
        let is_held = |state: &State, app: &AppId| state.app(app).is_some_and(|it| it.held.is_some());
        self.failures.retain(|app, _| !is_held(&taken.before, app) || is_held(&taken.after, app));
        match &taken.entry.command {
            // A failed import resets the backoff of its app.
            _ if taken.result.iter().flat_map(|it| &it.events).any(|it| matches!(it, Event::BackoffReset { .. })) => {
                self.reset(taken);
            }
            Command::Report { observations, .. } => {
                for it in observations {
                    self.record_failure(taken, it.instance);
                }
            }
            Command::Execute { .. } => {
                let (mut launched, mut stopped) = (BTreeSet::new(), Vec::new());
                for event in taken.result.iter().flat_map(|it| &it.events) {
                    match event {
                        Event::InstanceLaunched { instance } => drop(launched.insert(&instance.app)),
                        Event::InstanceStopping { instance } => stopped.push(instance.id),
                        // The rollback target has no failures.
                        Event::DeploymentEnded { .. } | Event::DeploymentStarted { .. } => self.reset(taken),
                        _ => {}
                    }
                }
                launched.into_iter().try_for_each(|app| self.check_launch(taken, app))?;
                // Failures that a plan detects itself do not delay its own launches.
                for it in stopped {
                    self.record_failure(taken, it);
                }
            }
            // A user's change resets the backoff.
            it if it.is_user_command() => self.reset(taken),
            _ => {}
        }
        Ok(())
    }
}

impl Backoff {
    fn reset(&mut self, taken: &AppliedEntry) {
        (self.failures, self.since) = (BTreeMap::new(), taken.after.moment().0);
    }

    fn record_failure(&mut self, taken: &AppliedEntry, id: InstanceId) {
        let Some((before, after)) = taken.before.instance(id).zip(taken.after.instance(id)) else { return };
        let Some(app) = taken.before.app(&after.app).filter(|it| it.current.run == after.run) else { return };
        let has_ended = |it: &Condition| matches!(it, Condition::Ended(_));
        let is_failure = matches!(&after.condition, Condition::Ended(end) if end.kind.is_failure());
        let is_given_up = matches!(after.goal, Goal::Stop(StopReason::Stuck | StopReason::Unhealthy));
        let has_failed = (is_failure || is_given_up) && !has_ended(&before.condition) && before.is_desired();
        if !has_failed {
            return;
        }
        let (policy, now) = (&app.current.spec.policy, taken.after.moment().0);
        let launched = after.launched.0;
        let known = self.failures.entry(app.id.clone()).or_default();
        // An instance that predates the history may be part of a correlated failure, and so may any instance launched
        // before it failed.
        if launched <= self.since {
            known.older_failed_at = now;
        }
        if launched <= known.older_failed_at {
            return;
        }
        // Part of a correlated failure, so not a separate attempt.
        if known.delay_ms > 0 && launched <= known.last_at && now > launched + known.delay_ms {
            return;
        }
        // A container that vanished after outliving the delay is not a failed attempt.
        let has_vanished = matches!(&after.condition, Condition::Ended(end) if end.kind == TerminationKind::Vanished);
        if has_vanished && now > launched + known.delay_ms.max(policy.backoff_ms) {
            return;
        }
        let in_a_row = known.delay_ms > 0 && now < known.last_at + policy.backoff_max_ms;
        let grown = known.delay_ms * policy.backoff_factor_ppm / 1_000_000;
        known.delay_ms = if in_a_row { grown } else { policy.backoff_ms }.min(policy.backoff_max_ms);
        known.until = known.until.max(after.launched.0 + known.delay_ms);
        known.last_at = now;
    }

    fn check_launch(&mut self, taken: &AppliedEntry, app: &AppId) -> Result<(), String> {
        let Some(known) = self.failures.get_mut(app) else { return Ok(()) };
        let now = taken.after.moment().0;
        known.n_early = if now < known.until { known.n_early + 1 } else { 0 };
        if known.n_early > MAX_EARLY_LAUNCHES {
            return Err(format!(
                "{app} repeatedly launches during its backoff, this time {} ms early",
                known.until - now
            ));
        }
        Ok(())
    }
}
