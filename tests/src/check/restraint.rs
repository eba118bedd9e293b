//! Checks the node-loss circuit breaker: with four or more nodes, a majority is never marked lost together, since the
//! leader is more likely to be partitioned.

use super::{Check, Fact};
use cluster::{Command, NodeId, Principal};

/// The breaker applies from this cluster size.
const FEW: usize = 4;

/// Tracks recently lost nodes.
#[derive(Default)]
pub(super) struct Restraint {
    /// The time and node of each loss.
    lost: Vec<(u64, NodeId)>,
}

impl Check for Restraint {
    fn name(&self) -> &'static str {
        "breaker"
    }

    fn see(&mut self, fact: &Fact<'_>) -> Result<(), String> {
        let Fact::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        if taken.entry.principal != Principal::Leader {
            return Ok(());
        }
        let (Command::Lose { node }, Ok(_)) = (&taken.entry.command, &taken.result) else { return Ok(()) };
        let now = taken.entry.moment.0;
        let is_lost = |it: &NodeId| taken.before.node(it).is_some_and(|it| it.is_lost());
        self.lost.retain(|it| now + MARGIN_MS < it.0 + TOGETHER_MS && is_lost(&it.1));
        self.lost.push((now, node.clone()));
        let n_there = taken.before.nodes().filter(|it| !it.is_lost()).count() + self.lost.len() - 1;
        if n_there >= FEW && self.lost.len() * 2 > n_there {
            let lost: Vec<_> = self.lost.iter().map(|it| &it.1).collect();
            return Err(format!("{lost:?} of {n_there} nodes were marked lost within {TOGETHER_MS} ms"));
        }
        Ok(())
    }
}

/// Losses within this window count together.
const TOGETHER_MS: u64 = 60_000;

/// Allowed delay between deciding that a node is lost and committing it.
const MARGIN_MS: u64 = 500;
