//! What an HTTP/1 client sends: the heads and bodies of its requests, and the end of its stream.
//!
//! The connection's task reads the heads. A body is read by whichever task forwards it.

use super::escaping;
use crate::proxy::activity::Activity;
use crate::proxy::http1::{Decoder, Malformed, Message, Reader, parse_request};
use crate::proxy::signal::now_ms;
use crate::proxy::socket::Io;
use bytes::{Buf as _, Bytes};
use http::request::Parts;
use hyper::body::{Body, Frame, SizeHint};
use std::cell::RefCell;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker, ready};
use tokio::task::coop;

/// A half-close and a close look the same in TCP, but a client that half-closes does so right after its request.
const HALF_CLOSE_MS: u64 = 100;
/// How long a response may pause after a half-close, before the client is assumed to have left after all.
const HALF_CLOSED_IDLE_MS: u64 = 60_000;
/// The same if the response had begun, when it is more likely that the client has seen enough.
const HALF_CLOSED_LATE_IDLE_MS: u64 = 1_000;
/// A body up to this size is read ahead, so that a client is noticed leaving while its request waits.
const READ_AHEAD_MAX: u64 = 64 * 1024;

/// A client's connection.
pub(crate) struct Input {
    /// `None` once the connection has ended.
    pub(super) io: Option<Box<dyn Io>>,
    pub(crate) reader: Reader,
    activity: Rc<Activity>,
    body: Decoder,
    /// A [`ClientBody`] exists.
    is_body_held: bool,
    pub(super) expectation: Expectation,
    stream: Stream,
    last_read: LastRead,
    connection_waker: Option<Waker>,
    body_waker: Option<Waker>,
}

/// The progress of `Expect: 100-continue`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Expectation {
    None,
    /// The client waits, and its body has not been read yet.
    Waiting,
    /// The connection's task must tell the client to continue.
    Due,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stream {
    Open,
    HalfClosed,
    Gone,
}

/// The last read that returned bytes, and what has happened since.
#[derive(Default)]
struct LastRead {
    at_ms: u64,
    has_waited: bool,
    has_written: bool,
}

/// The body of a request. The next request is not read until it is dropped.
pub(crate) struct ClientBody(Rc<RefCell<Input>>);

impl Input {
    pub(crate) fn new(io: Box<dyn Io>, activity: Rc<Activity>) -> Self {
        let (reader, is_body_held, last_read, connection_waker, body_waker) = Default::default();
        let (io, body, expectation, stream) = (Some(io), Decoder::sized(0), Expectation::None, Stream::Open);
        Self { io, reader, activity, body, is_body_held, expectation, stream, last_read, connection_waker, body_waker }
    }

    /// Reads the head of the next request. Returns `None` at the end of the stream.
    pub(crate) fn poll_head(
        &mut self,
        cx: &mut Context<'_>,
        bytes_max: usize,
        count_max: usize,
    ) -> Poll<Result<Option<Message<Parts>>, Malformed>> {
        loop {
            self.skip_empty_lines();
            if self.reader.may_have_head(bytes_max) {
                let unread = &mut self.reader.unread;
                let mut parsed = parse_request(unread, bytes_max, count_max);
                if matches!(parsed, Err(Malformed::Url)) {
                    // A copy, because the head may be incomplete.
                    let mut escaped = escaping::encode_first_line(unread);
                    parsed = parse_request(&mut escaped, bytes_max, count_max);
                    if matches!(parsed, Ok(Some(_))) {
                        *unread = escaped;
                    }
                }
                if let Some(message) = parsed? {
                    self.reader.end_head();
                    self.body = message.body;
                    self.last_read.has_written = false;
                    self.expectation = if message.expects_continue { Expectation::Waiting } else { Expectation::None };
                    return Poll::Ready(Ok(Some(message)));
                }
            }
            if !ready!(self.poll_fill(cx)) {
                return Poll::Ready(Ok(None));
            }
        }
    }

    /// During a request, returns whether the client has left. The task is woken when it does, or when the body needs it.
    pub(super) fn has_left(&mut self, cx: &mut Context<'_>) -> bool {
        if self.is_body_held {
            self.connection_waker = Some(cx.waker().clone());
        }
        while self.body.remaining().is_some_and(|it| it <= READ_AHEAD_MAX && self.reader.unread.len() as u64 <= it) {
            if self.stream != Stream::Open || self.poll_fill(cx).is_pending() {
                break;
            }
            self.body_waker.take().into_iter().for_each(Waker::wake);
        }
        self.stream == Stream::Gone
    }

