//! Proposes instance moves that balance the cluster, using the real planner on a copy of the state.
//!
//! A node that rejoins empty stays empty until something is launched. To fill it sooner, a user reviews this proposal
//! and applies it with [`Command::Move`].

use crate::apply::MoveBlocker;
use crate::command::{Command, Principal};
use crate::dry_run::simulator::DryRun;
use crate::scheduling::move_benefit::{Gain, MARGIN, NodeUsage, count_on_node};
use crate::scheduling::place::PlacementRules;
use crate::state::State;
use crate::state::capacity::{self, Load};
use model::{App, AppId, ClusterTime, Instance, InstanceId, Node, NodeId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum moves per rebalance, best first. Repeat the rebalance for more.
pub const MOVES_MAX: usize = 200;

/// Maximum moves to try. Each takes a fraction of a millisecond.
const TRIES_MAX: usize = 2_000;

/// More than enough plans for one move.
const PLANS_MAX: usize = 50;

/// Maximum number of apps listed as unable to move.
const STAYS_MAX: usize = 50;

/// A rebalancing proposal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rebalancing {
    /// The moves, most beneficial first.
    pub moves: Vec<Relocation>,
    /// The apps that would benefit from moving but cannot.
    pub stays: BTreeMap<AppId, StayReason>,
}

/// A proposed move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Relocation {
    pub instance: InstanceId,
    pub app: AppId,
    /// Its current node.
    pub from: NodeId,
    /// The node that its replacement would get in the current state.
    pub to: NodeId,
    /// The benefit.
    pub gain: Gain,
}

/// Why an app's instances stay on a full node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StayReason {
    /// The app cannot move.
    Blocked(MoveBlocker),
    /// The least loaded node rejects them for this reason.
    Rejected(NodeId, String),
}

/// Proposes the moves that would balance the cluster.
pub fn rebalance(state: &State, now: ClusterTime) -> Rebalancing {
    let mut trial = Simulation { state, dry_run: DryRun::of(state, now), n_tries: 0, found: Rebalancing::default() };
    // Clear earlier move requests.
    let _ = trial.dry_run.submit(Principal::Leader, Command::Move { instances: Vec::new() });
    // Each pass may free capacity for further moves.
    while trial.run_pass() {}
    let Rebalancing { moves, mut stays } = trial.found;
    stays.retain(|app, _| moves.iter().all(|it| it.app != *app));
    Rebalancing { moves, stays }
}

/// Simulates moves one at a time on a copy of the cluster.
struct Simulation<'a> {
    /// The real state.
    state: &'a State,
    dry_run: DryRun,
    n_tries: usize,
    found: Rebalancing,
}

