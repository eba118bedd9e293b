//! The body of a response to a client. It keeps its request counted until the last byte.

use super::client::Client;
use super::record::Record;
use crate::proxy::load::Lease;
use crate::proxy::outbound::pool::Link;
use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::LocalBoxFuture;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

/// A request in progress on a client's connection.
pub(super) struct Active {
    pub(super) client: Rc<Client>,
    pub(super) record: Record,
}

/// The body of a response to a client.
pub(super) struct ResponseBody {
    source: Source,
    active: Option<Active>,
}

enum Source {
    Text(Bytes),
    App(Box<Download>),
}

/// A response body from an app.
struct Download {
    body: Incoming,
    link: Option<Link>,
    lease: Lease,
    /// Created only for a body that has to wait, which spares most responses a lock.
    drained: Option<LocalBoxFuture<'static, ()>>,
    is_event_stream: bool,
    has_ended: bool,
}

impl Active {
    pub(super) fn new(client: Rc<Client>) -> Self {
        client.activity.begin_request();
        Self { record: Record::new(&client.worker), client }
    }
}

impl Drop for Active {
    fn drop(&mut self) {
        self.client.activity.end_request();
    }
}

impl ResponseBody {
    pub(super) fn text(text: impl Into<Bytes>, active: Option<Active>) -> Self {
        Self { source: Source::Text(text.into()), active }
    }

    pub(super) fn download(body: Incoming, link: Link, lease: Lease, is_event_stream: bool, active: Active) -> Self {
        let download = Download { body, link: Some(link), lease, drained: None, is_event_stream, has_ended: false };
        Self { source: Source::App(Box::new(download)), active: Some(active) }
    }
}

impl Download {
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        if !self.lease.load.drained.is_set() {
            if let Poll::Ready(frame) = self.poll_app(cx) {
                self.has_ended = frame.as_ref().is_none_or(|it| it.as_ref().is_ok_and(Frame::is_trailers));
                return Poll::Ready(frame.map(|it| it.map_err(io::Error::other)));
            }
            let drained = self.drained.get_or_insert_with(|| {
                let load = Arc::clone(&self.lease.load);
                async move { load.drained.wait().await }.boxed_local()
            });
            ready!(drained.poll_unpin(cx));
        }
        // An event stream may end at any point. Any other body must not look complete.
        Poll::Ready((!self.is_event_stream).then(|| Err(io::Error::other("the instance is stopping"))))
    }

    fn poll_app(&mut self, cx: &mut Context<'_>) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        match &mut self.link {
            Some(Link::Http1(connection, _)) => connection.poll_body(&mut self.body, cx),
            _ => Pin::new(&mut self.body).poll_frame(cx),
        }
    }
}

impl Drop for Download {
    fn drop(&mut self) {
        if let Some(link) = self.link.take().filter(|_| self.has_ended || self.body.is_end_stream()) {
            link.release();
        }
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let frame = match &mut self.source {
            Source::Text(text) => (!text.is_empty()).then(|| Ok(Frame::data(std::mem::take(text)))),
            Source::App(download) => ready!(download.poll_frame(cx)),
        };
        if let (Some(active), Some(frame)) = (&mut self.active, &frame) {
            active.client.activity.record_frame();
            match frame {
                Ok(frame) => active.record.log_bytes(frame.data_ref().map_or(0, |it| it.len() as u64)),
                Err(_) => active.record.log_error("the response body was cut short"),
            }
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        match &self.source {
            Source::Text(text) => text.is_empty(),
            Source::App(download) => download.body.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.source {
            Source::Text(text) => SizeHint::with_exact(text.len() as u64),
            Source::App(download) => download.body.size_hint(),
        }
    }
}
