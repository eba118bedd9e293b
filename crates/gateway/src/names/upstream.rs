//! Relays queries for other names to the host's resolvers, unchanged and without caching.

use hickory_proto::op::{Header, ResponseCode};
use hickory_proto::serialize::binary::BinDecodable;
use ipnet::Ipv4Net;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, io};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};
use tokio::sync::Semaphore;
use tokio::time::timeout;

pub(super) const DNS_PORT: u16 = 53;

/// The time for all attempts together. Clients give up after five seconds.
const DEADLINE: Duration = Duration::from_millis(4_500);

/// Maximum number of resolvers used, as in the C library.
const RESOLVERS_MAX: usize = 3;

/// Maximum number of queries that wait for a resolver. Each has a socket.
const QUERIES_MAX: usize = 1024;

/// How often the host's configuration is read again.
const REFRESH: Duration = Duration::from_secs(5);

/// The largest DNS message that is relayed over UDP.
pub(super) const DATAGRAM_BYTES: usize = 4096;

/// How a query arrived, which is also how it is relayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Transport {
    Udp,
    Tcp,
}

/// The resolvers for other names.
#[derive(Debug)]
pub(super) struct Upstreams {
    configured: Vec<SocketAddr>,
    range: Ipv4Net,
    of_host: Mutex<Option<(Instant, Vec<SocketAddr>)>>,
    /// The index of the resolver that responded last.
    preferred: AtomicUsize,
    capacity: Semaphore,
}

impl Upstreams {
    pub(super) fn new(configured: Vec<SocketAddr>, range: Ipv4Net) -> Self {
        let (of_host, preferred, capacity) = (Mutex::default(), AtomicUsize::new(0), Semaphore::new(QUERIES_MAX));
        Self { configured, range, of_host, preferred, capacity }
    }

    /// Returns the first usable response, or else the last error response.
    pub(super) async fn relay(&self, query: &[u8], transport: Transport) -> Option<Vec<u8>> {
        let _permit = self.capacity.try_acquire().ok()?;
        let resolvers = self.resolvers();
        let (first, mut failure) = (self.preferred.load(Ordering::Relaxed), None);
        for n in (0..resolvers.len()).map(|n| (first + n) % resolvers.len()) {
            let exchange = exchange(resolvers[n], query, transport);
            let Ok(Ok(response)) = timeout(DEADLINE / resolvers.len() as u32, exchange).await else {
                // Only a resolver that is down loses its turn: the order matters if they know different names.
                self.preferred.store((n + 1) % resolvers.len(), Ordering::Relaxed);
                continue;
            };
            let code = Header::from_bytes(&response).map(|it| it.metadata.response_code);
            if !matches!(code, Ok(ResponseCode::ServFail | ResponseCode::Refused) | Err(_)) {
                return Some(response);
            }
            failure = Some(response);
        }
        failure
    }

    fn resolvers(&self) -> Vec<SocketAddr> {
        let mut cached = self.of_host.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, resolvers)) = cached.as_ref().filter(|it| it.0.elapsed() < REFRESH) {
            return resolvers.clone();
        }
        let mut resolvers = self.configured.clone();
        if resolvers.is_empty() {
            resolvers = host_resolvers().into_iter().map(|it| SocketAddr::new(it, DNS_PORT)).collect();
        }
        // The host may use this gateway as its own resolver.
        resolvers.retain(|it| !matches!(it.ip(), IpAddr::V4(ip) if self.range.contains(&ip)));
        resolvers.truncate(RESOLVERS_MAX);
        self.preferred.store(0, Ordering::Relaxed);
        cached.insert((Instant::now(), resolvers)).1.clone()
    }
}

/// Returns the resolvers that containers use without a gateway: those of the Docker daemon, or else of the host.
pub(super) fn host_resolvers() -> Vec<IpAddr> {
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    choose_resolvers(&read("/etc/docker/daemon.json"), &read("/etc/resolv.conf"))
}

fn choose_resolvers(daemon_json: &str, resolv_conf: &str) -> Vec<IpAddr> {
    let daemon: serde_json::Value = serde_json::from_str(daemon_json).unwrap_or_default();
    let of_daemon = daemon["dns"].as_array().into_iter().flatten().filter_map(|it| it.as_str()?.parse().ok());
    let choices = [of_daemon.collect(), name_servers(resolv_conf)];
    choices.into_iter().find(|it| !it.is_empty()).unwrap_or_else(|| vec![Ipv4Addr::LOCALHOST.into()])
}

/// Returns the name servers in a `resolv.conf`.
pub(super) fn name_servers(resolv_conf: &str) -> Vec<IpAddr> {
    let servers = resolv_conf.lines().filter_map(|it| it.strip_prefix("nameserver")?.split_whitespace().next());
    servers.filter_map(|it| it.parse().ok()).collect()
}

/// Sends one query from a new, random port.
async fn exchange(resolver: SocketAddr, query: &[u8], transport: Transport) -> io::Result<Vec<u8>> {
    if transport == Transport::Tcp {
        let mut stream = TcpStream::connect(resolver).await?;
        write_message(&mut stream, query).await?;
        return read_message(&mut stream).await;
    }
    let any: IpAddr = if resolver.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(resolver).await?;
    socket.send(query).await?;
    let id = |message: &[u8]| Header::from_bytes(message).ok().map(|it| it.metadata.id);
    let mut response = Vec::with_capacity(DATAGRAM_BYTES);
    while id(&response) != id(query) {
        response.clear();
        socket.recv_buf(&mut response).await?;
    }
    Ok(response)
}

/// Reads a message that is prefixed with its length.
pub(super) async fn read_message(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut message = vec![0; usize::from(stream.read_u16().await?)];
    stream.read_exact(&mut message).await?;
    Ok(message)
}

/// Writes a message, prefixed with its length.
pub(super) async fn write_message(stream: &mut TcpStream, message: &[u8]) -> io::Result<()> {
    let length = u16::try_from(message.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes()[..], message].concat()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefers_the_resolvers_of_the_docker_daemon() {
        let stub = "# nameserver 192.0.2.9\nnameserver\t127.0.0.53 # stub\nsearch example.com\n";
        for (daemon, host, expect) in [
            (r#"{ "dns": ["172.17.0.1"] }"#, stub, [172, 17, 0, 1]),
            (r#"{ "live-restore": true }"#, stub, [127, 0, 0, 53]),
            ("", "", [127, 0, 0, 1]),
        ] {
            assert_eq!(choose_resolvers(daemon, host), [IpAddr::from(expect)]);
        }
    }
}
