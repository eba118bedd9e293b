//! Pods: containers that start and stop together and share a network namespace.

use crate::{Fetch, Resources};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A pod's containers and shared volumes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pod {
    /// The containers in definition order. Never empty.
    pub containers: Vec<PodContainer>,
    /// Directories that they share.
    pub volumes: Vec<PodVolume>,
}

/// One container of a pod.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodContainer {
    /// Its name, unique in the pod.
    pub name: String,
    /// Image reference; empty for [`crate::Settings::command_image`].
    pub image: String,
    /// Pull before every start, even if the node has the image.
    pub force_pull: bool,
    /// The command. Defaults to the image's.
    pub command: Option<PodCommand>,
    pub resources: Resources,
    /// Environment variables. They override the pod's.
    pub env: BTreeMap<String, String>,
    /// Variables that hold secrets. See [`crate::RunSpec::secret_env`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secret_env: BTreeMap<String, String>,
    /// The user its process runs as; the pod's if absent.
    pub user: Option<String>,
    /// The number of its endpoints in [`crate::RunSpec::ports`], which lists them in container order.
    pub n_endpoints: u32,
    /// Its volume mounts.
    pub mounts: Vec<Mount>,
    /// Files to download before the process starts.
    pub fetch: Vec<Fetch>,
    /// Labels of the container.
    pub labels: BTreeMap<String, String>,
    /// The time between the stop signal and SIGKILL. Defaults to the cluster setting.
    pub kill_grace_ms: Option<u64>,
    /// Whether the process gets a terminal.
    pub tty: bool,
}

/// The command of a pod's container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PodCommand {
    /// Run by `/bin/sh -c` in place of the image's entrypoint.
    Shell(String),
    /// Replaces the image's command and, with `override_entrypoint`, its entrypoint.
    Argv {
        /// Program and arguments.
        argv: Vec<String>,
        /// The image's entrypoint is not used.
        override_entrypoint: bool,
    },
}

/// A shared directory or secret that a pod's containers can mount.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodVolume {
    /// Its name, unique in the pod.
    pub name: String,
    /// The directory on the node, or `None` for an ephemeral volume.
    pub host_path: Option<String>,
    /// Makes it a file with this entry of [`crate::RunSpec::secrets`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
}

/// A volume mount in one container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    /// The volume's name.
    pub volume: String,
    /// The path in the container.
    pub path: String,
    /// Whether the mount is read-only.
    pub read_only: bool,
}
