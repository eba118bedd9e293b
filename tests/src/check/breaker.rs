//! Checks the node-loss circuit breaker: with four or more nodes, a majority is never marked lost together, since the
//! leader is more likely to be partitioned.

use super::{Check, SimEvent};
use cluster::{Command, NodeId, Principal};

/// The breaker applies from this cluster size.
const MIN_NODES: usize = 4;

/// Tracks recently lost nodes.
#[derive(Default)]
pub(super) struct Breaker {
    /// The time and node of each loss.
    lost: Vec<(u64, NodeId)>,
}

impl Check for Breaker {
    fn name(&self) -> &'static str {
        "breaker"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        if taken.entry.principal != Principal::Leader {
            return Ok(());
        }
        let (Command::MarkLost { node }, Ok(_)) = (&taken.entry.command, &taken.result) else { return Ok(()) };
        let now = taken.entry.moment.0;
        let is_lost = |it: &NodeId| taken.before.node(it).is_some_and(|it| it.is_lost());
        self.lost.retain(|it| now + MARGIN_MS < it.0 + WINDOW_MS && is_lost(&it.1));
        self.lost.push((now, node.clone()));
        let n_there = taken.before.nodes().filter(|it| !it.is_lost()).count() + self.lost.len() - 1;
        if n_there >= MIN_NODES && self.lost.len() * 2 > n_there {
            let lost: Vec<_> = self.lost.iter().map(|it| &it.1).collect();
            return Err(format!("{lost:?} of {n_there} nodes were marked lost within {WINDOW_MS} ms"));
        }
        Ok(())
    }
}

/// Losses within this window count together.
const WINDOW_MS: u64 = 60_000;

/// Allowed delay between deciding that a node is lost and committing it.
const MARGIN_MS: u64 = 500;
