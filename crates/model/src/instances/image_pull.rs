//! Image pulls that precede the stop of an instance, so that its replacement does not wait for the image.

use crate::{App, ClusterTime, NodeDescription, NodeId, Version};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

/// The key in [`NodeDescription::versions`] of an agent's [`PROTOCOL_REVISION`]. Agents of earlier releases omit it.
pub const PROTOCOL_REVISION_KEY: &str = "protocol";

/// Counts the compatible additions to the agent protocol. Revision 2 adds [`crate::protocol::ToAgent::Pull`], and
/// revision 3 the queries that copy and measure volumes. Revision 4 attaches to a job's input, and lists snapshots by
/// name. Revision 5 encrypts dumps, archives and WAL. Revision 6 builds images.
pub const PROTOCOL_REVISION: u32 = 6;

/// How long a failure still describes the app after its retry was due. The planner retries at once if it still needs
/// the node.
const FAILURE_KEPT_MS: u64 = 5_000;

/// The pulls of one version's images.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImagePulls {
    /// The [`crate::AppVersion::run`] whose images are pulled.
    pub run: Version,
    /// The pull on each node.
    pub nodes: OrdMap<NodeId, ImagePull>,
}

/// The pull of a version's images on one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImagePull {
    /// The last result. A failure stays while the pull is retried.
    pub status: PullStatus,
    /// When the last result arrived.
    pub reported_at: ClusterTime,
    /// Consecutive failures.
    pub failures: u32,
    /// When to ask the agent again, because the request was lost, the pull failed or its result is too old.
    pub repeat_at: ClusterTime,
}

/// The result of an image pull.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum PullStatus {
    /// The agent has not responded yet.
    #[default]
    Pending,
    /// The node has the images, or its agent is too old to pull them ahead of a start.
    Ready,
    /// The pull failed with this message.
    Failed(String),
}

impl ImagePull {
    /// Returns whether the node had the images recently enough to rely on them.
    pub fn is_ready(&self, now: ClusterTime) -> bool {
        self.status == PullStatus::Ready && now < self.repeat_at
    }

    /// Returns why the pull failed, unless it is no longer retried.
    pub fn error(&self, now: ClusterTime) -> Option<&str> {
        match &self.status {
            PullStatus::Failed(message) if now < self.repeat_at.plus_ms(FAILURE_KEPT_MS) => Some(message),
            _ => None,
        }
    }
}

impl App {
    /// Returns the pulls of the target version's images, by node.
    pub fn target_pulls(&self) -> Option<&OrdMap<NodeId, ImagePull>> {
        let pulls = self.image_pulls.as_ref()?;
        (self.target_version()?.run == pulls.run).then_some(&pulls.nodes)
    }

    /// Returns whether a pull of the target version's images has found them on a node.
    pub fn has_image_on(&self, node: &NodeId, now: ClusterTime) -> bool {
        self.target_pulls().and_then(|pulls| pulls.get(node)).is_some_and(|pull| pull.is_ready(now))
    }

    /// Returns whether the latest pull of the target version's images failed.
    pub fn has_failed_pull(&self, now: ClusterTime) -> bool {
        let pulls = self.target_pulls().into_iter().flat_map(OrdMap::values);
        pulls.max_by_key(|pull| pull.reported_at).is_some_and(|pull| pull.error(now).is_some())
    }
}

impl NodeDescription {
    /// Returns whether its agent can pull images ahead of a start.
    pub fn pulls_ahead(&self) -> bool {
        self.protocol_revision() >= 2
    }

    /// Returns whether its agent can copy and measure volumes.
    pub fn copies_volumes(&self) -> bool {
        self.protocol_revision() >= 3
    }

    /// Returns whether its agent can store and load uploaded images.
    pub fn stores_images(&self) -> bool {
        self.protocol_revision() >= 3
    }

    /// Returns whether its agent applies the cluster settings.
    pub fn follows_defaults(&self) -> bool {
        self.protocol_revision() >= 3
    }

    /// Returns whether its agent knows [`crate::protocol::AgentQuery::DataWithHeartbeats`], and lists snapshots by name.
    pub fn lists_snapshots_by_name(&self) -> bool {
        self.protocol_revision() >= 4
    }

    /// Returns whether its agent can forward ports and copy files.
    pub fn opens_tunnels(&self) -> bool {
        self.protocol_revision() >= 3
    }

    /// Returns whether its agent reports [`crate::outcomes::AgentOutcomes`].
    pub fn probes_outcomes(&self) -> bool {
        self.protocol_revision() >= 4
    }

    /// Returns whether its agent can pass input to a job.
    pub fn attaches_to_jobs(&self) -> bool {
        self.protocol_revision() >= 4
    }

    /// Returns whether its agent can run the replicas of a service.
    pub fn runs_replicas(&self) -> bool {
        self.protocol_revision() >= 3
    }

    /// Returns whether its agent can mount an app's files, and fill new volumes from the image.
    pub fn mounts_files(&self) -> bool {
        self.protocol_revision() >= 3
    }

    /// Returns whether its agent can mount one app's volume in another app.
    pub fn mounts_shared_volumes(&self) -> bool {
        self.protocol_revision() >= 3
    }

    /// Returns whether its agent applies [`crate::protocol::DeliveredDefaults::data_key`].
    pub fn encrypts_backups(&self) -> bool {
        self.protocol_revision() >= 5
    }

    /// Returns whether its agent can build images.
    pub fn builds_images(&self) -> bool {
        self.protocol_revision() >= 6
    }

    fn protocol_revision(&self) -> u32 {
        self.versions.get(PROTOCOL_REVISION_KEY).and_then(|text| text.parse().ok()).unwrap_or(1)
    }
}
