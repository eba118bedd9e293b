//! Orphans: containers of this cluster that have no assignment.

use crate::{InstanceId, Protocol, Resources, Timestamp};
use serde::{Deserialize, Serialize};

/// A container that an agent found by its labels but has no assignment for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnassignedContainer {
    /// The instance, from its label.
    pub instance: InstanceId,
    /// The app's path, from its label.
    pub app: String,
    /// The node that created it, from its label.
    pub node: String,
    /// The identity of that node's agent. Absent on containers created by older versions.
    pub agent: Option<u64>,
    /// Whether it is running.
    pub running: bool,
    /// Its resources and ports. Absent if an older version created or reported it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub footprint: Option<Footprint>,
}

/// The resources and ports that an instance uses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Footprint {
    /// CPU, memory and disk, excluding volumes.
    pub resources: Resources,
    /// Host ports.
    pub ports: Vec<(u16, Protocol)>,
}

/// A container without an assignment. It is left untouched until a user removes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Orphan {
    /// The app's path, from its label.
    pub app: String,
    /// The node that created it, from its label.
    #[serde(rename = "made_by")]
    pub created_by: String,
    /// Whether it is running.
    pub running: bool,
    /// Why it has no assignment.
    pub reason: OrphanReason,
    /// When it was found.
    pub since: Timestamp,
    /// A user has requested its removal.
    #[serde(rename = "doomed")]
    pub pending_removal: bool,
    /// The resources and ports allocated to it, if it is running and they are known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub footprint: Option<Footprint>,
}

/// Why a container is an orphan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OrphanReason {
    /// This node created it, but its app or the node was removed while the agent was disconnected.
    Forgotten,
    /// Another node on the same Docker daemon created it and has left the cluster.
    NodeGone,
    /// Another node on the same Docker daemon created it and is lost, and the instance is unknown.
    NodeLost,
    /// It is newer than the backup that the cluster was restored from.
    Unsaved,
}

impl OrphanReason {
    /// Returns a description for display.
    pub const fn text(self) -> &'static str {
        match self {
            Self::Forgotten => {
                "the cluster has no such instance: its app or node was removed while the agent was disconnected"
            }
            Self::NodeGone => "the node that created it is no longer in the cluster",
            Self::NodeLost => "the cluster has no such instance, and the node that created it is lost",
            Self::Unsaved => {
                "it is newer than the backup that the cluster was restored from, and could not be adopted automatically"
            }
        }
    }
}
