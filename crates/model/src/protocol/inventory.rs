//! What an agent remembers for a control plane that has lost part of its history.

use super::AdoptableOrphan;
use crate::{AppId, InstanceId, PathId, Version, is_default};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The containers and volumes on a node. An agent sends it once per connection.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Inventory {
    /// The instances that have a container. Empty unless the cluster was restored from a backup.
    pub containers: BTreeSet<InstanceId>,
    /// The instances that are newer than the backup, have run, and were never told to stop.
    pub survivors: Vec<AdoptableOrphan>,
    /// The persistent volumes on which an instance has run.
    #[serde(with = "as_pairs")]
    pub volumes: BTreeMap<InstanceId, VolumeUse>,
}

/// The latest use of a persistent volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeUse {
    /// The app that used it.
    pub app: AppId,
    /// The instance that ran on it.
    pub instance: InstanceId,
    /// The app's instance count at that time, if it is known.
    #[serde(default)]
    pub instances: Option<u32>,
}

/// Facts about an instance's app that its definition lacks. The agent saves them with the assignment, and returns them
/// if the instance is adopted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AdoptionHints {
    /// The app's instance count. It tells a scale-up from an instance that replaced another.
    #[serde(skip_serializing_if = "is_default")]
    pub instances: Option<u32>,
    /// The newest version of each secret that the app uses.
    #[serde(skip_serializing_if = "is_default")]
    pub secrets: BTreeMap<PathId, Version>,
    /// The environment that the app is in.
    #[serde(skip_serializing_if = "is_default")]
    pub environment: Option<PathId>,
}

/// Encodes the volumes as a list. An instance ID is encoded as a tuple, and the log's decoder, which looks for unknown
/// fields, rejects a map with such keys.
mod as_pairs {
    use super::VolumeUse;
    use crate::InstanceId;
    use serde::{Deserialize, Deserializer, Serializer};
    use std::collections::BTreeMap;

    type Volumes = BTreeMap<InstanceId, VolumeUse>;

    pub(super) fn serialize<S: Serializer>(volumes: &Volumes, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(volumes)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Volumes, D::Error> {
        Ok(Vec::<(InstanceId, VolumeUse)>::deserialize(deserializer)?.into_iter().collect())
    }
}
