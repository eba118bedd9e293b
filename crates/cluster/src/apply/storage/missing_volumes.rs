//! Makes an app wait for its data instead of starting on an empty volume (`docs/how-to/disaster-recovery.md`).

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::state::format_version::MISSING_VOLUMES;
use model::gateway::{Route, ingress};
use model::protocol::Observation;
use model::{
    App, AppId, AppSpec, FailureCode, ImageReference, Instance, InstanceId, MissingCause, MissingVolume, NodeId,
    PathId, Reservation, RetentionReason, VolumeRole,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The volumes that a new app has to wait for.
pub(crate) struct Predecessor {
    app: AppId,
    cause: MissingCause,
    volumes: Vec<Arc<Reservation>>,
}

impl Applier<'_> {
    pub(crate) fn await_volume(&mut self, app: &AppId, volume: &Reservation, cause: MissingCause) {
        let missing = MissingVolume {
            id: volume.id,
            first_id: volume.first_id,
            node: volume.node.clone(),
            since: self.time(),
            cause,
            is_being_replaced: volume.role == VolumeRole::Fallback,
        };
        self.change_app(app, |app| app.missing.push(missing));
    }

    /// Records that a volume is about to be lost with its node.
    pub(crate) fn lose_volume(&mut self, id: InstanceId) {
        let Some(volume) = self.state.reservations.get(&id).map(Arc::clone) else { return };
        self.lose_moving_volume(&volume);
        let Some(app) = self.state.live_app(&volume.app).filter(|_| self.state.supports(MISSING_VOLUMES)) else {
            return;
        };
        // The import loads another volume instead.
        let is_loading = app.running_import().is_some_and(|import| import.loads(id));
        let is_needed = matches!(volume.role, VolumeRole::Active | VolumeRole::Fallback) && !volume.pending_removal;
        if is_needed && !volume.unused && !is_loading {
            self.await_volume(&volume.app, &volume, MissingCause::NodeRemoved);
        }
    }

    /// Records whether the volume of a running instance exists. Returns whether that has changed.
    pub(crate) fn observe_volume(&mut self, instance: &Instance, observation: &Observation) -> bool {
        let Some(volume) = self.state.outdated_volume(instance, observation) else { return false };
        self.put_volume(Reservation { has_disappeared: observation.volume_missing, ..Reservation::clone(volume) });
        true
    }

    /// Marks a volume whose last start found it missing, since the app's record of that failure is about to be reset.
    pub(crate) fn remember_disappearance(&mut self, volume: &Reservation) {
        let code = self.state.apps.get(&volume.app).and_then(|app| app.last_failure.as_ref()?.code.as_ref());
        let has_failed = matches!(code, Some(FailureCode::VolumeDisappeared { volume: id, .. }) if *id == volume.id);
        let is_running = volume.holder.and_then(|id| self.state.instances.get(&id)).is_some_and(|it| it.is_running());
        if has_failed && !is_running {
            self.put_volume(Reservation { has_disappeared: true, ..volume.clone() });
        }
    }

    /// Gives a volume back to the app that waits for it, after its removed node has joined again.
    pub(crate) fn regain_volume(&mut self, app: &AppId, id: InstanceId, node: &NodeId) {
        let Some(bytes) = self.state.regainable_volume(app, id).map(AppSpec::volume_bytes) else { return };
        let mut first_id = None;
        self.change_app(app, |app| {
            first_id = app.missing.iter().find(|missing| missing.id == id).and_then(|missing| missing.first_id);
            app.missing.retain(|missing| missing.id != id);
        });
        self.record_volume(app, id, node);
        if let Some(volume) = self.state.reservations.get_mut(&id) {
            Arc::make_mut(volume).first_id = first_id;
        }
        self.reserve_disk(id, bytes);
    }

    /// Records an existing volume as an active one of `app`. It reserves no disk space yet.
    pub(crate) fn record_volume(&mut self, app: &AppId, id: InstanceId, node: &NodeId) {
        self.change_node(node, |node| {
            node.reservations.insert(id);
        });
        self.change_app(app, |app| {
            app.reservations.insert(id);
        });
        self.put_volume(Reservation {
            id,
            app: app.clone(),
            node: node.clone(),
            disk_bytes: 0,
            holder: None,
            pending_removal: false,
            unused: false,
            has_data: true,
            has_disappeared: false,
            role: VolumeRole::Active,
            first_id: None,
            is_standby: false,
        });
    }

    /// Ends the wait for these volumes, which the app now has. Any other volume stands in for a missing one only if
    /// the app has no place left for that one.
    pub(crate) fn stop_awaiting(&mut self, id: &AppId, volumes: &[InstanceId]) {
        let Some(app) = self.state.apps.get(id).filter(|it| !it.missing.is_empty()) else { return };
        let n_places = (app.instance_count().max(1) as usize).saturating_sub(self.state.active_volumes(app).count());
        self.change_app(id, |app| {
            let n_left = app.missing.len().saturating_sub(volumes.len());
            app.missing.retain(|it| !volumes.contains(&it.id));
            app.missing.truncate(n_left.max(n_places));
        });
    }

    /// Rejects the replacement of a volume whose instance may still be running, since both would accept writes.
    pub(crate) fn check_no_writer(&self, volumes: &[Arc<Reservation>]) -> Result<(), Rejected> {
        match volumes.iter().find(|it| !it.is_standby && self.state.unreachable_writer(it).is_some()) {
            Some(volume) if self.state.supports(MISSING_VOLUMES) => {
                Err(Rejected::WriterMayRun { app: volume.app.clone(), node: volume.node.clone() })
            }
            _ => Ok(()),
        }
    }

    /// Finds the new apps that take the place of an app with data. Call it before the targets are applied.
    pub(crate) fn predecessors(&self, targets: &Targets) -> Vec<Predecessor> {
        if !self.state.supports(MISSING_VOLUMES) || targets.cause.is_adoption() || targets.cause.is_undo() {
            return Vec::new();
        }
        let is_new = |spec: &&AppSpec| {
            spec.is_resident()
                && !self.state.apps.contains_key(&spec.id)
                && self.state.environment_of(&PathId::from(&spec.id)).is_none()
        };
        let new = targets.apps.iter().filter_map(Target::spec).filter(is_new);
        new.filter_map(|spec| self.renamed_app(spec, targets).or_else(|| self.removed_app(spec))).collect()
    }

    /// Makes new apps wait for the volumes of their predecessors.
    pub(crate) fn await_predecessors(&mut self, predecessors: Vec<Predecessor>) {
        for Predecessor { app, cause, volumes } in predecessors {
            for volume in volumes {
                self.await_volume(&app, &volume, cause.clone());
            }
        }
    }

    /// Returns the existing app that `spec` replaces: one that leaves in the same change, or a service or the owner of
    /// a shared volume whose user switches to `spec`.
    fn renamed_app(&self, spec: &AppSpec, targets: &Targets) -> Option<Predecessor> {
        let removed = targets.apps.iter().filter(|it| matches!(it, Target::Removed(_))).map(Target::app);
        let leaving = removed.chain(&targets.dropped).filter_map(|id| self.state.apps.get(id));
        let others = leaving.chain(self.abandoned_services(spec, targets));
        let others = others.filter(|old| is_same_kind(&old.current.spec, spec));
        let mut candidates = others.chain(self.abandoned_owners(spec, targets));
        candidates.find_map(|old| {
            let volumes: Vec<_> = self.state.active_volumes(old).filter(|it| !it.unused).map(Arc::clone).collect();
            let is_same = !names_other_data(&old.current.spec, spec);
            let cause = MissingCause::Renamed { from: old.id.clone() };
            (is_same && !volumes.is_empty()).then(|| Predecessor { app: spec.id.clone(), cause, volumes })
        })
    }

    /// Returns the services that the users of the new `service` stop using in this change.
    fn abandoned_services(&self, service: &AppSpec, targets: &Targets) -> Vec<&Arc<App>> {
        let mut abandoned = Vec::new();
        let users = targets.apps.iter().filter_map(Target::spec).filter(|it| it.uses_service(service));
        for user in users.filter(|_| service.backing_service().is_some()) {
            let Some(before) = self.state.live_app(&user.id) else { continue };
            let used =
                before.current.spec.policy.dependencies.iter().filter_map(|it| self.state.live_app(&it.as_app()));
            abandoned.extend(used.filter(|old| !user.uses_service(&old.current.spec)));
        }
        abandoned
    }

    /// Returns the apps whose volumes the sharers of the new `owner` had at the same paths before this change.
    fn abandoned_owners(&self, owner: &AppSpec, targets: &Targets) -> Vec<&Arc<App>> {
        let mut abandoned = Vec::new();
        for sharer in targets.apps.iter().filter_map(Target::spec) {
            let Some(before) = self.state.live_app(&sharer.id) else { continue };
            for new in sharer.shared_volumes().filter(|new| sharer.id.sibling(&new.app) == owner.id) {
                let old = before.current.spec.shared_volumes().find(|old| old.container_path == new.container_path);
                abandoned.extend(old.and_then(|old| self.state.live_app(&sharer.id.sibling(&old.app))));
            }
        }
        abandoned
    }

    /// Returns the removed app that `spec` replaces: one with its ID and other volumes, or with one of its routes. An
    /// app that is removed and created again unchanged starts empty, as in Marathon.
    fn removed_app(&self, spec: &AppSpec) -> Option<Predecessor> {
        let retained = || {
            let all = self.state.reservations().filter_map(|volume| Some((volume, volume.retention()?)));
            all.filter(|(_, it)| it.reason == RetentionReason::AppRemoved && it.spare_from.is_none())
        };
        let routes = route_names(spec);
        let is_related =
            |old: &AppSpec| old.id == spec.id || (is_same_kind(old, spec) && !route_names(old).is_disjoint(&routes));
        let (_, last) = retained().filter(|(_, it)| is_related(&it.definition)).max_by_key(|(_, it)| it.entry)?;
        let old = &last.definition;
        let is_unchanged =
            old.persistent_volumes().eq(spec.persistent_volumes()) && old.backing_service() == spec.backing_service();
        if (old.id == spec.id && is_unchanged) || names_other_data(old, spec) {
            return None;
        }
        let cause =
            if old.id == spec.id { MissingCause::Redefined } else { MissingCause::Renamed { from: old.id.clone() } };
        let volumes = retained().filter(|(volume, it)| volume.app == old.id && it.entry == last.entry);
        let volumes = volumes.map(|(volume, _)| Arc::clone(volume)).collect();
        Some(Predecessor { app: spec.id.clone(), cause, volumes })
    }
}

