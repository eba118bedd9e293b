//! Volume deletion. It requires an explicit request and waits until no container uses the volumes.

use super::Agent;
use crate::tracked_instance::TrackedInstance;
use crate::{Container, Note, Output};
use model::{InstanceId, Timestamp};

/// Delay before retrying a failed or blocked deletion. Doubles up to [`RETRY_MAX_MS`].
const RETRY_MS: u64 = 500;

const RETRY_MAX_MS: u64 = 30_000;

/// A reservation whose volumes must be destroyed.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PendingVolumeDelete {
    /// The deletion is in progress.
    pub(super) busy: bool,
    pub(super) retry_at: Timestamp,
    tries: u32,
}

impl PendingVolumeDelete {
    fn back_off(&mut self, now: Timestamp) {
        self.busy = false;
        self.retry_at = now.plus_ms(RETRY_MS.saturating_mul(1 << self.tries.min(10)).min(RETRY_MAX_MS));
        self.tries = self.tries.saturating_add(1);
    }
}

impl Agent {
    /// Queues the reservations' volumes for deletion.
    pub(super) fn queue_volume_deletes(&mut self, reservations: &[InstanceId]) {
        for reservation in reservations {
            self.pending_deletes.entry(*reservation).or_default();
        }
    }

    /// Returns whether an instance may start on its volumes. It would lose data on volumes queued for deletion, and
    /// corrupt volumes that another instance is writing to. The latter can happen when the cluster does not know the
    /// other instance, such as after a restore.
    pub(super) fn can_use_volumes(&mut self, instance: InstanceId, now: Timestamp) -> bool {
        let Some(known) = self.instances.get(&instance) else { return false };
        if known.assignment.mounted_reservations().any(|mounted| self.pending_deletes.contains_key(&mounted)) {
            return false;
        }
        let Some(reservation) = known.assignment.reservation else { return true };
        let writes = |it: &&TrackedInstance| {
            it.id() != instance && it.assignment.reservation == Some(reservation) && it.is_running()
        };
        let Some(other) = self.instances.values().find(writes).map(TrackedInstance::id) else { return true };
        if let Some(known) = self.instances.get_mut(&instance) {
            known.message =
                format!("waiting for {other} to stop, because it writes to the same volumes: see `ekiden orphan list`");
            known.back_off(now);
            self.reporter.changed(instance);
        }
        false
    }

    pub(super) fn run_volume_deletes(&mut self, now: Timestamp) {
        // Container usage is unknown before the first listing.
        if self.cluster.is_none() || !self.daemon.listed {
            return;
        }
        for (reservation, pending_removal) in
            self.pending_deletes.iter_mut().filter(|it| !it.1.busy && it.1.retry_at <= now)
        {
            let has_it = |it: &TrackedInstance| {
                it.assignment.mounted_reservations().any(|mounted| mounted == *reservation)
                    && (it.busy.is_some() || it.container != Some(Container::Absent))
            };
            if self.instances.values().any(has_it) {
                pending_removal.back_off(now);
            } else {
                pending_removal.busy = true;
                self.outputs.push(Output::Destroy { reservation: *reservation });
            }
        }
    }

    pub(super) fn on_volumes_destroyed(&mut self, reservation: InstanceId, result: Result<(), String>, now: Timestamp) {
        let Some(pending_removal) = self.pending_deletes.get_mut(&reservation) else { return };
        match result {
            Ok(()) => {
                self.pending_deletes.remove(&reservation);
                if self.volumes.remove(&reservation).is_some() {
                    self.outputs.push(Output::Save);
                }
                self.reporter.destroyed(reservation);
            }
            Err(message) => {
                pending_removal.back_off(now);
                self.outputs.push(Output::Note(Note::NotDestroyed { reservation, message }));
            }
        }
    }
}
