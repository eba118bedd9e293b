//! Chooses the nodes to free.
//!
//! Candidates are drained from one running trial, in batches that double after a success and halve after a failure, so
//! the work grows with the number of instances and not with its square. That trial may move an instance several times
//! and checks only a sample of node losses. The chosen set is therefore verified separately, and shrinks if it fails.

use super::blockers::{Blocker, is_marked};
use super::trial::{Moves, Trial};
use crate::state::State;
use model::{App, HostPortSpec, Node, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// The search stops after trying to move this many instances, which takes several seconds.
const MOVES_MAX: usize = 100_000;

/// Maximum number of nodes per batch. A larger one wastes more work when it fails.
const BATCH_MAX: usize = 32;

/// Up to this many remaining nodes, the sample of node losses includes all of them.
const SAMPLE_ALL_NODES: usize = 16;

/// After this many candidates in a row are kept for lack of capacity, the cluster counts as full.
const FULL_AFTER_FAILURES: usize = 16;

/// The nodes to free and their moves, in the order of their drains.
type Drains = Vec<(NodeId, Moves)>;

/// One pass over the candidates.
pub(super) struct Search<'a> {
    /// The real state.
    state: &'a State,
    /// The cluster with no node freed.
    start: &'a Trial,
    /// The node whose loss last failed a check. It is checked first, because it probably fails again.
    critical: Option<NodeId>,
    /// The latest consecutive candidates that were kept for lack of capacity.
    too_full: Vec<NodeId>,
    kept: BTreeMap<NodeId, Blocker>,
}

impl<'a> Search<'a> {
    pub(super) const fn new(state: &'a State, start: &'a Trial) -> Self {
        Self { state, start, critical: None, too_full: Vec::new(), kept: BTreeMap::new() }
    }

    /// Frees candidates, preferring earlier ones. The marked ones must come first. Returns the drains and the blockers
    /// of the other candidates.
    pub(super) fn run(mut self, candidates: &[&Node]) -> (Drains, BTreeMap<NodeId, Blocker>) {
        let ids: Vec<NodeId> = candidates.iter().map(|it| it.id().clone()).collect();
        let marked = &ids[..candidates.iter().take_while(|it| is_marked(it)).count()];
        let resumed = if marked.is_empty() { None } else { self.verify(marked).ok() };
        let (settled, (trial, drains)) = match resumed {
            Some(verified) => (marked, verified),
            None => (&[][..], (self.start.clone(), Drains::new())),
        };
        let mut chosen = self.choose(trial, &ids[settled.len()..]);
        let mut n_to_return = chosen.len() / 50 + 1;
        while !chosen.is_empty() {
            match self.verify(&[settled, &chosen].concat()) {
                Ok((_, drains)) => return (drains, self.kept),
                Err(blocker) => self.return_nodes(&mut chosen, n_to_return, &blocker),
            }
            n_to_return *= 2;
        }
        (drains, self.kept)
    }

    /// Returns the candidates that can probably be freed in addition to those of `trial`, and keeps the others.
    fn choose(&mut self, mut trial: Trial, mut candidates: &[NodeId]) -> Vec<NodeId> {
        let (mut chosen, mut batch_len, mut n_moves) = (Vec::new(), 1, 0);
        while !candidates.is_empty() && n_moves < MOVES_MAX {
            if let Some(blocker) = self.inferred_blocker(&trial, &candidates[0]) {
                self.kept.insert(candidates[0].clone(), blocker);
                candidates = &candidates[1..];
                continue;
            }
            let (batch, rest) = candidates.split_at(batch_len.min(candidates.len()));
            n_moves += batch.iter().filter_map(|it| trial.state.node(it)).map(|it| it.instances.len()).sum::<usize>();
            match (self.try_batch(&trial, batch), batch) {
                (Ok(next), _) => {
                    chosen.extend_from_slice(batch);
                    self.too_full.clear();
                    (trial, candidates, batch_len) = (next, rest, BATCH_MAX.min(batch.len() * 2));
                }
                (Err(blocker), [node]) => {
                    if blocker.shortfall().is_some_and(|it| it.lacks_capacity) {
                        self.too_full.push(node.clone());
                    }
                    self.kept.insert(node.clone(), blocker);
                    candidates = rest;
                }
                (Err(_), _) => batch_len = batch.len() / 2,
            }
        }
        self.kept.extend(candidates.iter().map(|it| (it.clone(), Blocker::Limit)));
        chosen
    }

