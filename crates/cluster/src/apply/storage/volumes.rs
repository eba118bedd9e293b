//! The life cycle of persistent volumes: active, spare, retained, destroyed (`docs/how-to/volumes-and-snapshots.md`).
//!
//! An app has at most as many active volumes as desired instances, apart from those whose instances still run, and
//! instances are launched only on active volumes. A replacement therefore waits for the volume of the instance that it
//! replaces.

use crate::apply::Applier;
use crate::command::{Rejected, VolumeNotice};
use crate::event::Event;
use crate::state::format_version::VOLUMES;
use model::{
    App, AppId, Change, Environment, Goal, ImportOutcome, InstanceId, MovePhase, OperationKind, PathId, Reservation,
    Retention, RetentionReason, StopReason, VolumeChange, VolumeRole,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How much longer an expired volume is retained while an app waits for it.
const AWAITED_RETENTION_MS: u64 = 24 * 60 * 60 * 1000;

impl Applier<'_> {
    pub(crate) fn change_volumes(&mut self, change: VolumeChange) -> Result<(), Rejected> {
        if !self.state.supports(VOLUMES) {
            return Err(Rejected::FormatNotEnabled);
        }
        if self.state.is_restoring() {
            let why = "the restored cluster does not know yet which volumes are in use; try again when its agents have reported";
            return Err(Rejected::VolumeConflict(why.to_owned()));
        }
        match change {
            VolumeChange::Remove { volume } => self.remove_volume(volume),
            VolumeChange::Restore { volumes, app, replace, force } => {
                self.restore_volumes(&volumes, &app, &replace, force)
            }
            VolumeChange::Import { app, source, options } => self.start_import(&app, source, options),
            VolumeChange::CancelImport { app } => self.cancel_import(&app),
            VolumeChange::ReplaceLost { volume, source } => self.replace_lost(volume, source),
            VolumeChange::Move { volume, to } => self.start_move(volume, &to),
            VolumeChange::CancelMove { app } => self.cancel_move(&app),
            VolumeChange::StepMove { app, generation, step } if self.state.running_retained_move(&app).is_some() => {
                self.step_retained_move(&app, generation, step)
            }
            VolumeChange::StepMove { app, generation, step } => self.step_move(&app, generation, step),
            VolumeChange::Switchover { app, to, force } => self.switch_over(&app, to, force),
            VolumeChange::StepReplication { app, generation, step } => self.step_replication(&app, generation, step),
        }
    }

    /// Updates the volume roles, replicas, sizes, imports and moves of the apps that this entry changed.
    pub(crate) fn update_volumes(&mut self) {
        if !self.state.supports(VOLUMES) {
            return;
        }
        let has_volumes = |id: &&AppId| {
            let is_busy =
                |app: &App| app.running_import().is_some() || app.running_move().is_some() || app.replication.is_some();
            self.state.apps.get(*id).is_some_and(|app| !app.reservations.is_empty() || is_busy(app))
        };
        let apps: Vec<AppId> = self.touched.iter().filter(has_volumes).cloned().collect();
        for app in apps {
            self.match_volumes_to_instances(&app);
            self.update_replication(&app);
            self.advance_import(&app);
            self.update_move(&app);
            self.resize_volumes(&app);
        }
        self.update_retained_moves();
        self.stop_sharers_of_retired_volumes();
    }

    /// Makes [`Self::update_volumes`] visit every app with a volume.
    pub(crate) fn touch_apps_with_volumes(&mut self) {
        if self.state.supports(VOLUMES) {
            self.touched.extend(self.state.reservations.values().map(|it| it.app.clone()));
        }
    }

    /// Makes surplus volumes spare, newest first, or makes spare volumes active again in the reverse order.
    pub(crate) fn match_volumes_to_instances(&mut self, id: &AppId) {
        let Some(app) = self.state.apps.get(id).map(Arc::clone) else { return };
        let desired = app.desired_count();
        // A stopped app keeps its roles, so that it starts on the volumes that it stopped on.
        if desired == 0 || app.target_version().is_none_or(|it| !it.spec.is_resident()) {
            return;
        }
        let is_held = |it: &Reservation| {
            it.holder.and_then(|holder| self.state.instances.get(&holder)).is_some_and(|it| it.goal == Goal::Run)
        };
        let n_active = self.state.active_volumes(&app).count() as u32;
        let mut changes = Vec::new();
        if n_active > desired {
            let mut free: Vec<_> = self.state.active_volumes(&app).filter(|it| !is_held(it)).collect();
            free.retain(|volume| app.replication.as_ref().is_none_or(|roles| roles.primary != volume.id));
            free.sort_by_key(|volume| volume.data_id());
            let roles = (desired + 1..=n_active).rev().map(|from_instances| VolumeRole::Spare { from_instances });
            changes.extend(free.into_iter().rev().map(|volume| volume.id).zip(roles));
        } else {
            let due = |it: &Arc<Reservation>| match it.role {
                VolumeRole::Spare { from_instances } if from_instances <= desired => Some((from_instances, it.id)),
                _ => None,
            };
            let mut spare: Vec<(u32, InstanceId)> = self.state.volumes_of(&app).filter_map(due).collect();
            spare.sort_unstable();
            changes.extend(spare.into_iter().take((desired - n_active) as usize).map(|it| (it.1, VolumeRole::Active)));
        }
        for (volume, role) in changes {
            self.set_volume_role(volume, role);
        }
    }

    /// Retains the volumes of an app that is removed.
    pub(crate) fn release_volumes(&mut self, app: &App) {
        if !self.state.supports(VOLUMES) {
            for volume in &app.reservations {
                self.mark_reservation_for_deletion(*volume);
            }
            return;
        }
        self.abort_import(&app.id, ImportOutcome::Cancelled);
        self.abort_move(&app.id, MovePhase::Cancelled);
        for volume in &app.reservations {
            self.retain_volume(*volume, RetentionReason::AppRemoved);
        }
    }

    /// Detaches a volume from its app and retains it for the retention period, unless it was never used.
    pub(crate) fn retain_volume(&mut self, id: InstanceId, reason: RetentionReason) {
        let Some(volume) = self.state.reservations.get(&id).filter(|it| it.is_attached()).map(Arc::clone) else {
            return;
        };
        self.stop_volume_user(&volume);
        self.reserve_disk(id, 0);
        let retention_ms = self.state.volume_retention_ms();
        let is_empty = volume.unused && !self.state.is_mounted(&volume);
        if (retention_ms == 0 || is_empty) && reason.expires() {
            self.mark_reservation_for_deletion(id);
            return;
        }
        let Some(app) = self.state.apps.get(&volume.app) else { return };
        let retention = Retention {
            reason,
            entry: self.state.index,
            since: self.time(),
            until: self.now().plus_ms(retention_ms),
            spare_from: if let VolumeRole::Spare { from_instances } = volume.role {
                Some(from_instances)
            } else {
                None
            },
            definition: app.volume_definition().unwrap_or(&app.current.spec).clone(),
            is_superseded: false,
        };
        self.change_app(&volume.app, |app| {
            app.reservations.remove(&id);
        });
        self.set_volume_role(id, VolumeRole::Retained(Arc::new(retention)));
    }

    /// Destroys a retained volume if it has expired, or extends its retention if an app waits for it. Returns whether it
    /// did either.
    pub(crate) fn expire_volume(&mut self, id: InstanceId) -> bool {
        let retention = self.state.reservations.get(&id).and_then(|it| it.retention());
        let Some(retention) = retention.filter(|it| it.expiry().is_some_and(|at| at <= self.now())) else {
            return false;
        };
        if self.state.is_awaited(id) {
            let retention = Retention { until: self.now().plus_ms(AWAITED_RETENTION_MS), ..retention.clone() };
            self.set_volume_role(id, VolumeRole::Retained(Arc::new(retention)));
        } else {
            self.mark_reservation_for_deletion(id);
        }
        true
    }

    /// Destroys the volumes of an environment that has ended. Apps that had the same ids before it existed keep theirs.
    pub(crate) fn destroy_volumes_of(&mut self, environment: &Environment) {
        let is_its = |it: &&Arc<Reservation>| {
            environment.path.contains(it.app.as_str()) && it.retention().is_some_and(|it| it.since >= environment.since)
        };
        let volumes: Vec<InstanceId> = self.state.reservations.values().filter(is_its).map(|it| it.id).collect();
        for volume in volumes {
            self.mark_reservation_for_deletion(volume);
        }
    }

    fn remove_volume(&mut self, id: InstanceId) -> Result<(), Rejected> {
        let volume = self.state.reservations.get(&id).map(Arc::clone).ok_or(Rejected::NoVolume { volume: id })?;
        let app = &volume.app;
        self.check_lock(&PathId::from(app))?;
        if let Some(live) = self.state.live_app(app).filter(|_| volume.is_attached()) {
            // Like a restore, this ends a move of the volume.
            self.state.check_admissible(OperationKind::Restore, &live.id)?;
        }
        if let Some(live) = self.state.live_app(app).filter(|_| volume.role == VolumeRole::Incoming) {
            self.state.check_admissible(OperationKind::Move, &live.id)?;
        }
        if self.state.is_volume_needed(&volume) {
            if let Some(sharer) = self.state.sharers_of(app).find(|sharer| sharer.desired_count() > 0) {
                return Err(Rejected::VolumeConflict(format!(
                    "volume {id} of {app} is in use by {}; stop the apps that share it first, or run `ekiden data clear {app}`",
                    sharer.id
                )));
            }
            return Err(Rejected::VolumeConflict(format!(
                "volume {id} is in use by {app}; stop or remove the app first, or run `ekiden data clear {app}`"
            )));
        }
        self.stop_volume_user(&volume);
        self.mark_reservation_for_deletion(id);
        Ok(())
    }

    /// Records which new instances of a deployment do not get the data that the user may expect.
    pub(crate) fn note_new_volumes(&mut self, changes: &BTreeMap<AppId, Change>) {
        let notices = changes.iter().filter(|it| it.1.to.is_some()).filter_map(|(id, change)| {
            let app = self.state.apps.get(id).filter(|it| it.current.spec.is_resident())?;
            let Some(from) = change.from else {
                let has_retained = self.state.reservations().any(|it| it.app == *id && it.retention().is_some());
                let loads_snapshot = app.current.spec.policy.settings.data_snapshot.is_set();
                let starts_empty = app.reservations.is_empty() && app.missing.is_empty() && !loads_snapshot;
                return (has_retained && starts_empty).then(|| (id.clone(), VolumeNotice::Retained));
            };
            let (before, after) = (app.versions.get(&from)?.spec.instances, app.current.spec.instances);
            let existing = self.state.volumes_of(app).filter(|it| it.role != VolumeRole::Fallback).count() as u32;
            let created = after.saturating_sub(before.max(existing));
            // A stopped app that starts on its own volumes needs no explanation.
            let reused = if before == 0 { 0 } else { after.min(existing).saturating_sub(before) };
            let is_news = created + reused > 0 && before.max(existing) > 0 && !app.current.spec.is_replicated();
            is_news.then(|| (id.clone(), VolumeNotice::ScaledUp { created, reused }))
        });
        let notices: Vec<_> = notices.collect();
        self.applied.volume_notices.extend(notices);
    }

    pub(crate) fn stop_volume_user(&mut self, volume: &Reservation) {
        if let Some(instance) = self.state.volume_user(volume).map(Arc::clone) {
            self.stop(&instance, StopReason::Killed);
        }
    }

    pub(crate) fn set_volume_role(&mut self, id: InstanceId, role: VolumeRole) {
        let Some(volume) = self.state.reservations.get(&id) else { return };
        self.put_volume(Reservation { role, ..Reservation::clone(volume) });
    }

    pub(crate) fn put_volume(&mut self, volume: Reservation) {
        let reservation = Arc::new(volume);
        self.state.reservations.insert(reservation.id, Arc::clone(&reservation));
        self.event(Event::ReservationChanged { reservation });
    }

    /// Changes how much of its node's disk a volume reserves.
    pub(crate) fn reserve_disk(&mut self, id: InstanceId, disk_bytes: u64) {
        let Some(volume) = self.state.reservations.get(&id).map(Arc::clone) else { return };
        self.change_node(&volume.node, |node| {
            node.used.disk_bytes = node.used.disk_bytes.saturating_sub(volume.disk_bytes).saturating_add(disk_bytes);
        });
        self.state.reservations.insert(id, Arc::new(Reservation { disk_bytes, ..Reservation::clone(&volume) }));
    }
}
