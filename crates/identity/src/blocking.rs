//! Blocking one-way TLS connections, for use from threads.

use crate::stream::Stream;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, ServerConnection, StreamOwned};
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use tokio_rustls::TlsStream;

/// The client side, which sends. Data that the socket does not accept is buffered until the next write.
#[derive(Debug)]
pub struct Outgoing {
    tls: Box<ClientConnection>,
    socket: TcpStream,
}

impl Outgoing {
    pub(crate) fn new(config: Arc<ClientConfig>, name: ServerName<'static>, socket: TcpStream) -> io::Result<Self> {
        let tls = Box::new(ClientConnection::new(config, name).map_err(io::Error::other)?);
        let mut it = Self { tls, socket };
        while it.tls.is_handshaking() {
            it.tls.complete_io(&mut it.socket)?;
        }
        Ok(it)
    }

    /// Closes the connection if written data stays unsent or unacknowledged for `timeout` (RFC 5482).
    pub fn set_user_timeout(&self, timeout: std::time::Duration) -> io::Result<()> {
        let ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
        Ok(rustix::net::sockopt::set_tcp_user_timeout(&self.socket, ms)?)
    }

    /// Sets whether writes block.
    pub fn set_blocking(&self, blocking: bool) -> io::Result<()> {
        self.socket.set_nonblocking(!blocking)
    }

    /// Writes as much as the socket accepts, and returns how many bytes were sent or [buffered](Self::has_buffered_data).
    pub fn write_some(&mut self, bytes: &[u8]) -> (usize, io::Result<()>) {
        let mut n = 0;
        loop {
            match self.tls.writer().write(&bytes[n..]) {
                Ok(taken) => n += taken,
                Err(error) => return (n, Err(error)),
            }
            while self.tls.wants_write() {
                match self.tls.write_tls(&mut self.socket) {
                    Ok(0) => return (n, Err(io::ErrorKind::WriteZero.into())),
                    Ok(_) => {}
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                    Err(error) => return (n, Err(error)),
                }
            }
            if n == bytes.len() {
                return (n, Ok(()));
            }
        }
    }

    /// Returns whether data is still buffered.
    pub fn has_buffered_data(&self) -> bool {
        self.tls.wants_write()
    }
}

impl Read for Outgoing {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        rustls::Stream::new(&mut *self.tls, &mut self.socket).read(into)
    }
}

/// The server side, which receives.
#[derive(Debug)]
pub struct Incoming {
    stream: StreamOwned<ServerConnection, TcpStream>,
}

impl Incoming {
    /// Converts an accepted and flushed async connection to a blocking one.
    pub fn new(stream: Stream) -> io::Result<Self> {
        let TlsStream::Server(stream) = stream.0 else { return Err(io::ErrorKind::InvalidInput.into()) };
        let (socket, tls) = stream.into_inner();
        let socket = socket.into_std()?;
        socket.set_nonblocking(false)?;
        Ok(Self { stream: StreamOwned::new(tls, socket) })
    }

    /// Returns the socket, for setting timeouts and shutting down.
    pub fn socket(&self) -> &TcpStream {
        &self.stream.sock
    }
}

impl Read for Incoming {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.stream.read(into)
    }
}
