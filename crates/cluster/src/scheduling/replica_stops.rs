//! The order in which replicas stop for an update, a scale-down or a drain: one standby at a time, and never the primary
//! while a switchover can relieve it.

use crate::state::State;
use crate::state::replicas::{is_draining, is_up};
use model::{App, Instance, InstanceId, Replication, ReplicationPhase, StopReason};

/// Returns whether these rules, and not those of other apps, decide stops for this reason.
pub(crate) const fn decides(reason: StopReason) -> bool {
    matches!(reason, StopReason::Replaced | StopReason::Surplus | StopReason::Drained)
}

/// Returns the instance that stops next, or all of them if the service is stopped.
pub(crate) fn due(state: &State, app: &App, replication: &Replication) -> Vec<(InstanceId, StopReason)> {
    let desired = state.instances_of(app).filter(|instance| instance.is_desired());
    let mut stops: Vec<_> =
        desired.filter_map(|instance| Some((instance.id, reason(state, app, replication, instance)?))).collect();
    if app.desired_count() > 0 {
        stops.truncate(1);
    }
    stops
}

/// Returns why an instance may stop now, if it may.
pub(crate) fn reason(state: &State, app: &App, replication: &Replication, instance: &Instance) -> Option<StopReason> {
    let volume = instance.reservation?;
    let is_outdated = app.is_rolling_out() && !app.is_current(instance);
    if app.desired_count() == 0 {
        return Some(StopReason::Surplus);
    }
    let is_primary_up = is_up(state, app, replication.primary);
    if volume == replication.primary {
        let is_alone = app.desired_count() == 1 && replication.standbys.is_empty();
        let cannot_switch =
            app.replica_command(instance).is_none() || (!is_primary_up && replication.synchronous.is_empty());
        return (is_outdated && (is_alone || cannot_switch)).then_some(StopReason::Replaced);
    }
    let is_synchronous = replication.synchronous.contains(&volume);
    // A synchronous standby may be about to become the primary.
    let is_needed = is_synchronous && (replication.phase != ReplicationPhase::Serving || !is_primary_up);
    if is_needed || replication.phase == ReplicationPhase::Unconfirmed {
        return None;
    }
    let standbys = || {
        let desired = state.instances_of(app).filter(|other| other.is_desired());
        desired.filter_map(|other| Some((other, other.reservation.filter(|id| replication.standbys.contains(id))?)))
    };
    if standbys().count() >= app.desired_count() as usize {
        let least_useful = standbys()
            .max_by_key(|(other, id)| (!replication.synchronous.contains(id), state.is_unreachable(other), *id));
        return least_useful.filter(|(_, id)| *id == volume).map(|_| StopReason::Surplus);
    }
    if is_draining(state, volume) {
        return Some(StopReason::Drained);
    }
    let are_others_ready =
        replication.is_complete(app.desired_count()) && standbys().count() == replication.standbys.len();
    (is_outdated && (!is_synchronous || are_others_ready)).then_some(StopReason::Replaced)
}
