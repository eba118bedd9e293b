//! Restoring volumes: retained or spare volumes become an app's active ones.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::state::format_version::{MISSING_VOLUMES, SUPERSEDED_VOLUMES};
use model::{
    App, AppId, AppSpec, Deployment, InstanceId, MissingCause, NodeId, OperationKind, PathId, ReplicationPhase,
    Reservation, Retention, RetentionReason, VolumeRole,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Volumes to restore, each with the role that it gets.
type Restored = Vec<(Arc<Reservation>, VolumeRole)>;

fn conflict<T>(why: String) -> Result<T, Rejected> {
    Err(Rejected::VolumeConflict(why))
}

impl Applier<'_> {
    pub(crate) fn restore_volumes(
        &mut self,
        ids: &[InstanceId],
        id: &AppId,
        replace: &[InstanceId],
        force: bool,
    ) -> Result<(), Rejected> {
        let ids: BTreeSet<InstanceId> = ids.iter().copied().collect();
        let volumes = with_roles(ids.into_iter().map(|it| self.restorable(it, id)).collect::<Result<_, _>>()?);
        let (first, _) = volumes.first().ok_or(Rejected::NoChange)?;
        let n_active = volumes.iter().filter(|it| it.1.is_active()).count();
        self.check_lock(&PathId::from(id))?;
        let app = self.state.apps.get(id).map(Arc::clone);
        let (spec, replaced) = match &app {
            Some(app) if app.removing => {
                return conflict(format!("{id} is still being removed; try again when it is gone"));
            }
            Some(app) => {
                self.admit_now(OperationKind::Import, id)?;
                (app.current.spec.clone(), self.replaced_volumes(app, n_active, replace)?)
            }
            None => {
                let last = first.retention().map(|it| &it.definition).filter(|it| it.id == *id && replace.is_empty());
                let last = last.ok_or_else(|| Rejected::NoApp { app: id.clone() })?;
                let instances =
                    if last.instances == 0 || last.is_replicated() { last.instances } else { n_active as u32 };
                (AppSpec { instances, ..last.clone() }, Vec::new())
            }
        };
        for (volume, _) in &volumes {
            self.check_mounted(volume, &spec)?;
            if volume.has_disappeared && !force {
                let (id, node) = (volume.id, &volume.node);
                return conflict(format!(
                    "volume {id} had disappeared from node {node}; if you have put it back, add `--force`"
                ));
            }
        }
        let is_in_doubt = app.as_ref().is_some_and(|app| has_doubtful_roles(app));
        let are_standbys = !is_in_doubt && volumes.iter().all(|it| it.0.is_standby);
        if are_standbys && (!force || volumes.len() > 1) {
            return conflict(format!(
                "volume {} was a standby, which may lack commits; restore the primary's volume, or one standby's with `--force`",
                first.id
            ));
        }
        let taken: Vec<Arc<Reservation>> =
            volumes.iter().map(|it| Arc::clone(&it.0)).filter(|it| it.is_active()).collect();
        if !force {
            self.check_no_writer(&replaced)?;
            self.check_no_writer(&taken)?;
        }
        let bytes = spec.volume_bytes();
        self.check_disk(&volumes, &replaced, bytes)?;
        if app.is_none() {
            self.deploy(Targets::of(vec![Target::Spec(Box::new(spec), None)]), false)?;
        }
        for volume in taken {
            self.take_claims(OperationKind::Import, &volume.app);
            self.stop_volume_user(&volume);
            self.await_volume(&volume.app, &volume, MissingCause::Moved { to: id.clone() });
        }
        for volume in replaced {
            self.retain_volume(volume.id, RetentionReason::Replaced);
        }
        let restored: Vec<InstanceId> = volumes.iter().map(|it| it.0.id).collect();
        self.supersede_others(&volumes, id);
        self.attach(volumes, id, bytes);
        self.stop_awaiting(id, &restored);
        if are_standbys && let Some(volume) = self.state.reservations.get(&restored[0]) {
            self.put_volume(Reservation { is_standby: false, ..Reservation::clone(volume) });
        }
        if !is_in_doubt {
            // The restored volume becomes the primary of a replicated service.
            self.put_replication(id, None);
        }
        Ok(())
    }

    /// Marks the retained volumes that a user has passed over by restoring these to an app.
    fn supersede_others(&mut self, restored: &Restored, to: &AppId) {
        if !self.state.supports(SUPERSEDED_VOLUMES) {
            return;
        }
        let apps: BTreeSet<&AppId> = restored.iter().map(|(volume, _)| &volume.app).chain([to]).collect();
        for volume in self.state.reservations.clone().values().filter(|volume| apps.contains(&volume.app)) {
            if let Some(retention) = volume.retention()
                && restored.iter().all(|(chosen, _)| chosen.id != volume.id)
            {
                let role = VolumeRole::Retained(Arc::new(Retention { is_superseded: true, ..retention.clone() }));
                // Events would report these volumes as replaced.
                self.state.reservations.insert(volume.id, Arc::new(Reservation { role, ..Reservation::clone(volume) }));
            }
        }
    }

    /// Reattaches the volumes of apps that a rolled-back deployment had removed.
    pub(crate) fn restore_volumes_removed_by(&mut self, deployment: &Deployment) {
        for (id, _) in deployment.changes.iter().filter(|(_, it)| it.to.is_none() && it.settled) {
            let Some(app) = self.state.live_app(id).filter(|it| it.reservations.is_empty()) else { continue };
            let was_removed = |it: &&Arc<Reservation>| {
                let retention = it.retention().filter(|_| it.app == *id);
                retention.is_some_and(|it| it.reason == RetentionReason::AppRemoved && it.entry > deployment.id.index())
            };
            let volumes = with_roles(self.state.reservations().filter(was_removed).map(Arc::clone).collect());
            let bytes = app.current.spec.volume_bytes();
            if !volumes.is_empty() && self.check_disk(&volumes, &[], bytes).is_ok() {
                self.attach(volumes, id, bytes);
            } else if self.state.supports(MISSING_VOLUMES) {
                // Without disk space they stay retained, and the app waits.
                for (volume, _) in volumes.iter().filter(|it| it.1.is_active()) {
                    self.await_volume(id, volume, MissingCause::Redefined);
                }
            }
        }
    }

    fn restorable(&self, id: InstanceId, to: &AppId) -> Result<Arc<Reservation>, Rejected> {
        let volume = self.state.reservations.get(&id).ok_or(Rejected::NoVolume { volume: id })?;
        let (app, node) = (&volume.app, &volume.node);
        if volume.pending_removal {
            return conflict(format!("volume {id} is being destroyed and cannot be restored"));
        }
        if volume.role == VolumeRole::Incoming {
            return conflict(format!("volume {id} is an unfinished copy and cannot be restored"));
        }
        if let Some(owner) = self.state.apps.get(app).filter(|_| volume.is_attached()) {
            self.check_lock(&PathId::from(app))?;
            self.state.check_admissible(OperationKind::Import, app)?;
            // A renamed app takes its volume from the app that has the old ID.
            let is_awaited = self.state.live_app(to).is_some_and(|to| to.missing.iter().any(|it| it.id == id));
            if volume.is_active() && !is_awaited {
                let state = if owner.removing { "is still being removed" } else { "already has it" };
                return conflict(format!("volume {id} is not retained: {app} {state}"));
            }
        }
        if self.node(node)?.is_lost() {
            return conflict(format!("volume {id} is on node {node}, which is lost; bring the node back first"));
        }
        Ok(Arc::clone(volume))
    }

    /// Returns the active volumes to replace with `n_restored` restored ones.
    fn replaced_volumes(
        &self,
        app: &App,
        n_restored: usize,
        named: &[InstanceId],
    ) -> Result<Vec<Arc<Reservation>>, Rejected> {
        let mut active: Vec<Arc<Reservation>> = self.state.active_volumes(app).map(Arc::clone).collect();
        if let Some(other) = named.iter().find(|id| active.iter().all(|it| it.id != **id)) {
            return conflict(format!("volume {other} cannot be replaced: {} does not use it", app.id));
        }
        if app.replication.is_some() && !has_doubtful_roles(app) {
            return Ok(active);
        }
        let n_active = active.len();
        let slots = (app.current.spec.instances as usize).max(n_active);
        let needed = (n_active + n_restored).saturating_sub(slots).min(n_active);
        if needed < n_active {
            active.retain(|it| named.contains(&it.id));
        }
        if active.len() < needed {
            let id = &app.id;
            return conflict(format!(
                "{id} uses {n_active} volumes; choose {needed} to replace with `--replace` (see `ekiden volume list {id}`)"
            ));
        }
        Ok(active)
    }

    /// Rejects a volume that the app does not declare: the app would start without that data.
    fn check_mounted(&self, volume: &Reservation, spec: &AppSpec) -> Result<(), Rejected> {
        let is_mounted = |path: &&str| spec.persistent_volumes().any(|it| it.container_path == *path);
        let stored = self.state.volume_definition(volume).into_iter().flat_map(AppSpec::persistent_volumes);
        match stored.map(|it| it.container_path.as_str()).find(|it| !is_mounted(it)) {
            Some(path) => conflict(format!(
                "volume {} was declared as '{path}', but {} declares no such persistent volume",
                volume.id, spec.id
            )),
            None => Ok(()),
        }
    }

    /// Checks that each node can reserve `bytes` for each of the volumes.
    fn check_disk(&self, volumes: &Restored, replaced: &[Arc<Reservation>], bytes: u64) -> Result<(), Rejected> {
        let mut needed: BTreeMap<&NodeId, u64> = BTreeMap::new();
        for (volume, _) in volumes {
            let sum = needed.entry(&volume.node).or_default();
            *sum = sum.saturating_add(bytes.saturating_sub(volume.disk_bytes));
        }
        for (node, needed) in needed {
            let freed: u64 = replaced.iter().filter(|it| it.node == *node).map(|it| it.disk_bytes).sum();
            let free = self.node(node)?.free().disk_bytes.saturating_add(freed);
            if free < needed {
                let (free, needed) = (free >> 20, needed >> 20);
                return conflict(format!(
                    "node {node} has {free} MiB of unreserved disk and the restore needs {needed} MiB; free some first"
                ));
            }
        }
        Ok(())
    }

    pub(crate) fn attach(&mut self, volumes: Restored, app: &AppId, disk_bytes: u64) {
        for (volume, role) in volumes {
            let id = volume.id;
            self.reserve_disk(id, disk_bytes);
            self.change_app(&volume.app, |it| {
                it.reservations.remove(&id);
            });
            self.change_app(app, |it| {
                it.reservations.insert(id);
                it.reset_failures();
            });
            self.put_volume(Reservation { app: app.clone(), role, disk_bytes, ..Reservation::clone(&volume) });
        }
    }
}

fn has_doubtful_roles(app: &App) -> bool {
    app.replication.as_ref().is_some_and(|roles| roles.phase == ReplicationPhase::Unconfirmed)
}

/// Volumes that were spare when their app was removed become spare again, unless only such volumes are restored.
fn with_roles(volumes: Vec<Arc<Reservation>>) -> Restored {
    let spare_from = |it: &Reservation| it.retention()?.spare_from;
    let has_active = volumes.iter().any(|it| spare_from(it).is_none());
    let with_role = |volume: Arc<Reservation>| match spare_from(&volume).filter(|_| has_active) {
        Some(from_instances) => (volume, VolumeRole::Spare { from_instances }),
        None => (volume, VolumeRole::Active),
    };
    volumes.into_iter().map(with_role).collect()
}
