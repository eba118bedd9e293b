//! Decides whether moving an instance to another node is worthwhile.
//!
//! Instances never move just because capacity has become free. A rebalance moves only those with a significant gain.
//! The gain is evaluated again when the replacement is placed, so a move that is no longer useful is dropped.

use crate::scheduling::place::{self, PlannedCapacity};
use crate::scheduling::rollout::Decision;
use crate::state::State;
use crate::state::capacity::Load;
use model::{App, ClusterTime, InstanceId, NodeId};

/// The minimum difference in load that justifies a move, in parts per million.
pub const MARGIN: Load = 100_000;

/// The benefit of moving an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gain {
    /// This many instances of its app share its node, and the destination has none. A node failure then affects fewer.
    Spread(u32),
    /// The source and destination loads, each including the instance.
    Balance(Load, Load),
}

/// A node as seen by one instance on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeUsage {
    /// The node's load, including the instance.
    pub load: Load,
    /// The number of other instances of its app there.
    pub others: u32,
}

impl Gain {
    /// Returns the gain of a move, or `None` if it is too small.
    pub const fn of(from: NodeUsage, to: NodeUsage) -> Option<Self> {
        if from.others > 0 && to.others == 0 && to.load <= from.load.saturating_add(MARGIN) {
            Some(Self::Spread(from.others + 1))
        } else if to.others <= from.others && to.load.saturating_add(MARGIN) <= from.load {
            Some(Self::Balance(from.load, to.load))
        } else {
            None
        }
    }
}

/// Returns the number of an app's desired instances on a node.
pub(crate) fn count_on_node(state: &State, app: &App, node: &NodeId) -> u32 {
    state.kinds(&app.id).filter(|it| it.2.is_desired()).filter_map(|it| it.1.per_node().get(node)).sum()
}

/// Evaluates requested moves that have no replacement yet. Returns the total number of instances to launch and the
/// instances that should stay.
pub(crate) fn evaluate_moves(
    state: &State,
    room: &PlannedCapacity,
    app: &App,
    decision: &Decision,
    now: ClusterTime,
) -> (u32, Vec<InstanceId>) {
    let Decision { launch, missing, marked_to_move, .. } = decision;
    if app.is_rolling_out() {
        return (*launch, marked_to_move.clone());
    }
    // Instances missing for other reasons come first.
    let others = missing.saturating_sub(marked_to_move.len() as u32).min(*launch);
    let mut room = room.clone();
    let places = place::place(state, &mut room, app, *launch, now);
    let (mut n_launched, mut stay) = (others, Vec::new());
    for (n, id) in (others as usize..*launch as usize).zip(marked_to_move) {
        let gain = places.get(n).zip(state.instance(*id)).and_then(|(place, instance)| {
            let came = places.iter().take(n).filter(|it| it.node == place.node).count() as u32;
            let (from, to) = (&instance.node, &place.node);
            let before =
                NodeUsage { load: room.load(from)?, others: count_on_node(state, app, from).saturating_sub(1) };
            let after = NodeUsage { load: room.load(to)?, others: count_on_node(state, app, to) + came };
            Gain::of(before, after)
        });
        match gain {
            Some(_) => n_launched += 1,
            None => stay.push(*id),
        }
    }
    (n_launched, stay)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moves_only_for_significant_gain() {
        // Each node is (load in percent, other instances of the app).
        for (from, to, gain) in [
            // A node that rejoined empty.
            ((60, 0), (5, 0), Some(Gain::Balance(600_000, 50_000))),
            ((30, 0), (20, 0), Some(Gain::Balance(300_000, 200_000))),
            ((30, 0), (21, 0), None),
            ((30, 0), (30, 0), None),
            // Instances of an app share a node, and the destination has none.
            ((5, 1), (5, 0), Some(Gain::Spread(2))),
            ((5, 2), (15, 0), Some(Gain::Spread(3))),
            ((5, 2), (16, 0), None),
            // Never move to a node with more instances of the app.
            ((60, 0), (5, 1), None),
            ((60, 3), (5, 3), Some(Gain::Balance(600_000, 50_000))),
            ((60, 3), (55, 1), None),
        ] {
            let spot = |(percent, others): (u32, u32)| NodeUsage { load: percent * 10_000, others };
            assert_eq!(Gain::of(spot(from), spot(to)), gain, "{from:?} {to:?}");
        }
    }
}
