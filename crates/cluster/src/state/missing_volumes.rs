//! Queries about the data that apps wait for, and about volumes that may still have a writer.

use crate::state::State;
use model::protocol::{Observation, ObservedState};
use model::{App, FailureCode, Instance, InstanceId, NodeStatus, Reservation};

impl State {
    /// Returns how many new volumes an app may get so that it has `wanted`. None takes the place of a missing volume,
    /// unless an import replaces that one.
    pub(crate) fn n_new_volumes(&self, app: &App, wanted: u32) -> usize {
        let n_active = self.active_volumes(app).count();
        let n_awaited = app.missing.iter().filter(|it| !it.is_being_replaced).count();
        // Scaling up must not make an empty instance the only one that serves.
        if n_awaited > 0 && n_active == 0 && app.running_import().is_none() {
            return 0;
        }
        (wanted as usize).saturating_sub(n_active + n_awaited)
    }

    /// Returns whether an app lacks instances, or would once it is started, because it waits for a missing volume.
    pub fn awaits_data(&self, app: &App) -> bool {
        let is_waiting = app.missing.iter().any(|it| !it.is_being_replaced);
        is_waiting && self.active_volumes(app).count() < app.instance_count().max(1) as usize
    }

    /// Returns whether a volume's directory no longer exists, as its running instance or its last start has found.
    pub fn has_disappeared(&self, app: &App, volume: &Reservation) -> bool {
        let is_running = self.volume_user(volume).is_some_and(|it| it.is_running());
        let code = app.last_failure.as_ref().and_then(|failure| failure.code.as_ref());
        let has_failed_to_start =
            matches!(code, Some(FailureCode::VolumeDisappeared { volume: id, .. }) if *id == volume.id);
        volume.has_disappeared || (has_failed_to_start && !is_running)
    }

    /// Returns whether any app waits for this volume.
    pub fn is_awaited(&self, volume: InstanceId) -> bool {
        self.apps.values().any(|app| app.missing.iter().any(|it| it.id == volume))
    }

    /// Returns an instance's volume if the observation shows that it has disappeared, or is back.
    pub(crate) fn outdated_volume(&self, instance: &Instance, observation: &Observation) -> Option<&Reservation> {
        let volume = self.reservations.get(&instance.reservation?)?;
        let is_running = matches!(observation.seen, ObservedState::Running { .. }) && !instance.has_ended();
        (is_running && volume.has_disappeared != observation.volume_missing).then_some(volume)
    }

    /// Returns the instance that may still write to a volume, if its node cannot confirm that it has stopped.
    pub fn unreachable_writer(&self, volume: &Reservation) -> Option<&Instance> {
        let node = self.nodes.get(&volume.node).filter(|node| node.status != NodeStatus::Ready)?;
        let instances = node.instances.iter().filter_map(|id| self.instances.get(id));
        let is_user = |it: &Instance| volume.holder == Some(it.id) || it.shared.values().any(|id| *id == volume.id);
        instances.map(AsRef::as_ref).find(|it| !it.has_ended() && is_user(it))
    }
}
