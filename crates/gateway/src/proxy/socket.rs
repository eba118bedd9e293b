//! Byte streams and their socket options.

use socket2::{SockRef, TcpKeepalive};
use std::io::{self, IoSlice};
use std::os::fd::AsFd;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};

/// A connection, with or without TLS.
pub(crate) trait Io: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Io for T {}

/// Disables Nagle's algorithm, and detects a vanished peer within a minute. Accepted sockets inherit both.
pub(crate) fn configure(socket: &impl AsFd) -> io::Result<()> {
    let keepalive =
        TcpKeepalive::new().with_time(Duration::from_secs(30)).with_interval(Duration::from_secs(10)).with_retries(3);
    let socket = SockRef::from(socket);
    socket.set_tcp_nodelay(true)?;
    socket.set_tcp_keepalive(&keepalive)
}

/// A stream whose first bytes can be inspected before they are read.
pub(crate) struct Peekable<T> {
    peeked: Vec<u8>,
    io: T,
}

impl<T: Io> Peekable<T> {
    pub(crate) const fn new(io: T) -> Self {
        Self { peeked: Vec::new(), io }
    }

    pub(crate) fn peeked(&self) -> &[u8] {
        &self.peeked
    }

    /// Waits for more bytes. The end of the stream is an error.
    pub(crate) async fn peek_more(&mut self) -> io::Result<()> {
        self.peeked.reserve(2048);
        match self.io.read_buf(&mut self.peeked).await? {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            _ => Ok(()),
        }
    }

    /// Discards the first `count` peeked bytes.
    pub(crate) fn consume(&mut self, count: usize) {
        self.peeked = self.peeked.split_off(count);
    }
}

impl<T: Io> AsyncRead for Peekable<T> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.peeked.is_empty() {
            return Pin::new(&mut self.io).poll_read(cx, into);
        }
        let count = self.peeked.len().min(into.remaining());
        into.put_slice(&self.peeked[..count]);
        self.consume(count);
        Poll::Ready(Ok(()))
    }
}

impl<T: Io> AsyncWrite for Peekable<T> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(cx, slices)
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
