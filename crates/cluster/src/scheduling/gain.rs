//! What an instance gains by another node.
//!
//! Nothing that runs is moved because a node has become free: who asks for it has those move that gain much, and the rest
//! left alone. It is judged when the successor is placed, so that a move that has lost its sense since somebody asked for it
//! is not made.

use crate::scheduling::place::{self, Room};
use crate::scheduling::rollout::Decision;
use crate::state::State;
use crate::state::capacity::Load;
use model::{App, InstanceId, Moment, NodeId};

/// A node must be fuller than the other one will be by so much of what it has, parts per million: less is not worth a move.
pub const MARGIN: Load = 100_000;

/// What an instance gains by another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gain {
    /// So many of its app are together where it is, and none is where it goes: one machine takes fewer with it.
    Apart(u32),
    /// It leaves a node that is so full, with it, for one that will be so full.
    Room(Load, Load),
}

/// A node, as it matters to an instance that is there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spot {
    /// How full it is, with the instance.
    pub load: Load,
    /// How many others of its app are there.
    pub others: u32,
}

impl Gain {
    /// What an instance gains that goes from one node to another; absent: too little.
    pub const fn of(from: Spot, to: Spot) -> Option<Self> {
        if from.others > 0 && to.others == 0 && to.load <= from.load.saturating_add(MARGIN) {
            Some(Self::Apart(from.others + 1))
        } else if to.others <= from.others && to.load.saturating_add(MARGIN) <= from.load {
            Some(Self::Room(from.load, to.load))
        } else {
            None
        }
    }
}

/// How many instances of an app that shall run are on a node.
pub(crate) fn n_on(state: &State, app: &App, node: &NodeId) -> u32 {
    state.kinds(&app.id).filter(|it| it.2.is_wanted()).filter_map(|it| it.1.places().get(node)).sum()
}

/// Whom it is worth of those that were told to move, and have no successor yet: how many instances are to be launched with
/// successors for them, and who stays.
pub(crate) fn weigh(state: &State, room: &Room, app: &App, decision: &Decision, now: Moment) -> (u32, Vec<InstanceId>) {
    let Decision { launch, missing, told, .. } = decision;
    if app.is_turning() {
        return (*launch, told.clone());
    }
    // Who is missing for another reason comes first.
    let others = missing.saturating_sub(told.len() as u32).min(*launch);
    let mut room = room.clone();
    let places = place::place(state, &mut room, app, *launch, now);
    let (mut n_launched, mut stay) = (others, Vec::new());
    for (n, id) in (others as usize..*launch as usize).zip(told) {
        let gain = places.get(n).zip(state.instance(*id)).and_then(|(place, instance)| {
            let came = places.iter().take(n).filter(|it| it.node == place.node).count() as u32;
            let (from, to) = (&instance.node, &place.node);
            let before = Spot { load: room.load(from)?, others: n_on(state, app, from).saturating_sub(1) };
            let after = Spot { load: room.load(to)?, others: n_on(state, app, to) + came };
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
    fn a_move_is_worth_it_where_it_helps_much() {
        // How full the nodes are in percent, and how many others of the app are there.
        for (from, to, gain) in [
            // A node that has come back empty.
            ((60, 0), (5, 0), Some(Gain::Room(600_000, 50_000))),
            ((30, 0), (20, 0), Some(Gain::Room(300_000, 200_000))),
            ((30, 0), (21, 0), None),
            ((30, 0), (30, 0), None),
            // Two of an app together, and none there.
            ((5, 1), (5, 0), Some(Gain::Apart(2))),
            ((5, 2), (15, 0), Some(Gain::Apart(3))),
            ((5, 2), (16, 0), None),
            // Not to where more of it are already.
            ((60, 0), (5, 1), None),
            ((60, 3), (5, 3), Some(Gain::Room(600_000, 50_000))),
            ((60, 3), (55, 1), None),
        ] {
            let spot = |(percent, others): (u32, u32)| Spot { load: percent * 10_000, others };
            assert_eq!(Gain::of(spot(from), spot(to)), gain, "{from:?} {to:?}");
        }
    }
}
