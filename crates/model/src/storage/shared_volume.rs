//! Shared volumes: an app mounts a persistent volume of another app (`docs/how-to/volumes-and-snapshots.md`).
//!
//! The app that declares the volume is its owner, and the apps that mount it are its sharers. Backups, imports, moves
//! and retention act on the owner.

use crate::{AppId, AppSpec, Instance, InstanceId, Volume, VolumeMode};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A mount of another app's persistent volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedVolume {
    /// The path in the container.
    pub container_path: String,
    /// Whether the container may write.
    pub mode: VolumeMode,
    /// The owner's name in the sharer's own group. A copy of the sharer in a preview therefore never names the original.
    pub app: String,
    /// The [`crate::PersistentVolume::container_path`] of the owner's volume.
    pub name: String,
}

/// The reservations that an instance mounts without holding them, by [`SharedVolume::app`].
pub type SharedReservations = BTreeMap<String, InstanceId>;

impl AppId {
    /// Returns the app with this name in the same group.
    #[must_use]
    pub fn sibling(&self, name: &str) -> Self {
        self.group().child(name).as_app()
    }

    /// Returns the app's name in its group.
    pub fn name_in_group(&self) -> &str {
        self.segments().next_back().unwrap_or_default()
    }
}

impl AppSpec {
    /// Its mounts of other apps' volumes.
    pub fn shared_volumes(&self) -> impl Iterator<Item = &SharedVolume> {
        self.run
            .volumes
            .iter()
            .filter_map(|volume| if let Volume::Shared(shared) = volume { Some(shared) } else { None })
    }

    /// Whether it mounts another app's volume.
    pub fn is_sharer(&self) -> bool {
        self.shared_volumes().next().is_some()
    }

    /// The apps whose volumes it mounts.
    pub fn volume_owners(&self) -> BTreeSet<AppId> {
        self.shared_volumes().map(|shared| self.id.sibling(&shared.app)).collect()
    }

    /// Whether its instances run only on the node of a volume, which is its own or another app's.
    pub fn has_local_volume(&self) -> bool {
        self.is_resident() || self.is_sharer()
    }
}

impl Instance {
    /// Whether a volume ties it to its node.
    pub fn has_local_volume(&self) -> bool {
        self.reservation.is_some() || !self.shared.is_empty()
    }

    /// The reservations that its container mounts: its own and other apps'.
    pub fn mounted_reservations(&self) -> impl Iterator<Item = InstanceId> {
        self.reservation.into_iter().chain(self.shared.values().copied())
    }
}
