//! A member's view of time in the cluster.
//!
//! *Cluster time* measures durations. Each member advances it with its monotonic clock from the latest value it has
//! received, and the leader stamps it on entries. *Wall-clock time* is the median of the wall clocks of all reachable
//! members, so a single wrong clock has no effect.

use std::collections::BTreeMap;

use cluster::{ClusterTime, Timestamp};

use crate::machine::Stamp;

/// A simultaneous reading of a host's monotonic and wall clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// Monotonic milliseconds since an arbitrary point before startup.
    pub monotonic_ms: u64,
    /// Milliseconds since the Unix epoch. May jump in either direction.
    pub wall_ms: u64,
}

/// The clock reading that a member sends to its peers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClockReading {
    /// The sender's wall clock.
    pub wall_ms: u64,
    /// The sender's cluster time.
    pub moment: ClusterTime,
}

/// Older readings are ignored, since the member may be gone or its clock adjusted.
const READING_TTL_MS: u64 = 10_000;

/// For a smaller backward step, the wall-clock stamp stands still instead of going back.
const CORRECTION_MS: u64 = 1_000;

/// The furthest a peer's cluster time may be ahead: ten years.
const MAX_TIME_GAP_MS: u64 = 10 * 366 * 86_400_000;

pub(super) struct Clock {
    /// Cluster time at `at_ms`.
    moment: ClusterTime,
    /// Monotonic time at which `moment` was set.
    at_ms: u64,
    now: Now,
    /// Each peer's wall clock as an offset from the local monotonic clock, and when it was received.
    others: BTreeMap<u64, (i64, u64)>,
    /// The last wall-clock stamp in the log.
    stamped: Timestamp,
}

impl Clock {
    pub(super) fn new(moment: ClusterTime, now: Now) -> Self {
        Self { moment, at_ms: now.monotonic_ms, now, others: BTreeMap::new(), stamped: Timestamp::default() }
    }

    pub(super) fn set(&mut self, now: Now) {
        let monotonic_ms = self.now.monotonic_ms.max(now.monotonic_ms);
        self.now = Now { monotonic_ms, ..now };
    }

    /// Returns monotonic time, used for local deadlines.
    pub(super) fn monotonic_ms(&self) -> u64 {
        self.now.monotonic_ms
    }

    /// Returns cluster time.
    pub(super) fn moment(&self) -> ClusterTime {
        self.moment.plus_ms(self.now.monotonic_ms - self.at_ms)
    }

    /// Returns the stamp for a new entry.
    pub(super) fn stamp(&self) -> Stamp {
        let (wall, last) = (self.median_wall_ms(), self.stamped.0);
        let goes_back_a_little = wall < last && last - wall < CORRECTION_MS;
        Stamp { time: Timestamp(if goes_back_a_little { last } else { wall }), moment: self.moment() }
    }

    /// Records the stamp of an applied entry.
    pub(super) fn applied(&mut self, stamp: Stamp) {
        self.stamped = stamp.time;
        self.advance_to(stamp.moment);
    }

    /// Advances cluster time to at least `moment`.
    pub(super) fn advance_to(&mut self, moment: ClusterTime) {
        if moment > self.moment() {
            (self.moment, self.at_ms) = (moment, self.now.monotonic_ms);
        }
    }

    /// Records a peer's clock reading.
    pub(super) fn record_peer(&mut self, from: u64, reading: ClockReading) {
        let ahead = reading.wall_ms.cast_signed().wrapping_sub(self.now.monotonic_ms.cast_signed());
        self.others.insert(from, (ahead, self.now.monotonic_ms));
        if reading.moment.since_ms(self.moment()) <= MAX_TIME_GAP_MS {
            self.advance_to(reading.moment);
        }
    }

    pub(super) fn reading(&self) -> ClockReading {
        ClockReading { wall_ms: self.now.wall_ms, moment: self.moment() }
    }

    /// Returns how far the local wall clock is ahead of the cluster's.
    pub(super) fn ahead_ms(&self) -> i64 {
        self.now.wall_ms.cast_signed().saturating_sub(self.median_wall_ms().cast_signed())
    }

