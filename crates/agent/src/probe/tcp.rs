//! TCP health checks. An accepted connection does not prove that the container listens: Docker's userland proxy accepts
//! every connection to a published port, and on the host network any process of the node may own the port.
//!
//! The check still connects through the node's port, because the container's own address is not reachable from the node
//! on overlay networks or with rootless Docker. It then confirms the result with the kernel's socket table. If the table
//! shows no listener, it waits for the proxy to close the connection, which the proxy does when the container refuses it.

use super::listeners::{self, Listener};
use crate::docker::Docker;
use agent_core::ProbeOutcome;
use model::{ClosedPort, InstanceId};
use std::io::ErrorKind;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{Instant, timeout};

/// How long Docker and `/proc` may take to identify the listener. A hung daemon must not stall health checks.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// How long the proxy gets to close the connection when the socket table shows no listener. Sandboxed runtimes such as
/// gVisor keep their sockets out of that table, so a connection that stays open passes.
const CLOSE_WAIT_WITHOUT_LISTENER: Duration = Duration::from_secs(3);

/// How long the proxy gets to close the connection when the socket table cannot be read.
const CLOSE_WAIT: Duration = Duration::from_millis(500);

/// One TCP health check of one instance.
pub(super) struct TcpCheck<'a> {
    pub(super) docker: &'a Docker,
    pub(super) instance: InstanceId,
    pub(super) host: &'a str,
    pub(super) port: u16,
    pub(super) timeout: Duration,
}

impl TcpCheck<'_> {
    /// Checks a port at the container's own address.
    pub(super) async fn direct(&self) -> ProbeOutcome {
        self.connect().await.err().unwrap_or(ProbeOutcome::Success)
    }

    /// Checks a port of the node that Docker forwards to `container_port`.
    pub(super) async fn published(&self, container_port: u16) -> ProbeOutcome {
        // This comes first because a server may stop listening while it serves the check's connection.
        let listener =
            look_up(self.docker, self.instance, move |containers| listeners::in_container(containers, container_port))
                .await;
        let started = Instant::now();
        match self.connect().await {
            Ok(stream) => {
                confirm(stream, listener, container_port, self.timeout.saturating_sub(started.elapsed())).await
            }
            Err(outcome) => outcome,
        }
    }

    /// Checks a port of an instance on the host network.
    pub(super) async fn on_host_network(&self) -> ProbeOutcome {
        let resolved = timeout(LOOKUP_TIMEOUT, lookup_host((self.host, self.port))).await;
        let addresses: Vec<_> = resolved.into_iter().flatten().flatten().collect();
        let listener =
            look_up(self.docker, self.instance, move |containers| listeners::on_host(containers, &addresses)).await;
        match self.connect().await {
            Ok(_) if listener == Some(Listener::OtherProcess) => ProbeOutcome::Refused(format!(
                "port {} is open, but it belongs to another process on the node, not to the container",
                self.port
            )),
            // The port opened after the lookup, so its owner is unknown until the next check.
            Ok(_) if listener == Some(Listener::Absent) => ProbeOutcome::Ignored,
            Ok(_) => ProbeOutcome::Success,
            Err(outcome) => outcome,
        }
    }

    async fn connect(&self) -> Result<TcpStream, ProbeOutcome> {
        let Self { host, port, .. } = *self;
        let connected = timeout(self.timeout, TcpStream::connect((host, port))).await;
        connected.map_err(|_| ProbeOutcome::Failure(super::timeout_message(self.timeout)))?.map_err(|error| {
            let cause = format!("cannot connect to {host}:{port}: {error}");
            if error.kind() == ErrorKind::ConnectionRefused {
                ProbeOutcome::Refused(cause)
            } else {
                ProbeOutcome::Failure(cause)
            }
        })
    }
}

/// Runs `find` on the instance's containers. Returns `None` if Docker does not respond.
pub(super) async fn look_up<T: Send + 'static>(
    docker: &Docker,
    instance: InstanceId,
    find: impl FnOnce(&[(String, i32)]) -> T + Send + 'static,
) -> Option<T> {
    let lookup = async {
        let containers = docker.main_pids(instance).await.ok()?;
        tokio::task::spawn_blocking(move || find(&containers)).await.ok()
    };
    timeout(LOOKUP_TIMEOUT, lookup).await.ok()?
}

/// Decides whether an open connection to a published port reached the container.
async fn confirm(
    mut stream: TcpStream,
    listener: Option<Listener>,
    container_port: u16,
    left: Duration,
) -> ProbeOutcome {
    let wait = match listener {
        Some(Listener::Container) => return ProbeOutcome::Success,
        Some(Listener::Unknown) | None => CLOSE_WAIT,
        Some(_) => CLOSE_WAIT_WITHOUT_LISTENER,
    };
    let is_closed = matches!(timeout(wait.min(left), stream.read(&mut [0])).await, Ok(Ok(0) | Err(_)));
    match listener {
        _ if !is_closed => ProbeOutcome::Success,
        // Some servers close every connection immediately. An unavailable daemon must not get them killed.
        None => ProbeOutcome::Ignored,
        Some(_) => ProbeOutcome::Refused(ClosedPort::Unused { port: container_port, others: Vec::new() }.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn a_closed_connection_passes_only_if_the_container_listens() {
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let nothing = ProbeOutcome::Refused("nothing in the container listens on port 80".to_owned());
        for (listener, peer, expect) in [
            (Some(Listener::Container), "closes", ProbeOutcome::Success),
            (Some(Listener::Absent), "closes", nothing.clone()),
            (Some(Listener::Unknown), "closes", nothing.clone()),
            (Some(Listener::Loopback), "closes", nothing),
            (None, "closes", ProbeOutcome::Ignored),
            (Some(Listener::Absent), "greets", ProbeOutcome::Success),
            (Some(Listener::Absent), "waits", ProbeOutcome::Success),
            (None, "waits", ProbeOutcome::Success),
        ] {
            let stream = TcpStream::connect(server.local_addr().unwrap()).await.unwrap();
            let (mut accepted, _) = server.accept().await.unwrap();
            if peer == "greets" {
                accepted.write_all(b"220 ready").await.unwrap();
            }
            if peer != "waits" {
                accepted.shutdown().await.unwrap();
                stream.readable().await.unwrap();
            }
            assert_eq!(confirm(stream, listener, 80, Duration::from_millis(10)).await, expect, "{listener:?}, {peer}");
        }
    }
}
