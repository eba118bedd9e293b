//! Checks that, once faults stop, an app is reported as running or suspended exactly if it has converged, and that its
//! status time is not in the future.

use super::{Check, SimEvent, has_health_checks, n_desired};
use cluster::scheduling::status::{self, StatusKind};
use cluster::{App, ClusterTime, Condition, Goal, Health, Instance, State};

/// Compares each app's reported status with its actual state.
#[derive(Default)]
pub(super) struct AppStatus;

impl Check for AppStatus {
    fn name(&self) -> &'static str {
        "status"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Quiescent { states, now, .. } = fact else { return Ok(()) };
        let Some((_, state)) = states.first() else { return Ok(()) };
        state.apps().try_for_each(|it| check_status(state, it, *now))
    }
}

fn check_status(state: &State, app: &App, now: ClusterTime) -> Result<(), String> {
    let reported = status::of(state, app, now);
    let wanted = n_desired(app) as usize;
    let own = state.instances().filter(|it| it.app == app.id);
    let is_all_there = own.filter(|it| is_healthy(state, app, it)).count() >= wanted;
    let is_at_rest = app.deployment.is_none() && !app.removing && is_all_there;
    let is_said_to_be = match reported.word {
        StatusKind::Running => wanted > 0,
        StatusKind::Suspended => wanted == 0,
        _ => false,
    };
    if is_at_rest != is_said_to_be {
        return Err(format!(
            "{}: all {wanted} instances healthy: {is_all_there}; reported status: {reported:?}",
            app.id
        ));
    }
    // Versions are unique timestamps, so they can be ahead of a clock that went back.
    let change = app.deployment.and_then(|it| state.deployment(it)).map_or(app.current.version, |it| it.version);
    if reported.since > state.time().max(app.current.version).max(change) {
        return Err(format!("{}: status time is in the future: {reported:?}", app.id));
    }
    Ok(())
}

fn is_healthy(state: &State, app: &App, it: &Instance) -> bool {
    let is_there = it.goal == Goal::Run && it.condition == Condition::Running;
    let is_below_threshold = !it.checks.is_empty() && it.checks.iter().all(|it| it.alive || it.below_threshold);
    let is_healthy = it.health == Health::Healthy || (it.health == Health::Unhealthy && is_below_threshold);
    is_there && !state.is_unreachable(it) && (!has_health_checks(app, it) || is_healthy)
}
