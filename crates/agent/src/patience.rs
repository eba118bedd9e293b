//! How tests wait for what other processes bring about, whenever those get the processor.
//!
//! That includes what a test has closed itself: a child that another test starts has all files, locks and sockets of
//! this process until it has become its program.

use std::time::{Duration, Instant};

/// Comes back as soon as something holds; panics if it does not within a minute.
#[track_caller]
pub(crate) fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !holds() {
        assert!(begun.elapsed() < Duration::from_mins(1), "waited in vain until {what}");
        std::thread::sleep(Duration::from_millis(5));
    }
}
