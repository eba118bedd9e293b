//! Detects clock skew on a node from the times that its agent reports.

/// The skew threshold. No timely message is in transit for this long.
const SKEW_THRESHOLD_MS: u64 = 5_000;

/// Consecutive heartbeats needed to change the verdict. A single one may have been delayed by a pause in this server or
/// the network.
const CONFIRMATIONS: u8 = 3;

/// The skew status of one node.
#[derive(Debug, Default)]
pub(super) struct NodeClock {
    /// A description of the skew, if any.
    wrong: Option<String>,
    /// Consecutive heartbeats that contradict the current status.
    n_contradicting: u8,
}

impl NodeClock {
    /// Creates a status from the previously recorded skew.
    pub(super) const fn new(wrong: Option<String>) -> Self {
        Self { wrong, n_contradicting: 0 }
    }

    /// Returns a description of the skew, if any.
    pub(super) const fn wrong(&self) -> Option<&String> {
        self.wrong.as_ref()
    }

    /// Records the node's offset from this server's clock. Returns whether the status changed.
    pub(super) fn observe(&mut self, ahead_ms: i64) -> bool {
        let off_ms = ahead_ms.unsigned_abs();
        // Hysteresis avoids flapping near the threshold.
        let is_wrong = off_ms > if self.wrong.is_some() { SKEW_THRESHOLD_MS / 2 } else { SKEW_THRESHOLD_MS };
        self.n_contradicting = if is_wrong == self.wrong.is_some() { 0 } else { self.n_contradicting + 1 };
        if self.n_contradicting < CONFIRMATIONS {
            return false;
        }
        let where_to = if ahead_ms > 0 { "ahead of" } else { "behind" };
        *self = Self::new(is_wrong.then(|| format!("its clock is {} s {where_to} the leader's", off_ms / 1_000)));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_persistent_skew_with_hysteresis() {
        let mut clock = NodeClock::default();
        let seen = |clock: &mut NodeClock, ahead_ms| (clock.observe(ahead_ms), clock.wrong().cloned());
        for late in [-7_000, -7_000, 3, 5_000, -5_000, 9_000, 9_000] {
            assert_eq!(seen(&mut clock, late), (false, None), "{late}");
        }
        let wrong = Some("its clock is 9 s ahead of the leader's".to_owned());
        assert_eq!(seen(&mut clock, 9_000), (true, wrong.clone()));
        for back in [3_600_000, 2_501, 0, 0, 4_000, 0, 0] {
            assert_eq!(seen(&mut clock, back), (false, wrong.clone()), "{back}");
        }
        assert_eq!(seen(&mut clock, 2_500), (true, None));
    }
}
