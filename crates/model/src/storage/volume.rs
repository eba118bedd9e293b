//! Volumes and fetched files (`docs/reference/api-v2.md`).

use crate::{AppId, InstanceId, NodeId, VolumeRole};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A volume mounted into a container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Volume {
    /// A directory on the node.
    Host(HostVolume),
    /// A directory that Ekiden manages on the node and that outlives instances.
    Persistent(PersistentVolume),
    /// A volume provided by a Docker volume driver.
    External(ExternalVolume),
    /// A secret, as a file.
    Secret(SecretVolume),
    /// A persistent volume of another app.
    Shared(crate::SharedVolume),
}

/// A bind mount of a directory on the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostVolume {
    /// The path in the container.
    pub container_path: String,
    /// The path on the node. A relative path refers to the [`PersistentVolume::container_path`] of one of the app's
    /// persistent volumes, and mounts it a second time.
    pub host_path: String,
    /// Whether the container may write.
    pub mode: VolumeMode,
}

/// A directory that Ekiden manages on the node and passes from an instance to its replacement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PersistentVolume {
    /// The path in the container. A relative path is resolved in the sandbox.
    pub container_path: String,
    /// The size in MiB. It is reserved on the node but not enforced.
    pub size_mib: u64,
    /// Whether the container may write. Marathon allows only read-write.
    pub mode: VolumeMode,
}

/// A named volume that a Docker volume driver attaches to the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExternalVolume {
    /// The path in the container.
    pub container_path: String,
    /// Whether the container may write.
    pub mode: VolumeMode,
    /// The volume's name in the driver.
    pub name: String,
    /// The driver; Marathon's option `dvdi/driver`.
    pub driver: String,
    /// The other options, for the driver.
    pub options: BTreeMap<String, String>,
    /// Whether several apps, or several instances, may mount it at once.
    pub shared: bool,
}

/// A secret mounted as a file that only the container's user can read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretVolume {
    /// The path in the container. A relative path is resolved in the sandbox.
    pub container_path: String,
    /// The entry of [`crate::RunSpec::secrets`].
    pub secret: String,
}

/// Whether a container may write to a volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VolumeMode {
    /// Read and write.
    Rw,
    /// Read only.
    Ro,
}

impl Volume {
    /// Returns the path in the container.
    pub fn container_path(&self) -> &str {
        match self {
            Self::Host(it) => &it.container_path,
            Self::Persistent(it) => &it.container_path,
            Self::External(it) => &it.container_path,
            Self::Secret(it) => &it.container_path,
            Self::Shared(it) => &it.container_path,
        }
    }
}

/// A file that is fetched into the sandbox before the container starts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fetch {
    /// The source URI: `http`, `https` or `file`.
    pub uri: String,
    /// Extract it if it has an archive's file extension.
    pub extract: bool,
    /// Make it executable.
    pub executable: bool,
    /// Cache it on the node.
    pub cache: bool,
    /// The path in the sandbox. Defaults to the last segment of the URI's path.
    pub dest_path: Option<String>,
}

/// The persistent volumes of a resident instance. They stay on the node for its replacement.
///
/// A reservation takes the ID of the first instance that held it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    /// Its ID, which is part of its volumes' names.
    pub id: InstanceId,
    /// The app that owns it.
    pub app: AppId,
    /// The node that has its volumes.
    pub node: NodeId,
    /// The disk space reserved for its volumes.
    pub disk_bytes: u64,
    /// The instance that holds it, until that instance's container is confirmed removed.
    pub holder: Option<InstanceId>,
    /// It and its data are destroyed once no instance holds it.
    #[serde(rename = "doomed")]
    pub pending_removal: bool,
    /// No container has run with it yet, so it has no data and can be dropped after a failed start.
    #[serde(default)]
    pub unused: bool,
    /// An instance has been seen running on it, so its directories must exist.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub has_data: bool,
    /// One of its directories was missing when an instance last ran on it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub has_disappeared: bool,
    /// The role of its volumes.
    #[serde(default, skip_serializing_if = "VolumeRole::is_active")]
    pub role: VolumeRole,
    /// The ID that its data had before it was first moved, or copied to a standby.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_id: Option<InstanceId>,
    /// It is or last was a standby of a replicated service, so another volume may have newer data.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub is_standby: bool,
}
