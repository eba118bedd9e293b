//! An HTTP/2 client's connection as hyper sees it. It records activity, and encodes the URLs that hyper would reject.

use super::escaping::PathFilter;
use crate::proxy::activity::Activity;
use crate::proxy::socket::Io;
use bytes::Bytes;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// An HTTP/2 client's connection.
pub(crate) struct ClientStream {
    io: Box<dyn Io>,
    activity: Rc<Activity>,
    /// Bytes to read before those of `io`.
    unread: Bytes,
    path_filter: Option<PathFilter>,
}

impl ClientStream {
    pub(crate) const fn new(io: Box<dyn Io>, activity: Rc<Activity>, path_filter: Option<PathFilter>) -> Self {
        Self { io, activity, unread: Bytes::new(), path_filter }
    }
}

impl AsyncRead for ClientStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let (this, start) = (self.get_mut(), into.filled().len());
        while this.unread.is_empty() {
            ready!(Pin::new(&mut this.io).poll_read(cx, into))?;
            this.activity.record_transfer();
            let bytes = &into.filled()[start..];
            let filter = this.path_filter.as_mut().filter(|_| !bytes.is_empty());
            let Some(changed) = filter.and_then(|it| it.filter(bytes)) else { return Poll::Ready(Ok(())) };
            into.set_filled(start);
            this.unread = changed;
        }
        into.put_slice(&this.unread.split_to(this.unread.len().min(into.remaining())));
        if this.unread.is_empty() {
            this.unread = Bytes::new();
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for ClientStream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let count = ready!(Pin::new(&mut self.io).poll_write_vectored(cx, slices))?;
        self.activity.record_transfer();
        Poll::Ready(Ok(count))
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
