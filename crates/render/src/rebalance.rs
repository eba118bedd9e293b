//! Renders rebalance plans.

use super::task_id;
use cluster::apply::MoveBlocker;
use cluster::dry_run::rebalancing::{Rebalancing, Relocation, StayReason};
use cluster::scheduling::move_benefit::Gain;
use wire::v3;

/// Renders a rebalance plan.
pub fn rebalance(it: &Rebalancing) -> v3::Rebalance {
    let moves = it.moves.iter().map(|it| v3::Relocation {
        instance: task_id(&it.app, it.instance),
        app: it.app.to_string(),
        from: it.from.to_string(),
        to: it.to.to_string(),
        why: move_reason(it),
    });
    let stays = it.stays.iter().map(|(app, why)| v3::BlockedMove { app: app.to_string(), why: blocker_reason(why) });
    v3::Rebalance { moving: 0, moves: moves.collect(), stays: stays.collect() }
}

fn move_reason(Relocation { from, to, gain, .. }: &Relocation) -> String {
    match gain {
        Gain::Spread(n) => format!("{from} runs {n} instances of the app, and {to} runs none"),
        Gain::Balance(before, after) => {
            format!("{from} is {} % full, and {to} will be {} % full", before / 10_000, after / 10_000)
        }
    }
}

fn blocker_reason(why: &StayReason) -> String {
    match why {
        StayReason::Blocked(MoveBlocker::Volume) => "its volumes are tied to their nodes".to_owned(),
        StayReason::Blocked(MoveBlocker::Deployment(id)) => format!("deployment {id} is in progress"),
        StayReason::Blocked(MoveBlocker::NoSpare) => {
            "maximumOverCapacity is 0, so a replacement cannot start first".to_owned()
        }
        StayReason::Blocked(MoveBlocker::Lock(lock)) => {
            let what = if lock.pinned.is_some() { "pinned" } else { "locked" };
            format!("{} is {what} by {}", lock.path, lock.owner)
        }
        StayReason::Rejected(node, detail) => format!("the least loaded node, {node}, cannot run it: {detail}"),
    }
}
