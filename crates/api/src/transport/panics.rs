//! Contains panics in request handlers.
//!
//! A panic in the control plane may leave shared state inconsistent, so the binary's panic hook exits the process.
//! Handlers only read snapshots and submit commands, so their panics are caught and returned as 500. The hook calls
//! [`is_contained`] to distinguish the two.

use std::any::Any;
use std::cell::Cell;
use std::future::{Future, poll_fn};
use std::panic::{AssertUnwindSafe, catch_unwind};

thread_local! {
    static CONTAINED: Cell<bool> = const { Cell::new(false) };
}

/// A panic was caught.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the handler panicked")]
pub struct Panicked;

/// Returns whether a panic on this thread would currently be caught.
pub fn is_contained() -> bool {
    CONTAINED.get()
}

/// Runs part of a handler and catches any panic.
///
/// # Errors
///
/// Fails if it panicked. The panic is logged.
pub fn contain<T>(part: impl FnOnce() -> T) -> Result<T, Panicked> {
    let before = CONTAINED.replace(true);
    let outcome = catch_unwind(AssertUnwindSafe(part));
    CONTAINED.set(before);
    outcome.map_err(|panic| {
        tracing::error!(why = panic_message(&*panic), "request handler panicked; this is a bug");
        Panicked
    })
}

/// Runs a future and catches any panic. Only its polls are covered, so other tasks on the thread are unaffected.
pub(crate) async fn contain_future<T>(response: impl Future<Output = T>) -> Result<T, Panicked> {
    let mut response = std::pin::pin!(response);
    poll_fn(|cx| match contain(|| response.as_mut().poll(cx)) {
        Ok(polled) => polled.map(Ok),
        Err(panicked) => std::task::Poll::Ready(Err(panicked)),
    })
    .await
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<&str>().copied();
    text.or_else(|| panic.downcast_ref::<String>().map(String::as_str)).unwrap_or("unknown panic payload")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contains_panics_only_inside_contain() {
        assert!(!is_contained());
        assert_eq!(contain(is_contained), Ok(true));
        assert_eq!(contain(|| panic!("injected panic")), Err::<(), _>(Panicked));
        assert!(!is_contained());
    }

    #[tokio::test]
    async fn contains_future_only_while_polled() {
        let mut steps = 0;
        let response = contain_future(async {
            assert!(is_contained());
            tokio::task::yield_now().await;
            steps += 1;
            assert!(is_contained());
            assert_eq!(steps, 2, "injected panic");
        });
        let concurrent = async { assert!(!is_contained()) };
        assert_eq!(tokio::join!(response, concurrent).0, Err(Panicked));
    }
}
