//! Withdraws or confirms the stops of instances that were given up on lost nodes.
//!
//! No agent has received such a stop, and the container may be the last healthy one of its app. When the node returns,
//! a needed instance is reinstated if its place is free, and otherwise serves until its replacement does. Any other
//! stop becomes final in the same entry, so a stop that an agent may have seen is never withdrawn.

use crate::apply::Applier;
use crate::event::Event;
use crate::scheduling::rollout::HealthGate;
use crate::scheduling::rollout::canary::{self, Pool};
use crate::state::State;
use crate::state::format_version::REINSTATEMENTS;
use model::{App, Goal, Instance, InstanceId, StopReason};
use std::sync::Arc;

impl Applier<'_> {
    /// Returns the reason to record for a planned stop. Updates, drains and scaling stop instances on lost nodes first,
    /// on the assumption that they are dead.
    pub(crate) fn recorded_stop_reason(&self, instance: &Instance, reason: StopReason) -> StopReason {
        let is_presumed_dead = self.state.supports(REINSTATEMENTS)
            && matches!(reason, StopReason::Replaced | StopReason::Surplus | StopReason::Drained)
            && self.state.is_unreachable(instance)
            && instance.reservation.is_none()
            && self.state.app(&instance.app).is_some_and(|app| !app.is_job());
        if is_presumed_dead { StopReason::Lost } else { reason }
    }

    /// Reviews the given-up instances of the apps that this entry has affected.
    pub(crate) fn review_lost_instances(&mut self) {
        if !self.state.supports(REINSTATEMENTS) || self.state.is_restoring() {
            return;
        }
        let state = &*self.state;
        let mut due: Vec<InstanceId> = Vec::new();
        for app in self.touched.iter().filter_map(|id| state.app(id)).filter(|app| !app.is_job()) {
            let given_up = state.kinds(&app.id).filter(|(.., one)| one.goal == Goal::Stop(StopReason::Lost));
            let decidable = given_up.filter(|(.., one)| !state.is_unreachable(one) || is_superseded(state, app, one));
            due.extend(decidable.flat_map(|(_, members, _)| members.ids()));
        }
        due.sort_unstable();
        for id in due {
            let Some(instance) = self.state.instance(id) else { continue };
            let Some(app) = self.state.app(&instance.app) else { continue };
            let goal = next_goal(self.state, app, instance);
            if goal != instance.goal {
                let instance = self.put_instance(Instance { goal, ..Instance::clone(instance) });
                if goal == Goal::Run {
                    self.event(Event::InstanceChanged { instance: Arc::clone(&instance) });
                }
                self.event(Event::InstanceReassigned { instance });
            }
        }
    }
}

/// Returns whether a later version has fully taken over. The instance's version must then never come back by itself.
fn is_superseded(state: &State, app: &App, instance: &Instance) -> bool {
    app.deployment.is_none() && !app.is_current(instance) && state.tally(app).new.serving >= app.desired_count()
}

fn next_goal(state: &State, app: &App, instance: &Instance) -> Goal {
    let is_new = app.is_current(instance);
    let stop = Goal::Stop(if is_new { StopReason::Surplus } else { StopReason::Replaced });
    if !state.can_serve_again(app, instance) {
        return stop;
    }
    let has_place = match canary::of(state, app) {
        Some(canary) => Pool::of(state, app, canary, is_new, state.moment()).missing() > 0,
        None if app.is_rolling_out() && !is_new => {
            return if is_below_update_minimum(state, app) { Goal::Run } else { stop };
        }
        None => state.has_vacancy(app),
    };
    if has_place && state.is_needed(app, instance) {
        Goal::Run
    } else if state.must_stop(instance) {
        stop
    } else {
        instance.goal
    }
}

/// Returns whether an update lacks healthy instances. It gets no more than its minimum back: their health dates from
/// before the loss, and must not be the reason why another instance stops.
fn is_below_update_minimum(state: &State, app: &App) -> bool {
    let gate = HealthGate::of(state, app, state.moment());
    let desired = state.kinds(&app.id).filter(|(.., one)| one.is_desired());
    let serving: usize = desired.map(|(_, members, one)| gate.healthy_count(state, app, members, one)).sum();
    // Even without a minimum, the last instance serves until the new image is pulled.
    let minimum = app.target_version().map_or(0, |target| app.limits(target).0).max(1);
    serving < minimum.min(app.desired_count()) as usize
}