    /// After a response, waits until the request body is released. Returns whether another request can follow.
    pub(crate) fn poll_end_request(&mut self, cx: &mut Context<'_>, is_upgraded: bool) -> Poll<bool> {
        if self.is_body_held {
            // If this task has read ahead, the socket wakes it instead of the body's task.
            self.has_left(cx);
            return Poll::Pending;
        }
        while let Ok(Some(_)) = self.body.next(&mut self.reader.unread) {}
        if !is_upgraded {
            self.skip_empty_lines();
        }
        self.reader.end_message();
        if !self.reader.unread.is_empty() {
            self.activity.record_read();
        }
        Poll::Ready(self.body.has_ended())
    }

    pub(super) fn record_write(&mut self) {
        self.activity.touch();
        self.last_read.has_written = true;
    }

    /// Takes the connection away from a body that may still be reading it.
    pub(super) fn take_io(&mut self) -> Option<Box<dyn Io>> {
        self.body_waker.take().into_iter().for_each(Waker::wake);
        self.io.take()
    }

    /// Some clients end a body with an extra line break.
    fn skip_empty_lines(&mut self) {
        let unread = &mut self.reader.unread;
        unread.advance(unread.iter().take_while(|it| matches!(it, b'\r' | b'\n')).count());
    }

    /// Reads more, and returns whether there was more.
    fn poll_fill(&mut self, cx: &mut Context<'_>) -> Poll<bool> {
        let (Some(io), Stream::Open) = (&mut self.io, self.stream) else { return Poll::Ready(false) };
        let Poll::Ready(result) = self.reader.poll_fill(&mut **io, cx) else {
            self.last_read.has_waited = true;
            return Poll::Pending;
        };
        let LastRead { at_ms, has_waited, has_written } = self.last_read;
        match result {
            Ok(1..) => self.last_read = LastRead { at_ms: self.activity.record_read(), ..LastRead::default() },
            Ok(0) if !has_waited || now_ms() < at_ms + HALF_CLOSE_MS => {
                self.stream = Stream::HalfClosed;
                self.activity.half_close(if has_written { HALF_CLOSED_LATE_IDLE_MS } else { HALF_CLOSED_IDLE_MS });
            }
            _ => self.stream = Stream::Gone,
        }
        Poll::Ready(self.stream == Stream::Open)
    }

    fn poll_body(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Option<Frame<Bytes>>>> {
        if self.expectation == Expectation::Waiting {
            self.expectation = Expectation::Due;
            self.wake_connection();
        }
        // One read can hold thousands of chunks, so counting only reads would keep other connections waiting.
        if self.body.remaining().is_none() && !self.reader.unread.is_empty() {
            ready!(coop::poll_proceed(cx)).made_progress();
        }
        loop {
            let frame = self.body.next(&mut self.reader.unread)?;
            if frame.is_some() || self.body.has_ended() {
                return Poll::Ready(Ok(frame));
            }
            let Poll::Ready(has_more) = self.poll_fill(cx) else {
                self.body_waker = Some(cx.waker().clone());
                return Poll::Pending;
            };
            if !has_more {
                self.wake_connection();
                return Poll::Ready(Err(ErrorKind::UnexpectedEof.into()));
            }
        }
    }

    fn wake_connection(&mut self) {
        self.connection_waker.take().into_iter().for_each(Waker::wake);
    }
}

impl ClientBody {
    /// Returns the body of the request whose head was just read.
    pub(crate) fn new(input: &Rc<RefCell<Input>>) -> Self {
        input.borrow_mut().is_body_held = true;
        Self(Rc::clone(input))
    }
}

impl Drop for ClientBody {
    fn drop(&mut self) {
        let mut input = self.0.borrow_mut();
        (input.is_body_held, input.body_waker) = (false, None);
        input.wake_connection();
    }
}

impl Body for ClientBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        self.0.borrow_mut().poll_body(cx).map(Result::transpose)
    }

    fn is_end_stream(&self) -> bool {
        self.0.borrow().body.has_ended()
    }

    fn size_hint(&self) -> SizeHint {
        self.0.borrow().body.remaining().map_or_else(SizeHint::default, SizeHint::with_exact)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;
    use std::future::poll_fn;
    use tokio::net::{TcpListener, TcpStream};

    #[tokio::test]
    async fn tiny_chunks_do_not_keep_the_worker_to_themselves() {
        const CHUNKS: usize = 10_000;
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let io = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let mut input = Input::new(Box::new(io), Rc::new(Activity::new(false)));
        let chunks = "1\r\na\r\n".repeat(CHUNKS);
        input.reader.unread = format!("POST / HTTP/1.1\r\ntransfer-encoding: chunked\r\n\r\n{chunks}0\r\n\r\n").into();
        poll_fn(|cx| input.poll_head(cx, 1000, 100)).await.unwrap();
        let mut count = 0;
        while poll_fn(|cx| input.poll_body(cx)).now_or_never().is_some_and(|it| it.unwrap().is_some()) {
            count += 1;
        }
        assert!(count < 1000, "{count}");
        while poll_fn(|cx| input.poll_body(cx)).await.unwrap().is_some() {
            count += 1;
        }
        assert_eq!(count, CHUNKS);
    }
}
