//! The connection to the node's gateway. The agent sends it the node's credentials and instances, and asks it to drain
//! instances before they stop. A node needs no gateway, so a missing one is not an error.

use crate::docker::Docker;
use crate::known_servers::{self, ClusterInfo};
use agent_core::{Agent, GatewayAccess, Input};
use identity::Identity;
use link::Link;
use link::causes::with_causes;
use model::gateway::{AgentToGateway, GatewayToAgent, LocalInstance};
use model::{InstanceId, NodeId};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::net::UnixStream;
use tokio::sync::watch;
use tokio::time::{Instant, interval, sleep, timeout};

/// How long drains wait for a disconnected gateway. An upgrade or a restart takes less.
const RECONNECT_GRACE: Duration = Duration::from_secs(3);

/// The first pause between connection attempts. It doubles up to [`RETRY_MAX`].
const RETRY_MIN: Duration = Duration::from_millis(10);

const RETRY_MAX: Duration = Duration::from_millis(250);

/// How often the client looks for renewed credentials and changed servers.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

const RESOLVE_TIMEOUT: Duration = Duration::from_secs(2);

/// The agent's state as the gateway needs it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LocalState {
    /// `None` until the agent knows what is running.
    instances: Option<Vec<LocalInstance>>,
    /// The instances that wait for a drain, with their timeouts in milliseconds.
    drains: BTreeMap<InstanceId, u64>,
}

impl LocalState {
    pub(crate) fn instances(&self) -> &[LocalInstance] {
        self.instances.as_deref().unwrap_or_default()
    }
}

/// The event loop's end of the client.
pub(crate) struct Publisher {
    pub(crate) access: GatewayAccess,
    pub(crate) state: watch::Sender<LocalState>,
}

impl Publisher {
    /// Passes the agent's current state to the client.
    pub(crate) fn publish(&self, agent: &Agent, docker: &Docker) {
        self.state.send_if_modified(|state| {
            let mut instances = agent.local_instances(self.access, state.instances.as_deref().unwrap_or_default());
            for it in instances.iter_mut().flatten() {
                it.pid = docker.network_pid(it.instance);
                for port in it.ports.iter_mut().filter(|port| port.ip() == self.access.host) {
                    port.set_ip(docker.bound_address(it.instance, port.port()).unwrap_or(self.access.host));
                }
            }
            let new = LocalState { instances: instances.or_else(|| state.instances.clone()), drains: agent.drains() };
            std::mem::replace(state, new) != *state
        });
    }
}

/// Returns how a gateway on this host reaches the containers of the Docker daemon at `docker_host`.
pub(crate) async fn access(address: &str, docker_host: &str) -> GatewayAccess {
    let resolved = timeout(RESOLVE_TIMEOUT, tokio::net::lookup_host((address, 0))).await;
    let addresses = resolved.ok().and_then(Result::ok).into_iter().flatten();
    let host = addresses.map(|it| it.ip()).min().unwrap_or(Ipv4Addr::LOCALHOST.into());
    GatewayAccess { host, is_direct: shares_host_network(docker_host) }
}

/// Returns whether a Docker daemon's bridges are on this host. Those of a remote daemon, of rootless Docker and of
/// Docker Desktop are not.
pub fn shares_host_network(docker_host: &str) -> bool {
    let is_per_user = |path: &str| path.starts_with("/run/user/") || path.contains("/.docker/");
    docker_host.strip_prefix("unix://").is_some_and(|it| !is_per_user(it))
}

/// Maintains the connection.
pub(crate) struct Client<F> {
    pub(crate) socket: PathBuf,
    pub(crate) node: NodeId,
    pub(crate) identity: Identity,
    /// The configured servers.
    pub(crate) servers: Vec<String>,
    pub(crate) known: watch::Receiver<ClusterInfo>,
    pub(crate) state: watch::Receiver<LocalState>,
    /// Passes an input to the event loop.
    pub(crate) send: F,
}

