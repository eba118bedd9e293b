//! A millisecond clock and a one-time flag, both cheap enough to use for every request.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::task::{Poll, Waker};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

static EPOCH: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Returns monotonic milliseconds. Never 0, so that 0 can mean "not yet".
pub(crate) fn now_ms() -> u64 {
    let elapsed = EPOCH.elapsed();
    elapsed.as_secs() * 1000 + u64::from(elapsed.subsec_millis()) + 1
}

/// Returns monotonic microseconds.
pub(crate) fn now_us() -> u64 {
    EPOCH.elapsed().as_micros() as u64
}

/// Returns an instant at which [`now_ms`] has reached `ms`.
pub(crate) fn instant(ms: u64) -> tokio::time::Instant {
    (*EPOCH + Duration::from_millis(ms)).into()
}

/// An event that happens once. Unlike a cancellation token, polling it again takes no lock.
#[derive(Debug, Default)]
pub(crate) struct Flag {
    is_set: AtomicBool,
    notify: Notify,
}

impl Flag {
    pub(crate) fn set(&self) {
        self.is_set.store(true, SeqCst);
        self.notify.notify_waiters();
    }

    pub(crate) fn is_set(&self) -> bool {
        self.is_set.load(SeqCst)
    }

    pub(crate) async fn wait(&self) {
        let mut notified = pin!(self.notify.notified());
        let mut registered: Option<Waker> = None;
        poll_fn(|cx| {
            if self.is_set() {
                return Poll::Ready(());
            }
            if registered.as_ref().is_some_and(|it| it.will_wake(cx.waker())) {
                return Poll::Pending;
            }
            registered = Some(cx.waker().clone());
            notified.as_mut().poll(cx)
        })
        .await;
    }
}

/// Returns the wall-clock time in seconds since the Unix epoch.
pub(crate) fn unix_s() -> u64 {
    std::time::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_secs())
}
