//! One HTTP/1 connection to an app or another gateway.
//!
//! The two directions are independent: an app may respond before it reads the body, close without reading it, or
//! half-close after its response and read on.

use super::pool::HEADER_BYTES_MAX;
use super::upload::RequestBody;
use crate::proxy::call::Failure;
use crate::proxy::headers::INTERNAL;
use crate::proxy::http1::{Decoder, Framing, Malformed, Queued, Reader, Writer, parse_response};
use crate::proxy::socket::{Io, Socket};
use bytes::Bytes;
use http::header::CONTENT_LENGTH;
use http::request::Parts;
use http::uri::PathAndQuery;
use http::{HeaderValue, Method, Response, StatusCode};
use hyper::body::{Body as _, Frame};
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::task::{Context, Poll, Waker, ready};

/// An HTTP/1 connection. It has no task of its own: the request that uses it drives it, which saves task switches.
pub(crate) struct Http1 {
    io: Box<dyn Io>,
    reader: Reader,
    writer: Writer,
    /// The part of the request's body that is not queued yet.
    body: Option<RequestBody>,
    sending: Sending,
    /// The response has been read to its end.
    is_complete: bool,
    is_persistent: bool,
    /// The response is an error, after which servers half-close in order to discard the body.
    is_error: bool,
}

/// The progress of a request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sending {
    Active,
    Done,
    /// The app accepts no more of it. Its response may still be there.
    Refused,
    /// The client's body has failed.
    Failed,
}

impl Http1 {
    pub(crate) fn new(io: Box<dyn Io>) -> Box<Self> {
        let (reader, writer, body, is_complete, is_persistent, is_error) = Default::default();
        Box::new(Self { io, reader, writer, body, sending: Sending::Done, is_complete, is_persistent, is_error })
    }

