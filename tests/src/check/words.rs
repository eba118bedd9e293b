//! Checks that, once faults stop, an app is reported as running or suspended exactly if it has converged, and that its
//! status time is not in the future.

use super::{Check, Fact, is_checked, n_wanted};
use cluster::scheduling::status::{self, Word};
use cluster::{App, Condition, Goal, Health, Instance, Moment, State};

/// Compares each app's reported status with its actual state.
#[derive(Default)]
pub(super) struct Words;

impl Check for Words {
    fn name(&self) -> &'static str {
        "status"
    }

    fn see(&mut self, fact: &Fact<'_>) -> Result<(), String> {
        let Fact::Calm { states, now, .. } = fact else { return Ok(()) };
        let Some((_, state)) = states.first() else { return Ok(()) };
        state.apps().try_for_each(|it| is_said_rightly(state, it, *now))
    }
}

fn is_said_rightly(state: &State, app: &App, now: Moment) -> Result<(), String> {
    let told = status::of(state, app, now);
    let wanted = n_wanted(app) as usize;
    let own = state.instances().filter(|it| it.app == app.id);
    let is_all_there = own.filter(|it| serves(state, app, it)).count() >= wanted;
    let is_at_rest = app.deployment.is_none() && !app.removing && is_all_there;
    let is_said_to_be = match told.word {
        Word::Running => wanted > 0,
        Word::Suspended => wanted == 0,
        _ => false,
    };
    if is_at_rest != is_said_to_be {
        return Err(format!("{}: all {wanted} instances healthy: {is_all_there}; reported status: {told:?}", app.id));
    }
    // Versions are unique timestamps, so they can be ahead of a clock that went back.
    let change = app.deployment.and_then(|it| state.deployment(it)).map_or(app.current.version, |it| it.version);
    if told.since > state.time().max(app.current.version).max(change) {
        return Err(format!("{}: status time is in the future: {told:?}", app.id));
    }
    Ok(())
}

fn serves(state: &State, app: &App, it: &Instance) -> bool {
    let is_there = it.goal == Goal::Run && it.condition == Condition::Running;
    let is_forgiven = !it.checks.is_empty() && it.checks.iter().all(|it| it.alive || it.forgiven);
    let is_healthy = it.health == Health::Healthy || (it.health == Health::Unhealthy && is_forgiven);
    is_there && !state.is_unreachable(it) && (!is_checked(app, it) || is_healthy)
}
