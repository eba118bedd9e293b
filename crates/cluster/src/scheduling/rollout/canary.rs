//! Decides the instance counts while a canary runs.
//!
//! The two versions are kept like two apps: the old one at its full size, and the new one at the size of the current
//! step. The limits of a rolling update apply only after the last step.

pub(crate) use crate::state::canary_counts::{desired_new_count, desired_old_count, of};

use super::{Decision, HealthGate, InstanceSets, KindSubset, classify, count_instances, in_stop_order};
use crate::scheduling::launch_hold::LaunchHold;
use crate::state::State;
use model::{App, Canary, CanaryPhase, ClusterTime, Held, Instance, InstanceId, StopReason};

/// The instances of one version.
pub(crate) struct Pool {
    wanted: u32,
    /// Instances that may stay on their nodes.
    staying: u32,
    /// Instances that must move to other nodes.
    moving: u32,
    /// Instances of both sorts that count as healthy.
    serving: u32,
}

impl Pool {
    /// Returns the pool of the new or of the old version, as of `now`.
    pub(crate) fn of(state: &State, app: &App, canary: &Canary, is_new: bool, now: ClusterTime) -> Self {
        let sets = classify(state, app, now);
        let (instances, wanted) = if is_new {
            (&sets.new, desired_new_count(app, canary))
        } else {
            (&sets.old, desired_old_count(app, canary))
        };
        Self::count(state, app, &HealthGate::of(state, app, now), instances, wanted)
    }

    fn count(state: &State, app: &App, proof: &HealthGate, instances: &[KindSubset<'_>], wanted: u32) -> Self {
        let moving =
            instances.iter().filter(|it| state.must_move(it.sample)).map(KindSubset::len).sum::<usize>() as u32;
        let serving: usize = instances.iter().map(|it| proof.healthy_count(state, app, it.members, it.sample)).sum();
        Self { wanted, staying: count_instances(instances) - moving, moving, serving: serving as u32 }
    }

    /// Returns the number of instances to launch.
    pub(crate) const fn missing(&self) -> u32 {
        self.wanted.saturating_sub(self.staying)
    }

    /// Returns why one of its instances may stop, if it may. `serves` is whether the instance counts as healthy.
    pub(crate) fn stop_reason(&self, state: &State, instance: &Instance, serves: bool) -> Option<StopReason> {
        if serves && self.serving <= self.wanted {
            None
        } else if state.must_move(instance) {
            (self.staying + self.moving > self.wanted).then_some(StopReason::Drained)
        } else {
            (self.staying > self.wanted).then_some(StopReason::Surplus)
        }
    }

    /// Returns the instances that are surplus, or that have been replaced on another node.
    fn stops(
        mut self,
        state: &State,
        app: &App,
        proof: &HealthGate,
        instances: &[KindSubset<'_>],
    ) -> Vec<(InstanceId, StopReason)> {
        let mut stops = Vec::new();
        if self.staying + self.moving <= self.wanted {
            return stops;
        }
        let (idle, serving) = in_stop_order(state, app, proof, instances);
        let mut candidates: Vec<_> = idle.chain(serving).filter_map(|id| state.instance(id)).collect();
        candidates.sort_by_key(|it| !state.must_move(it));
        for instance in candidates {
            let serves = proof.counts(state, app, instance);
            let Some(reason) = self.stop_reason(state, instance, serves) else { continue };
            self.serving -= u32::from(serves);
            if reason == StopReason::Drained {
                self.moving -= 1;
            } else {
                self.staying -= 1;
            }
            stops.push((instance.id, reason));
        }
        stops
    }
}

/// Returns the app as placement must see it to replace an old instance.
pub(crate) fn app_at_old_version(app: &App, canary: &Canary) -> App {
    App { held: Some(Held { at: Some(canary.baseline), keeps: None }), ..app.clone() }
}

/// Returns the phase that a canary enters because of its instances, if it is another one.
///
/// A step's weight takes effect once all its instances are healthy. If none is left, the step waits for them again, and
/// the deployment's deadline applies meanwhile.
pub(crate) fn next_phase(canary: &Canary, new: &Pool, now: ClusterTime) -> Option<CanaryPhase> {
    match canary.phase {
        CanaryPhase::Starting if new.serving >= new.wanted.max(1) => Some(CanaryPhase::Observing { since: now }),
        CanaryPhase::Observing { .. } if new.serving == 0 => Some(CanaryPhase::Starting),
        _ => None,
    }
}

pub(super) fn decide_counts(
    state: &State,
    app: &App,
    canary: &Canary,
    proof: &HealthGate,
    sets: &InstanceSets<'_>,
    decision: &mut Decision,
) {
    let new = Pool::count(state, app, proof, &sets.new, desired_new_count(app, canary));
    let old = Pool::count(state, app, proof, &sets.old, desired_old_count(app, canary));
    decision.shifts_canary = next_phase(canary, &new, proof.now).is_some();
    (decision.missing, decision.launch, decision.launch_old) = (new.missing(), new.missing(), old.missing());
    if decision.launch > 0
        && let Some(hold) = LaunchHold::of(state, app)
    {
        decision.launch = hold.allowed(app, decision.launch, decision.missing);
        decision.hold = Some(hold);
    }
    let until = canary.baseline_backoff.until;
    if decision.launch_old > 0 && proof.now < until {
        decision.launch_old = 0;
        decision.wake_at = Some(decision.wake_at.map_or(until, |it| it.min(until)));
    }
    super::choose_lost(state, app, proof, sets, decision);
    decision.stop.extend(new.stops(state, app, proof, &sets.new));
    decision.stop.extend(old.stops(state, app, proof, &sets.old));
}
