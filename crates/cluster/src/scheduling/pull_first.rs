//! Keeps an instance running until its replacement can start.
//!
//! Most updates start the replacement first. An app with volumes, a fixed host port or a low `minHealthy` stops first.
//! For those stops, the planner places the replacements on a copy of the state without the old instances, and has the
//! chosen nodes pull the images. An instance stops once a replacement has both a node and its images.

use crate::command::Step;
use crate::scheduling::place::{self, PlannedCapacity};
use crate::scheduling::rollout::{self, Decision};
use crate::state::{State, Tally};
use model::{App, AppVersion, ClusterTime, Condition, Goal, Instance, InstanceId, NodeId, StopReason};
use std::collections::{BTreeMap, BTreeSet};

/// If pulls fail on this many nodes and succeed on none, the image is at fault and no further node is tried.
const FAILED_NODES_MAX: usize = 5;

/// The stops that must wait, and what they wait for.
#[derive(Debug, Default)]
pub(crate) struct Hold {
    /// The instances that keep running.
    pub(crate) instances: BTreeSet<InstanceId>,
    /// The nodes that would run their replacements and lack the images.
    nodes: BTreeSet<NodeId>,
}

impl Hold {
    /// Returns which of a decision's stops must wait.
    pub(crate) fn of(state: &State, app: &App, decision: &Decision, now: ClusterTime) -> Self {
        let replaced = decision.stop.iter().filter(|(_, reason)| *reason == StopReason::Replaced).map(|(id, _)| id);
        let stops = replaced.chain(&decision.moves).filter_map(|id| state.instance(*id)).map(AsRef::as_ref);
        let stops: Vec<&Instance> = stops.filter(|it| it.is_running() && !state.is_unreachable(it)).collect();
        if !stops.iter().any(|it| state.waits_for_image(it)) {
            return Self::default();
        }
        let Tally { new, old, .. } = state.tally(app);
        let (running, wanted) = ((new.running + old.running) as usize, app.desired_count() as usize);
        // Surplus instances need no replacement, or it runs already.
        let Some(unreplaced) = stops.get(running.saturating_sub(wanted)..).filter(|it| !it.is_empty()) else {
            return Self::default();
        };
        let n_vacant = wanted.saturating_sub(running);
        let leaving = leaving(state, app, decision);
        // Instances that are missing already take their places first.
        let n_taken = if n_vacant == 0 {
            0
        } else {
            let others = leaving.iter().copied().filter(|id| state.instance(*id).is_some_and(|it| !is_up(it)));
            Slots::find(state, app, others, n_vacant, now).all.len().min(n_vacant)
        };
        let slots = Slots::find(state, app, leaving.into_iter(), n_vacant + unreplaced.len(), now);
        slots.assign(state, app, unreplaced, n_taken, now)
    }

    /// Removes the held stops from the decision.
    pub(crate) fn apply_to(&self, decision: &mut Decision) {
        decision.stop.retain(|(id, _)| !self.instances.contains(id));
        decision.moves.retain(|id| !self.instances.contains(id));
    }

    /// Returns the pulls to request now.
    pub(crate) fn requests(&self, app: &App, now: ClusterTime) -> Vec<Step> {
        let (Some(target), pulls) = (app.target_version(), app.target_pulls()) else { return Vec::new() };
        let known = || pulls.into_iter().flat_map(|pulls| pulls.values());
        let n_failed = known().filter(|pull| pull.failures > 0).count();
        let is_hopeless = n_failed >= FAILED_NODES_MAX && !known().any(|pull| pull.is_ready(now));
        // Once it is hopeless, the nodes that failed keep trying in place of the untried ones.
        let retried = pulls.into_iter().flatten().filter(|(_, pull)| pull.failures > 0).map(|(node, _)| node);
        let nodes: Vec<&NodeId> =
            if is_hopeless && !self.nodes.is_empty() { retried.collect() } else { self.nodes.iter().collect() };
        let is_due = |node: &&NodeId| pulls.and_then(|pulls| pulls.get(*node)).is_none_or(|pull| pull.repeat_at <= now);
        let step = |node: &NodeId| Step::Pull { app: app.id.clone(), version: target.version, node: node.clone() };
        nodes.into_iter().filter(is_due).map(step).collect()
    }

    /// Returns when a request may be due next.
    pub(crate) fn wake_at(&self, app: &App, now: ClusterTime) -> Option<ClusterTime> {
        let pulls = app.target_pulls().filter(|_| !self.nodes.is_empty())?;
        pulls.values().map(|pull| pull.repeat_at).filter(|at| *at > now).min()
    }
}

/// Where the next instances of the target version would run.
struct Slots {
    all: Vec<Slot>,
}

struct Slot {
    node: NodeId,
    reservation: Option<InstanceId>,
}

impl Slots {
    /// Finds up to `n` places once `leaving` are gone. Instances that are starting already have theirs.
    fn find(state: &State, app: &App, leaving: impl Iterator<Item = InstanceId>, n: usize, now: ClusterTime) -> Self {
        let is_starting = |it: &Instance| {
            it.goal == Goal::Run
                && it.condition == Condition::Staging
                && app.is_current(it)
                && !state.is_unreachable(it)
        };
        let starting = state.kinds(&app.id).filter(|(_, _, one)| is_starting(one)).flat_map(|(_, kind, _)| kind.ids());
        let starting = starting.filter_map(|id| state.instance(*id));
        let mut all: Vec<Slot> =
            starting.map(|it| Slot { node: it.node.clone(), reservation: it.reservation }).collect();
        let after = state.without_instances(leaving);
        if let Some(app) = after.app(&app.id).filter(|_| all.len() < n) {
            // Any free volume may be the one that an instance returns to.
            let n_more = (n - all.len()).max(app.reservations.len()) as u32;
            let placed = place::place(&after, &mut PlannedCapacity::of(&after), app, n_more, now);
            all.extend(placed.into_iter().map(|it| Slot { node: it.node, reservation: it.reservation }));
        }
        Self { all }
    }

