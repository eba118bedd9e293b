//! Polls for conditions, so that tests need no fixed sleeps.

use std::fmt::Display;
use std::time::{Duration, Instant};

/// The polling interval: short compared with the waits, long compared with one poll.
const POLL_INTERVAL: Duration = Duration::from_millis(25);

pub(crate) const fn seconds(n: u64) -> Duration {
    Duration::from_secs(n)
}

/// Polls `look` until it returns `Ok`. Its `Err` describes the current state.
///
/// # Panics
///
/// Panics with the last error after `limit`.
#[track_caller]
pub(crate) fn eventually<T, E: Display>(what: &str, limit: Duration, look: impl FnMut() -> Result<T, E>) -> T {
    match within(limit, look) {
        Ok((found, _)) => found,
        Err(seen) => panic!("timed out after {limit:?} waiting for: {what}; last seen: {seen}"),
    }
}

/// Like `eventually`, and also returns the elapsed time.
#[track_caller]
pub(crate) fn timed<T, E: Display>(what: &str, limit: Duration, look: impl FnMut() -> Result<T, E>) -> (T, Duration) {
    match within(limit, look) {
        Ok(found) => found,
        Err(seen) => panic!("timed out after {limit:?} waiting for: {what}; last seen: {seen}"),
    }
}

fn within<T, E>(limit: Duration, mut look: impl FnMut() -> Result<T, E>) -> Result<(T, Duration), E> {
    let began = Instant::now();
    loop {
        match look() {
            Ok(found) => return Ok((found, began.elapsed())),
            Err(seen) if began.elapsed() >= limit => return Err(seen),
            Err(_) => std::thread::sleep(POLL_INTERVAL),
        }
    }
}

/// Prints a measurement, even if the test passes.
pub(crate) fn print_measurement(what: &str, value: impl Display) {
    use std::io::Write as _;
    // Unlike `eprintln!`, this is shown when the test passes.
    let _ = writeln!(std::io::stderr(), "e2e: {what}: {value}");
}
