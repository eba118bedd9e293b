//! Decides which volumes an app may start on after the cluster was restored from a backup.
//!
//! The app may have switched to another volume since the backup, by an import or a volume restore. A volume is known to
//! be current only while an instance's container has it. Otherwise it is set aside, and the app waits for a user.

use crate::apply::Applier;
use crate::state::State;
use model::protocol::{Inventory, VolumeUse};
use model::{
    App, AppId, Condition, Import, ImportOutcome, Instance, InstanceId, MissingCause, NodeId, Reservation,
    RetentionReason, TerminationKind,
};
use std::sync::Arc;

impl Applier<'_> {
    /// Notes the volumes of a node that were in use when the backup was taken, or later.
    pub(crate) fn note_used_volumes(&mut self, node: &NodeId, inventory: &Inventory) {
        let Some(agent) = self.state.nodes.get(node).map(|it| it.description.agent) else { return };
        let instances = self.state.instances.clone();
        let Some(restore) = self.restore_mut() else { return };
        for (id, used) in &inventory.volumes {
            if restore.gap.contains(used.instance) || instances.contains_key(&used.instance) {
                restore.last_used.insert(*id, used.clone());
                restore.unclaimed.insert(*id, agent);
            }
        }
    }

    /// Makes an app wait instead of starting on a volume that may be out of date.
    pub(crate) fn reconcile_volumes(&mut self, id: &AppId) {
        self.claim_found_volumes(id);
        self.cancel_outdated_import(id);
        let Some(app) = self.state.live_app(id).map(Arc::clone) else { return };
        let newest = self.state.newest_inactive_volume(&app).map(Arc::clone);
        let volumes: Vec<Arc<Reservation>> = self.state.active_volumes(&app).map(Arc::clone).collect();
        // With several instances, nothing tells which of their volumes a newer one replaced.
        let instances_then = newest.as_ref().and_then(|it| self.state.last_use(it.id)?.instances);
        let is_single = volumes.len() + app.missing.len() <= 1 && instances_then.is_none_or(|it| it == 1);
        let successor_of = |state: &State, volume: InstanceId| {
            newest.as_ref().filter(|it| is_single && state.last_used(it.id) > state.last_used(volume))
        };
        let is_in_doubt = newest.is_some()
            || (app.desired_count() > 0 && !app.is_job())
            || self.state.unreported_nodes().next().is_some();
        if let [awaited] = &app.missing[..]
            && !awaited.is_being_replaced
            && let Some(newer) = successor_of(self.state, awaited.id)
        {
            self.change_app(id, |app| app.missing.clear());
            self.await_newer_volume(id, newer);
        }
        if let Some(newer) = &newest
            && volumes.is_empty()
            && app.missing.is_empty()
            && app.running_import().is_none()
        {
            self.await_newer_volume(id, newer);
        }
        for volume in &volumes {
            let is_loading = app.running_import().is_some_and(|import| import.loads(volume.id));
            // An instance that was replaced while its node was cut off may still run on the old volume.
            let is_replaced = instances_then == Some(1)
                && successor_of(self.state, volume.id).is_some()
                && volume.holder.is_some_and(|holder| Some(holder) == self.state.last_used(volume.id));
            let is_shared =
                newest.is_none() && self.state.sharing_instances(volume).any(|it| self.state.has_container(it));
            if is_loading || is_shared || (self.state.is_in_use(volume) && !is_replaced) {
                continue;
            }
            if let Some(newer) = successor_of(self.state, volume.id) {
                self.retain_volume(volume.id, RetentionReason::ClusterRestore);
                self.await_newer_volume(id, newer);
            } else if is_in_doubt && !self.state.is_unreported(&volume.node) && self.state.may_have_data(volume) {
                self.retain_volume(volume.id, RetentionReason::ClusterRestore);
                self.await_volume(id, volume, MissingCause::Unconfirmed);
            }
        }
    }

    /// Cancels an import from the backup unless it is still loading. Otherwise it has finished since, and repeating it
    /// would replace newer data.
    fn cancel_outdated_import(&mut self, id: &AppId) {
        let Some(app) = self.state.live_app(id) else { return };
        let is_from_backup =
            |import: &&Import| self.state.restore.as_ref().is_some_and(|it| import.entry <= it.gap.after);
        let Some(import) = app.running_import().filter(is_from_backup) else { return };
        if !self.state.active_volumes(app).any(|it| import.loads(it.id) && self.state.is_in_use(it)) {
            self.abort_import(id, ImportOutcome::Cancelled);
        }
    }

    fn await_newer_volume(&mut self, app: &AppId, volume: &Reservation) {
        self.await_volume(app, volume, MissingCause::Newer);
        self.launch_without_delay(app);
    }

    /// Retains the app's volumes that only their agents knew of.
    fn claim_found_volumes(&mut self, id: &AppId) {
        if self.state.live_app(id).is_none_or(|it| it.volume_definition().is_none()) {
            return;
        }
        let Some(restore) = self.restore_mut() else { return };
        let is_own = |volume: &InstanceId| restore.last_used.get(volume).is_some_and(|used| used.app == *id);
        let found: Vec<_> = restore.unclaimed.extract_if(.., |volume, _| is_own(volume)).collect();
        for (volume, agent) in found {
            if let Some(known) = self.state.reservations.get(&volume).map(Arc::clone) {
                // The backup may be from before the first instance had started on it.
                self.put_volume(Reservation { unused: false, has_data: true, ..Reservation::clone(&known) });
                continue;
            }
            let node = self.state.nodes.values().find(|it| it.description.agent == agent);
            let Some(node) = node.map(|it| it.id().clone()) else { continue };
            self.record_volume(id, volume, &node);
            self.retain_volume(volume, RetentionReason::ClusterRestore);
        }
    }

    /// Makes a new app wait for the volumes that an app with its ID had when the cluster's state was lost.
    pub(crate) fn await_unclaimed_volumes(&mut self, id: &AppId) {
        let is_own = |volume: &InstanceId| self.state.last_use(*volume).is_some_and(|used| used.app == *id);
        if self.state.restore.as_ref().is_some_and(|it| it.unclaimed.keys().any(is_own)) {
            self.reconcile_volumes(id);
        }
    }
}

