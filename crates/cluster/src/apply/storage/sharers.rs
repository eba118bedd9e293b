//! The instances that mount another app's volume: they start only on its current volume, and stop when that changes.

use crate::apply::Applier;
use crate::event::Event;
use model::{App, AppId, Instance, InstanceId, NodeId, Reservation, SharedReservations, StopReason};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The volumes that a launch mounts from other apps.
#[derive(Default)]
pub(crate) struct SharedLaunch {
    existing: SharedReservations,
    /// The owners whose volumes it creates, with their sizes.
    new: Vec<(AppId, u64)>,
}

impl SharedLaunch {
    /// Returns the disk space of the volumes that it creates.
    pub(crate) fn disk_bytes(&self) -> u64 {
        self.new.iter().fold(0, |sum, (_, bytes)| sum.saturating_add(*bytes))
    }
}

impl Applier<'_> {
    /// Returns what a new instance of `app` mounts on a node, or `None` if it may not start there.
    pub(crate) fn shared_launch(&self, app: &App, node: &NodeId) -> Option<SharedLaunch> {
        let mut launch = SharedLaunch::default();
        for owner in self.state.owners_for(app).ok()? {
            if !self.state.node(node)?.description.mounts_shared_volumes() {
                return None;
            }
            match owner.volume {
                Some(volume) if volume.node != *node => return None,
                Some(volume) => launch.existing.extend([(owner.app.id.name_in_group().to_owned(), volume.id)]),
                None => launch.new.push((owner.app.id.clone(), owner.app.current.spec.volume_bytes())),
            }
        }
        Some(launch)
    }

    /// Gives the owners that have no volume yet an empty one, and returns all that the instance mounts.
    pub(crate) fn create_shared_volumes(&mut self, launch: SharedLaunch, node: &NodeId) -> SharedReservations {
        let mut shared = launch.existing;
        for (owner, bytes) in launch.new {
            let ordinal = self.next_ordinal();
            let id = InstanceId::derive(self.state.cluster, self.state.index, ordinal);
            self.record_volume(&owner, id, node);
            self.reserve_disk(id, bytes);
            self.put_volume(Reservation {
                unused: true,
                has_data: false,
                ..Reservation::clone(&self.state.reservations[&id])
            });
            shared.insert(owner.name_in_group().to_owned(), id);
        }
        shared
    }

    /// Stops the sharers of a volume, and returns their apps.
    pub(crate) fn stop_sharers(&mut self, volume: &Reservation, reason: StopReason) -> BTreeSet<AppId> {
        let desired = self.state.sharing_instances(volume).filter(|instance| instance.is_desired());
        let desired: Vec<Arc<Instance>> = desired.map(Arc::clone).collect();
        for instance in &desired {
            self.stop(instance, reason);
        }
        desired.iter().map(|instance| instance.app.clone()).collect()
    }

    /// Stops the sharers of the volumes that this entry took from their owners, by whatever means.
    pub(crate) fn stop_sharers_of_retired_volumes(&mut self) {
        let changed = self.applied.events.iter().filter_map(|event| match event {
            Event::ReservationChanged { reservation } => Some(reservation),
            _ => None,
        });
        let sharers = changed.flat_map(|volume| self.state.sharing_instances(volume));
        let outdated = sharers.filter(|it| it.is_desired() && !self.state.are_current_volumes(&it.app, &it.shared));
        for id in outdated.map(|instance| instance.id).collect::<BTreeSet<InstanceId>>() {
            if let Some(instance) = self.state.instances.get(&id).map(Arc::clone) {
                self.stop(&instance, StopReason::Killed);
            }
        }
    }

    /// Makes [`Self::update_volumes`] visit the apps whose volumes an instance mounts.
    pub(crate) fn touch_owners(&mut self, instance: &Instance) {
        self.touched.extend(instance.shared.keys().map(|owner| instance.app.sibling(owner)));
    }

    /// Lets the agent destroy the volumes whose deletion waited for a removed instance.
    pub(crate) fn release_shared_volumes(&mut self, instance: &Instance) {
        for id in instance.shared.values() {
            if let Some(reservation) = self.state.reservations.get(id).filter(|it| it.pending_removal).map(Arc::clone) {
                self.event(Event::ReservationChanged { reservation });
            }
        }
    }
}
