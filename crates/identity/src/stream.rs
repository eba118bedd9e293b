//! A cluster RPC connection.

use crate::credentials::{fingerprint, is_ca, issuer_name};
use crate::subject::Subject;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::TlsStream;

/// Either side of a cluster RPC connection.
///
/// A close without TLS `close_notify`, as from a killed process, reads as a normal EOF. That is safe because every
/// frame carries its length.
#[derive(Debug)]
pub struct Stream(pub(crate) TlsStream<TcpStream>);

impl Stream {
    /// Returns the peer's subject, or `None` if it presented no certificate.
    pub fn subject(&self) -> Option<Subject> {
        self.0.get_ref().1.peer_certificates()?.first().and_then(|it| Subject::of(it))
    }

    /// Returns the issuer name of the peer's certificate, if it presented one.
    pub fn issuer(&self) -> Option<String> {
        self.0.get_ref().1.peer_certificates()?.first().and_then(|it| issuer_name(it))
    }

    /// Returns the fingerprints of the CAs in the peer's chain, which are those it trusts.
    pub fn peer_trusted_cas(&self) -> Vec<String> {
        let shown = self.0.get_ref().1.peer_certificates().unwrap_or_default();
        shown.iter().filter(|it| is_ca(it)).map(|it| fingerprint(it)).collect()
    }

    /// Returns the underlying socket.
    pub fn tcp(&self) -> &TcpStream {
        self.0.get_ref().0
    }

    /// Returns the peer's address.
    pub fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.0.get_ref().0.peer_addr()
    }
}

impl AsyncRead for Stream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match ready!(Pin::new(&mut self.0).poll_read(cx, into)) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Poll::Ready(Ok(())),
            read => Poll::Ready(read),
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
