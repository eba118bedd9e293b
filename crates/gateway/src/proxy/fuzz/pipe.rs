//! A connection in memory that delivers its bytes in reads of given sizes.

use crate::proxy::socket::Io;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::task::{Context, Poll, Waker};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

/// Far more than the longest input needs if it arrives byte by byte.
const POLLS_MAX: usize = 200_000;

/// Is pending once after each read, and discards what is written.
pub(super) struct Pipe {
    bytes: Vec<u8>,
    sizes: std::iter::Cycle<std::vec::IntoIter<usize>>,
    position: Arc<AtomicUsize>,
    is_paused: bool,
    awaits_request: bool,
}

impl Pipe {
    /// Without `sizes`, each read is as large as possible.
    pub(super) fn from_client(bytes: &[u8], sizes: &[usize]) -> Self {
        let sizes = Vec::from(sizes).into_iter().cycle();
        Self { bytes: bytes.to_vec(), sizes, position: Arc::default(), is_paused: false, awaits_request: false }
    }

    /// Delivers nothing before the first write.
    pub(super) fn from_app(bytes: &[u8], sizes: &[usize]) -> Self {
        Self { awaits_request: true, ..Self::from_client(bytes, sizes) }
    }

    /// Returns a function that tells how many bytes have been read.
    pub(super) fn counter(&self) -> impl Fn() -> usize + use<> {
        let position = Arc::clone(&self.position);
        move || position.load(Relaxed)
    }
}

/// Polls a future until it is ready, and panics if it hangs.
pub(super) fn run<T>(future: impl Future<Output = T>) -> T {
    let (mut future, mut cx) = (pin!(future), Context::from_waker(Waker::noop()));
    for _ in 0..POLLS_MAX {
        if let Poll::Ready(output) = future.as_mut().poll(&mut cx) {
            return output;
        }
    }
    panic!("the reader hangs");
}

impl Io for Pipe {
    fn tcp(&self) -> &TcpStream {
        unreachable!("parsers do not use socket options")
    }
}

impl AsyncRead for Pipe {
    fn poll_read(mut self: Pin<&mut Self>, _: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.awaits_request || std::mem::take(&mut self.is_paused) {
            return Poll::Pending;
        }
        let start = self.position.load(Relaxed);
        let size = self.sizes.next().unwrap_or(usize::MAX).min(self.bytes.len() - start).min(into.remaining());
        into.put_slice(&self.bytes[start..start + size]);
        self.position.store(start + size, Relaxed);
        self.is_paused = size > 0;
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Pipe {
    fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.awaits_request = false;
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
