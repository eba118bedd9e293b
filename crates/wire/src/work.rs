//! Counts the work done to parse an input, so that tests can check that it grows linearly.
//!
//! One unit is a value visited, a comparison or a byte written. Nothing is counted outside tests.

#[cfg(any(test, feature = "testing"))]
thread_local! {
    static DONE: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

/// Records units of work.
#[cfg(any(test, feature = "testing"))]
pub(crate) fn record(units: usize) {
    DONE.set(DONE.get() + units as u64);
}

/// Does nothing outside tests.
#[cfg(not(any(test, feature = "testing")))]
#[inline]
pub(crate) const fn record(_units: usize) {}

/// Returns the work that this thread did while `f` ran.
#[cfg(any(test, feature = "testing"))]
pub fn measure(f: impl FnOnce()) -> u64 {
    let before = DONE.get();
    f();
    DONE.get() - before
}
