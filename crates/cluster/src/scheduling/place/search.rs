//! The bounded search for candidate nodes.

use super::planned_capacity::PlannedCapacity;
use super::rules::{PlacementRules, Rank};
use crate::state::capacity::{Load, NodesByLoad};
use crate::work;
use model::NodeId;
use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::ops::Bound;

/// The candidates so far, and the sources of more.
pub(super) struct Search {
    pub(super) heap: BinaryHeap<Reverse<(Rank, NodeId)>>,
    sources: Vec<Source>,
    /// Unvisited sources by their best possible rank. Used when placing a single instance, where most can be skipped.
    unopened: BinaryHeap<Reverse<(Rank, usize)>>,
    seen: BTreeSet<NodeId>,
    /// The number of good candidates to take from a source at a time.
    quota: usize,
    /// Only one instance is placed, so a source's first flawless node is its best.
    single: bool,
}

/// A cursor over nodes in order of increasing load.
struct Source {
    order: NodesByLoad,
    last: Option<(Load, NodeId)>,
    exhausted: bool,
}

/// Extra candidates to consider, because the least loaded nodes are not always the best.
const SPARE_CANDIDATES: usize = 16;

/// Bounds the search for nodes without an instance of the app, as a multiple of the quota. Spreading is only a
/// preference.
const SCAN_FACTOR: usize = 8;

/// With more classes than this, a single placement scans nodes directly. Filtering classes saves nothing when most
/// nodes have unique attributes.
const MAX_CLASSES_TO_FILTER: usize = 1_000;

impl Search {
    pub(super) fn new(room: &PlannedCapacity, rules: &PlacementRules<'_>, n: usize) -> Self {
        let source = |order: &NodesByLoad| Source { order: order.clone(), last: None, exhausted: false };
        let (single, mut unopened) = (n == 1, Vec::new());
        let by_class = rules.by_class();
        let chooses = || single && rules.chooses_class() && room.capacity.n_classes() <= MAX_CLASSES_TO_FILTER;
        let sources: Vec<Source> = if by_class || chooses() {
            let classes = room.capacity.classes().enumerate();
            let classes = classes.map(|(at, (attributes, order))| {
                if single {
                    unopened.extend(rules.best_of(attributes, order).map(|it| Reverse((it, at))));
                }
                source(order)
            });
            classes.collect()
        } else {
            vec![source(room.capacity.order())]
        };
        let quota = (n + SPARE_CANDIDATES) / if by_class { sources.len().max(1) } else { 1 } + 1;
        let unopened = BinaryHeap::from(unopened);
        Self { heap: BinaryHeap::new(), sources, unopened, seen: BTreeSet::new(), quota, single }
    }

    /// Adds the nodes that were asked for the images, which a search by load may not reach.
    pub(super) fn add_pulling_nodes(&mut self, room: &PlannedCapacity, rules: &PlacementRules<'_>) {
        let Some(pulls) = rules.pulls else { return };
        // They compete with the usual candidates, which an occupied heap would keep from being gathered.
        self.open(room, rules);
        if self.heap.is_empty() {
            self.gather(room, rules);
        }
        for node in pulls.keys().filter_map(|id| room.nodes.get(id)) {
            self.heap.push(Reverse((rules.rank(node), node.id().clone())));
        }
    }

    /// Adds the cordoned node on which a move has stopped a sharer. A search by load visits only schedulable nodes.
    pub(super) fn add_restart_node(&mut self, room: &PlannedCapacity, rules: &PlacementRules<'_>) {
        let node = rules.restart_node.filter(|_| rules.is_sharer).and_then(|id| room.nodes.get(id));
        if let Some(node) = node.filter(|node| !node.is_schedulable()) {
            self.heap.push(Reverse((rules.rank(node), node.id().clone())));
        }
    }

    /// Visits each source that may contain a better candidate than those found.
    pub(super) fn open(&mut self, room: &PlannedCapacity, rules: &PlacementRules<'_>) {
        while let Some(Reverse((best, _))) = self.unopened.peek()
            && self.heap.peek().is_none_or(|Reverse((known, _))| best <= known)
        {
            let Some(Reverse((_, at))) = self.unopened.pop() else { return };
            let first = self.sources[at].order.get_min().and_then(|(_, id)| room.nodes.get(id));
            if first.is_some_and(|it| rules.admits_class_of(it)) {
                self.scan(at, room, rules);
            } else {
                self.sources[at].exhausted = true;
            }
        }
    }

    /// Looks for more candidates. Returns `false` if there are none.
    pub(super) fn gather(&mut self, room: &PlannedCapacity, rules: &PlacementRules<'_>) -> bool {
        self.sources.retain(|it| !it.exhausted);
        let before = self.heap.len();
        for at in 0..self.sources.len() {
            self.scan(at, room, rules);
        }
        self.heap.len() > before
    }

    fn scan(&mut self, at: usize, room: &PlannedCapacity, rules: &PlacementRules<'_>) {
        let source = &mut self.sources[at];
        let (mut fresh, mut looked_at, mut fitting) = (0, 0, 0);
        let start = source.last.take().map_or(Bound::Unbounded, Bound::Excluded);
        let mut nodes = source.order.range((start, Bound::Unbounded));
        while fresh < self.quota && (fitting == 0 || looked_at < SCAN_FACTOR * self.quota) {
            let Some((load, id)) = nodes.next() else {
                source.exhausted = true;
                break;
            };
            looked_at += 1;
            work::record(1);
            source.last = Some((*load, id.clone()));
            let Some(node) = room.nodes.get(id) else { continue };
            if rules.rejection(node).is_some() || !self.seen.insert(id.clone()) {
                continue;
            }
            let rank = rules.rank(node);
            fresh += usize::from(rank.on_node == 0 && rank.app_failures == 0);
            fitting += usize::from(rank.app_failures == 0);
            self.heap.push(Reverse((rank, id.clone())));
            if self.single && (rank.app_failures, rank.on_node, rank.failures) == (0, 0, 0) {
                break;
            }
        }
    }
}