    /// Sends a request, with `call` for another gateway, and returns the head of the response.
    pub(crate) fn send(
        &mut self,
        head: &Parts,
        call: Option<HeaderValue>,
        body: RequestBody,
    ) -> impl Future<Output = Result<Response<Decoder>, Failure>> + use<'_> {
        let target = head.uri.path_and_query().map_or("/", PathAndQuery::as_str);
        self.writer.start(&[head.method.as_str().as_bytes(), b" ", target.as_bytes(), b" HTTP/1.1\r\n"]);
        if let Some(call) = call {
            self.writer.header(&INTERNAL, call.as_bytes());
        }
        let framing = match body.size_hint().exact() {
            Some(0) if !head.headers.contains_key(CONTENT_LENGTH) => Framing::None,
            Some(size) => Framing::Sized(size),
            None => Framing::Chunked,
        };
        self.writer.finish_head(&head.headers, framing);
        let (is_head, is_reused, mut is_first) = (head.method == Method::HEAD, self.is_complete, true);
        (self.body, self.sending, self.is_complete) = (Some(body), Sending::Active, false);
        poll_fn(move |cx| {
            if std::mem::take(&mut is_first) {
                match self.poll_fill(cx) {
                    // An overloaded server may respond as soon as it accepts a connection.
                    Poll::Ready(Ok(1..)) if !is_reused => {}
                    // A connection that the app has closed must not take the request.
                    Poll::Ready(_) => return Poll::Ready(Err(Failure::Unprocessed)),
                    Poll::Pending => {
                        self.drive(cx);
                        if matches!(self.sending, Sending::Active | Sending::Done) {
                            return Poll::Pending;
                        }
                    }
                }
            }
            self.poll_head(cx, is_head)
        })
    }

    /// Polls the body of this connection's response.
    pub(crate) fn poll_body(
        &mut self,
        body: &mut Decoder,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<Option<Frame<Bytes>>>> {
        self.drive(cx);
        loop {
            let frame = body.next(&mut self.reader.unread)?;
            self.is_complete = body.has_ended();
            if frame.is_some() || self.is_complete {
                return Poll::Ready(Ok(frame));
            }
            if ready!(self.poll_fill(cx))? == 0 {
                body.close()?;
            }
        }
    }

    /// After a complete response, is ready when the request has been written or the app takes no more of it.
    pub(crate) fn poll_sent(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.drive(cx);
        if self.sending == Sending::Active {
            if !self.is_error || self.poll_fill(cx).is_pending() {
                return Poll::Pending;
            }
            self.sending = Sending::Refused;
        }
        self.body = None;
        Poll::Ready(())
    }

    /// Returns whether the connection can take another request.
    pub(crate) fn prepare_reuse(&mut self) -> bool {
        self.drive(&mut Context::from_waker(Waker::noop()));
        self.reader.end_message();
        self.sending == Sending::Done && self.is_complete && self.is_persistent && self.reader.unread.is_empty()
    }

    /// Returns the connection of a response that switched protocols, once the request has been sent.
    pub(super) async fn upgraded(mut self: Box<Self>) -> Option<Box<dyn Io>> {
        poll_fn(|cx| self.poll_sent(cx)).await;
        (self.sending == Sending::Done).then(|| Box::new(Socket::resume(self.io, self.reader.unread.into())) as _)
    }

    /// Sends as much of the request as possible.
    pub(crate) fn drive(&mut self, cx: &mut Context<'_>) {
        while self.sending == Sending::Active || (self.sending == Sending::Refused && self.body.is_some()) {
            let queued = self.body.as_mut().map_or(Queued::Ended, |it| self.writer.queue(it, cx));
            if matches!(queued, Queued::Ended | Queued::Failed) {
                self.body = None;
            }
            if matches!(queued, Queued::Failed) {
                self.sending = Sending::Failed;
            } else if self.sending == Sending::Refused {
                // A client that cannot finish its upload may never read the response.
                self.writer.discard();
            } else {
                match self.writer.poll_flush(&mut *self.io, cx, || {}) {
                    Poll::Pending => return,
                    Poll::Ready(Err(_)) => self.sending = Sending::Refused,
                    Poll::Ready(Ok(())) if self.body.is_none() => self.sending = Sending::Done,
                    Poll::Ready(Ok(())) => {}
                }
            }
            if matches!(queued, Queued::Waiting) {
                return;
            }
        }
    }

    fn poll_head(&mut self, cx: &mut Context<'_>, is_head: bool) -> Poll<Result<Response<Decoder>, Failure>> {
        const BYTES_MAX: usize = HEADER_BYTES_MAX as usize;
        self.drive(cx);
        loop {
            if self.reader.may_have_head(BYTES_MAX)
                && let Some(message) = parse_response(&mut self.reader.unread, BYTES_MAX, is_head).map_err(malformed)?
            {
                self.reader.end_head();
                let status = message.head.status;
                if status.is_informational() && status != StatusCode::SWITCHING_PROTOCOLS {
                    continue;
                }
                self.is_complete = message.body.has_ended();
                self.is_persistent = message.is_persistent && status != StatusCode::SWITCHING_PROTOCOLS;
                self.is_error = status.as_u16() >= 400;
                return Poll::Ready(Ok(Response::from_parts(message.head, message.body)));
            }
            if ready!(self.poll_fill(cx)).map_err(|error| broken(&error))? == 0 {
                return Poll::Ready(Err(broken(&ErrorKind::UnexpectedEof.into())));
            }
        }
    }

    fn poll_fill(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        if self.sending == Sending::Failed {
            return Poll::Ready(Err(io::Error::other("the request's body has failed")));
        }
        match ready!(self.reader.poll_fill(&mut *self.io, cx)) {
            // Many HTTPS servers close without `close_notify`. A body that is shorter than announced still fails.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Poll::Ready(Ok(0)),
            result => Poll::Ready(result),
        }
    }
}

fn broken(error: &io::Error) -> Failure {
    tracing::debug!(%error, "a request to an app failed");
    Failure::Broken
}

fn malformed(cause: Malformed) -> Failure {
    tracing::debug!(?cause, "an app's response is malformed");
    // What does not start like HTTP may be TLS, or the remainder of an earlier response.
    if cause == Malformed::FirstLine { Failure::Broken } else { Failure::Malformed(cause) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proxy::outbound::upload::Upload;
    use tokio::io::AsyncWriteExt as _;
    use tokio::net::{TcpListener, TcpStream};

    #[tokio::test]
    async fn new_connection_that_is_closed_without_a_response_takes_no_request() {
        for (greeting, expect) in [("", Err(Failure::Unprocessed)), ("HTTP/1.1 503 Busy\r\n\r\n", Ok(503))] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let io = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            listener.accept().await.unwrap().0.write_all(greeting.as_bytes()).await.unwrap();
            io.readable().await.unwrap();
            let (mut connection, head) = (Http1::new(Box::new(io)), http::Request::new(()).into_parts().0);
            let sent = connection.send(&head, None, Upload::default().attempt(0)).await;
            assert_eq!(sent.map(|it| it.status().as_u16()), expect);
        }
    }
}
