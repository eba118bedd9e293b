//! Tracks each connection's activity, to time out slow clients and to evict idle ones at the connection limit.

use super::Limits;
use crate::transport::panics::contain;
use axum::body::Body;
use bytes::Bytes;
use control::Channel;
use hyper::body::{Frame, Incoming, SizeHint};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::Notify;
use tokio::time::Instant;

/// A connection's current phase and when it began.
#[derive(Clone, Copy, Debug)]
enum Phase {
    /// Waiting for a request.
    Idle(Instant),
    /// A request's headers are arriving.
    Head(Instant),
    /// A request's body is arriving.
    Body(Instant),
    /// A request is being handled.
    Busy,
}

/// Shared between a connection's stream, its service and its watchdog.
#[derive(Clone, Debug)]
pub(crate) struct Watch(Arc<WatchInner>);

#[derive(Debug)]
struct WatchInner {
    activity: Mutex<Activity>,
    /// Wakes the watchdog on eviction.
    evicted: Notify,
}

#[derive(Debug)]
struct Activity {
    phase: Phase,
    /// When writes to the client started to block.
    blocked: Option<Instant>,
    is_evicted: bool,
}

impl Watch {
    pub(crate) fn new() -> Self {
        let doing = Activity { phase: Phase::Idle(Instant::now()), blocked: None, is_evicted: false };
        Self(Arc::new(WatchInner { activity: Mutex::new(doing), evicted: Notify::new() }))
    }

    /// Evicts the connection, whatever its phase.
    pub(crate) fn evict(&self) {
        self.activity().is_evicted = true;
        self.0.evicted.notify_one();
    }

    #[cfg(test)]
    pub(crate) fn is_evicted(&self) -> bool {
        self.activity().is_evicted
    }

    /// Returns a watch in the busy phase.
    #[cfg(test)]
    pub(crate) fn busy() -> Self {
        let watch = Self::new();
        watch.activity().phase = Phase::Busy;
        watch
    }

    /// Waits until the connection is evicted.
    pub(crate) async fn evicted(&self) {
        self.0.evicted.notified().await;
    }

    /// Returns when the server started waiting for the client, or `None` if it is not waiting.
    pub(crate) fn idle_since(&self) -> Option<Instant> {
        let doing = self.activity();
        match doing.phase {
            _ if doing.is_evicted => None,
            Phase::Idle(since) | Phase::Head(since) | Phase::Body(since) => Some(since),
            Phase::Busy => doing.blocked,
        }
    }

    fn activity(&self) -> MutexGuard<'_, Activity> {
        self.0.activity.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The first byte after a response starts the next request's headers.
    fn bytes_arrived(&self) {
        let mut doing = self.activity();
        if matches!(doing.phase, Phase::Idle(_)) {
            doing.phase = Phase::Head(Instant::now());
        }
    }

    /// Records whether a write made progress.
    pub(crate) fn wrote(&self, took: bool) {
        let mut doing = self.activity();
        if took {
            doing.blocked = None;
        } else if doing.blocked.is_none() {
            doing.blocked = Some(Instant::now());
        }
    }

    /// Marks the headers as complete and wraps the body.
    pub(crate) fn begin_request(&self, body: Incoming) -> (TrackedRequestBody, Busy) {
        let is_whole = hyper::body::Body::is_end_stream(&body);
        self.activity().phase = if is_whole { Phase::Busy } else { Phase::Body(Instant::now()) };
        (TrackedRequestBody { body, watch: self.clone() }, Busy(self.clone()))
    }

    fn body_complete(&self) {
        let mut doing = self.activity();
        if matches!(doing.phase, Phase::Body(_)) {
            doing.phase = Phase::Busy;
        }
    }

    /// Returns when to close or recheck the connection if nothing happens.
    pub(crate) fn deadline(&self, limits: &Limits) -> Instant {
        let doing = self.activity();
        if doing.is_evicted {
            return Instant::now();
        }
        let of_phase = match doing.phase {
            Phase::Idle(since) => since + limits.idle_timeout,
            Phase::Head(since) => since + limits.head_timeout,
            // The body reader and the handler have their own timeouts.
            Phase::Body(_) | Phase::Busy => Instant::now() + limits.idle_timeout,
        };
        doing.blocked.map_or(of_phase, |since| of_phase.min(since + limits.write_timeout))
    }
}

/// Marks a request as in progress. The connection becomes idle on drop.
#[derive(Debug)]
pub(crate) struct Busy(Watch);

impl Drop for Busy {
    fn drop(&mut self) {
        self.0.activity().phase = Phase::Idle(Instant::now());
    }
}

/// A request body that reports when it is complete.
#[derive(Debug)]
pub(crate) struct TrackedRequestBody {
    body: Incoming,
    watch: Watch,
}

impl hyper::body::Body for TrackedRequestBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        if frame.is_none() || self.body.is_end_stream() {
            self.watch.body_complete();
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// A response body that keeps its connection busy until it is sent.
pub(crate) struct TrackedResponseBody {
    body: Body,
    _busy: Busy,
}

impl TrackedResponseBody {
    pub(crate) const fn new(body: Body, busy: Busy) -> Self {
        Self { body, _busy: busy }
    }
}

impl hyper::body::Body for TrackedResponseBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Self::Data>, Self::Error>>> {
        // A panic closes the connection so that a partial response does not look complete.
        let frame = contain(|| Pin::new(&mut self.body).poll_frame(cx));
        frame.unwrap_or_else(|panicked| Poll::Ready(Some(Err(axum::Error::new(panicked)))))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// A stream that reports incoming bytes and blocked writes.
pub(crate) struct Watched {
    stream: Box<dyn Channel>,
    watch: Watch,
}

impl Watched {
    pub(crate) const fn new(stream: Box<dyn Channel>, watch: Watch) -> Self {
        Self { stream, watch }
    }
}

impl AsyncRead for Watched {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<std::io::Result<()>> {
        let before = buf.filled().len();
        let polled = Pin::new(&mut self.stream).poll_read(cx, buf);
        if buf.filled().len() > before {
            self.watch.bytes_arrived();
        }
        polled
    }
}

impl AsyncWrite for Watched {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<std::io::Result<usize>> {
        let polled = Pin::new(&mut self.stream).poll_write(cx, buf);
        self.watch.wrote(polled.is_ready());
        polled
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[std::io::IoSlice<'_>],
    ) -> Poll<std::io::Result<usize>> {
        let polled = Pin::new(&mut self.stream).poll_write_vectored(cx, bufs);
        self.watch.wrote(polled.is_ready());
        polled
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<std::io::Result<()>> {
        // TLS may still be buffering data.
        let polled = Pin::new(&mut self.stream).poll_flush(cx);
        self.watch.wrote(polled.is_ready());
        polled
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<std::io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
