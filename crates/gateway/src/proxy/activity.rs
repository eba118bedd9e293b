//! Tracks what a client's HTTP connection is doing, and decides when it has timed out.

use super::signal::now_ms;
use super::socket::Io;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A connection's activity. Only its worker uses it; it has atomics because hyper's upgrades require `Send`.
#[derive(Debug)]
pub(crate) struct Activity {
    pub(crate) is_http2: bool,
    requests: AtomicU64,
    progress_ms: AtomicU64,
    /// When the first byte of an unfinished HTTP/1 request head arrived, or 0.
    head_started_ms: AtomicU64,
    has_timed_out: AtomicBool,
}

/// How long a connection may stay in each state, in milliseconds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timeouts {
    pub(crate) head: u64,
    pub(crate) in_request: u64,
    pub(crate) between_requests: u64,
}

/// What a connection is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    Head,
    InRequest,
    BetweenRequests,
}

/// A stream that records its activity.
pub(crate) struct Tracked {
    pub(crate) io: Box<dyn Io>,
    pub(crate) activity: Arc<Activity>,
}

impl Activity {
    pub(crate) fn new(is_http2: bool) -> Self {
        let now = now_ms();
        Self {
            is_http2,
            requests: 0.into(),
            has_timed_out: false.into(),
            progress_ms: now.into(),
            head_started_ms: if is_http2 { 0 } else { now }.into(),
        }
    }

    pub(crate) fn begin_request(&self) {
        self.requests.store(self.requests.load(Relaxed) + 1, Relaxed);
        self.head_started_ms.store(0, Relaxed);
        self.has_timed_out.store(false, Relaxed);
        self.record_frame();
    }

    pub(crate) fn end_request(&self) {
        self.record_frame();
        self.requests.store(self.requests.load(Relaxed) - 1, Relaxed);
    }

    /// Records progress of a request. For HTTP/2 the socket does not show that, because it also carries pings.
    pub(crate) fn record_frame(&self) {
        if self.is_http2 {
            self.touch();
        }
    }

    pub(crate) fn touch(&self) {
        self.progress_ms.store(now_ms(), Relaxed);
    }

    /// Tells the current HTTP/1 request that it has timed out. Returns whether it had not been told yet.
    pub(crate) fn time_out_request(&self) -> bool {
        !self.is_http2 && !self.has_timed_out.swap(true, Relaxed)
    }

    pub(crate) fn has_timed_out(&self) -> bool {
        self.has_timed_out.load(Relaxed)
    }

    /// Returns the current phase and when it times out.
    pub(crate) fn deadline(&self, timeouts: Timeouts) -> (Phase, u64) {
        let progress = self.progress_ms.load(Relaxed);
        match (self.requests.load(Relaxed), self.head_started_ms.load(Relaxed)) {
            (0, 0) => (Phase::BetweenRequests, progress.saturating_add(timeouts.between_requests)),
            (0, started) => (Phase::Head, started.saturating_add(timeouts.head)),
            _ => (Phase::InRequest, progress.saturating_add(timeouts.in_request)),
        }
    }

    fn record_transfer(&self) {
        if !self.is_http2 || self.requests.load(Relaxed) == 0 {
            self.touch();
        }
    }

    fn record_read(&self) {
        self.record_transfer();
        if !self.is_http2 && self.requests.load(Relaxed) == 0 && self.head_started_ms.load(Relaxed) == 0 {
            self.head_started_ms.store(self.progress_ms.load(Relaxed), Relaxed);
        }
    }
}

impl AsyncRead for Tracked {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let result = ready!(Pin::new(&mut self.io).poll_read(cx, into));
        self.activity.record_read();
        Poll::Ready(result)
    }
}

impl AsyncWrite for Tracked {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let result = ready!(Pin::new(&mut self.io).poll_write(cx, bytes));
        self.activity.record_transfer();
        Poll::Ready(result)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let result = ready!(Pin::new(&mut self.io).poll_write_vectored(cx, slices));
        self.activity.record_transfer();
        Poll::Ready(result)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUTS: Timeouts = Timeouts { head: 10, in_request: u64::MAX, between_requests: 75 };

    #[test]
    fn trickled_headers_do_not_extend_the_deadline() {
        let activity = Activity::new(false);
        activity.head_started_ms.store(1, Relaxed);
        activity.record_read();
        assert_eq!(activity.deadline(TIMEOUTS), (Phase::Head, 11));
        activity.begin_request();
        activity.record_read();
        assert_eq!(activity.deadline(TIMEOUTS), (Phase::InRequest, u64::MAX));
        activity.end_request();
        assert_eq!(activity.deadline(TIMEOUTS).0, Phase::BetweenRequests);
        activity.record_read();
        assert_eq!(activity.deadline(TIMEOUTS).0, Phase::Head);
    }

    #[test]
    fn http2_pings_do_not_keep_a_stalled_request_alive() {
        let activity = Activity::new(true);
        activity.begin_request();
        activity.progress_ms.store(0, Relaxed);
        activity.record_read();
        assert_eq!(activity.deadline(Timeouts { in_request: 300, ..TIMEOUTS }), (Phase::InRequest, 300));
    }
}
