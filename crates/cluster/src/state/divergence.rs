//! Detects servers whose state has diverged.
//!
//! All servers apply the same entries, but a bit flip or a bug could leave one with a different state indefinitely and
//! unnoticed. So the leader periodically commits a marker entry, and each server reports its state checksum at that
//! entry. A server that disagrees with the majority stops.

use crate::state::State;
use model::{ClusterTime, Comparison, Hash128};

/// Minimum interval between comparisons. Each one makes every server encode its whole state.
const MIN_INTERVAL_MS: u64 = 60_000;

/// Minimum number of entries between comparisons, so that an idle cluster runs none.
const MIN_ENTRIES: u64 = 100;

impl State {
    /// Returns the latest comparison.
    pub const fn comparison(&self) -> &Comparison {
        &self.comparison
    }

    /// Returns whether the next comparison is due.
    pub fn is_comparison_due(&self, now: ClusterTime) -> bool {
        let last = &self.comparison;
        self.supports(crate::state::format_version::COMPARISONS)
            && self.members.len() > 1
            && self.index >= last.index + MIN_ENTRIES
            && (last.is_none() || now.since_ms(last.asked) >= MIN_INTERVAL_MS)
    }

    /// Returns whether a majority of servers agree on a checksum that differs from this server's. Servers on another
    /// format version are ignored, because they may encode the state differently.
    pub fn has_diverged(&self, member: u64) -> bool {
        let Some(own) = self.comparison.sums.get(&member) else { return false };
        let format_version = |it: &u64| self.supported_formats.get(it);
        let others = self.comparison.sums.iter().filter(|(it, _)| format_version(it) == format_version(&member));
        let others: Vec<&Hash128> = others.map(|it| it.1).filter(|it| *it != own).collect();
        others.iter().any(|sum| others.iter().filter(|it| *it == sum).count() * 2 > self.members.len())
    }
}