impl Simulation<'_> {
    /// Makes one pass, always moving from the most loaded node. Returns whether anything moved.
    fn run_pass(&mut self) -> bool {
        let n_before = self.found.moves.len();
        // Nodes with nothing left to move, and apps with no better node.
        let (mut done, mut content) = (BTreeSet::new(), BTreeSet::new());
        while self.n_tries < TRIES_MAX
            && self.found.moves.len() < MOVES_MAX
            && let Some(node) = self.fullest(&done)
        {
            let moved = self.candidates(&node, &content).into_iter().find_map(|it| {
                let moved = self.relocate(&it);
                if moved.is_none() {
                    content.insert(it.app.clone());
                    self.record_rejection(&it);
                }
                moved
            });
            match moved {
                Some(it) => self.found.moves.push(it),
                None => drop(done.insert(node.id().clone())),
            }
        }
        self.found.moves.len() > n_before
    }

    fn fullest(&self, done: &BTreeSet<NodeId>) -> Option<Arc<Node>> {
        let state = &self.dry_run.state;
        let (_, id) = state.capacity.order().iter().rev().find(|(_, id)| !done.contains(id))?;
        state.node(id).map(Arc::clone)
    }

    /// Returns one candidate per app on a node: colocated apps first, then the largest.
    fn candidates(&mut self, node: &Node, content: &BTreeSet<AppId>) -> Vec<Arc<Instance>> {
        let state = &self.dry_run.state;
        let order = state.capacity.order();
        let is_full = is_full(state, node);
        let mut by_app: BTreeMap<&AppId, (u32, Option<&Arc<Instance>>)> = BTreeMap::new();
        for it in state.instances_on(node).filter(|it| it.is_desired()) {
            let (n, last) = by_app.entry(&it.app).or_default();
            *n += 1;
            // Consider only real instances, so that none moves twice.
            *last = Some(it).filter(|it| self.state.instance(it.id).is_some()).or(*last);
        }
        let (mut candidates, mut bound) = (Vec::new(), Vec::new());
        for (id, (n, last)) in by_app {
            let Some((app, last)) = state.live_app(id).zip(last) else { continue };
            let is_together = n > 1 && n_nodes(state, app) < order.len();
            if !is_together && (!is_full || content.contains(id)) {
                continue;
            }
            match MoveBlocker::of(state, app) {
                Some(bond) => bound.push((id.clone(), StayReason::Blocked(bond))),
                None => candidates.push((Reverse((is_together, share(last, node))), Arc::clone(last))),
            }
        }
        candidates.sort_by_key(|(worth, it)| (*worth, it.id));
        for (app, why) in bound {
            self.record_stay(app, why);
        }
        candidates.into_iter().map(|it| it.1).collect()
    }

    fn record_stay(&mut self, app: AppId, why: StayReason) {
        if self.found.stays.len() < STAYS_MAX {
            self.found.stays.entry(app).or_insert(why);
        }
    }

    /// Records why the least loaded node rejects an instance from a full one.
    fn record_rejection(&mut self, it: &Instance) {
        let state = &self.dry_run.state;
        let full = state.node(&it.node).filter(|it| is_full(state, it));
        let target = state.capacity.order().get_min().and_then(|(_, id)| state.node(id));
        let Some(((app, _), target)) = state.live_app(&it.app).zip(full).zip(target) else { return };
        let rules = PlacementRules::of(state, app, self.dry_run.now());
        if let Some(reason) = rules.rejection(target) {
            let why = StayReason::Rejected(target.id().clone(), rules.detail(target, reason));
            self.record_stay(it.app.clone(), why);
        }
    }

    /// Simulates moving an instance.
    fn relocate(&mut self, it: &Instance) -> Option<Relocation> {
        self.n_tries += 1;
        let before = node_usage(&self.dry_run.state, it)?;
        self.dry_run.track(it.app.clone());
        self.dry_run.submit(Principal::Leader, Command::Move { instances: vec![it.id] }).ok()?;
        self.dry_run.run(PLANS_MAX);
        let state = &self.dry_run.state;
        if state.instance(it.id).is_some_and(|it| it.is_desired()) {
            return None;
        }
        // The newest instance is its replacement.
        let successor = state.instance(*state.app(&it.app)?.instances.get_max()?)?;
        let gain = Gain::of(before, node_usage(state, successor)?)?;
        let (app, from, to) = (it.app.clone(), it.node.clone(), successor.node.clone());
        Some(Relocation { instance: it.id, app, from, to, gain })
    }
}

/// Returns the number of nodes that run an app.
fn n_nodes(state: &State, app: &App) -> usize {
    let kinds = state.kinds(&app.id).filter(|it| it.2.is_desired());
    kinds.flat_map(|it| it.1.per_node().keys()).collect::<BTreeSet<_>>().len()
}

fn node_usage(state: &State, instance: &Instance) -> Option<NodeUsage> {
    let (app, node) = (state.app(&instance.app)?, state.node(&instance.node)?);
    Some(NodeUsage { load: capacity::load(node), others: count_on_node(state, app, node.id()).saturating_sub(1) })
}

/// Returns an instance's share of its node's capacity.
fn share(instance: &Instance, node: &Node) -> Load {
    capacity::share(&instance.resources, &node.description.capacity)
}

/// Returns whether a node's load exceeds the lowest by enough to justify a move.
fn is_full(state: &State, node: &Node) -> bool {
    let emptiest = state.capacity.order().get_min();
    emptiest.is_some_and(|(load, _)| capacity::load(node) >= load.saturating_add(MARGIN))
}
