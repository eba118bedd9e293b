//! Which instances would be better off on other nodes, and why.

use super::task_id;
use crate::v3;
use cluster::apply::Bond;
use cluster::dry_run::rebalancing::{Rebalancing, Relocation, Why};
use cluster::scheduling::gain::Gain;

/// What moving instances to better nodes would do.
pub fn rebalance(it: &Rebalancing) -> v3::Rebalance {
    let moves = it.moves.iter().map(|it| v3::Relocation {
        instance: task_id(&it.app, it.instance),
        app: it.app.to_string(),
        from: it.from.to_string(),
        to: it.to.to_string(),
        why: gained(it),
    });
    let stays = it.stays.iter().map(|(app, why)| v3::Bound { app: app.to_string(), why: kept(why) });
    v3::Rebalance { moving: 0, moves: moves.collect(), stays: stays.collect() }
}

fn gained(Relocation { from, to, gain, .. }: &Relocation) -> String {
    match gain {
        Gain::Apart(n) => format!("{n} of the app are on {from}, and none is on {to}"),
        Gain::Room(before, after) => {
            format!("{from} is {} % full, and {to} will be {} %", before / 10_000, after / 10_000)
        }
    }
}

fn kept(why: &Why) -> String {
    match why {
        Why::Bound(Bond::Volume) => "its volumes are on its nodes".to_owned(),
        Why::Bound(Bond::Deployment(id)) => format!("deployment {id} is about it"),
        Why::Bound(Bond::NoSpare) => {
            "it may never have more instances than it wants (maximumOverCapacity 0), so none could serve elsewhere first"
                .to_owned()
        }
        Why::Bound(Bond::Lock(lock)) => {
            let what = if lock.pinned.is_some() { "pinned" } else { "locked" };
            format!("{} is {what} by {}", lock.path, lock.owner)
        }
        Why::Refused(node, detail) => format!("{node}, the emptiest node, does not take it: {detail}"),
    }
}
