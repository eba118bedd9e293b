//! Messages between the scheduler and agents: MessagePack with named fields, in length-prefixed frames.

use super::secrets::{Secrets, plaintext};
use super::{AdoptionHints, HeartbeatTiming, Inventory, PullRequest, PullResult};
use crate::catalog::{GoneWriters, Writer};
use crate::gateway::Attachment;
use crate::{
    AppId, AppSpec, CheckResult, ClusterId, Diagnostics, Footprint, Gap, Health, InstanceId, NodeDescription, NodeId,
    Readiness, Termination, Timestamp, UnassignedContainer, Version,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The protocol version. The scheduler rejects agents with a different one.
pub const PROTOCOL: u32 = 1;

/// Follows `the certificate of agent ID` in the reason with which every release rejects the agent of a removed node.
pub const NODE_REMOVED: &str = "was revoked";

/// An instruction to run or stop one instance.
///
/// The agent must not touch an instance that has no assignment. Only `stop` stops one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    pub instance: InstanceId,
    pub app: AppId,
    /// The app version that it was launched with, shown as Marathon's task version.
    pub version: Version,
    /// Its host ports, in the order of the app's ports that need one.
    pub ports: Vec<u16>,
    /// Stop the instance and remove its container.
    pub stop: bool,
    /// The cluster has seen it running. If its container is absent, it is lost and must not be started again.
    pub started: bool,
    /// Milliseconds between the stop signal and SIGKILL.
    pub kill_grace_ms: u64,
    /// How long new health checks must pass before they take effect, in milliseconds.
    #[serde(default)]
    pub min_live_ms: u64,
    /// Consecutive health check failures after which it is deregistered.
    #[serde(default = "one")]
    pub leave_after: u32,
    /// The reservation that holds its volumes, for resident apps.
    pub reservation: Option<InstanceId>,
    /// An instance has run on those volumes. If they are not on the node, the start fails instead of creating them.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub has_data: bool,
    /// The reservations of other apps that it mounts, by [`crate::SharedVolume::app`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub shared: BTreeMap<String, SharedMount>,
    /// How it starts, if it is a replica of a service.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replica: Option<super::ReplicaStart>,
    /// What the cluster needs to adopt it, should the cluster lose its record.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub hints: Arc<AdoptionHints>,
    /// The version that the policy in `spec` comes from.
    #[serde(default)]
    pub policy: Version,
    /// The run spec of the launched version with the policy of the desired version. Absent when stopping.
    pub spec: Option<Arc<AppSpec>>,
    /// How it is connected to the node's gateway, and how it drains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gateway: Option<Box<Attachment>>,
    /// Its secrets, while it may still need to start. They arrive separately in [`ToAgent::Assign::secrets`] and are
    /// never persisted.
    #[serde(skip)]
    pub secrets: Secrets,
}

/// Another app's reservation that an instance mounts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedMount {
    pub reservation: InstanceId,
    /// An instance has run on its volumes, so they must exist.
    pub has_data: bool,
    /// The volumes that start with an image's files, according to their owner.
    pub seeded: BTreeSet<String>,
}

impl Assignment {
    /// Returns the reservations that the instance mounts: its own and other apps'.
    pub fn mounted_reservations(&self) -> impl Iterator<Item = InstanceId> {
        self.reservation.into_iter().chain(self.shared.values().map(|mount| mount.reservation))
    }

    /// Returns the resources and ports that the instance uses, or `None` for a stop, which has no spec.
    pub fn footprint(&self) -> Option<Footprint> {
        let run = &self.spec.as_ref()?.run;
        let ports = self.ports.iter().zip(run.host_ports()).map(|(port, (_, protocol))| (*port, protocol));
        Some(Footprint { resources: run.resources, ports: ports.collect() })
    }
}

const fn one() -> u32 {
    1
}

/// An agent's observation of one instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    pub instance: InstanceId,
    /// The version of the health checks in effect.
    #[serde(rename = "judged_by", default)]
    pub checks_version: Version,
    /// Why the new health checks on trial are failing.
    #[serde(default)]
    pub trial: Option<String>,
    /// The observed state.
    pub seen: ObservedState,
    /// Its diagnostics, once it has exited and they are saved.
    #[serde(default)]
    pub evidence: Option<Arc<Diagnostics>>,
    /// It is running, but the directory of one of its persistent volumes no longer exists.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub volume_missing: bool,
}

/// The observed state of an instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ObservedState {
    /// It is starting.
    Staging {
        /// The current step, such as `pulling image x`.
        message: String,
    },
    /// Its container is running.
    Running {
        /// The container's IP address, if any.
        ip: Option<String>,
        /// The combined result of its health checks.
        health: Health,
        /// Each check's results, in the app's order.
        checks: Vec<CheckResult>,
        /// The result of its readiness check.
        readiness: Readiness,
    },
    /// Its container exited or failed to start, and may still exist.
    Ended(Termination),
    /// Its container does not exist and its resources are free.
    Removed,
}

