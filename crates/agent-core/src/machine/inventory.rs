//! Reports the containers and volumes of this node, which a restored cluster may have no record of.

use super::Agent;
use crate::Container;
use crate::tracked_instance::TrackedInstance;
use model::InstanceId;
use model::protocol::{Inventory, VolumeUse};

impl Agent {
    /// Records which volume a running instance uses.
    pub(super) fn record_volume_use(&mut self, instance: InstanceId) {
        let Some(known) = self.instances.get(&instance).filter(|it| it.is_running()) else { return };
        if let Some(volume) = known.assignment.reservation {
            let (app, instances) = (known.assignment.app.clone(), known.assignment.hints.instances);
            self.volumes.insert(volume, VolumeUse { app, instance, instances });
        }
        // A shared volume may have data although its owner has never run on it.
        for (owner, mount) in &known.assignment.shared {
            let is_owner =
                |it: &TrackedInstance| it.assignment.reservation == Some(mount.reservation) && it.is_running();
            if !self.instances.values().any(is_owner) {
                let app = known.assignment.app.sibling(owner);
                self.volumes.insert(mount.reservation, VolumeUse { app, instance, instances: Some(1) });
            }
        }
    }

    /// Returns whether the inventory is complete. A restored cluster takes an instance that it omits to be gone.
    pub(super) fn is_inventory_ready(&self) -> bool {
        let is_known = |it: &TrackedInstance| it.container.is_some() || it.busy.is_some();
        self.gaps.is_empty() || self.instances.values().all(is_known)
    }

    pub(super) fn inventory(&self) -> Inventory {
        let volumes = self.volumes.clone();
        if self.gaps.is_empty() {
            return Inventory { volumes, ..Inventory::default() };
        }
        let has_container = |it: &&TrackedInstance| it.busy.is_some() || it.container != Some(Container::Absent);
        let containers = self.instances.values().filter(has_container).map(TrackedInstance::id).collect();
        let survivors = self.instances.values().filter_map(TrackedInstance::survivor).collect();
        Inventory { containers, survivors, volumes }
    }
}
