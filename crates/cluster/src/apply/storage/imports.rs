//! Imports: new volumes are loaded while the old ones are kept, and replace them once the app is healthy on all of them.

use crate::apply::Applier;
use crate::command::Rejected;
use crate::event::Event;
use crate::node_loss;
use crate::state::format_version::OPERATIONS;
use model::operation::OperationOutcome;
use model::{
    App, AppId, Baseline, Condition, Goal, Import, ImportOptions, ImportOutcome, ImportSource, Instance, InstanceId,
    MoveFailure, MovePhase, OperationKind, PathId, Reservation, RetentionReason, StopReason, TerminationKind,
    VolumeRole,
};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Applier<'_> {
    /// Starts a user's import, or queues it behind the operations that still need the data.
    pub(crate) fn start_import(
        &mut self,
        id: &AppId,
        source: Option<ImportSource>,
        options: ImportOptions,
    ) -> Result<(), Rejected> {
        let app = self.live_app(id)?;
        self.check_lock(&PathId::from(id))?;
        self.state.check_admissible(OperationKind::Import, id)?;
        if !self.state.must_wait(OperationKind::Import, id) {
            return self.load_import(id, source, options);
        }
        self.volumes_to_replace(&app, options)?;
        self.queue_import(id, source, options);
        Ok(())
    }

    fn volumes_to_replace(&self, app: &App, options: ImportOptions) -> Result<Vec<Arc<Reservation>>, Rejected> {
        let id = &app.id;
        if !app.current.spec.is_resident() {
            return Err(Rejected::VolumeConflict(format!("{id} has no persistent volume")));
        }
        let chosen = chosen_volume(app, options);
        let previous = self.state.active_volumes(app).filter(|volume| chosen.is_none_or(|id| id == volume.id));
        let previous: Vec<Arc<Reservation>> = previous.map(Arc::clone).collect();
        if let Some(volume) = chosen
            && previous.is_empty()
            && app.missing.iter().all(|it| it.id != volume)
        {
            return Err(Rejected::VolumeConflict(format!("{id} neither uses volume {volume} nor waits for it")));
        }
        if !options.force {
            self.check_no_writer(&previous)?;
        }
        Ok(previous)
    }

    /// Starts an import that has been admitted. It changes nothing if it fails.
    pub(crate) fn load_import(
        &mut self,
        id: &AppId,
        source: Option<ImportSource>,
        options: ImportOptions,
    ) -> Result<(), Rejected> {
        let app = self.live_app(id)?;
        let previous = self.volumes_to_replace(&app, options)?;
        let is_chosen = |volume: InstanceId| chosen_volume(&app, options).is_none_or(|chosen| chosen == volume);
        self.change_app(id, |app| app.missing.iter_mut().for_each(|it| it.is_being_replaced = is_chosen(it.id)));
        for old in &previous {
            self.remember_disappearance(old);
            self.stop_volume_user(old);
            self.set_volume_role(old.id, VolumeRole::Fallback);
            // If the node accepts no instances, placement creates the new volume on another one.
            if self.state.nodes.get(&old.node).is_some_and(|it| it.is_schedulable()) {
                self.add_replacement_volume(old);
            }
        }
        let import = Import {
            entry: self.state.index,
            source,
            started: self.time(),
            previous: previous.iter().map(|it| it.id).collect(),
            loaded: BTreeSet::new(),
            outcome: None,
            baseline: app.import.as_ref().and_then(|it| it.baseline.clone()),
            is_automatic: false,
            replication: app.replication.clone(),
        };
        self.put_replication(id, None);
        self.put_import(id, import);
        self.launch_without_delay(id);
        Ok(())
    }

    /// Imports a backup in place of a volume, unless its node has returned since the leader chose that.
    pub(crate) fn replace_lost(&mut self, volume: InstanceId, source: ImportSource) -> Result<(), Rejected> {
        let id = self.state.reservations.get(&volume).ok_or(Rejected::NoVolume { volume })?.app.clone();
        let app = self.live_app(&id)?;
        if node_loss::due_volume(self.state, &app, self.now()).is_none_or(|due| due.id != volume) {
            return Err(Rejected::NoChange);
        }
        self.check_lock(&PathId::from(&id))?;
        self.admit_now(OperationKind::Restore, &id)?;
        if !self.state.supports(OPERATIONS) {
            // There is no record to pre-empt.
            self.abort_move(&id, MovePhase::Failed(MoveFailure::SourceReplaced));
        }
        self.load_import(&id, Some(source), ImportOptions { volume: Some(volume), force: true })?;
        self.change_app(&id, |app| app.import.iter_mut().for_each(|import| Arc::make_mut(import).is_automatic = true));
        Ok(())
    }

    /// Creates a volume on the node of `old`. It takes over the disk reservation of `old` when the import succeeds.
    fn add_replacement_volume(&mut self, old: &Reservation) {
        let ordinal = self.next_ordinal();
        let id = InstanceId::derive(self.state.cluster, self.state.index, ordinal);
        self.change_node(&old.node, |node| {
            node.reservations.insert(id);
        });
        self.change_app(&old.app, |app| {
            app.reservations.insert(id);
        });
        let role = VolumeRole::Active;
        self.put_volume(Reservation {
            id,
            disk_bytes: 0,
            holder: None,
            unused: true,
            has_data: false,
            has_disappeared: false,
            role,
            first_id: None,
            ..old.clone()
        });
    }

    pub(crate) fn cancel_import(&mut self, id: &AppId) -> Result<(), Rejected> {
        let app = self.live_app(id)?;
        self.check_lock(&PathId::from(id))?;
        if let Some(queued) = self.state.queued_import(id).map(|queued| queued.id) {
            self.end_operation(queued, OperationOutcome::Cancelled);
            return Ok(());
        }
        if app.running_import().is_none() {
            if self.state.operations_of(id).any(|record| record.is_restarting() && record.kind != OperationKind::Move) {
                return Err(Rejected::VolumeConflict(format!(
                    "{id} already uses the imported data; to undo the import, run `ekiden volume restore {id}`"
                )));
            }
            return Err(Rejected::VolumeConflict(format!("no import into {id} is in progress")));
        }
        self.abort_import(id, ImportOutcome::Cancelled);
        Ok(())
    }

    /// Finishes the app's import if this entry made it fail or succeed.
    pub(crate) fn advance_import(&mut self, id: &AppId) {
        let Some(app) = self.state.apps.get(id).map(Arc::clone) else { return };
        let Some(before) = app.running_import() else { return };
        let mut import = before.clone();
        let changed = self.applied.events.iter().filter_map(|it| match it {
            Event::InstanceChanged { instance } | Event::InstanceStopping { instance } => Some(instance),
            _ => None,
        });
        let holders = self.state.active_volumes(&app).filter_map(|it| self.state.volume_user(it));
        let mut error = None;
        for instance in changed.filter(|it| it.app == *id).chain(holders) {
            let is_loading = |it: &InstanceId| before.loads(*it) && !before.loaded.contains(it);
            let Some(volume) = instance.reservation.filter(is_loading) else { continue };
            if app.replication.as_ref().is_some_and(|roles| roles.primary != volume) {
                continue;
            }
            match progress(&app, instance) {
                Progress::Pending => {}
                Progress::Loaded => {
                    import.loaded.insert(volume);
                }
                Progress::Failed(message) => error = Some(message),
            }
        }
        if let Some(message) = error {
            self.abort_import(id, ImportOutcome::Failed(message));
            return;
        }
        let new: Vec<InstanceId> =
            self.state.active_volumes(&app).map(|it| it.id).filter(|it| import.loads(*it)).collect();
        let n_awaited = app.missing.iter().filter(|it| !it.is_being_replaced).count();
        let is_complete = self.state.active_volumes(&app).count() + n_awaited >= app.desired_count() as usize;
        if let Some(roles) = app.replication.as_ref().filter(|roles| import.loaded.contains(&roles.primary)) {
            // The standbys copy the primary, and the service accepts writes without them.
            import.loaded.extend(&roles.standbys);
            self.commit_import(&app, import);
        } else if is_complete && !new.is_empty() && new.iter().all(|it| import.loaded.contains(it)) {
            self.commit_import(&app, import);
        } else if import != *before {
            self.put_import(id, import);
        }
    }

    fn commit_import(&mut self, app: &App, import: Import) {
        let reason = if import.is_automatic { RetentionReason::NodeLost } else { RetentionReason::Replaced };
        for old in &import.previous {
            self.retain_volume(*old, reason);
        }
        self.change_app(&app.id, |app| app.missing.retain(|it| !it.is_being_replaced));
        let bytes = app.volume_definition().unwrap_or(&app.current.spec).volume_bytes();
        for new in app.reservations.iter().copied().filter(|it| import.loads(*it)) {
            if import.loaded.contains(&new) {
                self.reserve_disk(new, bytes);
            } else {
                // The app was scaled down before this volume was loaded.
                self.retain_volume(new, RetentionReason::ImportFailed);
            }
        }
        let baseline = Baseline {
            snapshot: import.source.as_ref().map(|it| it.requested.clone()),
            label: app.current.spec.policy.settings.data_snapshot.text().map(str::to_owned),
        };
        self.put_import(
            &app.id,
            Import { outcome: Some(ImportOutcome::Succeeded), baseline: Some(baseline), replication: None, ..import },
        );
    }

    /// Returns the app to its previous volumes, if an import is running.
    pub(crate) fn abort_import(&mut self, id: &AppId, outcome: ImportOutcome) {
        let Some(app) = self.state.apps.get(id).map(Arc::clone) else { return };
        let Some(import) = app.running_import() else { return };
        for volume in app.reservations.iter().copied() {
            if import.loads(volume) {
                self.retain_volume(volume, RetentionReason::ImportFailed);
            } else if import.previous.contains(&volume) {
                self.set_volume_role(volume, VolumeRole::Active);
            }
        }
        self.change_app(id, |app| app.missing.iter_mut().for_each(|it| it.is_being_replaced = false));
        self.put_import(id, Import { outcome: Some(outcome), replication: None, ..import.clone() });
        self.put_replication(id, import.replication.as_deref().cloned());
        self.match_volumes_to_instances(id);
        self.launch_without_delay(id);
    }

    fn put_import(&mut self, id: &AppId, import: Import) {
        self.change_app(id, |app| app.import = Some(Arc::new(import)));
    }

    /// Resets the backoff, because failures on other data do not predict the next instance.
    pub(crate) fn launch_without_delay(&mut self, id: &AppId) {
        self.change_app(id, App::reset_failures);
        self.event(Event::BackoffReset { app: id.clone() });
    }
}

