//! Counts the work that a decision does, so that tests can show it does not grow with the instance count.
//!
//! One unit is one instance, kind, value or node visited. Nothing is counted outside tests.

#[cfg(test)]
thread_local! {
    static DONE: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

/// Records `units` of work.
#[cfg(test)]
pub(crate) fn record(units: usize) {
    DONE.set(DONE.get() + units as u64);
}

/// Does nothing outside tests.
#[cfg(not(test))]
#[inline]
pub(crate) const fn record(_units: usize) {}

/// Returns the work that this thread did while running `f`.
#[cfg(test)]
pub(crate) fn measure(f: impl FnOnce()) -> u64 {
    let before = DONE.get();
    f();
    DONE.get() - before
}
