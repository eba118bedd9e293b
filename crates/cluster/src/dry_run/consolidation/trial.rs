//! A copy of the cluster on which nodes are drained and lost.

use super::blockers::{Blocker, CORDON_REASON, Shortfall, is_marked};
use crate::command::{Command, Principal};
use crate::dry_run::simulator::DryRun;
use crate::scheduling::place::{PlacementFilter, PlacementRules, PlannedCapacity, place};
use crate::scheduling::rollout;
use crate::state::State;
use crate::{Rejected, volume_moves};
use model::{App, AppId, ClusterTime, CordonOptions, MoveStep, Node, NodeId, Reservation, VolumeChange};
use std::collections::BTreeMap;

/// Maximum number of plans per drain. An app that moves one instance at a time takes a few for each.
const PLANS_MAX: usize = 2_000;

/// The number of replacements per app and destination node.
pub type Moves = BTreeMap<AppId, BTreeMap<NodeId, u32>>;

/// A simulated cluster, in which the nodes to free are marked. Clones are cheap.
#[derive(Clone, Debug)]
pub(super) struct Trial {
    pub(super) state: State,
    now: ClusterTime,
}

impl Trial {
    /// Copies the state, without the cordons of an earlier consolidation.
    pub(super) fn of(state: &State, now: ClusterTime) -> Self {
        let mut dry_run = DryRun::of(state, now);
        for node in state.nodes().filter(|it| is_marked(it)) {
            set_cordon(&mut dry_run, node.id(), None);
        }
        Self { now: dry_run.now(), state: dry_run.state }
    }

    /// Marks nodes, so that they receive no instances.
    pub(super) fn cordon(&mut self, nodes: &[NodeId]) {
        let mut dry_run = DryRun::of(&self.state, self.now);
        for node in nodes {
            set_cordon(&mut dry_run, node, Some(false));
        }
        self.state = dry_run.state;
    }

    /// Drains nodes concurrently, until the planner has nothing left to do.
    pub(super) fn drain(&mut self, nodes: &[NodeId]) -> Result<Moves, Blocker> {
        let mut apps = movable(&self.state, nodes);
        let mut dry_run = self.draining(nodes);
        for app in apps.keys() {
            dry_run.track(app.clone());
        }
        let volumes = nodes.iter().filter_map(|id| self.state.node(id)).flat_map(|node| &node.reservations);
        for volume in volumes.filter_map(|id| self.state.reservation(*id)).filter(|volume| volume.is_attached()) {
            apps.entry(volume.app.clone()).or_default();
            for sharer in self.state.sharers_of(&volume.app) {
                apps.entry(sharer.id.clone()).or_default();
                dry_run.track(sharer.id.clone());
            }
            move_volume(&mut dry_run, volume).map_err(|_| Blocker::Volume(volume.app.clone()))?;
        }
        let hit_limit = dry_run.run(PLANS_MAX);
        let (state, left) = (&dry_run.state, movable(&dry_run.state, nodes));
        let is_stuck = |app: &&App| left.contains_key(&app.id) || rollout::missing(state, app, dry_run.now()) > 0;
        if let Some(app) = apps.keys().filter_map(|it| state.app(it)).map(AsRef::as_ref).find(is_stuck) {
            let rules = PlacementRules::of(state, app, dry_run.now());
            let remaining = state.nodes().map(AsRef::as_ref).filter(|it| it.is_schedulable());
            return Err(if hit_limit {
                Blocker::Limit
            } else {
                Blocker::Placement(Box::new(shortfall(app, &rules, remaining)))
            });
        }
        let moves = apps.into_keys().map(|app| (dry_run.tally(&app).launched, app));
        let moves = moves.filter(|(to, _)| !to.is_empty()).map(|(to, app)| (app, to)).collect();
        self.state = dry_run.state;
        Ok(moves)
    }

    /// Checks that the other nodes have room for the instances of `lost`, placed as the planner would.
    ///
    /// It skips the instances that no amount of capacity would save: those with volumes, and those that neither the
    /// remaining nor the marked nodes would accept even when empty, such as one that is pinned to its node.
    pub(super) fn absorb_loss(&self, lost: &NodeId) -> Result<(), Blocker> {
        let lost_nodes = std::slice::from_ref(lost);
        // Placement treats the instances of a draining node like those of a lost node after the app's grace period.
        let state = self.draining(lost_nodes).state;
        let mut room = PlannedCapacity::of(&state);
        for (app, n) in movable(&state, lost_nodes).iter().filter_map(|(id, n)| Some((state.app(id)?, *n))) {
            if place(&state, &mut room, app, n, self.now).len() == n as usize {
                continue;
            }
            let rules = PlacementRules::of(&state, app, self.now);
            let found = shortfall(app, &rules, room.nodes().filter(|it| it.is_schedulable()));
            let mut marked = state.nodes().filter(|it| is_marked(it) && it.id() != lost);
            if found.lacks_capacity || marked.any(|it| could_run(app, &rules, it)) {
                return Err(Blocker::Failover(lost.clone(), Box::new(found)));
            }
        }
        Ok(())
    }

