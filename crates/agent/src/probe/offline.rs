//! Health checks of a container without a network. The agent connects from inside the container's network namespace.

use super::{Prober, is_failure, listeners, timeout_message};
use crate::docker::{Docker, redactor_for};
use crate::http_get::{self, GetRequest};
use agent_core::ProbeOutcome;
use link::causes::with_causes;
use model::protocol::Assignment;
use model::{AppSpec, CheckPort, HealthCheck, HealthKind, InstanceId};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use std::fs::File;
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::AsFd as _;
use std::time::Duration;
use tokio::net::TcpSocket;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// The result of a health check of a container without a network.
#[derive(Debug)]
pub(crate) enum OfflineProbe {
    Passed,
    Failed(String),
    /// The agent cannot reach the container's ports.
    Impossible(String),
}

impl Prober {
    /// Runs a health check of a container that has only a loopback interface.
    pub(crate) async fn probe_offline(
        &self,
        docker: &Docker,
        assignment: &Assignment,
        spec: &AppSpec,
        check: &HealthCheck,
    ) -> OfflineProbe {
        let deadline = Duration::from_millis(check.timeout_ms);
        let port = match &check.kind {
            HealthKind::Command { .. } => {
                let command = check.kind.argv();
                let redactor = redactor_for(&assignment.secrets.values().collect::<Vec<_>>());
                return match docker
                    .run_check_command(assignment.instance, "", &command, deadline, Some(&redactor))
                    .await
                {
                    ProbeOutcome::Success => OfflineProbe::Passed,
                    ProbeOutcome::Failure(cause) => OfflineProbe::Failed(cause),
                    _ => OfflineProbe::Failed("the command could not be run".to_owned()),
                };
            }
            HealthKind::Http { port, .. } | HealthKind::Tcp { port } => match *port {
                CheckPort::Number(number) => Some(number),
                CheckPort::Index(n) => spec.port_inside(n as usize, &assignment.ports),
            },
        };
        let Some(port) = port else { return OfflineProbe::Impossible("the app has no such port".to_owned()) };
        let socket = match socket_inside(docker, assignment.instance).await {
            Ok(socket) => socket,
            Err(error) => return OfflineProbe::Impossible(format!("cannot enter the container's network: {error}")),
        };
        let result = timeout(deadline, self.request(socket, port, &check.kind)).await;
        result
            .unwrap_or_else(|_| Err(timeout_message(deadline)))
            .map_or_else(OfflineProbe::Failed, |()| OfflineProbe::Passed)
    }

    async fn request(&self, socket: TcpSocket, port: u16, kind: &HealthKind) -> Result<(), String> {
        let stream = socket.connect((Ipv4Addr::LOCALHOST, port).into()).await;
        let stream = stream.map_err(|error| format!("cannot connect to port {port}: {error}"))?;
        let HealthKind::Http { path, tls, .. } = kind else { return Ok(()) };
        let (host, authority) = ("127.0.0.1", format!("127.0.0.1:{port}"));
        let request = GetRequest { tls: tls.then_some(&self.tls), host, authority: &authority, target: path };
        let response = http_get::get(stream, &request).await;
        let status = response.map_err(|error| format!("GET {path}: {}", with_causes(&error)))?.status;
        if is_failure(status) { Err(format!("GET {path} returned {status}")) } else { Ok(()) }
    }
}

/// Creates a socket in the network namespace of an instance.
pub(crate) async fn socket_inside(docker: &Docker, instance: InstanceId) -> io::Result<TcpSocket> {
    let containers = docker.main_pids(instance).await.map_err(|error| io::Error::other(error.to_string()))?;
    let create = move || {
        let container = containers.iter().find(|it| listeners::is_visible(it));
        let (_, pid) = container.ok_or_else(|| io::Error::other("the agent cannot see its processes"))?;
        let namespace = File::open(format!("/proc/{pid}/ns/net"))?;
        move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?;
        TcpSocket::new_v4()
    };
    // The thread stays in the namespace, so it must not belong to a pool.
    let (sender, created) = oneshot::channel();
    std::thread::Builder::new().spawn(move || drop(sender.send(create())))?;
    created.await.map_err(io::Error::other)?
}
