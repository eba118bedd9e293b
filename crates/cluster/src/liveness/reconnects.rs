//! Tracks agents that reconnect after a leader change or a partition.
//!
//! They do not all arrive at once, and thousands of them can take longer than the heartbeat timeout. The nodes that are
//! still missing meanwhile are more likely waiting their turn than dead.

use model::{NodeId, Timestamp};
use std::collections::{BTreeSet, VecDeque};

/// Agents are still reconnecting while this many have arrived within one heartbeat timeout.
const WAVE_NODES: usize = 10;

/// The nodes that the leader is waiting for. Each arrival counts once, so flapping nodes cannot prolong the wait.
#[derive(Clone, Debug, Default)]
pub(super) struct Reconnects {
    awaited: BTreeSet<NodeId>,
    /// The latest [`WAVE_NODES`] arrivals, oldest first.
    arrivals: VecDeque<Timestamp>,
    /// The earliest end of the wait.
    until: Timestamp,
}

impl Reconnects {
    /// Starts waiting for `nodes`, at least until `until`.
    pub(super) fn expect(&mut self, nodes: impl IntoIterator<Item = NodeId>, until: Timestamp) {
        self.awaited.extend(nodes);
        self.until = self.until.max(until);
    }

    /// Records a heartbeat.
    pub(super) fn record(&mut self, node: &NodeId, now: Timestamp) {
        if self.awaited.remove(node) {
            if self.arrivals.len() == WAVE_NODES {
                self.arrivals.pop_front();
            }
            self.arrivals.push_back(now);
        }
    }

    /// Returns whether the leader is waiting for this node.
    pub(super) fn awaits(&self, node: &NodeId) -> bool {
        self.awaited.contains(node)
    }

    /// Returns whether more agents are likely to arrive.
    pub(super) fn in_progress(&self, timeout_ms: u64, now: Timestamp) -> bool {
        now < self.until || (self.arrivals.len() == WAVE_NODES && now < self.arrivals[0].plus_ms(timeout_ms))
    }
}
