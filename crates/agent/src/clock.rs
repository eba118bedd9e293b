//! The agent's only source of time.

use model::Timestamp;
use std::time::{Duration, Instant, SystemTime};

/// The wall-clock time at startup, advanced by the monotonic clock, so that system clock jumps do not affect grace
/// periods.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock {
    started: Instant,
    started_at: Timestamp,
}

impl Clock {
    /// Creates a clock that starts now.
    pub(crate) fn new() -> Self {
        Self { started: Instant::now(), started_at: SystemTime::now().into() }
    }

    /// Returns the current time.
    pub(crate) fn now(&self) -> Timestamp {
        self.started_at.plus_ms(self.started.elapsed().as_millis() as u64)
    }

    /// Converts a time of this clock to an `Instant` for timers.
    pub(crate) fn instant(&self, time: Timestamp) -> Instant {
        self.started + Duration::from_millis(time.since_ms(self.started_at))
    }
}
