//! Checks that the node's backing services accept a new connection, at the address that the gateway uses, and a write.
//!
//! The connection stops at the request for a password, so it needs none. MySQL and MariaDB block a host that abandons
//! 100 handshakes, so they get only the [`session`] probe.

mod session;

use super::Results;
use crate::docker::Docker;
use futures::future::join_all;
use model::gateway::{InstanceState, LocalInstance};
use model::outcomes::DatabaseFailure;
use model::{AppSpec, InstanceId};
use session::Verdict;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(4);
/// A session costs as much as a health check, so it has the same interval.
const SESSION_INTERVAL: Duration = Duration::from_secs(10);
const DEADLINE: Duration = Duration::from_secs(5);
const RESPONSE_BYTES_MAX: u64 = 1024;

/// A `StartupMessage` of protocol 3.0, with its length.
const POSTGRES_STARTUP: &[u8] = b"\0\0\0\x1f\0\x03\0\0user\0app\0database\0app\0\0";

/// The running services that have served, and how to reach each.
pub(crate) type Databases = BTreeMap<InstanceId, (Protocol, SocketAddr)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Postgres,
    Mysql,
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
            "mysql" | "mariadb" => Protocol::Mysql,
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

/// Probes until dropped. Sessions depend on Docker, so they must not delay the connections.
pub(crate) async fn probe_forever(databases: watch::Receiver<Databases>, docker: Docker, results: Results) {
    let verdicts = watch::Sender::default();
    tokio::join!(
        probe_sessions(&databases, &docker, &verdicts),
        probe_connections(&databases, &docker, &verdicts, &results)
    );
}

async fn probe_sessions(
    databases: &watch::Receiver<Databases>,
    docker: &Docker,
    verdicts: &watch::Sender<Vec<Verdict>>,
) {
    loop {
        let targets = databases.borrow().clone();
        let probes = targets.into_iter().map(|(instance, (protocol, _))| async move {
            match protocol {
                Protocol::Postgres => session::probe(docker, instance, "postgres").await,
                Protocol::Mysql => session::probe(docker, instance, "mysql").await,
                Protocol::Redis => session::probe(docker, instance, "redis").await,
                Protocol::Memcached => Verdict::Passed,
            }
        });
        let latest = join_all(probes).await;
        // A single failure must end before the leader's hold does.
        let has_failed = latest.iter().any(|verdict| matches!(verdict, Verdict::Failed(_)));
        verdicts.send_replace(latest);
        sleep(if has_failed { INTERVAL } else { SESSION_INTERVAL }).await;
    }
}

async fn probe_connections(
    databases: &watch::Receiver<Databases>,
    docker: &Docker,
    verdicts: &watch::Sender<Vec<Verdict>>,
    results: &Results,
) {
    loop {
        let (began, targets) = (Instant::now(), databases.borrow().clone());
        let probes = targets.into_iter().map(|(instance, (protocol, address))| async move {
            let result = timeout(DEADLINE, connect(protocol, address)).await.unwrap_or(Err(Refusal::TimedOut));
            Some(DatabaseFailure { instance, is_read_only: false, reason: result.err()?.to_string() })
        });
        let mut failures: Vec<_> = join_all(probes).await.into_iter().flatten().collect();
        failures.retain(|failure| !docker.was_paused_since(failure.instance, began));
        results.send_modify(|outcomes| outcomes.databases = combine(failures, &verdicts.borrow()));
        sleep(INTERVAL).await;
    }
}

/// Adds the sessions' failures. Returns `None` instead of reporting an unchecked database as working.
fn combine(mut failures: Vec<DatabaseFailure>, verdicts: &[Verdict]) -> Option<Vec<DatabaseFailure>> {
    for verdict in verdicts {
        if let Verdict::Failed(failure) = verdict {
            failures.push(failure.clone());
        }
    }
    (!failures.is_empty() || !verdicts.contains(&Verdict::Unknown)).then_some(failures)
}

async fn connect(protocol: Protocol, address: SocketAddr) -> Result<(), Refusal> {
    let request: &[u8] = match protocol {
        Protocol::Postgres => POSTGRES_STARTUP,
        Protocol::Mysql => return Ok(()),
        Protocol::Redis => b"PING\r\n",
        Protocol::Memcached => b"version\r\n",
    };
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(request).await?;
    let (mut reader, mut response) = (BufReader::new(stream.take(RESPONSE_BYTES_MAX)), Vec::new());
    let first = *reader.fill_buf().await?.first().ok_or(Refusal::Closed)?;
    let error = match protocol {
        Protocol::Postgres if first == b'E' => {
            // The server closes the connection after the error, possibly with a reset.
            let _ = reader.read_to_end(&mut response).await;
            postgres_error(&response)
        }
        Protocol::Postgres | Protocol::Mysql => None,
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

    #[test]
    fn a_session_without_a_result_is_neither_a_failure_nor_a_pass() {
        use agent_core::ProbeOutcome::{Failure, Ignored, Success};
        let instance = InstanceId::derive(model::ClusterId(1), 1, 0);
        let failure = |is_read_only| Some(vec![DatabaseFailure { instance, is_read_only, reason: "why".to_owned() }]);
        let exit = |output: &str| Failure(format!("the command exited with code 1: {output}"));
        for (outcomes, expected) in [
            ([Success, Success], Some(Vec::new())),
            ([Success, Ignored], None),
            ([Success, Failure("the command timed out after 15000 ms".to_owned())], None),
            ([Success, exit("refusing: why")], failure(false)),
            ([Ignored, exit("read-only: why")], failure(true)),
        ] {
            assert_eq!(combine(Vec::new(), &outcomes.map(|outcome| session::judge(instance, &outcome))), expected);
        }
    }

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
