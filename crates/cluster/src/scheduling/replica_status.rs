//! Describes what a replicated service lacks, and what an operator can do about it.

use crate::state::State;
use crate::state::replicas::{is_up, running_instance};
use model::{App, Health, InstanceId, Replication, ReplicationPhase};

/// Why a service has no primary, if the leader cannot choose one without risking acknowledged commits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Impasse {
    pub message: String,
    pub advice: String,
    /// The command that gives up commits to end it, if a replica runs.
    pub command: Option<String>,
}

/// Returns the node of a replica, also after that node was removed.
pub fn node_of(state: &State, app: &App, volume: InstanceId) -> String {
    let missing = || app.missing.iter().find(|missing| missing.id == volume).map(|missing| &missing.node);
    let node = state.reservation(volume).map(|volume| &volume.node).or_else(missing);
    node.map_or_else(|| "a node that no longer has it".to_owned(), ToString::to_string)
}

/// Returns the reason that follows the status `degraded`, if the service lacks its primary or a synchronous standby.
pub(crate) fn shortfall(app: &App) -> Option<String> {
    let replication = app.replication.as_deref().filter(|_| app.is_replicated())?;
    let wanted = app.desired_count();
    match replication.phase {
        _ if wanted == 0 || replication.is_complete(wanted) => None,
        ReplicationPhase::Serving => Some(format!("{} of {wanted} in sync", replication.synchronous.len() + 1)),
        ReplicationPhase::Demoting { .. } => Some("switchover".to_owned()),
        ReplicationPhase::Promoting => Some("no primary".to_owned()),
        ReplicationPhase::Unconfirmed => Some("primary unknown".to_owned()),
    }
}

/// Explains what the replicas are waiting for.
pub(crate) fn sentences(state: &State, app: &App) -> Vec<String> {
    let Some(replication) = app.replication.as_deref().filter(|_| shortfall(app).is_some()) else { return Vec::new() };
    let (id, node) = (&app.id, |volume| node_of(state, app, volume));
    if let Some(impasse) = impasse(state, app) {
        return vec![format!("{id}: {}; {}", impasse.message, impasse.advice)];
    }
    if let ReplicationPhase::Demoting { to } = replication.phase {
        return vec![format!("{id}: switching the primary from {} to {}", node(replication.primary), node(to))];
    }
    if !replication.is_complete(1) {
        return vec![format!("{id}: waiting for the primary on {} to accept writes", node(replication.primary))];
    }
    let behind = replication.standbys.difference(&replication.synchronous);
    let sentence = |standby: &InstanceId| {
        let node = state.node(&state.reservation(*standby)?.node)?;
        let name = node.id();
        if node.is_lost() {
            let delay_s = app.current.spec.policy.settings.replace_after_s();
            return Some(format!(
                "{id}: the standby on {name} is replaced on a free node once {name} has been lost for {delay_s} s"
            ));
        }
        if running_instance(state, *standby).is_some() {
            return Some(format!(
                "{id}: the standby on {name} is not synchronous yet; see `ekiden service replicas {id}`"
            ));
        }
        node.cordon
            .as_ref()
            .map(|_| format!("{id}: the standby on {name} starts again after `ekiden node uncordon {name}`"))
    };
    let is_serving = is_up(state, app, replication.primary);
    let serving = is_serving.then(|| format!("{id}: the primary on {} accepts writes", node(replication.primary)));
    serving.into_iter().chain(behind.filter_map(sentence)).collect()
}

/// Returns why the service waits for an operator, if it does.
pub fn impasse(state: &State, app: &App) -> Option<Impasse> {
    let replication = app.replication.as_deref().filter(|_| app.desired_count() > 0 && !state.is_restoring())?;
    let (id, primary) = (&app.id, node_of(state, app, replication.primary));
    let switch_to = |volume| format!("ekiden service switchover {id} --to {} --force", node_of(state, app, volume));
    if replication.phase == ReplicationPhase::Unconfirmed {
        let advice = format!(
            "start the nodes of all its replicas; if one is gone for good, compare the others with `ekiden service \
             replicas {id}`, and choose one with `ekiden service switchover {id} --to NODE --force`"
        );
        let message = "the restored cluster cannot tell yet which replica is the primary".to_owned();
        return Some(Impasse { message, advice, command: None });
    }
    if !is_primary_gone(state, app, replication)
        || replication.synchronous.iter().any(|standby| is_up(state, app, *standby))
    {
        return None;
    }
    let message = format!("its primary on {primary} is down, and no standby that runs is known to have every commit");
    let complete = std::iter::once(replication.primary).chain(replication.synchronous.iter().copied());
    let nodes: Vec<String> = complete.map(|volume| node_of(state, app, volume)).collect();
    let first = format!("bring {} back to keep all data", nodes.join(" or "));
    let command = switch_to(replication.standbys.iter().copied().find(|standby| is_up(state, app, *standby))?);
    let advice = format!(
        "{first}; otherwise make sure that {primary} is off, and run `{command}`, which loses the commits that this standby lacks"
    );
    Some(Impasse { message, advice, command: Some(command) })
}

/// Returns whether the primary cannot start again by itself.
fn is_primary_gone(state: &State, app: &App, replication: &Replication) -> bool {
    let Some(volume) = state.reservation(replication.primary).filter(|volume| volume.is_active()) else { return true };
    let cannot_start =
        |node: &model::Node| node.is_lost() || (!node.is_schedulable() && state.volume_user(volume).is_none());
    state.node(&volume.node).is_none_or(|node| cannot_start(node))
        || state.has_disappeared(app, volume)
        || state.volume_user(volume).is_some_and(|instance| instance.health == Health::Unhealthy)
}