    /// Returns whether a node would accept an app's instance if it were empty and not cordoned.
    pub(super) fn could_run(&self, app: &AppId, node: &NodeId) -> bool {
        let Some((app, node)) = self.state.app(app).zip(self.state.node(node)) else { return false };
        could_run(app, &PlacementRules::of(&self.state, app, self.now), node)
    }

    fn draining(&self, nodes: &[NodeId]) -> DryRun {
        let mut dry_run = DryRun::of(&self.state, self.now);
        for node in nodes {
            set_cordon(&mut dry_run, node, Some(true));
        }
        dry_run
    }
}

/// Moves a volume and its instance to the node that the leader would choose.
fn move_volume(dry_run: &mut DryRun, volume: &Reservation) -> Result<(), Rejected> {
    dry_run.track(volume.app.clone());
    let running = |dry_run: &DryRun| dry_run.state.app(&volume.app)?.running_move().map(|current| current.generation);
    // The move of a volume that must be on the same node has started this one too.
    if running(dry_run).is_none() || dry_run.state.colocated_apps(&volume.app).is_empty() {
        let to = volume_moves::choose_target(&dry_run.state, volume, None, dry_run.now())?;
        let change = VolumeChange::Move { volume: volume.id, to };
        dry_run.submit(Principal::Leader, Command::ChangeVolumes { change })?;
        dry_run.run(PLANS_MAX);
    }
    for step in [MoveStep::Stop, MoveStep::Switch] {
        let generation = running(dry_run).ok_or(Rejected::NoChange)?;
        let change = VolumeChange::StepMove { app: volume.app.clone(), generation, step };
        dry_run.submit(Principal::Leader, Command::ChangeVolumes { change })?;
        dry_run.run(PLANS_MAX);
    }
    Ok(())
}

/// Marks a node and sets whether it drains. `None` uncordons it.
fn set_cordon(dry_run: &mut DryRun, node: &NodeId, drains: Option<bool>) {
    let options = drains.map(|drains| CordonOptions { drains, reason: CORDON_REASON.to_owned(), for_ms: None });
    // The node comes from the state, so the command is accepted.
    let _ = dry_run.submit(Principal::Leader, Command::Cordon { node: node.clone(), options });
}

/// Counts the instances on these nodes that could run elsewhere, by app.
fn movable(state: &State, nodes: &[NodeId]) -> BTreeMap<AppId, u32> {
    let mut counts = BTreeMap::new();
    for instance in nodes.iter().filter_map(|it| state.node(it)).flat_map(|it| state.instances_on(it)) {
        if instance.is_desired() && !instance.has_local_volume() {
            *counts.entry(instance.app.clone()).or_default() += 1;
        }
    }
    counts.retain(|app, _| state.app(app).is_some_and(|it| !it.is_job()));
    counts
}

/// Explains why the remaining nodes reject an app's instance.
fn shortfall<'a>(app: &App, rules: &PlacementRules<'_>, remaining: impl Iterator<Item = &'a Node>) -> Shortfall {
    let mut found = Shortfall { app: app.id.clone(), example: None, lacks_capacity: false };
    for node in remaining {
        let filters = rules.failed_filters(node);
        let Some(filter) = filters.iter().find(|it| !is_capacity(it)).or(filters.first()) else { continue };
        found.lacks_capacity = is_capacity(filter) && is_large_enough(app, node);
        if found.lacks_capacity || found.example.is_none() {
            found.example = Some((node.id().clone(), filter.clone()));
        }
        if found.lacks_capacity {
            break;
        }
    }
    found
}

fn could_run(app: &App, rules: &PlacementRules<'_>, node: &Node) -> bool {
    let is_temporary = |it: &PlacementFilter| is_capacity(it) || *it == PlacementFilter::Unschedulable;
    is_large_enough(app, node) && rules.failed_filters(node).iter().all(is_temporary)
}

fn is_large_enough(app: &App, node: &Node) -> bool {
    node.description.capacity.covers(&app.target_version().unwrap_or(&app.current).spec.run.resources)
}

const fn is_capacity(filter: &PlacementFilter) -> bool {
    use PlacementFilter::{Cpus, Disk, Memory, Ports};
    matches!(filter, Cpus(_) | Memory(_) | Disk(_) | Ports(_))
}
