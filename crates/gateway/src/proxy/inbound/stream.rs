//! A client's connection as hyper sees it. It records activity, and encodes the URLs that hyper would reject.
//!
//! On HTTP/1 it also corrects three things that hyper does:
//!
//! - It takes a half-close for a client that has left, so the end of the stream is held back until the response is out.
//! - It responds to a request that it cannot parse without an explanation, so that response is withheld.
//! - It drops trailers that were not both requested and declared, so they are inserted here.

use super::escaping::{PathFilter, RequestLine};
use crate::proxy::activity::Activity;
use crate::proxy::signal::now_ms;
use crate::proxy::socket::Io;
use bytes::{Buf as _, Bytes};
use http::StatusCode;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A half-close and a close look the same in TCP, but a client that half-closes does so right after its request.
const HALF_CLOSE_MS: u64 = 100;
/// How long a response may pause after a half-close, before the client is assumed to have left after all.
const HALF_CLOSED_IDLE_MS: u64 = 60_000;
/// The same if the response had begun, when it is more likely that the client has seen enough.
const HALF_CLOSED_LATE_IDLE_MS: u64 = 1_000;

/// A client's connection.
pub(super) struct ClientStream {
    pub(super) io: Box<dyn Io>,
    activity: Arc<Activity>,
    /// Bytes to read before those of `io`.
    pub(super) unread: Bytes,
    /// The status of the response that was withheld.
    pub(super) withheld: Option<StatusCode>,
    pub(super) last_read: LastRead,
    is_holding_end: bool,
    request_line: RequestLine,
    pub(super) path_filter: Option<Box<PathFilter>>,
}

/// The last read that returned bytes, and what has happened since.
#[derive(Default)]
pub(super) struct LastRead {
    pub(super) size: usize,
    at_ms: u64,
    has_waited: bool,
    has_written: bool,
}

impl ClientStream {
    pub(super) fn new(io: Box<dyn Io>, activity: Arc<Activity>, unread: Bytes) -> Self {
        let (withheld, last_read, is_holding_end, request_line, path_filter) = Default::default();
        Self { io, activity, unread, withheld, last_read, is_holding_end, request_line, path_filter }
    }

    fn poll_filtered(&mut self, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let start = into.filled().len();
        while self.unread.is_empty() {
            ready!(Pin::new(&mut self.io).poll_read(cx, into))?;
            let bytes = &into.filled()[start..];
            let changed = match &mut self.path_filter {
                _ if bytes.is_empty() => None,
                Some(filter) => filter.filter(bytes),
                None if self.activity.is_reading_head() => self.request_line.filter(bytes),
                None => None,
            };
            let Some(changed) = changed else { return Poll::Ready(Ok(())) };
            into.set_filled(start);
            self.unread = changed;
        }
        into.put_slice(&self.unread.split_to(self.unread.len().min(into.remaining())));
        if self.unread.is_empty() {
            self.unread = Bytes::new();
        }
        Poll::Ready(Ok(()))
    }

    /// Returns whether the end of the stream is a half-close that hyper must not see yet.
    fn holds_end(&self) -> bool {
        let LastRead { at_ms, has_waited, has_written, .. } = self.last_read;
        if !self.activity.owes_response() {
            return false;
        }
        if !self.activity.is_half_closed() && (!has_waited || now_ms() < at_ms + HALF_CLOSE_MS) {
            self.activity.half_close(if has_written { HALF_CLOSED_LATE_IDLE_MS } else { HALF_CLOSED_IDLE_MS });
        }
        self.activity.is_half_closed()
    }

    /// Handles a write that cannot simply be passed on, and returns how many of its bytes are done.
    fn intercept(&mut self, cx: &mut Context<'_>, slices: &[IoSlice<'_>]) -> Poll<io::Result<Option<usize>>> {
        let total = || slices.iter().map(|it| it.len()).sum::<usize>();
        if self.activity.is_http2 {
            return Poll::Ready(Ok(None));
        }
        if !self.activity.owes_response()
            && let Some(status) = slices.first().and_then(|it| error_status(it))
        {
            self.withheld = Some(status);
            return Poll::Ready(Ok(Some(total())));
        }
        let Some(mut trailers) = self.activity.trailers() else { return Poll::Ready(Ok(None)) };
        // Hyper has buffered the rest of the body, and the trailers belong before its last line break.
        let before = total().saturating_sub(2);
        if let Some(first) = slices.iter().find(|it| !it.is_empty()).filter(|_| before > 0) {
            return Pin::new(&mut self.io).poll_write(cx, &first[..first.len().min(before)]).map_ok(Some);
        }
        while !trailers.is_empty() {
            match ready!(Pin::new(&mut self.io).poll_write(cx, &trailers))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                count => trailers.advance(count),
            }
            self.activity.set_trailers(trailers.clone());
        }
        Poll::Ready(Ok(None))
    }

    fn record_write(&mut self, count: usize) -> usize {
        self.last_read.has_written = true;
        self.request_line = RequestLine::default();
        self.activity.record_transfer();
        count
    }
}

impl AsyncRead for ClientStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let (this, room) = (self.get_mut(), into.remaining());
        if this.poll_filtered(cx, into)?.is_pending() {
            this.last_read.has_waited = true;
            return Poll::Pending;
        }
        match room - into.remaining() {
            0 => this.is_holding_end = this.holds_end(),
            size => this.last_read = LastRead { size, at_ms: this.activity.record_read(), ..LastRead::default() },
        }
        if this.is_holding_end { Poll::Pending } else { Poll::Ready(Ok(())) }
    }
}

impl AsyncWrite for ClientStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let count = match ready!(self.intercept(cx, &[IoSlice::new(bytes)]))? {
            Some(count) => count,
            None => ready!(Pin::new(&mut self.io).poll_write(cx, bytes))?,
        };
        Poll::Ready(Ok(self.record_write(count)))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let count = match ready!(self.intercept(cx, slices))? {
            Some(count) => count,
            None => ready!(Pin::new(&mut self.io).poll_write_vectored(cx, slices))?,
        };
        Poll::Ready(Ok(self.record_write(count)))
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.io).poll_flush(cx))?;
        self.activity.record_flush();
        if self.is_holding_end && !self.activity.owes_response() {
            self.is_holding_end = false;
            cx.waker().wake_by_ref();
        }
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.withheld.is_some() { Poll::Ready(Ok(())) } else { Pin::new(&mut self.io).poll_shutdown(cx) }
    }
}

/// Returns the status of an HTTP/1 response that reports a client error.
fn error_status(response: &[u8]) -> Option<StatusCode> {
    let status = response.strip_prefix(b"HTTP/1.")?.get(2..5)?;
    StatusCode::from_bytes(status).ok().filter(StatusCode::is_client_error)
}