    /// Returns the median of all wall clocks. Ties go to the earlier one, because a stamp in the future cannot be
    /// undone.
    fn median_wall_ms(&self) -> u64 {
        let Now { monotonic_ms, wall_ms } = self.now;
        let fresh = self.others.values().filter(|(_, at)| monotonic_ms - at <= READING_TTL_MS);
        let others = fresh.map(|(ahead, _)| monotonic_ms.cast_signed().wrapping_add(*ahead).cast_unsigned());
        let mut all: Vec<u64> = others.chain([wall_ms]).collect();
        all.sort_unstable();
        all[(all.len() - 1) / 2]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 3_600_000;

    fn now(monotonic_ms: u64, wall_ms: u64) -> Now {
        Now { monotonic_ms, wall_ms }
    }

    fn wall(wall_ms: u64) -> ClockReading {
        ClockReading { wall_ms, moment: ClusterTime(0) }
    }

    #[test]
    fn cluster_time_follows_monotonic_clock() {
        let mut clock = Clock::new(ClusterTime(500), now(100, 50 * HOUR));
        for (steady, wall) in [(1_100, 51 * HOUR), (2_100, 1), (3_100, 20_000 * HOUR), (2_000, 50 * HOUR)] {
            clock.set(now(steady, wall));
        }
        assert_eq!(clock.moment(), ClusterTime(3_500));
        clock.advance_to(ClusterTime(2_000));
        assert_eq!(clock.moment(), ClusterTime(3_500), "earlier times are ignored");
        clock.applied(Stamp { time: Timestamp(7), moment: ClusterTime(9_000) });
        clock.set(now(3_200, 0));
        assert_eq!(clock.moment(), ClusterTime(9_100));
    }

    #[test]
    fn catches_up_with_peers_but_ignores_impossible_time() {
        let mut clock = Clock::new(ClusterTime(1), now(0, 0));
        clock.record_peer(2, ClockReading { wall_ms: 0, moment: ClusterTime(HOUR) });
        assert_eq!(clock.moment(), ClusterTime(HOUR));
        clock.record_peer(2, ClockReading { wall_ms: 0, moment: ClusterTime(u64::MAX) });
        assert_eq!(clock.moment(), ClusterTime(HOUR));
    }

    #[test]
    fn median_outvotes_and_reports_wrong_clock() {
        let mut clock = Clock::new(ClusterTime(1), now(0, 100 * HOUR));
        assert_eq!(clock.stamp().time, Timestamp(100 * HOUR), "no peers are known");
        clock.record_peer(2, wall(10 * HOUR));
        assert_eq!(clock.stamp().time, Timestamp(10 * HOUR), "the earlier of two");
        clock.record_peer(3, wall(10 * HOUR + 1_000));
        clock.set(now(500, 100 * HOUR));
        assert_eq!(clock.stamp().time, Timestamp(10 * HOUR + 1_500));
        assert_eq!(clock.ahead_ms(), (90 * HOUR - 1_500).cast_signed());
        clock.set(now(501, 0));
        assert_eq!(clock.stamp().time, Timestamp(10 * HOUR + 501), "the median");
        clock.set(now(READING_TTL_MS + 1, 7 * HOUR));
        assert_eq!((clock.stamp().time, clock.ahead_ms()), (Timestamp(7 * HOUR), 0), "all peer readings have expired");
    }

    #[test]
    fn wall_clock_stamps_ignore_small_backward_steps() {
        let mut clock = Clock::new(ClusterTime(1), now(0, 10 * HOUR));
        clock.applied(clock.stamp());
        clock.set(now(1, 10 * HOUR - CORRECTION_MS + 1));
        assert_eq!(clock.stamp().time, Timestamp(10 * HOUR));
        clock.set(now(2, 10 * HOUR - CORRECTION_MS));
        assert_eq!(clock.stamp().time, Timestamp(10 * HOUR - CORRECTION_MS));
    }

    #[test]
    fn no_reading_overflows() {
        for wall_ms in [0, 1, u64::MAX / 2, u64::MAX - 1, u64::MAX] {
            for own in [0, u64::MAX] {
                let mut clock = Clock::new(ClusterTime(u64::MAX - 1), now(5, own));
                clock.record_peer(2, ClockReading { wall_ms, moment: ClusterTime(u64::MAX) });
                clock.set(now(100, own));
                let _ = (clock.stamp(), clock.ahead_ms(), clock.reading());
            }
        }
    }
}