    /// Holds the instances for which no place with the images is left after `n_taken` others have got theirs.
    fn assign(&self, state: &State, app: &App, stops: &[&Instance], n_taken: usize, now: ClusterTime) -> Hold {
        let mut hold = Hold::default();
        let (resident, mut stateless): (Vec<&Instance>, Vec<&Instance>) =
            stops.iter().partition(|it| returns_to_volume(state, app, it));
        let volumes: BTreeSet<InstanceId> = self.all.iter().filter_map(|slot| slot.reservation).collect();
        for instance in resident.into_iter().filter(|it| state.waits_for_image(it)) {
            let fits = instance.reservation.is_some_and(|id| volumes.contains(&id));
            if !fits || !app.has_image_on(&instance.node, now) {
                hold.instances.insert(instance.id);
                hold.nodes.extend(fits.then(|| instance.node.clone()));
            }
        }
        let (ready, unready): (Vec<&Slot>, Vec<&Slot>) =
            self.all.iter().partition(|it| app.has_image_on(&it.node, now));
        // A place on an instance's own node may need that very instance's ports or memory.
        let ready_nodes: BTreeSet<&NodeId> = ready.iter().map(|slot| &slot.node).collect();
        stateless.sort_by_key(|it| !ready_nodes.contains(&it.node));
        let rest = stateless.into_iter().skip(ready.len().saturating_sub(n_taken));
        let held: Vec<InstanceId> = rest.filter(|it| state.waits_for_image(it)).map(|it| it.id).collect();
        if !held.is_empty() {
            hold.instances.extend(held);
            hold.nodes.extend(unready.into_iter().map(|slot| slot.node.clone()));
        }
        hold
    }
}

/// Returns the state that decides where an app's next instances fit, if it differs from `state`: the one without the
/// instances that keep running until their replacements can start.
pub fn after_held_stops(state: &State, app: &App, now: ClusterTime) -> Option<State> {
    if !app.is_rolling_out() {
        return None;
    }
    let decision = rollout::decide(state, app, now);
    let hold = Hold::of(state, app, &decision, now);
    (!hold.instances.is_empty()).then(|| state.without_instances(leaving(state, app, &decision).into_iter()))
}

/// Returns whether an app's next instances have nodes, and wait for their images.
pub(crate) fn awaits_pull(state: &State, app: &App, now: ClusterTime) -> bool {
    app.target_pulls().is_some() && !Hold::of(state, app, &rollout::decide(state, app, now), now).nodes.is_empty()
}

/// Explains why an app's instances are not replaced yet, and what to do about an unavailable image.
pub(crate) fn sentences(state: &State, app: &App, now: ClusterTime) -> Vec<String> {
    let id = &app.id;
    let hold = Hold::of(state, app, &rollout::decide(state, app, now), now);
    let mut sentences = Vec::new();
    if !hold.instances.is_empty() {
        let until = match (hold.nodes.first(), hold.nodes.len()) {
            (None, _) => "a node can run the new ones".to_owned(),
            (Some(node), 1) => format!("{node} has the new image"),
            (Some(_), n) => format!("{n} nodes have the new image"),
        };
        sentences.push(format!("{id}: its old instances keep running until {until}"));
    }
    if state.lacks_image(app, now) {
        let keep = running_version(state, app).map(|it| {
            format!(", or keep the running version with `ekiden rollback {id} --to {} --no-pin`", it.version)
        });
        let keep = keep.unwrap_or_default();
        sentences
            .push(format!("{id}: its image is unavailable: provide it, or run `ekiden deploy` with another one{keep}"));
    }
    sentences
}

/// Returns whether an instance's replacement uses its volumes, and so runs on its node.
pub(crate) fn returns_to_volume(state: &State, app: &App, instance: &Instance) -> bool {
    let volume = instance.reservation.and_then(|id| state.reservation(id));
    volume.is_some_and(|it| it.is_active()) && app.target_version().is_some_and(|it| it.spec.is_resident())
}

/// Returns the newest version that runs with other containers than the desired one.
fn running_version<'a>(state: &State, app: &'a App) -> Option<&'a AppVersion> {
    let running = state.kinds(&app.id).filter(|(_, _, one)| is_up(one));
    let versions: BTreeMap<_, _> =
        running.filter_map(|(_, _, one)| app.policy_version(one)).map(|it| (it.version, it.as_ref())).collect();
    versions.into_values().rfind(|it| it.spec.run != app.current.spec.run)
}

/// Returns the instances that are stopping or that the decision stops. Those on lost nodes may stay for good.
fn leaving(state: &State, app: &App, decision: &Decision) -> Vec<InstanceId> {
    let stopping = state.kinds(&app.id).filter(|(_, _, one)| one.goal != Goal::Run && !state.is_unreachable(one));
    let decided = decision.stop.iter().map(|(id, _)| id).chain(&decision.moves);
    stopping.flat_map(|(_, kind, _)| kind.ids()).chain(decided).copied().collect()
}

const fn is_up(instance: &Instance) -> bool {
    instance.is_desired() && instance.is_running()
}
