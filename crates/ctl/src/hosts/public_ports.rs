//! Tries the edges' public ports from this machine. The cluster cannot see a firewall between itself and its clients.

use futures::{StreamExt as _, stream};
use std::time::Duration;
use std::{fmt, io};
use tokio::net::TcpStream;
use tokio::time::timeout;

pub(crate) const FIX: &str = "allow the port in your provider's firewall or security group, and in the host's firewall";

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// This stays below the 256 open files that macOS allows by default.
const CONCURRENCY: usize = 128;

/// A port that accepted no connection.
#[derive(Debug)]
pub(crate) struct ClosedPort {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) error: io::Error,
}

/// Connects to each host and port, and returns those that fail, in the same order.
pub(crate) async fn closed(places: &[(String, u16)]) -> Vec<ClosedPort> {
    let attempts: Vec<_> = places.iter().map(|(host, port)| attempt(host, *port)).collect();
    let results: Vec<_> = stream::iter(attempts).buffered(CONCURRENCY).collect().await;
    results.into_iter().flatten().collect()
}

async fn attempt(host: &str, port: u16) -> Option<ClosedPort> {
    let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect((host, port))).await;
    let error = connected.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())).err()?;
    Some(ClosedPort { host: host.to_owned(), port, error })
}

impl fmt::Display for ClosedPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "this machine cannot connect to TCP port {} of {}: {}", self.port, self.host, self.error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::{TcpListener, TcpSocket};

    #[tokio::test]
    async fn returns_only_the_ports_that_accept_no_connection() {
        let (open, refusing) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), TcpSocket::new_v4().unwrap());
        refusing.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let ports = [open.local_addr().unwrap().port(), refusing.local_addr().unwrap().port()];
        let found = closed(&ports.map(|port| ("127.0.0.1".to_owned(), port))).await;
        assert_eq!(found.iter().map(|closed| closed.port).collect::<Vec<_>>(), [ports[1]]);
    }
}
