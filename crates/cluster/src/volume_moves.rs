//! Decides where a volume moves, and what the leader does next for a running move.
//!
//! The state has a move's phase. What the leader has seen of the copies is in [`Attempts`], which a new leader starts
//! empty. The receiving agent records the files that it has copied, so a repeated pass copies only the changes.

use crate::command::Rejected;
use crate::scheduling::place::{Colocated, PlacementRules};
use crate::state::State;
use crate::state::replicas::successors;
use model::{
    App, AppId, ClusterTime, InstanceId, MoveFailure, MovePhase, MoveStep, Node, NodeId, NodeStatus, Reservation,
    VolumeMove,
};
use std::collections::BTreeSet;

/// The app is stopped once a pass takes no longer than this, since the last one takes about as long.
const SHORT_PASS_MS: u64 = 2_000;

/// The most passes while the app runs.
const PASSES_MAX: usize = 10;

/// The number of errors from agents at which a move fails.
const ERRORS_MAX: u32 = 3;

/// How often a move may stop its app.
const STOPS_MAX: u32 = 3;

/// What the leader has seen in the current phase of a move.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Attempts {
    /// The completed passes, oldest first.
    pub passes: Vec<Pass>,
    /// The latest error that an agent reported.
    pub error: Option<String>,
    pub n_errors: u32,
    /// A pass has lost its connection to an agent.
    pub was_interrupted: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pass {
    pub changed_bytes: u64,
    pub duration_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Nothing can be done for this reason. Earlier passes no longer show how much is left to copy.
    Wait(String),
    Copy {
        from: NodeId,
        to: NodeId,
        is_final: bool,
    },
    Submit(MoveStep),
}

impl Attempts {
    /// Returns whether another pass would not shorten the downtime much.
    fn has_converged(&self) -> bool {
        match self.passes[..] {
            [.., last] if last.duration_ms <= SHORT_PASS_MS || self.passes.len() >= PASSES_MAX => true,
            [.., previous, last] => last.changed_bytes >= previous.changed_bytes / 4 * 3,
            [] | [_] => false,
        }
    }
}

/// Returns the next action for the app's move, or `None` if it has no running one.
pub fn next_action(state: &State, app: &App, attempts: &Attempts, now: ClusterTime) -> Option<Action> {
    action(state, Some(app), app.running_move()?, attempts, now)
}

/// The same for any volume that an app has or had.
pub fn next_action_of(state: &State, id: &AppId, attempts: &Attempts, now: ClusterTime) -> Option<Action> {
    match state.running_retained_move(id) {
        Some(current) => action(state, None, current, attempts, now),
        None => next_action(state, state.app(id)?, attempts, now),
    }
}

/// `app` is `None` for a retained volume.
fn action(
    state: &State,
    app: Option<&App>,
    current: &VolumeMove,
    attempts: &Attempts,
    now: ClusterTime,
) -> Option<Action> {
    let source = state.reservation(current.source)?;
    let (from, to) = (state.node(&source.node)?, state.node(&state.reservation(current.target)?.node)?);
    let is_final = current.phase == MovePhase::Finishing;
    let fail = |failure| Some(Action::Submit(MoveStep::Fail(failure)));

    if let Some(error) = attempts.error.as_ref().filter(|_| is_final || attempts.n_errors >= ERRORS_MAX) {
        return fail(MoveFailure::Copy(error.clone()));
    }
    if is_final && (attempts.was_interrupted || to.status != NodeStatus::Ready) {
        return Some(Action::Submit(resume(current)));
    }
    if let Some(lost) = [from, to].into_iter().find(|node| node.is_lost()) {
        return Some(Action::Wait(format!("waiting for node {}, which is lost", lost.id())));
    }
    if is_final && source.holder.is_some() {
        return Some(Action::Wait("stopping the instance".to_owned()));
    }
    if let Some(sharer) = state.sharing_instances(source).next().filter(|_| is_final) {
        return Some(Action::Wait(format!("stopping {}, which shares the volume", sharer.app)));
    }
    if let Some(reason) = app.and_then(|app| reason_not_to_stop(state, app, source, to)).filter(|_| !is_final) {
        return Some(Action::Wait(reason));
    }
    let has_copied = if is_final { !attempts.passes.is_empty() } else { attempts.has_converged() };
    if !has_copied {
        return Some(Action::Copy { from: from.id().clone(), to: to.id().clone(), is_final });
    }
    match app.and_then(|app| obstacle(state, app, source, to, now)) {
        Some(reason) => fail(MoveFailure::NoRoom(reason)),
        None => Some(Action::Submit(if is_final { MoveStep::Switch } else { MoveStep::Stop })),
    }
}

const fn resume(current: &VolumeMove) -> MoveStep {
    if current.n_stops >= STOPS_MAX { MoveStep::Fail(MoveFailure::Interrupted) } else { MoveStep::Resume }
}

