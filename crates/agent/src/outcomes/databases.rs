//! Checks that the node's backing services accept a new connection, at the address that the gateway uses.
//!
//! The probe stops at the request for a password, so it needs none. MySQL and MariaDB block a host that abandons 100
//! handshakes, so they are left to their health checks, which log in.

use super::Results;
use crate::docker::Docker;
use futures::future::join_all;
use model::gateway::{InstanceState, LocalInstance};
use model::outcomes::DatabaseFailure;
use model::{AppSpec, InstanceId};
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(4);
const DEADLINE: Duration = Duration::from_secs(5);
const RESPONSE_BYTES_MAX: u64 = 1024;

/// A `StartupMessage` of protocol 3.0, with its length.
const POSTGRES_STARTUP: &[u8] = b"\0\0\0\x1f\0\x03\0\0user\0app\0database\0app\0\0";

/// The running services that have served, and how to reach each.
pub(crate) type Databases = BTreeMap<InstanceId, (Protocol, SocketAddr)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Postgres,
    Redis,
    Memcached,
}

#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("no response within {} s", DEADLINE.as_secs())]
    TimedOut,
    #[error("the server closed the connection")]
    Closed,
    #[error("{0}")]
    Rejected(String),
}

/// Returns the services to probe. One that is still starting or restoring its data is not expected to accept anything.
pub(crate) fn select<'a>(
    before: &Databases,
    running: impl Iterator<Item = (InstanceId, &'a AppSpec)>,
    local: &[LocalInstance],
) -> Databases {
    let databases = running.filter_map(|(id, spec)| {
        let protocol = match spec.backing_service()?.split(':').next()? {
            "postgres" => Protocol::Postgres,
            "redis" | "valkey" => Protocol::Redis,
            "memcached" => Protocol::Memcached,
            _ => return None,
        };
        let instance = local.iter().find(|instance| instance.instance == id)?;
        let has_served = instance.state == InstanceState::Serving || before.contains_key(&id);
        has_served.then_some((id, (protocol, *instance.ports.first()?)))
    });
    databases.collect()
}

/// Probes until dropped.
pub(crate) async fn probe_forever(databases: watch::Receiver<Databases>, docker: Docker, results: Results) {
    loop {
        let (began, targets) = (Instant::now(), databases.borrow().clone());
        let probes = targets.into_iter().map(|(instance, (protocol, address))| async move {
            let result = timeout(DEADLINE, connect(protocol, address)).await.unwrap_or(Err(Refusal::TimedOut));
            Some(DatabaseFailure { instance, reason: result.err()?.to_string() })
        });
        let mut failures: Vec<_> = join_all(probes).await.into_iter().flatten().collect();
        failures.retain(|failure| !docker.was_paused_since(failure.instance, began));
        results.send_modify(|outcomes| outcomes.databases = Some(failures));
        sleep(INTERVAL).await;
    }
}

async fn connect(protocol: Protocol, address: SocketAddr) -> Result<(), Refusal> {
    let mut stream = TcpStream::connect(address).await?;
    let request: &[u8] = match protocol {
        Protocol::Postgres => POSTGRES_STARTUP,
        Protocol::Redis => b"PING\r\n",
        Protocol::Memcached => b"version\r\n",
    };
    stream.write_all(request).await?;
    let (mut reader, mut response) = (BufReader::new(stream.take(RESPONSE_BYTES_MAX)), Vec::new());
    let first = *reader.fill_buf().await?.first().ok_or(Refusal::Closed)?;
    let error = match protocol {
        Protocol::Postgres if first == b'E' => {
            // The server closes the connection after the error, possibly with a reset.
            let _ = reader.read_to_end(&mut response).await;
            postgres_error(&response)
        }
        Protocol::Postgres => None,
        Protocol::Redis | Protocol::Memcached => {
            reader.read_until(b'\n', &mut response).await?;
            let line = String::from_utf8_lossy(&response);
            let is_accepted = ["+PONG", "-NOAUTH", "VERSION"].iter().any(|start| line.starts_with(start));
            (!is_accepted).then(|| line.trim_start_matches('-').trim().to_owned())
        }
    };
    error.map_or(Ok(()), |message| Err(Refusal::Rejected(message)))
}

/// Returns the message of an `ErrorResponse`, unless it concerns only the probe's user (class 28) or database (3D).
fn postgres_error(response: &[u8]) -> Option<String> {
    let text = |start: usize| String::from_utf8_lossy(response.get(start..).unwrap_or_default());
    let fields = text(5);
    let field = |kind: char| fields.split('\0').find_map(|field| field.strip_prefix(kind));
    match field('C').zip(field('M')) {
        Some((code, _)) if code.starts_with("28") || code.starts_with("3D") => None,
        Some((_, message)) => Some(message.to_owned()),
        // A server that cannot fork sends plain text.
        None => Some(text(1).trim_end_matches(['\0', '\n']).to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn a_request_for_a_password_counts_as_accepted() {
        assert_eq!(usize::from(POSTGRES_STARTUP[3]), POSTGRES_STARTUP.len());
        for (protocol, response, expected) in [
            (Protocol::Postgres, "R\0\0\0\x08\0\0\0\x03", None),
            (Protocol::Postgres, "E\0\0\0\x29SFATAL\0C28000\0Mno pg_hba.conf entry\0\0", None),
            (Protocol::Postgres, "E\0\0\0\x25SFATAL\0C53300\0Mtoo many clients\0\0", Some("too many clients")),
            (Protocol::Postgres, "Ecould not fork\n\0", Some("could not fork")),
            (Protocol::Postgres, "", Some("the server closed the connection")),
            (Protocol::Redis, "-NOAUTH Authentication required.\r\n", None),
            (Protocol::Redis, "-ERR max number of clients reached\r\n", Some("ERR max number of clients reached")),
            (Protocol::Memcached, "VERSION 1.6.18\r\n", None),
            (Protocol::Memcached, "ERROR Too many open connections\r\n", Some("ERROR Too many open connections")),
        ] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let serve = async {
                let (mut stream, _) = listener.accept().await.unwrap();
                assert_ne!(stream.read(&mut [0; 64]).await.unwrap(), 0);
                stream.write_all(response.as_bytes()).await.unwrap();
            };
            let (result, ()) = tokio::join!(connect(protocol, listener.local_addr().unwrap()), serve);
            assert_eq!(result.err().map(|refusal| refusal.to_string()).as_deref(), expected, "{response:?}");
        }
    }
}
