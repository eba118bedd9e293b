//! The gateway's routing table, and the messages that gateways exchange with the leader and with their agents.
//!
//! The leader derives the [`Table`] from the cluster state and streams its changes to every gateway. The table says
//! which nodes run an app. Each agent tells its own gateway where the containers on that node are.

mod address;
mod canary_traffic;
mod certificate;
mod encoding;
mod ingress;
mod ip_range;
pub mod login;
mod logouts;
mod marathon_lb;
mod messages;
mod option_values;
mod options;
mod protection;
mod route;
mod scope;
mod service;
mod sleep;
mod table;
mod traffic;
mod users;

pub use address::{ANY_HOST, is_in_domain, parse_host, parse_path};
pub use canary_traffic::{CanaryTraffic, Comparison, Histogram, VersionTraffic};
pub use certificate::{
    AcmeAccount, CertificateChange, CertificateFacts, CertificateFailure, CertificateRecord, CertificateSource,
    Certificates, IssuedCertificate, Issuers, PendingOrder,
};
pub use ingress::{Ingress, ingress};
pub use ip_range::IpRange;
pub use logouts::{LOGOUTS_KEY, Logouts};
pub use marathon_lb::{MarathonLb, STARTED_AT_LABEL, marathon_lb};
pub use messages::{
    AgentToGateway, FromGateway, GATEWAY_PROTOCOL, GATEWAY_TICKET, GatewayInfo, GatewayToAgent, InstanceState,
    LocalInstance, NameMode, ToGateway,
};
pub use options::{Auth, AuthMethod, AuthService, ForwardAuth, Hsts, LoginRule, Maintenance, RateLimit, RouteOptions};
pub use protection::PreviewProtection;
pub use route::{AppProtocol, HttpRoute, Route, TcpRoute, Tls};
pub use scope::{SEARCH_DOMAIN, SERVICE_DOMAIN, Scope, app_of_name, blocked_apps, service_name};
pub use service::{BRIDGE_PREFIXES, ZONE_BRIDGE_PREFIX, hosts_in, is_docker_bridge, service_port_numbers};
pub use sleep::{Sleeper, Usage, WakeProblem};
pub use table::{
    Challenge, Endpoint, NodeEntry, Replicas, RouteSecret, Service, ServicePort, Split, Table, TableUpdate,
    TlsCertificate,
};
pub use traffic::{LATENCY_BOUNDS_MS, Traffic};
pub use users::{Password, des_hash_problem, parse_users};

use crate::PathId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// How an agent connects an instance to its node's gateway. Part of the instance's assignment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Attachment {
    /// How the instance resolves service names.
    pub names: NameMode,
    /// The environment or isolated group whose bridge replaces Docker's default bridge.
    pub zone: Option<PathId>,
    /// With [`NameMode::Aliases`], the full name that each known name leads to, or `None` if the instance may not use it.
    /// Full names that lead to themselves are omitted.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub aliases: BTreeMap<String, Option<String>>,
    /// With [`NameMode::Aliases`], the groups in which it looks for apps that are created later, nearest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub search: Vec<PathId>,
    /// With [`NameMode::Aliases`], its app's additional short names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub own_aliases: Vec<String>,
    /// How long to wait for active requests before the stop signal, in milliseconds.
    pub drain_timeout_ms: u64,
    /// How long to wait before the stop signal so that other proxies notice, in milliseconds.
    pub stop_delay_ms: u64,
    /// The indexes of the ports that must accept a connection before the instance receives traffic.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub awaited_ports: BTreeSet<usize>,
    /// Requests are waiting for the app to wake, so the instance's checks run at short intervals until they pass.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_waking: bool,
}