/// Returns the only volume to replace. Replicas have the same data, so an import replaces them all.
fn chosen_volume(app: &App, options: ImportOptions) -> Option<InstanceId> {
    options.volume.filter(|_| app.replication.is_none())
}

/// The import's progress on one new volume.
enum Progress {
    Pending,
    Loaded,
    Failed(String),
}

/// An instance stopped by a user or a deployment is not a failure. Its replacement continues the import.
fn progress(app: &App, instance: &Instance) -> Progress {
    match (instance.goal, &instance.condition) {
        (Goal::Run, Condition::Ended(end)) if end.kind == TerminationKind::Finished && app.is_job() => Progress::Loaded,
        (Goal::Run, Condition::Ended(end)) if end.kind.is_failure() => Progress::Failed(end.message.clone()),
        (Goal::Run, _) if app.is_instance_healthy(instance) => Progress::Loaded,
        (Goal::Stop(StopReason::Stuck), _) => {
            Progress::Failed(format!("the instance did not start in time; last status: {}", instance.message))
        }
        (Goal::Stop(StopReason::Unhealthy), _) => {
            let cause = instance.checks.iter().find_map(|it| it.last_failure_cause.as_deref());
            Progress::Failed(format!("the instance failed its health checks: {}", cause.unwrap_or("no cause reported")))
        }
        _ => Progress::Pending,
    }
}