impl<F: Fn(Input)> Client<F> {
    /// Connects and reconnects until dropped.
    pub(crate) async fn run(mut self) {
        let (mut missing_since, mut pause, mut has_warned) = (Instant::now(), RETRY_MIN, false);
        loop {
            match connect_to_gateway(&self.socket).await {
                Ok(stream) => {
                    tracing::info!("connected to the gateway");
                    let Err(error) = self.serve(Link::new(stream)).await;
                    tracing::info!(reason = with_causes(&error), "disconnected from the gateway");
                    (missing_since, pause, has_warned) = (Instant::now(), RETRY_MIN, false);
                }
                Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused) => {}
                Err(error) => {
                    if !std::mem::replace(&mut has_warned, true) {
                        tracing::warn!(socket = %self.socket.display(), %error, "cannot connect to the gateway");
                    }
                }
            }
            let is_missing = missing_since.elapsed() >= RECONNECT_GRACE;
            if is_missing {
                for instance in self.state.borrow_and_update().drains.keys() {
                    (self.send)(Input::Drained { instance: *instance });
                }
            }
            tokio::select! {
                () = sleep(pause) => pause = (pause * 2).min(RETRY_MAX),
                Ok(()) = self.state.changed(), if is_missing => {}
            }
        }
    }

    /// Sends everything, and then each change. The state machine limits how long a hung gateway can delay a stop.
    async fn serve(&mut self, mut link: Link<UnixStream>) -> Result<Infallible, link::Error> {
        let (mut configured, mut sent) = (None, LocalState::default());
        let mut check = interval(CHECK_INTERVAL);
        loop {
            let configure = AgentToGateway::Configure {
                node: self.node.clone(),
                credentials: self.identity.credentials_pem(),
                servers: known_servers::candidates(&self.known.borrow().servers, &self.servers),
            };
            if configured.as_ref() != Some(&configure) {
                link.send(&configure).await?;
                configured = Some(configure);
            }
            let state = self.state.borrow_and_update().clone();
            for message in changes(&sent, &state) {
                link.send(&message).await?;
            }
            sent = state;
            tokio::select! {
                message = link.receive() => {
                    let GatewayToAgent::Drained { instance } = message?;
                    (self.send)(Input::Drained { instance });
                }
                Ok(()) = self.state.changed() => {}
                _ = check.tick() => {}
            }
        }
    }
}

/// Returns the messages that bring a gateway from `sent` to `state`.
fn changes(sent: &LocalState, state: &LocalState) -> Vec<AgentToGateway> {
    let instances = state.instances.as_ref().filter(|_| state.instances != sent.instances);
    let drains = state.drains.iter().filter(|it| !sent.drains.contains_key(it.0));
    let drains = drains.map(|(&instance, &timeout_ms)| AgentToGateway::Drain { instance, timeout_ms });
    instances.cloned().map(AgentToGateway::Instances).into_iter().chain(drains).collect()
}

/// Connects to the gateway. It receives the node's private key, so a socket that any user could have created must be
/// served by root or by this user.
///
/// # Errors
/// Fails if nothing listens there, or if that process is not trusted.
pub async fn connect_to_gateway(socket: &Path) -> io::Result<UnixStream> {
    let stream = UnixStream::connect(socket).await?;
    let user = stream.peer_cred()?.uid();
    if user == 0 || user == rustix::process::geteuid().as_raw() || !is_in_shared_directory(socket)? {
        return Ok(stream);
    }
    Err(io::Error::other(format!(
        "user {user} serves the socket from a directory that any user could have created; move the gateway's data_dir"
    )))
}

/// Returns whether every user may write to the socket's directory or to that directory's parent.
fn is_in_shared_directory(socket: &Path) -> io::Result<bool> {
    for dir in socket.ancestors().skip(1).take(2) {
        if dir.metadata()?.mode() & 0o002 != 0 {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests;
