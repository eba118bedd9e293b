//! The gateway's validated configuration. `deploy/config/gateway.toml` documents every key.

use crate::names::NamesConfig;
use crate::proxy::ProxyConfig;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

/// The name of the socket in the data directory to which the agent connects.
pub const AGENT_SOCKET: &str = "gateway.sock";

/// A gateway's configuration. In a listen address, port 0 selects a free port.
#[derive(Clone, Debug)]
pub struct Config {
    /// Holds the saved state and the Unix sockets. Created if missing.
    pub data_dir: PathBuf,
    /// The public listeners, if the node is an edge.
    pub edge: Option<Edge>,
    /// Where other gateways connect.
    pub peer_listen: SocketAddr,
    /// Serves `/metrics` and `/ping`, if set.
    pub metrics_listen: Option<SocketAddr>,
    /// How containers resolve service names.
    pub names: ServiceNames,
    /// The proxy's settings. The gateway sets `https_port` itself.
    pub proxy: ProxyConfig,
    /// How long open connections may continue after a stop signal.
    pub shutdown_timeout: Duration,
    /// How long open connections may continue after a new process has taken over.
    pub upgrade_timeout: Duration,
}

/// An edge node's public listeners. TCP routes listen on the IP address of `http`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Edge {
    /// Plain HTTP.
    pub http: SocketAddr,
    /// HTTPS.
    pub https: SocketAddr,
}

/// How containers resolve service names.
#[derive(Clone, Debug)]
pub enum ServiceNames {
    /// They cannot.
    Off,
    /// Docker resolves them as network aliases.
    Aliases,
    /// The gateway resolves them. Firewall rules must redirect the range's traffic to the two ports.
    Resolver {
        /// The resolver's settings.
        config: NamesConfig,
        /// Receives redirected TCP connections.
        tcp_port: u16,
        /// Receives redirected DNS queries.
        dns_port: u16,
    },
}

impl Config {
    /// Returns the defaults for a node that is not an edge and has no metrics or service names.
    pub fn new(data_dir: PathBuf) -> Self {
        Self {
            data_dir,
            edge: None,
            peer_listen: SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 4801),
            metrics_listen: None,
            names: ServiceNames::Off,
            proxy: ProxyConfig::default(),
            shutdown_timeout: Duration::from_secs(10),
            upgrade_timeout: Duration::from_hours(1),
        }
    }
}
