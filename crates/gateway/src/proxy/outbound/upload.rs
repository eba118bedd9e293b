//! Streams a request body to an app, and keeps its beginning so that it can be sent again.

use crate::proxy::activity::Activity;
use crate::proxy::headers;
use crate::proxy::signal::{instant, now_ms};
use bytes::Bytes;
use http::HeaderMap;
use hyper::body::{Body, Frame, SizeHint};
use std::cell::RefCell;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

/// A client's request body. `None` if it has none.
#[derive(Default)]
pub(crate) struct Upload(Option<Rc<RefCell<Source>>>);

/// The body of one attempt to send a request.
pub(crate) struct RequestBody {
    source: Option<Rc<RefCell<Source>>>,
    attempt: u32,
    sent: u64,
    has_sent_trailers: bool,
}

type TrailerFilter = Box<dyn Fn(&mut HeaderMap)>;

struct Source {
    /// `None` once it has ended or failed.
    body: Option<Pin<Box<dyn Body<Data = Bytes, Error = io::Error>>>>,
    activity: Rc<Activity>,
    size: Option<u64>,
    /// No app gets more than this, nor the end of a larger body.
    max: u64,
    /// Only the latest attempt may read.
    attempt: u32,
    read: u64,
    /// Everything that was read, unless that exceeds `keep`. Copied, since a small chunk can pin a large buffer.
    kept: Vec<u8>,
    keep: usize,
    trailers: Option<HeaderMap>,
    trailer_filter: Option<TrailerFilter>,
    has_ended: bool,
    has_failed: bool,
    progress_ms: u64,
    /// The app is ready for more, and the client has not sent it.
    awaits_client: bool,
    /// The task that waits for the attempts to end.
    waiter: Option<Waker>,
}

impl Upload {
    pub(crate) fn new(body: impl Body<Data = Bytes, Error = io::Error> + 'static, activity: &Rc<Activity>) -> Self {
        if body.is_end_stream() {
            return Self(None);
        }
        let (size, activity) = (body.size_hint().exact(), Rc::clone(activity));
        let (attempt, read, kept, keep, trailers, has_ended, has_failed, progress_ms, waiter) = Default::default();
        let source = Source {
            body: Some(Box::pin(body)),
            activity,
            size,
            max: u64::MAX,
            attempt,
            read,
            kept,
            keep,
            trailers,
            trailer_filter: None,
            has_ended,
            has_failed,
            progress_ms,
            awaits_client: false,
            waiter,
        };
        Self(Some(Rc::new(RefCell::new(source))))
    }

    /// Edits the trailers when they arrive.
    pub(crate) fn filter_trailers(&self, filter: impl Fn(&mut HeaderMap) + 'static) {
        if let Some(source) = &self.0 {
            source.borrow_mut().trailer_filter = Some(Box::new(filter));
        }
    }

    /// Starts an attempt, which remains repeatable until it has sent more than `keep` bytes.
    pub(crate) fn attempt(&self, keep: usize) -> RequestBody {
        let attempt = self.0.as_ref().map_or(0, |source| {
            let source = &mut *source.borrow_mut();
            source.keep = keep;
            source.attempt += 1;
            source.attempt
        });
        RequestBody { source: self.0.clone(), attempt, sent: 0, has_sent_trailers: false }
    }

    /// Stops the current attempt from reading. Returns whether another one could send the whole body.
    pub(crate) fn rewind(&self) -> bool {
        self.0.as_ref().is_none_or(|source| {
            let source = &mut *source.borrow_mut();
            source.attempt += 1;
            source.read == source.kept.len() as u64
        })
    }

    /// Keeps no more bytes, because the request has its response.
    pub(crate) fn commit(&self) {
        if let Some(source) = &self.0 {
            source.borrow_mut().keep = 0;
        }
    }

    /// Returns whether the request has no body, or one that is known to be at most this large.
    pub(crate) fn is_within(&self, bytes: u64) -> bool {
        self.0.is_none() || self.size().is_some_and(|size| size <= bytes)
    }

    pub(crate) fn size(&self) -> Option<u64> {
        self.0.as_ref()?.borrow().size
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.0.as_ref().is_some_and(|it| it.borrow().has_failed) || self.is_too_large()
    }

    /// Makes the body fail once it exceeds `max` bytes.
    pub(crate) fn limit(&self, max: u64) {
        if let Some(source) = &self.0 {
            source.borrow_mut().max = max;
        }
    }