/// A message from an agent to the scheduler.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FromAgent {
    /// The first message.
    Hello {
        /// [`PROTOCOL`].
        protocol: u32,
        /// The cluster that the agent already belongs to, if any. It will not join another.
        cluster: Option<ClusterId>,
        node: NodeDescription,
        /// A random ID of the agent process, which distinguishes agents running on copies of one data directory. 0 if
        /// not sent.
        #[serde(default)]
        life: u64,
        /// A leader has accepted this process before.
        #[serde(rename = "taken_in", default)]
        accepted: bool,
        /// The agent cannot reach the leader and asks a follower to relay the session.
        #[serde(default)]
        relay: bool,
        /// The agent supports [`ToAgent::Open`].
        #[serde(default)]
        opens: bool,
    },
    /// Observations of all instances at first, then of changed ones. Acknowledged by [`ToAgent::Reported`].
    Report {
        /// The report's sequence number on this connection.
        sequence: u64,
        observations: Vec<Observation>,
        /// Reservations whose volumes were destroyed as requested.
        destroyed: Vec<InstanceId>,
    },
    /// The response to [`ToAgent::Pull`].
    Pulled(PullResult),
    /// The full list of the cluster's unassigned containers on this node. Sent when it changes.
    #[serde(rename = "Strangers")]
    Unassigned {
        /// The containers.
        #[serde(rename = "strangers")]
        unassigned: Vec<UnassignedContainer>,
        /// The node's inventory, in the first such message on a connection. Earlier releases send none.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        inventory: Option<Box<Inventory>>,
    },
    /// The other agents with registrations at this node's Consul agent. Sent on change and periodically. The response
    /// is [`ToAgent::Gone`].
    Writers {
        /// The owners of the registrations.
        writers: BTreeSet<Writer>,
    },
    /// Whether new instances can start and be registered. Sent on change.
    Degraded {
        /// Why they cannot start.
        reason: Option<String>,
        /// Why they cannot be registered in Consul.
        #[serde(rename = "mute", default)]
        consul_error: Option<String>,
    },
    /// A heartbeat, sent at the interval in [`ToAgent::Welcome`].
    Alive,
    /// A heartbeat with the agent's progress. Replaces [`FromAgent::Alive`] if the leader sent its timing.
    #[serde(rename = "Obeys")]
    Heartbeat {
        /// The newest assignment generation accepted.
        generation: u64,
        /// The node's wall-clock time.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        time: Option<Timestamp>,
        /// The results of its probes, when they have changed and every few seconds. Earlier releases send none.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        outcomes: Option<Box<crate::outcomes::AgentOutcomes>>,
    },
}

/// A message from the scheduler to an agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ToAgent {
    /// The agent is registered.
    Welcome {
        /// The cluster that the agent now belongs to.
        cluster: ClusterId,
        /// The node's name.
        node: NodeId,
        /// The heartbeat interval in milliseconds.
        alive_every_ms: u64,
        /// Timeouts for detecting a dead connection and reconnecting.
        #[serde(default)]
        pace: Option<HeartbeatTiming>,
        /// History lost in a restore. Unassigned instances launched in these gaps stay running and registered.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        gaps: Vec<Gap>,
        /// The session is not relayed, even if the agent asked for a relay.
        #[serde(default)]
        direct: bool,
    },
    /// This server is not the leader. Dial the leader if given, or else another server.
    Elsewhere {
        /// The leader's RPC address, as `host:port`.
        leader: Option<String>,
    },
    /// The agent is rejected until an operator intervenes.
    Refused {
        /// The reason and the fix.
        reason: String,
    },
    /// New or changed assignments. The first message on a connection has the full set, continued according to
    /// [`ToAgent::Assign::more`].
    Assign {
        /// The log index at which they were read. The agent rejects a generation older than one it has seen.
        generation: u64,
        /// The cluster time, for display.
        time: Timestamp,
        assignments: Vec<Assignment>,
        /// Instances whose removal the cluster has recorded, for the agent to forget.
        forget: Vec<InstanceId>,
        /// Reservations whose volumes must be destroyed. Repeated until the agent confirms.
        destroy: Vec<InstanceId>,
        /// More parts of the initial set follow, with the same generation. An incomplete set must be discarded.
        #[serde(default)]
        more: bool,
        /// The secrets of instances that have not started yet.
        #[serde(default, skip_serializing_if = "Vec::is_empty", with = "plaintext")]
        secrets: Vec<(InstanceId, Secrets)>,
    },
    /// Asks for images ahead of a start. Repeated until [`FromAgent::Pulled`] is committed, and sent only if
    /// [`NodeDescription::pulls_ahead`].
    Pull(PullRequest),
    /// Asks the agent to open a separate connection to this server and present the ticket. Long responses use it so
    /// that they, and slow readers, never delay assignments or heartbeats.
    Open {
        /// Identifies the query to the server.
        ticket: u64,
    },
    /// Cluster details for the agent to persist, sent on registration and on change. They let it find the cluster after
    /// all configured servers are replaced.
    Keep {
        /// Server addresses as `host:port`, by ID.
        members: BTreeMap<u64, String>,
        /// Identifiers of the trusted CAs. An agent that trusts a different set renews its certificate.
        authorities: Vec<String>,
    },
    /// The cluster settings, sent before the first assignments and on change, and only if
    /// [`NodeDescription::follows_defaults`].
    Defaults(Box<super::DeliveredDefaults>),
    /// A report was committed.
    Reported {
        /// The report's sequence number.
        sequence: u64,
    },
    /// The reported Consul writers that are no longer agents of the cluster.
    Gone {
        /// The departed writers.
        gone: GoneWriters,
    },
    /// A heartbeat.
    Alive,
}
