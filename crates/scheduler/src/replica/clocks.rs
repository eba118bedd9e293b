//! Warns operators about clock jumps and skew.

use crate::member::Now;

/// The threshold for a warning. Clocks synchronized by NTP differ by a few milliseconds.
const SKEW_THRESHOLD_MS: u64 = 2_000;

/// The last clock reading, and whether skew has been reported.
#[derive(Default)]
pub(super) struct ClockMonitor {
    last: Option<Now>,
    is_skewed: bool,
}

/// A clock condition to log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Notice {
    /// The wall clock jumped by this many milliseconds.
    Jumped(i64),
    /// The wall clock is this many milliseconds ahead of the servers' median.
    Skewed(i64),
    /// The skew is gone.
    InSync,
}

impl ClockMonitor {
    /// Checks the clocks at `now`. `ahead_ms` is the wall clock's offset from the cluster's.
    pub(super) fn check(&mut self, now: Now, ahead_ms: i64) -> Vec<Notice> {
        let mut notices = Vec::new();
        if let Some(last) = self.last.replace(now) {
            let expected = last.wall_ms.saturating_add(now.monotonic_ms.saturating_sub(last.monotonic_ms));
            let set_by = now.wall_ms.wrapping_sub(expected).cast_signed();
            if set_by.unsigned_abs() >= SKEW_THRESHOLD_MS {
                notices.push(Notice::Jumped(set_by));
            }
        }
        let differs = ahead_ms.unsigned_abs() >= SKEW_THRESHOLD_MS;
        if differs != self.is_skewed {
            self.is_skewed = differs;
            notices.push(if differs { Notice::Skewed(ahead_ms) } else { Notice::InSync });
        }
        notices
    }
}

impl Notice {
    pub(super) fn log(self) {
        match self {
            Self::Jumped(by_ms) => tracing::warn!(
                by_ms,
                "the system clock jumped; this affects schedules, expiry dates and displayed times, but not delays or deadlines"
            ),
            Self::Skewed(ahead_ms) => tracing::error!(
                ahead_ms,
                "the system clock differs from the other servers' clocks: check that all of them use NTP"
            ),
            Self::InSync => tracing::info!("the system clock is back in sync with the other servers"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_jump_and_skew_once() {
        let mut clocks = ClockMonitor::default();
        let mut look = |monotonic_ms, wall_ms, ahead_ms| clocks.check(Now { monotonic_ms, wall_ms }, ahead_ms);
        assert_eq!(look(0, 1_000_000, 0), []);
        assert_eq!(look(10_000, 1_010_900, 1_999), [], "small drift is ignored");
        assert_eq!(look(11_000, 4_611_900, 3_600_000), [Notice::Jumped(3_600_000), Notice::Skewed(3_600_000)]);
        assert_eq!(look(12_000, 4_612_900, 3_600_000), []);
        assert_eq!(look(13_000, 1_013_900, 0), [Notice::Jumped(-3_600_000), Notice::InSync]);
        assert_eq!(look(14_000, 0, -5_000), [Notice::Jumped(-1_014_900), Notice::Skewed(-5_000)]);
        look(u64::MAX, u64::MAX, i64::MIN);
    }
}
