//! A member's view of time in the cluster.
//!
//! *Cluster time* measures durations. Each member advances it with its monotonic clock from the latest value it has
//! received, and the leader stamps it on entries. *Wall-clock time* is the median of the wall clocks of all reachable
//! members, so a single wrong clock has no effect.

use std::collections::BTreeMap;

use cluster::{Moment, Timestamp};

use crate::machine::Stamp;

/// A simultaneous reading of a host's monotonic and wall clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// Monotonic milliseconds since an arbitrary point before startup.
    pub steady_ms: u64,
    /// Milliseconds since the Unix epoch. May jump in either direction.
    pub wall_ms: u64,
}

/// The clock reading that a member sends to its peers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// The sender's wall clock.
    pub wall_ms: u64,
    /// The sender's cluster time.
    pub moment: Moment,
}

/// Older readings are ignored, since the member may be gone or its clock adjusted.
const HEARD_MS: u64 = 10_000;

/// For a smaller backward step, the wall-clock stamp stands still instead of going back.
const CORRECTION_MS: u64 = 1_000;

/// The furthest a peer's cluster time may be ahead: ten years.
const AWAY_MS_MAX: u64 = 10 * 366 * 86_400_000;

pub(super) struct Clock {
    /// Cluster time at `at_ms`.
    moment: Moment,
    /// Monotonic time at which `moment` was set.
    at_ms: u64,
    now: Now,
    /// Each peer's wall clock as an offset from the local monotonic clock, and when it was received.
    others: BTreeMap<u64, (i64, u64)>,
    /// The last wall-clock stamp in the log.
    stamped: Timestamp,
}

impl Clock {
    pub(super) fn new(moment: Moment, now: Now) -> Self {
        Self { moment, at_ms: now.steady_ms, now, others: BTreeMap::new(), stamped: Timestamp::default() }
    }

    pub(super) fn set(&mut self, now: Now) {
        let steady_ms = self.now.steady_ms.max(now.steady_ms);
        self.now = Now { steady_ms, ..now };
    }

    /// Returns monotonic time, used for local deadlines.
    pub(super) fn steady_ms(&self) -> u64 {
        self.now.steady_ms
    }

    /// Returns cluster time.
    pub(super) fn moment(&self) -> Moment {
        self.moment.plus_ms(self.now.steady_ms - self.at_ms)
    }

    /// Returns the stamp for a new entry.
    pub(super) fn stamp(&self) -> Stamp {
        let (wall, last) = (self.calendar_ms(), self.stamped.0);
        let goes_back_a_little = wall < last && last - wall < CORRECTION_MS;
        Stamp { time: Timestamp(if goes_back_a_little { last } else { wall }), moment: self.moment() }
    }

    /// Records the stamp of an applied entry.
    pub(super) fn applied(&mut self, stamp: Stamp) {
        self.stamped = stamp.time;
        self.carry_on(stamp.moment);
    }

    /// Advances cluster time to at least `moment`.
    pub(super) fn carry_on(&mut self, moment: Moment) {
        if moment > self.moment() {
            (self.moment, self.at_ms) = (moment, self.now.steady_ms);
        }
    }

    /// Records a peer's clock reading.
    pub(super) fn heard(&mut self, from: u64, reading: Reading) {
        let ahead = reading.wall_ms.cast_signed().wrapping_sub(self.now.steady_ms.cast_signed());
        self.others.insert(from, (ahead, self.now.steady_ms));
        if reading.moment.since_ms(self.moment()) <= AWAY_MS_MAX {
            self.carry_on(reading.moment);
        }
    }

    pub(super) fn reading(&self) -> Reading {
        Reading { wall_ms: self.now.wall_ms, moment: self.moment() }
    }

    /// Returns how far the local wall clock is ahead of the cluster's.
    pub(super) fn ahead_ms(&self) -> i64 {
        self.now.wall_ms.cast_signed().saturating_sub(self.calendar_ms().cast_signed())
    }

    /// Returns the median of all wall clocks. Ties go to the earlier one, because a stamp in the future cannot be
    /// undone.
    fn calendar_ms(&self) -> u64 {
        let Now { steady_ms, wall_ms } = self.now;
        let fresh = self.others.values().filter(|(_, at)| steady_ms - at <= HEARD_MS);
        let others = fresh.map(|(ahead, _)| steady_ms.cast_signed().wrapping_add(*ahead).cast_unsigned());
        let mut all: Vec<u64> = others.chain([wall_ms]).collect();
        all.sort_unstable();
        all[(all.len() - 1) / 2]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 3_600_000;

    fn now(steady_ms: u64, wall_ms: u64) -> Now {
        Now { steady_ms, wall_ms }
    }

    fn wall(wall_ms: u64) -> Reading {
        Reading { wall_ms, moment: Moment(0) }
    }

    #[test]
    fn cluster_time_follows_monotonic_clock() {
        let mut clock = Clock::new(Moment(500), now(100, 50 * HOUR));
        for (steady, wall) in [(1_100, 51 * HOUR), (2_100, 1), (3_100, 20_000 * HOUR), (2_000, 50 * HOUR)] {
            clock.set(now(steady, wall));
        }
        assert_eq!(clock.moment(), Moment(3_500));
        clock.carry_on(Moment(2_000));
        assert_eq!(clock.moment(), Moment(3_500), "earlier times are ignored");
        clock.applied(Stamp { time: Timestamp(7), moment: Moment(9_000) });
        clock.set(now(3_200, 0));
        assert_eq!(clock.moment(), Moment(9_100));
    }

    #[test]
    fn catches_up_with_peers_but_ignores_impossible_time() {
        let mut clock = Clock::new(Moment(1), now(0, 0));
        clock.heard(2, Reading { wall_ms: 0, moment: Moment(HOUR) });
        assert_eq!(clock.moment(), Moment(HOUR));
        clock.heard(2, Reading { wall_ms: 0, moment: Moment(u64::MAX) });
        assert_eq!(clock.moment(), Moment(HOUR));
    }

    #[test]
    fn median_outvotes_and_reports_wrong_clock() {
        let mut clock = Clock::new(Moment(1), now(0, 100 * HOUR));
        assert_eq!(clock.stamp().time, Timestamp(100 * HOUR), "no peers are known");
        clock.heard(2, wall(10 * HOUR));
        assert_eq!(clock.stamp().time, Timestamp(10 * HOUR), "the earlier of two");
        clock.heard(3, wall(10 * HOUR + 1_000));
        clock.set(now(500, 100 * HOUR));
        assert_eq!(clock.stamp().time, Timestamp(10 * HOUR + 1_500));
        assert_eq!(clock.ahead_ms(), (90 * HOUR - 1_500).cast_signed());
        clock.set(now(501, 0));
        assert_eq!(clock.stamp().time, Timestamp(10 * HOUR + 501), "the median");
        clock.set(now(HEARD_MS + 1, 7 * HOUR));
        assert_eq!((clock.stamp().time, clock.ahead_ms()), (Timestamp(7 * HOUR), 0), "all peer readings have expired");
    }

    #[test]
    fn wall_clock_stamps_ignore_small_backward_steps() {
        let mut clock = Clock::new(Moment(1), now(0, 10 * HOUR));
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
                let mut clock = Clock::new(Moment(u64::MAX - 1), now(5, own));
                clock.heard(2, Reading { wall_ms, moment: Moment(u64::MAX) });
                clock.set(now(100, own));
                let _ = (clock.stamp(), clock.ahead_ms(), clock.reading());
            }
        }
    }
}