fn reason_not_to_stop(state: &State, app: &App, source: &Reservation, to: &Node) -> Option<String> {
    if let NodeStatus::Degraded { reason } = &to.status {
        return Some(format!("waiting for node {}, which is degraded: {reason}", to.id()));
    }
    if let Some(sharer) = state.sharers_of(&source.app).find(|app| state.unsaved_orphans(&app.id).next().is_some()) {
        return Some(format!("waiting for the orphans of {}, which may write to the volume", sharer.id));
    }
    if let Some(conflict) = state.volume_move_blocker(app) {
        return Some(format!("waiting for {conflict}"));
    }
    let user = state.volume_user(source).filter(|user| app.is_instance_healthy(user))?;
    let roles = app.replication.as_deref().filter(|roles| roles.primary == source.id);
    if roles.is_some_and(|roles| successors(state, app, roles).next().is_some()) {
        return Some("waiting for a switchover to a standby".to_owned());
    }
    let mut others = state.instances_of(app).filter(|other| other.id != user.id && other.is_desired());
    let is_another_starting = others.any(|other| !app.is_instance_healthy(other) && !state.is_unreachable(other));
    is_another_starting.then(|| "waiting for the app's other instances to be healthy".to_owned())
}

/// Returns the state without the instances that move with `source`, which must not count against their own constraints.
fn without_user(state: &State, source: &Reservation) -> State {
    let others = state.colocated_apps(&source.app).into_values().flat_map(|app| app.instances.iter().copied());
    state.without_instances(others.chain(source.holder).collect::<BTreeSet<InstanceId>>().into_iter())
}

/// Returns why the instance of `source` could not run on a node that has its volume.
fn obstacle(state: &State, app: &App, source: &Reservation, node: &Node, now: ClusterTime) -> Option<String> {
    let after = without_user(state, source);
    let own = PlacementRules::alone(&after, after.app(&app.id)?, now).move_obstacle(node);
    own.or_else(|| Colocated::of(&after, &app.id, now).move_obstacle(after.node(node.id())?))
}

/// Returns the node to move a volume to: `wanted` if it can take the volume and its instance, or else the best one.
pub fn choose_target(
    state: &State,
    source: &Reservation,
    wanted: Option<&NodeId>,
    now: ClusterTime,
) -> Result<NodeId, Rejected> {
    state.check_movable(source)?;
    if source.retention().is_some() {
        return choose_storage(state, source, wanted);
    }
    let (id, after) = (&source.app, without_user(state, source));
    let app = after.app(id).ok_or_else(|| Rejected::NoApp { app: id.clone() })?;
    let (rules, colocated) = (PlacementRules::alone(&after, app, now), Colocated::of(&after, id, now));
    let check = |node: &NodeId| {
        state.check_move_target(source, node)?;
        match after.node(node).and_then(|node| rules.move_obstacle(node).or_else(|| colocated.move_obstacle(node))) {
            Some(reason) => Err(Rejected::VolumeConflict(format!("node {node} cannot run {id}: {reason}"))),
            None => Ok(()),
        }
    };
    if let Some(node) = wanted {
        return check(node).map(|()| node.clone());
    }
    // An earlier move may have succeeded for only some of the volumes that belong together.
    if let Some(volume) = state.colocated_volumes(id).into_iter().find(|volume| check(&volume.node).is_ok()) {
        return Ok(volume.node.clone());
    }
    let others = || after.nodes().filter(|node| *node.id() != source.node);
    let suitable = || others().map(AsRef::as_ref).filter(|node| check(node.id()).is_ok());
    // The node of a failed move may lack rsync, the image or free space, none of which the state shows.
    let failed = app.volume_move.as_ref().filter(|last| matches!(last.phase, MovePhase::Failed(_)));
    let untried = suitable().filter(|node| failed.is_none_or(|last| last.to != *node.id()));
    if let Some(best) = rules.best_node(untried).or_else(|| rules.best_node(suitable())) {
        return Ok(best.id().clone());
    }
    let closest = others().max_by_key(|node| node.is_schedulable());
    let example = closest.and_then(|node| check(node.id()).err());
    let example = example.map_or_else(|| "the cluster has only one".to_owned(), |rejected| rejected.to_string());
    Err(Rejected::VolumeConflict(format!("no other node can take the volume of {id}: {example}")))
}

/// Returns the node for a retained volume: `wanted`, or else the one with the most unreserved disk space.
fn choose_storage(state: &State, source: &Reservation, wanted: Option<&NodeId>) -> Result<NodeId, Rejected> {
    let failed = state.latest_move(&source.app).filter(|last| matches!(last.phase, MovePhase::Failed(_)));
    let best = state.nodes().filter(|node| *node.id() != source.node).max_by_key(|node| {
        let is_untried = failed.is_none_or(|last| last.to != *node.id());
        (state.check_move_target(source, node.id()).is_ok(), is_untried, node.free().disk_bytes)
    });
    let node = wanted.or_else(|| best.map(|node| node.id())).ok_or_else(|| {
        Rejected::VolumeConflict(format!("no other node can take volume {}: the cluster has only one", source.id))
    })?;
    state.check_move_target(source, node).map(|()| node.clone())
}
