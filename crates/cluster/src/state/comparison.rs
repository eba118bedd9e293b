//! Whether all members have the same state.
//!
//! They apply the same entries, so they must. Where a disk or a memory has turned a bit, or a program has a fault, one of them
//! would answer otherwise than the others for ever, and nobody would know. So the leader has an entry written now and then,
//! each member says by what sum it knows its state right after that, and who is alone with his does not go on.

use crate::state::State;
use model::{Comparison, Moment, Sum};

/// From one comparison to the next at least: each member encodes its whole state for it.
const EVERY_MS: u64 = 60_000;

/// So many entries are worth a comparison. Where nothing happens nothing is compared.
const WORTH_ENTRIES: u64 = 100;

impl State {
    /// The last comparison.
    pub const fn comparison(&self) -> &Comparison {
        &self.comparison
    }

    /// Whether it is time for the next one.
    pub fn is_to_be_compared(&self, now: Moment) -> bool {
        let last = &self.comparison;
        self.level() >= crate::state::level::COMPARISONS
            && self.members.len() > 1
            && self.index >= last.index + WORTH_ENTRIES
            && (last.is_none() || now.since_ms(last.asked) >= EVERY_MS)
    }

    /// Whether more than half of all members have one state, and this one has another. Programs of another level may write the
    /// same state otherwise, so what they say does not count.
    pub fn has_strayed(&self, member: u64) -> bool {
        let Some(own) = self.comparison.sums.get(&member) else { return false };
        let level = |it: &u64| self.readers.get(it);
        let others = self.comparison.sums.iter().filter(|(it, _)| level(it) == level(&member));
        let others: Vec<&Sum> = others.map(|it| it.1).filter(|it| *it != own).collect();
        others.iter().any(|sum| others.iter().filter(|it| *it == sum).count() * 2 > self.members.len())
    }
}
