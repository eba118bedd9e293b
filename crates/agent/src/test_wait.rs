//! Polling for tests that wait on other processes.
//!
//! Even closing a file needs a wait: a child that another test forks holds this process's files, locks and sockets
//! until it calls `exec`.

use std::time::{Duration, Instant};

/// Polls until `holds` returns true. Panics after a minute.
#[track_caller]
pub(crate) fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !holds() {
        assert!(begun.elapsed() < Duration::from_mins(1), "timed out waiting until {what}");
        std::thread::sleep(Duration::from_millis(5));
    }
}