impl State {
    /// Returns the last instance that ran on a volume, unless it had ended before the backup.
    pub(crate) fn last_used(&self, volume: InstanceId) -> Option<InstanceId> {
        self.last_use(volume).map(|it| it.instance)
    }

    fn last_use(&self, volume: InstanceId) -> Option<&VolumeUse> {
        self.restore.as_ref()?.last_used.get(&volume)
    }

    /// Returns the volume that the app used last since the backup, among those that it does not have now.
    fn newest_inactive_volume(&self, app: &App) -> Option<&Arc<Reservation>> {
        let used = self.restore.iter().flat_map(|it| &it.last_used);
        let volumes = used.filter_map(|(id, used)| Some((self.reservations.get(id)?, used.instance)));
        let inactive =
            volumes.filter(|(volume, _)| volume.app == app.id && !volume.pending_removal && !volume.is_active());
        inactive.max_by_key(|(_, instance)| *instance).map(|(volume, _)| volume)
    }

    /// Returns whether a container, running or not, is known to have the volume.
    pub(crate) fn is_in_use(&self, volume: &Reservation) -> bool {
        volume.holder.and_then(|it| self.instances.get(&it)).is_some_and(|holder| self.has_container(holder))
    }

    fn has_container(&self, instance: &Instance) -> bool {
        let has_vanished = matches!(
            &instance.condition,
            Condition::Ended(end) if end.kind == TerminationKind::Vanished && end.exit_code.is_none()
        );
        !has_vanished && !self.is_unreported(&instance.node)
    }

    fn may_have_data(&self, volume: &Reservation) -> bool {
        !volume.unused || self.last_used(volume.id).is_some()
    }
}
