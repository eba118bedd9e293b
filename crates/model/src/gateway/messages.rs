//! A gateway's messages: with the leader over cluster RPC, and with its agent over a Unix socket.

use super::{Logouts, TableUpdate, Traffic};
use crate::{AppId, ClusterId, InstanceId, NodeId, Version};
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The ticket of the stream that a gateway opens to the leader. Servers never issue it.
pub const GATEWAY_TICKET: u64 = 1;

/// What this release's gateways understand. Version 1 added route options, weights and waking.
pub const GATEWAY_PROTOCOL: u32 = 1;

/// What a node's gateway offers. Stored in the cluster state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayInfo {
    /// The port on which it accepts other gateways.
    pub peer_port: u16,
    /// Its public HTTP port, if it is an edge.
    pub http_port: Option<u16>,
    /// Its public HTTPS port, if it is an edge.
    pub https_port: Option<u16>,
    /// How containers on its node resolve service names.
    pub names: NameMode,
}

impl GatewayInfo {
    /// Returns whether it accepts public traffic. It receives certificates only if it is also approved.
    pub const fn is_edge(&self) -> bool {
        self.http_port.is_some() || self.https_port.is_some()
    }
}

/// How the containers on a node resolve service names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum NameMode {
    /// They cannot.
    #[default]
    Off,
    /// The gateway answers DNS queries at this address, and forwards connections to the addresses that it returns.
    Resolver(Ipv4Addr),
    /// Docker resolves them as network aliases. Needs no privileges, but works only within one node.
    Aliases,
}

/// A message from a gateway to the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FromGateway {
    /// The first message.
    Hello {
        /// The cluster that its saved table came from, if it has one. No other cluster may replace that table.
        cluster: Option<ClusterId>,
        /// What it offers.
        info: GatewayInfo,
        /// Its [`GATEWAY_PROTOCOL`], or 0 if it predates that.
        #[serde(default)]
        protocol: u32,
    },
    /// The gateway serves the table as of this revision.
    Applied {
        /// The revision of a [`ToGateway::Update`].
        revision: u64,
    },
    /// Sent when a problem changes, and every two seconds even without traffic, so it is also the heartbeat.
    Report {
        /// The routes that had traffic.
        traffic: Vec<Traffic>,
        /// Problems that an operator must fix, such as a route's port being in use.
        problems: Vec<String>,
        /// The ports of TCP routes on which it cannot listen.
        #[serde(default)]
        closed_ports: Vec<u16>,
        /// The logouts that its table lacks.
        #[serde(default, skip_serializing_if = "Logouts::is_empty")]
        logouts: Logouts,
        /// The results of its probes, once it has any. Earlier releases send none.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        outcomes: Option<crate::outcomes::GatewayOutcomes>,
    },
    /// Sent before each report, and immediately when a request is held. It names only apps that the leader's own table
    /// marks as able to sleep, so it never reaches a leader that cannot decode it.
    Used(super::Usage),
}

/// A message from the leader to a gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ToGateway {
    /// The gateway is registered. The first update after this builds the table from an empty one.
    Welcome { cluster: ClusterId },
    /// Follows the welcome of an edge that receives no certificates, because no admin has approved it.
    AwaitingApproval,
    /// The gateway is rejected until an operator intervenes.
    Rejected {
        /// The reason and the fix.
        reason: String,
    },
    /// Changes to the table.
    Update {
        /// Increases with each complete update on this connection.
        revision: u64,
        /// The changes.
        update: TableUpdate,
        /// More parts of this update follow. Nothing takes effect before the last one.
        more: bool,
    },
    /// A heartbeat, sent every two seconds.
    Heartbeat,
}

/// A message from an agent to its node's gateway.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AgentToGateway {
    /// The first message. Repeated when any of it changes.
    Configure {
        /// The node's name.
        node: NodeId,
        /// The node's TLS credentials as PEM, including the private key.
        credentials: String,
        /// The servers' RPC addresses.
        servers: Vec<String>,
    },
    /// All instances on the node. Sent on connection and on change, but never before Docker has listed them.
    Instances(Vec<LocalInstance>),
    /// Stop sending traffic to an instance. The response is [`GatewayToAgent::Drained`].
    Drain {
        instance: InstanceId,
        /// How long to wait for its active requests, in milliseconds.
        timeout_ms: u64,
    },
}

/// A message from a gateway to its node's agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GatewayToAgent {
    /// The instance has no active requests, or the timeout expired.
    Drained { instance: InstanceId },
}

/// A running instance on the gateway's own node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalInstance {
    pub instance: InstanceId,
    pub app: AppId,
    /// The app version that it runs.
    pub version: Version,
    /// Its container's address, which identifies its outgoing connections. `None` on the host network.
    pub ip: Option<IpAddr>,
    /// The host PID of the process that holds `ip`, if known. Once it has exited, another container may have the address.
    #[serde(default)]
    pub pid: Option<i32>,
    /// Where to connect for each of the app's ports, in order.
    pub ports: Vec<SocketAddr>,
    /// Whether it may receive traffic.
    pub state: InstanceState,
}

/// Whether a local instance may receive traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum InstanceState {
    /// It is not healthy and ready.
    Unavailable,
    /// It is healthy and ready.
    Serving,
    /// It receives only requests that no other instance can take. It is about to stop, or it is not healthy and its app
    /// sets `routeUnhealthy`.
    Draining,
}

impl std::fmt::Debug for AgentToGateway {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Configure { node, .. } => f.debug_struct("Configure").field("node", node).finish_non_exhaustive(),
            Self::Instances(instances) => f.debug_tuple("Instances").field(instances).finish(),
            Self::Drain { instance, .. } => f.debug_struct("Drain").field("instance", instance).finish_non_exhaustive(),
        }
    }
}
