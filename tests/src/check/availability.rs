//! Checks that an instance that returns healthy from a lost node is not stopped while its app is below its minimum.

use super::{Check, SimEvent, has_health_checks, is_resident, n_desired, target_version};
use cluster::state::format_version::REINSTATEMENTS;
use cluster::{App, Command, Event, Goal, Instance, InstanceId, State, StopReason};
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct Availability {
    /// The instances that a plan gave up on lost nodes, and that no agent has been told to stop.
    given_up: BTreeSet<InstanceId>,
}

impl Check for Availability {
    fn name(&self) -> &'static str {
        "availability"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let state = &taken.after;
        if matches!(taken.entry.command, Command::Execute { .. }) && state.supports(REINSTATEMENTS) {
            for event in taken.result.iter().flat_map(|applied| &applied.events) {
                if let Event::InstanceStopping { instance } = event
                    && state.is_unreachable(instance)
                    && instance.goal != Goal::Stop(StopReason::Removed)
                    && !is_canary(&taken.before, instance)
                {
                    self.given_up.insert(instance.id);
                }
            }
        }
        for id in std::mem::take(&mut self.given_up) {
            let Some(instance) = state.instance(id).filter(|instance| instance.goal != Goal::Run) else { continue };
            let Some(app) = state.app(&instance.app).filter(|app| may_stay(state, app, instance)) else { continue };
            if state.is_unreachable(instance) || !state.assignment(instance).stop {
                self.given_up.insert(id);
            } else if is_healthy(state, app, instance) && app.is_ready(instance) && !is_canary(state, instance) {
                let (left, minimum) = (serving(state, app).count() as u64, minimum(state, app));
                if left < minimum {
                    return Err(format!("{}: healthy {id} is stopped, leaving {left} of at least {minimum}", app.id));
                }
            }
        }
        Ok(())
    }
}

/// Returns false if a user has ended the instance or its version, or if it must be the only writer.
fn may_stay(state: &State, app: &App, instance: &Instance) -> bool {
    let Some(target) = target_version(app) else { return false };
    let n_new = serving(state, app).filter(|other| other.run == target.run).count();
    let is_superseded = app.deployment.is_none() && instance.run != target.run && n_new >= n_desired(app) as usize;
    let is_single_writer = app.is_job() || instance.reservation.is_some() || is_resident(&app.current.spec);
    app.instances.contains(&instance.id) && !(app.removing || instance.expedited || is_superseded || is_single_writer)
}

fn is_canary(state: &State, instance: &Instance) -> bool {
    state.app(&instance.app).is_some_and(|app| state.running_canary(app).is_some() && instance.run == app.current.run)
}

fn minimum(state: &State, app: &App) -> u64 {
    // During a canary, the old version keeps its own size. A count in the new definition applies afterwards.
    let canary = state.running_canary(app).filter(|canary| app.is_rolling_out() && !canary.is_scaled);
    let baseline = canary.and_then(|canary| app.versions.get(&canary.baseline));
    let size = baseline.map_or_else(|| n_desired(app), |baseline| app.instance_count_of(baseline));
    let share_ppm = target_version(app).map_or(0, |target| target.spec.policy.upgrade.min_health_ppm);
    (u64::from(size) * u64::from(share_ppm.max(1))).div_ceil(1_000_000)
}

fn serving<'a>(state: &'a State, app: &'a App) -> impl Iterator<Item = &'a Instance> {
    state
        .instances_of(app)
        .map(AsRef::as_ref)
        .filter(move |other| other.goal == Goal::Run && is_healthy(state, app, other))
}

fn is_healthy(state: &State, app: &App, instance: &Instance) -> bool {
    instance.is_serving(has_health_checks(app, instance)) && !state.is_unreachable(instance)
}
