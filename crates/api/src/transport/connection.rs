//! Client connections: peer identity and resource limits.

pub(crate) mod watch;

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::time::Duration;

/// The remote end of a request's connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Peer {
    pub(crate) address: SocketAddr,
    pub(crate) transport: ClientTransport,
}

/// How the client is connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClientTransport {
    /// Plain HTTP.
    Plain,
    /// Plain HTTP on a TLS port. The client only gets an error that explains this.
    PlainToTls,
    /// TLS.
    Tls,
    /// Forwarded by the server with this ID, whose information about the original client is trusted.
    Member(u64),
}

/// Resource limits for unauthenticated clients.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Total connection limit. At the limit, the longest-idle connections of the address with the most connections are
    /// closed. If all are busy, a new connection waits.
    pub connections_max: usize,
    /// Connection limit per address. At the limit, that address's longest-idle connections are closed.
    pub connections_per_address_max: usize,
    /// Timeout for the TLS handshake.
    pub handshake_timeout: Duration,
    /// Timeout from a request's first byte to the end of its headers.
    pub head_timeout: Duration,
    /// An idle connection is closed after this time.
    pub idle_timeout: Duration,
    /// A client that reads nothing of its response for this long is disconnected. Also applies to event streams.
    pub write_timeout: Duration,
    /// Size limit for the request line and headers, in bytes.
    pub head_bytes_max: usize,
    /// Limit on the number of headers.
    pub headers_max: usize,
    /// How long requests may take to finish at shutdown.
    pub drain_timeout: Duration,
}

/// Upper bound on connections. Each can use tens of KiB.
const CONNECTIONS_MAX: usize = 8192;
/// API connections may use the open file limit divided by this. The rest is for the log, other servers, agents and
/// Docker.
const FILES_SHARE: u64 = 2;

impl Limits {
    /// Returns the limits for a process that may open `files_max` files.
    pub fn for_file_limit(files_max: u64) -> Self {
        let connections_max =
            usize::try_from(files_max / FILES_SHARE).map_or(CONNECTIONS_MAX, |it| it.min(CONNECTIONS_MAX));
        Self { connections_max, connections_per_address_max: (connections_max / 2).max(1), ..Self::default() }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections_max: CONNECTIONS_MAX,
            connections_per_address_max: CONNECTIONS_MAX / 2,
            handshake_timeout: Duration::from_secs(5),
            head_timeout: Duration::from_secs(5),
            idle_timeout: Duration::from_secs(75),
            write_timeout: Duration::from_secs(30),
            head_bytes_max: 32 * 1024,
            headers_max: 100,
            drain_timeout: Duration::from_secs(5),
        }
    }
}

/// The IPv6 prefix length of one site. Clients can choose the remaining bits freely.
const SITE_BITS: u32 = 64;

/// Returns the key for per-address limits: an IPv4 address or an IPv6 site prefix.
pub(crate) fn site(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(it) if !it.is_loopback() => {
            let mask = u128::MAX << (u128::BITS - SITE_BITS);
            Ipv6Addr::from_bits(it.to_bits() & mask).into()
        }
        it => it,
    }
}
