//! Finds the nodes that the cluster does not need.
//!
//! A set of nodes can be freed if, with all of them cordoned, the real planner drains each in turn, and the remaining
//! nodes can then absorb the loss of any one of them. Finding the largest such set is bin packing, so `search` picks
//! nodes greedily, and its result is then verified from the start, exactly as it would be applied.
//!
//! | Module | Purpose |
//! |---|---|
//! | `blockers` | The reasons for keeping a node, and those that need no simulation |
//! | `trial` | Drains and node losses on a copy of the state |
//! | `search` | The greedy choice of nodes |

mod blockers;
mod search;
mod trial;

pub use blockers::{Blocker, CORDON_REASON, Postponed, Shortfall, is_marked};
pub use trial::Moves;

use crate::state::State;
use crate::state::capacity;
use model::price::Money;
use model::{ClusterTime, Node, NodeId};
use search::Search;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use trial::Trial;

/// Up to this many nodes, the search tries the candidates in several orders.
const SMALL_CLUSTER_NODES: usize = 24;

/// Restricts the nodes that may be freed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Nodes that must stay.
    pub keep: BTreeSet<NodeId>,
    /// Considers only the nodes that an earlier consolidation has cordoned.
    pub only_marked: bool,
    /// Frees nodes with volumes too, although each move stops an instance for a moment.
    pub move_volumes: bool,
}

/// The nodes that can be freed, and why the others cannot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Consolidation {
    /// The nodes to free and their moves, in the order of their drains.
    pub freed: Vec<(NodeId, Moves)>,
    /// All other nodes.
    pub kept: BTreeMap<NodeId, Blocker>,
}

impl Consolidation {
    /// Returns the monthly price of the freed nodes, or `None` if none of them has a price.
    pub fn monthly_saving(&self, state: &State) -> Option<Money> {
        self.freed.iter().filter_map(|(id, _)| state.node(id)?.price_per_month()).reduce(Money::plus)
    }
}

/// Plans to free as many nodes as possible, and among equally many, the most expensive ones. Nodes that an earlier
/// consolidation has cordoned stay in the plan if they can.
///
/// # Errors
///
/// Fails while the cluster's demand for capacity is about to change.
pub fn consolidate(state: &State, options: &Options, now: ClusterTime) -> Result<Consolidation, Postponed> {
    Postponed::of(state, now).map_or(Ok(()), Err)?;
    let (mut candidates, mut blocked) = (Vec::new(), BTreeMap::new());
    for node in state.nodes() {
        let is_excluded = options.keep.contains(node.id()) || (options.only_marked && !is_marked(node));
        match if is_excluded { Some(Blocker::Requested) } else { Blocker::of(state, node, options.move_volumes) } {
            Some(blocker) => drop(blocked.insert(node.id().clone(), blocker)),
            None => candidates.push(node.as_ref()),
        }
    }
    let start = Trial::of(state, now);
    let orders = if state.n_nodes() <= SMALL_CLUSTER_NODES { &ORDERS[..] } else { &ORDERS[..1] };
    let plans = orders.iter().map(|order| {
        candidates.sort_by_cached_key(|it| (!is_marked(it), order(it), it.id().clone()));
        let (freed, kept) = Search::new(state, &start).run(&candidates);
        Consolidation { freed, kept }
    });
    let best = plans.min_by_key(|it| Reverse((it.freed.len(), it.monthly_saving(state))));
    let mut best = best.unwrap_or_default();
    best.kept.append(&mut blocked);
    Ok(best)
}

/// Sort keys for the candidates: smallest first, most expensive first, and least used first.
const ORDERS: [fn(&Node) -> [u64; 4]; 3] = [
    |it| [it.description.capacity.memory_bytes, it.description.capacity.cpu_milli, by_price(it), load(it)],
    |it| [by_price(it), it.description.capacity.cpu_milli, it.description.capacity.memory_bytes, load(it)],
    |it| [it.used.cpu_milli, it.used.memory_bytes, by_price(it), 0],
];

/// Returns a key that sorts the highest price first.
fn by_price(node: &Node) -> u64 {
    u64::MAX - node.price_per_hour().unwrap_or_default().0
}

fn load(node: &Node) -> u64 {
    capacity::load(node).into()
}
