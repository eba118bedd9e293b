//! Deduplicates the commands that followers forward to the leader.

use std::collections::{BTreeMap, BTreeSet};

use super::proposals::Origin;

/// Requests remembered per member. An older one that arrives late is rejected, and its sender proposes it again.
const DEDUP_WINDOW: usize = 1 << 16;

/// Prevents a command that is delivered twice from entering the log twice.
///
/// Covers a single term, because commands from other terms are rejected anyway.
#[derive(Default)]
pub(super) struct Forwarded {
    term: u64,
    seen: BTreeMap<(u64, u64), Seen>,
}

#[derive(Default)]
struct Seen {
    /// All requests up to this number count as seen.
    floor: u64,
    above: BTreeSet<u64>,
}

impl Forwarded {
    /// Returns whether the command may be proposed in `term`, and marks it as seen.
    pub(super) fn admit(&mut self, origin: Origin, term: u64) -> bool {
        if origin.term != term {
            return false;
        }
        if self.term != term {
            self.term = term;
            self.seen.clear();
        }
        let seen = self.seen.entry((origin.member, origin.incarnation)).or_default();
        if origin.request <= seen.floor || !seen.above.insert(origin.request) {
            return false;
        }
        if seen.above.len() > DEDUP_WINDOW {
            seen.floor = seen.above.pop_first().expect("it is not empty");
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn admits_command_once_and_only_in_its_term() {
        let mut forwarded = Forwarded::default();
        let origin = |request, term| Origin { member: 2, incarnation: 1, request, term };
        assert!(forwarded.admit(origin(1, 3), 3));
        assert!(!forwarded.admit(origin(1, 3), 3));
        assert!(forwarded.admit(origin(2, 3), 3));
        assert!(!forwarded.admit(origin(3, 3), 4));
        assert!(forwarded.admit(origin(3, 4), 4));
        for request in 10..10 + 2 * DEDUP_WINDOW as u64 {
            assert!(forwarded.admit(origin(request, 4), 4));
        }
        assert!(!forwarded.admit(origin(4, 4), 4));
    }
}
