//! The listening sockets. The gateway keeps a descriptor of each, so that it can pass them to the next process.

use serde::{Deserialize, Serialize};
use socket2::{Domain, SockRef, Socket, Type};
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

/// The accept queue's length, which the kernel caps at `net.core.somaxconn`.
const BACKLOG: i32 = 4096;

/// What a descriptor is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Purpose {
    /// Public HTTP.
    Http,
    /// Public HTTPS.
    Https,
    /// Other gateways.
    Peer,
    /// `/metrics` and `/ping`.
    Metrics,
    /// Connections to service addresses.
    Redirected,
    /// DNS queries over UDP.
    Dns,
    /// The TCP route with this port.
    Route(u16),
    /// The agent's Unix socket.
    Agent,
    /// The Unix socket on which the next process takes over.
    Upgrade,
    /// The locked data directory.
    Lock,
}

/// A set of listening sockets.
#[derive(Debug, Default)]
pub struct Sockets(BTreeMap<Purpose, OwnedFd>);

impl Sockets {
    /// Binds `address`, unless the socket for this purpose already has it. Returns the actual address.
    pub fn bind(&mut self, purpose: Purpose, address: SocketAddr) -> io::Result<SocketAddr> {
        let fits = |it: &SocketAddr| it.ip() == address.ip() && (address.port() == 0 || it.port() == address.port());
        if let Some(bound) = self.address(purpose).filter(fits) {
            return Ok(bound);
        }
        let is_udp = purpose == Purpose::Dns;
        let socket = Socket::new(Domain::for_address(address), if is_udp { Type::DGRAM } else { Type::STREAM }, None)?;
        // With UDP, this option would let a second process share the port.
        socket.set_reuse_address(!is_udp)?;
        socket.set_nonblocking(true)?;
        // A new address may overlap the old one, as `[::]:80` does `0.0.0.0:80`, while the old gateway still listens.
        let old = self.0.get(&purpose).filter(|_| self.address(purpose).is_some_and(|it| it.port() == address.port()));
        let share_port = |is_shared| {
            let Some(old) = old else { return Ok(()) };
            SockRef::from(old).set_reuse_port(is_shared).and_then(|()| socket.set_reuse_port(is_shared))
        };
        share_port(true)?;
        let bound = socket.bind(&address.into()).and_then(|()| if is_udp { Ok(()) } else { socket.listen(BACKLOG) });
        share_port(false).and(bound)?;
        self.insert(purpose, socket.into());
        Ok(self.address(purpose).unwrap_or(address))
    }

    pub(super) fn address(&self, purpose: Purpose) -> Option<SocketAddr> {
        SockRef::from(self.0.get(&purpose)?).local_addr().ok()?.as_socket()
    }

    /// Returns a second descriptor of a socket.
    pub(super) fn duplicate<T: From<OwnedFd>>(&self, purpose: Purpose) -> io::Result<T> {
        Ok(self.0.get(&purpose).ok_or(io::ErrorKind::NotFound)?.try_clone()?.into())
    }

    pub(super) fn insert(&mut self, purpose: Purpose, descriptor: OwnedFd) {
        self.0.insert(purpose, descriptor);
    }

    pub(super) fn retain(&mut self, keep: impl Fn(Purpose) -> bool) {
        self.0.retain(|purpose, _| keep(*purpose));
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Purpose, BorrowedFd<'_>)> {
        self.0.iter().map(|(purpose, it)| (*purpose, it.as_fd()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_a_socket_only_while_its_address_is_wanted() {
        let mut sockets = Sockets::default();
        let any_port = "127.0.0.1:0".parse().unwrap();
        let first = sockets.bind(Purpose::Http, any_port).unwrap();
        assert_eq!(sockets.bind(Purpose::Http, any_port).unwrap(), first);
        assert_eq!(sockets.bind(Purpose::Http, first).unwrap(), first);
        assert_eq!(sockets.bind(Purpose::Https, first).unwrap_err().kind(), io::ErrorKind::AddrInUse);
        let moved = sockets.bind(Purpose::Http, "127.0.0.2:0".parse().unwrap()).unwrap();
        assert_eq!(moved.ip().to_string(), "127.0.0.2");
    }

    #[test]
    fn moves_to_an_overlapping_address_while_the_old_socket_is_open() {
        let mut sockets = Sockets::default();
        let port = sockets.bind(Purpose::Http, "127.0.0.1:0".parse().unwrap()).unwrap().port();
        let old: OwnedFd = sockets.duplicate(Purpose::Http).unwrap();
        let everywhere = SocketAddr::from(([0, 0, 0, 0], port));
        assert_eq!(sockets.bind(Purpose::Http, everywhere).unwrap(), everywhere);
        drop(old);
        std::net::TcpStream::connect(("127.0.0.1", port)).unwrap();
        assert_eq!(sockets.bind(Purpose::Https, everywhere).unwrap_err().kind(), io::ErrorKind::AddrInUse);
    }
}
