//! The gateway's routing table, and the messages that gateways exchange with the leader and with their agents.
//!
//! The leader derives the [`Table`] from the cluster state and streams its changes to every gateway. The table says
//! which nodes run an app. Each agent tells its own gateway where the containers on that node are.

mod messages;
mod route;
mod scope;
mod table;
mod traffic;

pub use messages::{
    AgentToGateway, FromGateway, GATEWAY_TICKET, GatewayInfo, GatewayToAgent, InstanceState, LocalInstance, NameMode,
    ToGateway,
};
pub use route::{AppProtocol, HttpRoute, Route, TcpRoute, Tls};
pub use scope::{SEARCH_DOMAIN, SERVICE_DOMAIN, Scope, app_of_name, service_name};
pub use table::{Challenge, Endpoint, NodeEntry, Service, ServicePort, Table, TableUpdate, TlsCertificate};
pub use traffic::{LATENCY_BOUNDS_MS, Traffic};

use crate::PathId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How an agent connects an instance to its node's gateway. Part of the instance's assignment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Attachment {
    /// How the instance resolves service names.
    pub names: NameMode,
    /// The environment or isolated group whose bridge replaces Docker's default bridge.
    pub zone: Option<PathId>,
    /// With [`NameMode::Aliases`], the short names that the instance can use, each with its full name.
    pub aliases: BTreeMap<String, String>,
    /// How long to wait for active requests before the stop signal, in milliseconds.
    pub drain_timeout_ms: u64,
    /// How long to wait before the stop signal so that other proxies notice, in milliseconds.
    pub stop_delay_ms: u64,
}
