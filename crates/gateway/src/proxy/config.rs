//! The proxy's settings.

use http_client::tls::Trust;
use ipnet::IpNet;
use std::num::NonZero;
use std::path::PathBuf;
use std::time::Duration;

/// The proxy's settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProxyConfig {
    /// The number of worker threads. The default is one per core, up to eight.
    pub workers: usize,
    /// The proxies whose forwarding headers and PROXY protocol headers are trusted.
    pub trusted_proxies: Vec<IpNet>,
    /// Connections from trusted proxies to public ports start with a PROXY protocol header.
    pub proxy_protocol: bool,
    /// Limits on clients.
    pub limits: Limits,
    /// Where access logs go.
    pub access_log: AccessLog,
    /// The port in redirects to HTTPS.
    pub https_port: u16,
    /// What the URLs of forward authentication may lead to.
    pub auth_urls: AuthUrls,
}

/// What the URLs of forward authentication may lead to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuthUrls {
    /// The private networks that are allowed. With `None`, all are, and their use is reported as a problem.
    pub private_networks: Option<Vec<IpNet>>,
    /// The CAs of `https` URLs. Only tests change them.
    pub trust: Trust,
    /// Count loopback addresses as private instead of forbidden, for tests.
    pub allow_loopback: bool,
}

/// What a listening socket is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Listener {
    /// Public HTTP.
    Http,
    /// Public HTTPS.
    Https,
    /// Other nodes' gateways.
    Peer,
    /// The TCP route with this port.
    Tcp(u16),
}

/// Limits on clients. None of them limits the total duration of a request or connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The size of a request's headers.
    pub max_header_bytes: usize,
    /// The number of open connections. Public ports, service addresses and the peer port each have this many.
    pub max_connections: usize,
    /// The time for the PROXY protocol header and the TLS handshake.
    pub handshake_timeout: Duration,
    /// The time from a request's first byte to the end of its headers.
    pub header_timeout: Duration,
    /// How long an HTTP connection stays open without a request.
    pub keepalive_timeout: Duration,
    /// How long a public request may transfer nothing in either direction.
    pub idle_timeout: Duration,
    /// How long a request waits for an instance when its app has none.
    pub endpoint_wait: Duration,
    /// How long a request waits for a sleeping app to wake.
    pub wake_timeout: Duration,
}

/// The destination of access logs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum AccessLog {
    /// No access logs are written.
    #[default]
    Off,
    /// Standard output.
    Stdout,
    /// A file, which is reopened after it is moved or removed.
    File(PathBuf),
}

impl Default for ProxyConfig {
    fn default() -> Self {
        Self {
            workers: std::thread::available_parallelism().map_or(1, NonZero::get).min(8),
            trusted_proxies: Vec::new(),
            proxy_protocol: false,
            limits: Limits::default(),
            access_log: AccessLog::Off,
            https_port: 443,
            auth_urls: AuthUrls::default(),
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            max_header_bytes: 64 * 1024,
            max_connections: 50_000,
            handshake_timeout: Duration::from_secs(10),
            header_timeout: Duration::from_secs(10),
            // Longer than the 60 s after which most load balancers close their side, so that they close first.
            keepalive_timeout: Duration::from_secs(75),
            idle_timeout: Duration::from_mins(5),
            endpoint_wait: Duration::from_secs(2),
            wake_timeout: Duration::from_mins(1),
        }
    }
}
