//! Gets the state and the listening sockets: from the gateway that is running, or else from the disk and the kernel.

use super::data_dir::DataDir;
use super::error::Error;
use super::handover;
use super::saved::{self, State};
use super::sockets::{Purpose, Sockets};
use crate::config::{AGENT_SOCKET, Config, ServiceNames};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;
use tokio::net::UnixStream;
use tokio::time::{Instant, sleep, timeout_at};

/// The retry interval while another process is starting or stopping on the same data directory.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// What a gateway starts with.
pub(super) struct Inheritance {
    pub(super) state: State,
    pub(super) sockets: Sockets,
    /// The connection to the running gateway, which is waiting for [`handover::commit`].
    pub(super) previous: Option<UnixStream>,
}

/// Locks the data directory, or starts to take over from the process that has locked it.
pub(super) async fn inherit(config: &Config, dir: &DataDir, mut sockets: Sockets) -> Result<Inheritance, Error> {
    let unusable = |source| Error::DataDir { path: config.data_dir.clone(), source };
    let deadline = Instant::now() + handover::TIMEOUT;
    loop {
        if let Some(lock) = dir.try_lock().map_err(unusable)? {
            sockets.insert(Purpose::Lock, lock);
            sockets.insert(Purpose::Agent, dir.listen(AGENT_SOCKET).map_err(unusable)?);
            sockets.insert(Purpose::Upgrade, dir.listen(handover::SOCKET).map_err(unusable)?);
            return Ok(Inheritance { state: saved::load(&config.data_dir), sockets, previous: None });
        }
        let request = async {
            let mut stream = UnixStream::connect(dir.socket_path(handover::SOCKET)).await?;
            let (state, sockets) = handover::request(&mut stream).await?;
            io::Result::Ok(Inheritance { state, sockets, previous: Some(stream) })
        };
        match timeout_at(deadline, request).await.unwrap_or_else(|it| Err(it.into())) {
            Ok(inheritance) => return Ok(inheritance),
            Err(error) if is_transient(&error) && Instant::now() < deadline => sleep(RETRY_INTERVAL).await,
            Err(error) => return Err(Error::Takeover(error)),
        }
    }
}

fn is_transient(error: &io::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionRefused, ConnectionReset, NotFound, UnexpectedEof};
    matches!(error.kind(), BrokenPipe | ConnectionRefused | ConnectionReset | NotFound | UnexpectedEof)
}

/// Binds the configured addresses that `sockets` lacks, and closes the sockets that are no longer configured.
pub(super) fn bind(config: &Config, sockets: &mut Sockets) -> Result<(), Error> {
    // The redirect changes a packet's destination to the address of whichever bridge it arrived on.
    let everywhere = |port| SocketAddr::from((Ipv4Addr::UNSPECIFIED, port));
    let redirected = match config.names {
        ServiceNames::Resolver { tcp_port, dns_port, .. } => Some((everywhere(tcp_port), everywhere(dns_port))),
        ServiceNames::Off | ServiceNames::Aliases => None,
    };
    for (purpose, key, address) in [
        (Purpose::Http, "http_listen", config.edge.map(|it| it.http)),
        (Purpose::Https, "https_listen", config.edge.map(|it| it.https)),
        (Purpose::Peer, "peer_listen", Some(config.peer_listen)),
        (Purpose::Metrics, "metrics_listen", config.metrics_listen),
        (Purpose::Redirected, "names.tcp_port", redirected.map(|it| it.0)),
        (Purpose::Dns, "names.dns_port", redirected.map(|it| it.1)),
    ] {
        match address {
            Some(address) => {
                sockets.bind(purpose, address).map_err(|source| Error::Listen { key, address, source })?;
            }
            None => sockets.retain(|it| it != purpose),
        }
    }
    sockets.retain(|it| config.edge.is_some() || !matches!(it, Purpose::Route(_)));
    Ok(())
}