    pub(crate) fn is_too_large(&self) -> bool {
        self.0.as_ref().map(|it| it.borrow()).is_some_and(|it| it.read > it.max)
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(crate) fn is_unread(&self) -> bool {
        self.0.as_ref().is_some_and(|it| it.borrow().read == 0)
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.0.as_ref().is_none_or(|it| it.borrow().has_ended)
    }

    /// Returns whether all of the body has been read, which an HTTP/2 stream may confirm only later.
    pub(crate) fn is_complete(&self) -> bool {
        self.0.as_ref().map(|it| it.borrow()).is_none_or(|it| it.has_ended || it.size == Some(it.read))
    }

    /// Returns whether a connection to an app still holds the body.
    pub(crate) fn is_sending(&self) -> bool {
        self.0.as_ref().is_some_and(|it| Rc::strong_count(it) > 1)
    }

    /// Is ready when no connection to an app holds the body any more.
    pub(crate) fn poll_released(&self, cx: &Context<'_>) -> Poll<()> {
        let Some(source) = self.0.as_ref().filter(|_| self.is_sending()) else { return Poll::Ready(()) };
        source.borrow_mut().waiter = Some(cx.waker().clone());
        Poll::Pending
    }

    /// Reads and drops the next part of the body. Returns whether there was one.
    pub(crate) async fn discard(&self) -> bool {
        let Some(source) = self.0.as_ref().filter(|it| !it.borrow().has_failed) else { return false };
        self.commit();
        poll_fn(|cx| source.borrow_mut().poll_data(cx)).await.is_ok_and(|it| it.is_some())
    }

    /// Returns the time of the last progress, or 0 without any, if the body is waiting for the client.
    pub(crate) fn awaits_client_since(&self) -> Option<u64> {
        let source = self.0.as_ref()?.borrow();
        source.awaits_client.then_some(source.progress_ms)
    }

    /// Returns when no part of the body has been read for `timeout`.
    pub(crate) async fn stalled(&self, timeout: Duration) {
        let mut since_ms = now_ms();
        loop {
            tokio::time::sleep_until(instant(since_ms + timeout.as_millis() as u64)).await;
            match self.0.as_ref().map(|it| it.borrow().progress_ms) {
                Some(progress_ms) if progress_ms > since_ms => since_ms = progress_ms,
                _ => return,
            }
        }
    }
}

impl Source {
    fn poll_data(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Option<Bytes>>> {
        if self.has_ended {
            return Poll::Ready(Ok(None));
        }
        let Some(body) = &mut self.body else { return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into())) };
        let Poll::Ready(frame) = body.as_mut().poll_frame(cx).map(Option::transpose) else {
            self.awaits_client = true;
            return Poll::Pending;
        };
        let is_last = body.is_end_stream();
        (self.progress_ms, self.awaits_client) = (now_ms(), false);
        self.activity.record_frame();
        if frame.is_err() {
            (self.has_failed, self.body) = (true, None);
        }
        match frame?.map(Frame::into_data) {
            Some(Ok(data)) => {
                let is_complete = self.read == self.kept.len() as u64;
                self.read += data.len() as u64;
                if is_complete && (data.is_empty() || self.read <= self.keep as u64) {
                    self.kept.extend_from_slice(&data);
                } else {
                    self.kept = Vec::new();
                }
                if is_last {
                    self.end();
                }
                return Poll::Ready(Ok(Some(data)));
            }
            Some(Err(frame)) => {
                self.trailers = frame.into_trailers().ok();
                self.trailers.iter_mut().for_each(|it| headers::clean_trailers(it, false));
                if let Some((filter, trailers)) = self.trailer_filter.as_ref().zip(self.trailers.as_mut()) {
                    filter(trailers);
                }
            }
            None => {}
        }
        self.end();
        Poll::Ready(Ok(None))
    }

    fn end(&mut self) {
        (self.has_ended, self.body) = (true, None);
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        if let Some(waiter) = self.source.as_ref().and_then(|it| it.borrow_mut().waiter.take()) {
            waiter.wake();
        }
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let this = self.get_mut();
        let Some(mut source) = this.source.as_ref().map(|it| it.borrow_mut()) else { return Poll::Ready(None) };
        if source.attempt != this.attempt || source.has_failed || source.read > source.max {
            return Poll::Ready(Some(Err(io::Error::other("the attempt was abandoned"))));
        }
        let data = if this.sent < source.read {
            Some(Bytes::copy_from_slice(&source.kept))
        } else {
            ready!(source.poll_data(cx))?
        };
        if source.read > source.max {
            return Poll::Ready(Some(Err(io::Error::other("the body is too large"))));
        }
        Poll::Ready(match data {
            Some(data) => {
                this.sent += data.len() as u64;
                Some(Ok(Frame::data(data)))
            }
            None if std::mem::replace(&mut this.has_sent_trailers, true) => None,
            None => source.trailers.clone().map(|it| Ok(Frame::trailers(it))),
        })
    }

    fn is_end_stream(&self) -> bool {
        self.source.as_ref().map(|it| it.borrow()).is_none_or(|source| {
            source.has_ended && self.sent == source.read && (source.trailers.is_none() || self.has_sent_trailers)
        })
    }

    fn size_hint(&self) -> SizeHint {
        let size = self.source.as_ref().map_or(Some(0), |it| it.borrow().size);
        size.map_or_else(SizeHint::default, |it| SizeHint::with_exact(it.saturating_sub(self.sent)))
    }
}
