//! Gives an app the volumes that its adopted containers run on, in place of those that it had on record.

use crate::apply::Applier;
use crate::command::OrphanToAdopt;
use model::{AppId, ImportOutcome, InstanceId, MissingCause, Reservation, RetentionReason, StopReason, VolumeRole};
use std::sync::Arc;

impl Applier<'_> {
    /// Returns why an orphan's volume cannot become one of the app's. From the log entry `unknown_since` on, the
    /// cluster acted without knowing of the orphan.
    pub(crate) fn volume_obstacle(
        &self,
        id: &AppId,
        orphan: &OrphanToAdopt,
        unknown_since: u64,
    ) -> Option<&'static str> {
        if !self.state.are_current_volumes(id, &orphan.shared) {
            return Some("the app whose volume it shares does not have that volume; adopt or restore that app first");
        }
        let volume = orphan.reservation?;
        let known = self.state.reservations.get(&volume);
        let is_taken = |known: &Arc<Reservation>| {
            let has_writer =
                known.holder.and_then(|it| self.state.instances.get(&it)).is_some_and(|it| it.is_running());
            known.pending_removal || known.node != orphan.node || has_writer
        };
        if known.is_some_and(is_taken) {
            return Some("its volumes have been reassigned");
        }
        let app = self.state.live_app(id)?;
        if known.is_some_and(|it| it.app == *id && it.is_active()) {
            return None;
        }
        let is_later = |id: InstanceId| id.index() >= unknown_since;
        let mut volumes = self.state.active_volumes(app);
        let has_other_data = volumes.any(|it| is_later(it.id) || it.holder.is_some_and(is_later));
        let is_awaited = app.missing.iter().any(|it| it.id == volume && !it.is_being_replaced);
        let is_importing = app.running_import().is_some_and(|it| it.entry >= unknown_since);
        ((has_other_data && !is_awaited) || is_importing).then_some(
            "the app's data was replaced after the orphan started, so adopting it would go back to older data",
        )
    }

    /// Makes an orphan's volume active. Returns whether it is an addition to the app's active volumes.
    pub(crate) fn take_over_volume(&mut self, id: &AppId, orphan: &OrphanToAdopt, disk_bytes: u64) -> bool {
        let Some(volume) = orphan.reservation else { return false };
        if self.state.reservations.get(&volume).is_some_and(|it| it.app == *id && it.role == VolumeRole::Fallback) {
            // The import in the backup did not succeed.
            self.abort_import(id, ImportOutcome::Cancelled);
        }
        let Some(known) = self.state.reservations.get(&volume).map(Arc::clone) else {
            self.record_volume(id, volume, &orphan.node);
            self.reserve_disk(volume, disk_bytes);
            return true;
        };
        if let Some(replacement) = self.state.volume_user(&known).map(Arc::clone) {
            self.stop(&replacement, StopReason::Surplus);
        }
        if known.app == *id && known.is_active() {
            return false;
        }
        if known.is_active() {
            self.await_volume(&known.app, &known, MissingCause::Moved { to: id.clone() });
        }
        self.attach(vec![(known, VolumeRole::Active)], id, disk_bytes);
        true
    }

    /// Sets aside the volumes that the `added` ones have replaced, which are those that were used longest ago.
    pub(crate) fn retire_replaced_volumes(&mut self, id: &AppId, added: &[InstanceId]) {
        self.stop_awaiting(id, added);
        let Some(app) = self.state.live_app(id) else { return };
        let n_places = app.instance_count() as usize;
        let mut volumes: Vec<Arc<Reservation>> = self.state.active_volumes(app).map(Arc::clone).collect();
        let n_replaced = volumes.len().saturating_sub(n_places).min(added.len());
        volumes.sort_by_key(|it| it.holder.filter(|_| self.state.is_in_use(it)).max(self.state.last_used(it.id)));
        for volume in &volumes[..n_replaced] {
            self.retain_volume(volume.id, RetentionReason::ClusterRestore);
        }
    }
}
