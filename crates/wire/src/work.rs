//! Counts what reading an input does: a test shows by it that twice the input is about twice the work.
//!
//! One unit is a value looked at, a comparison, or so many bytes written. Nothing is counted outside of tests.

#[cfg(any(test, feature = "testing"))]
thread_local! {
    static DONE: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

/// Notes work of this size.
#[cfg(any(test, feature = "testing"))]
pub(crate) fn did(units: usize) {
    DONE.set(DONE.get() + units as u64);
}

/// Notes work of this size.
#[cfg(not(any(test, feature = "testing")))]
#[inline]
pub(crate) const fn did(_units: usize) {}

/// What this thread has done while `f` ran.
#[cfg(any(test, feature = "testing"))]
pub fn of(f: impl FnOnce()) -> u64 {
    let before = DONE.get();
    f();
    DONE.get() - before
}
