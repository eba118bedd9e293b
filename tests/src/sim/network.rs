//! A simulated network with delay, loss, duplication, reordering and partitions.

use super::faults::Options;
use super::rng::Rng;
use std::collections::{BTreeMap, BTreeSet};

/// A network endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Host {
    /// A server.
    Member(u64),
    /// A node.
    Node(usize),
    /// A user.
    Client(usize),
}

/// The network of one run.
#[derive(Clone, Debug, Default)]
pub struct Network {
    /// The source and destination pairs that are cut.
    cut: BTreeSet<(Host, Host)>,
    /// The arrival time of each connection's last message, to keep messages in order.
    last: BTreeMap<(Host, Host), u64>,
}

impl Network {
    /// Returns whether messages from `from` to `to` are dropped.
    pub fn is_cut(&self, from: Host, to: Host) -> bool {
        self.cut.contains(&(from, to))
    }

    /// Returns whether there is no partition.
    pub fn is_healed(&self) -> bool {
        self.cut.is_empty()
    }

    /// Cuts one direction.
    pub fn cut(&mut self, from: Host, to: Host) {
        self.cut.insert((from, to));
    }

    /// Heals all partitions.
    pub fn heal(&mut self) {
        self.cut.clear();
    }

    /// Returns the arrival time of each copy of a message between servers. The list is empty if it is lost.
    pub fn arrivals(&mut self, from: Host, to: Host, now: u64, options: &Options, rng: &mut Rng) -> Vec<u64> {
        if self.is_cut(from, to) || rng.chance(options.loss) {
            return Vec::new();
        }
        let copies = if rng.chance(options.duplicates) { 2 } else { 1 };
        (0..copies).map(|_| self.arrival(from, to, now, options, rng)).collect()
    }

    /// Returns the arrival time of a delivered message, in connection order unless reordering is on.
    pub fn arrival(&mut self, from: Host, to: Host, now: u64, options: &Options, rng: &mut Rng) -> u64 {
        let (low, high) = options.delay_ms;
        let at = now + rng.range(low, high);
        if options.reorder {
            return at;
        }
        let last = self.last.entry((from, to)).or_default();
        *last = at.max(*last);
        *last
    }
}
