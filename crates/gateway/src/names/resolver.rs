//! The state that DNS queries and connections share, and the waits for an agent or a table that lags behind.

use super::addresses::AddressBook;
use super::directory::{Directory, Identity};
use super::host::{self, Origin};
use super::upstream::Upstreams;
use ipnet::Ipv4Net;
use model::AppId;
use prometheus::{IntCounterVec, Opts, Registry};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// How long a new container waits until the agent has reported it and the table has its app. DNS clients retry after
/// five seconds.
const CALLER_WAIT: Duration = Duration::from_secs(4);

/// The sender of a query or connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Caller {
    /// An instance of this app.
    App(AppId),
    /// A process on the node's own network.
    Node,
    /// A container on a shared bridge that the agent has not reported.
    Unreported,
    /// A sender whose rights are unknown.
    Unidentified,
}

impl Caller {
    pub(super) const fn app(&self) -> Option<&AppId> {
        if let Self::App(app) = self { Some(app) } else { None }
    }
}

/// A node's names, addresses and counters.
pub(super) struct Resolver {
    pub(super) range: Ipv4Net,
    pub(super) directory: watch::Sender<Directory>,
    pub(super) addresses: Arc<AddressBook>,
    pub(super) upstreams: Upstreams,
    pub(super) queries: IntCounterVec,
    pub(super) refusals: IntCounterVec,
}

impl Resolver {
    pub(super) fn new(range: Ipv4Net, upstreams: Vec<SocketAddr>, dir: &Path, registry: &Registry) -> io::Result<Self> {
        let counter = |name: &str, help: &str, label: &str| {
            let counter = IntCounterVec::new(Opts::new(name, help), &[label]).map_err(io::Error::other)?;
            registry.register(Box::new(counter.clone())).map_err(io::Error::other)?;
            io::Result::Ok(counter)
        };
        Ok(Self {
            range,
            directory: watch::Sender::default(),
            addresses: Arc::new(AddressBook::open(range, dir)?),
            upstreams: Upstreams::new(upstreams, range),
            queries: counter("ekiden_gateway_dns_queries_total", "DNS queries from containers, by result.", "result")?,
            refusals: counter(
                "ekiden_gateway_service_refusals_total",
                "Refused connections to service addresses, by reason.",
                "reason",
            )?,
        })
    }

    /// Returns whether a source address is on this node.
    pub(super) fn is_local(&self, source: IpAddr) -> bool {
        self.identity(source) != Identity::Unknown || host::origin(source) != Origin::Remote
    }

    fn identity(&self, source: IpAddr) -> Identity {
        self.directory.borrow().identify(source, host::is_alive)
    }

    /// Identifies a source address, waiting briefly for a container that has only just started.
    pub(super) async fn caller(&self, source: IpAddr) -> Caller {
        let origin = match self.identity(source) {
            Identity::App(app) => return Caller::App(app),
            Identity::AheadOfTable => None,
            Identity::Unknown => Some(host::origin(source)),
        };
        match origin {
            Some(Origin::Node) => return Caller::Node,
            Some(Origin::Remote) => return Caller::Unidentified,
            _ => self.wait(CALLER_WAIT, |it| matches!(it.identify(source, host::is_alive), Identity::App(_))).await,
        }
        match self.identity(source) {
            Identity::App(app) => Caller::App(app),
            Identity::Unknown if origin == Some(Origin::Bridge) => Caller::Unreported,
            _ => Caller::Unidentified,
        }
    }

    /// Waits until the directory meets a condition, for at most `limit`.
    pub(super) async fn wait(&self, limit: Duration, condition: impl FnMut(&Directory) -> bool) {
        let mut changes = self.directory.subscribe();
        let _ = timeout(limit, changes.wait_for(condition)).await;
    }

    /// Returns an app's service address, which is on disk by then.
    pub(super) async fn address_of(&self, app: AppId) -> io::Result<Ipv4Addr> {
        if let Some(address) = self.addresses.address_of(&app) {
            return Ok(address);
        }
        let (book, apps) = (Arc::clone(&self.addresses), self.directory.borrow().table.services.clone());
        tokio::task::spawn_blocking(move || book.assign(&app, |it| apps.contains_key(it))).await?
    }
}