    /// In a full cluster, returns the last candidate's blocker without a simulation, if this node offers the blocked app
    /// at least as much capacity.
    fn inferred_blocker(&self, trial: &Trial, node: &NodeId) -> Option<Blocker> {
        let last = self.too_full.last().filter(|_| self.too_full.len() >= FULL_AFTER_FAILURES)?;
        let (blocker, capacity) = (self.kept.get(last)?, |id| Some(self.state.node(id)?.description.capacity));
        let names_node = matches!(blocker, Blocker::Failover(lost, _) if lost == node);
        let is_alike = capacity(node)?.covers(&capacity(last)?) && trial.could_run(&blocker.shortfall()?.app, node);
        (is_alike && !names_node).then(|| blocker.clone())
    }

    fn try_batch(&mut self, trial: &Trial, batch: &[NodeId]) -> Result<Trial, Blocker> {
        let mut trial = trial.clone();
        require_two_remaining(&trial, batch)?;
        trial.drain(batch)?;
        let sample = std::iter::once_with(|| sample_of_nodes(&trial.state)).flatten();
        self.absorb_losses(&trial, sample)?;
        Ok(trial)
    }

    /// Runs the consolidation as it would be applied: cordons all nodes, then drains one at a time. The order depends
    /// only on the set, so that a resumed consolidation repeats the rest of the same plan.
    fn verify(&mut self, nodes: &[NodeId]) -> Result<(Trial, Drains), Blocker> {
        let mut trial = self.start.clone();
        require_two_remaining(&trial, nodes)?;
        trial.cordon(nodes);
        let mut nodes = nodes.to_vec();
        nodes.sort_by_cached_key(|id| (!self.state.node(id).is_some_and(|it| it.drains()), id.clone()));
        let mut drains = Drains::new();
        for node in nodes {
            let moves = trial.drain(std::slice::from_ref(&node))?;
            drains.push((node, moves));
        }
        self.absorb_losses(&trial, fullest_first(&trial.state).cloned())?;
        Ok((trial, drains))
    }

    fn absorb_losses(&mut self, trial: &Trial, nodes: impl Iterator<Item = NodeId>) -> Result<(), Blocker> {
        let critical = self.critical.clone().filter(|it| trial.state.node(it).is_some_and(|it| it.is_schedulable()));
        for node in critical.clone().into_iter().chain(nodes.filter(|it| Some(it) != critical.as_ref())) {
            trial.absorb_loss(&node).inspect_err(|_| self.critical = Some(node.clone()))?;
        }
        Ok(())
    }

    /// Keeps the last `n` chosen nodes after a failed verification, starting with those that could help.
    fn return_nodes(&mut self, chosen: &mut Vec<NodeId>, n: usize, blocker: &Blocker) {
        if let Some(shortfall) = blocker.shortfall() {
            chosen.sort_by_cached_key(|it| self.start.could_run(&shortfall.app, it));
        }
        let returned = chosen.drain(chosen.len().saturating_sub(n)..);
        self.kept.extend(returned.map(|it| (it, blocker.clone())));
    }
}

/// Even a cluster without instances must survive the loss of a node.
fn require_two_remaining(trial: &Trial, freed: &[NodeId]) -> Result<(), Blocker> {
    if trial.state.capacity.order().len() < freed.len() + 2 { Err(Blocker::TooFewNodes) } else { Ok(()) }
}

/// Returns the schedulable nodes.
fn fullest_first(state: &State) -> impl Iterator<Item = &NodeId> {
    state.capacity.order().iter().rev().map(|(_, id)| id)
}

/// Returns the nodes whose loss is probably hardest to absorb: those with the most allocated CPU and memory, and one
/// host of each app that not every node can run.
fn sample_of_nodes(state: &State) -> Vec<NodeId> {
    if state.capacity.order().len() <= SAMPLE_ALL_NODES {
        return fullest_first(state).cloned().collect();
    }
    let nodes = || state.nodes().filter(|it| it.is_schedulable());
    let largest = [nodes().max_by_key(|it| it.used.cpu_milli), nodes().max_by_key(|it| it.used.memory_bytes)];
    let mut sample: Vec<NodeId> = largest.into_iter().flatten().map(|it| it.id().clone()).collect();
    sample.dedup();
    let mut covered = BTreeSet::new();
    for app in state.apps().filter(|it| is_restricted(it)) {
        let mut hosts = state.instances_of(app).filter_map(|it| state.node(&it.node));
        if !covered.contains(&app.id)
            && let Some(node) = hosts.find(|it| it.is_schedulable())
        {
            covered.extend(state.instances_on(node).map(|it| &it.app));
            sample.push(node.id().clone());
        }
    }
    sample
}

/// Returns whether a node with enough capacity may still reject the app.
fn is_restricted(app: &App) -> bool {
    let spec = &app.current.spec;
    !spec.policy.constraints.is_empty()
        || !spec.policy.required_roles().is_empty()
        || spec.run.host_ports().any(|(port, _)| matches!(port, HostPortSpec::Fixed(_)))
}