/// Returns whether two apps keep the same kind of data: they are services of one type, or have a volume name in common
/// and share their image repository, their last path segment or a route.
fn is_same_kind(old: &AppSpec, new: &AppSpec) -> bool {
    fn service_type(spec: &AppSpec) -> Option<&str> {
        spec.backing_service()?.split(':').next()
    }
    if service_type(old).is_some() || service_type(new).is_some() {
        return service_type(old) == service_type(new);
    }
    let shares_volume = old
        .persistent_volumes()
        .any(|volume| new.persistent_volumes().any(|it| it.container_path == volume.container_path));
    let repository = |spec: &AppSpec| ImageReference::parse(&spec.run.image).repository;
    let same_name = old.id.as_str().rsplit('/').next() == new.id.as_str().rsplit('/').next();
    shares_volume
        && (repository(old) == repository(new) || same_name || !route_names(old).is_disjoint(&route_names(new)))
}

/// Returns whether the new definition asks to start from a snapshot that the old one did not name.
fn names_other_data(old: &AppSpec, new: &AppSpec) -> bool {
    let snapshot = &new.policy.settings.data_snapshot;
    snapshot.is_set() && old.policy.settings.data_snapshot != *snapshot
}

fn route_names(spec: &AppSpec) -> BTreeSet<String> {
    ingress(spec).routes.iter().map(Route::name).collect()
}
