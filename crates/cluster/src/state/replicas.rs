//! Queries about the replicas of a replicated service.

use crate::state::State;
use model::{App, Instance, InstanceId, NodeStatus, Replication};

/// Returns the instance of a replica if it runs and is not told to stop. Its node may be lost.
pub fn running_instance(state: &State, volume: InstanceId) -> Option<&Instance> {
    let volume = state.reservation(volume).filter(|volume| volume.is_active())?;
    state.volume_user(volume).filter(|instance| instance.is_running()).map(AsRef::as_ref)
}

/// Returns whether a replica has a healthy instance on a node that is not lost.
pub fn is_up(state: &State, app: &App, volume: InstanceId) -> bool {
    running_instance(state, volume)
        .is_some_and(|instance| app.is_instance_healthy(instance) && !state.is_unreachable(instance))
}

/// Returns whether a replica's node is being drained.
pub(crate) fn is_draining(state: &State, volume: InstanceId) -> bool {
    let node = state.reservation(volume).and_then(|volume| state.node(&volume.node));
    node.is_some_and(|node| node.cordon.as_ref().is_some_and(|cordon| cordon.drains))
}

/// Returns whether a replica's instance is about to stop, for an update, a drain or a move of its volume.
pub(crate) fn must_restart(state: &State, app: &App, volume: InstanceId) -> bool {
    let is_outdated =
        running_instance(state, volume).is_some_and(|instance| app.is_rolling_out() && !app.is_current(instance));
    is_outdated || is_draining(state, volume) || app.running_move().is_some_and(|current| current.source == volume)
}

/// Returns the synchronous standbys that can take over in a switchover and stay the primary.
pub fn successors<'a>(
    state: &'a State,
    app: &'a App,
    replication: &'a Replication,
) -> impl Iterator<Item = InstanceId> {
    let is_ready = |volume: InstanceId| {
        let node = state.reservation(volume).and_then(|volume| state.node(&volume.node));
        node.is_some_and(|node| node.status == NodeStatus::Ready)
    };
    let can_lead = move |volume: &InstanceId| {
        is_up(state, app, *volume) && is_ready(*volume) && !must_restart(state, app, *volume)
    };
    replication.synchronous.iter().copied().filter(can_lead)
}
