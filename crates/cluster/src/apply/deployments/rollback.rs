//! Rolls back and cancels deployments.

use super::deploy::Inherited;
use crate::apply::Applier;
use crate::apply::targets::{Cause, Target, Targets};
use crate::command::Rejected;
use crate::state::format_version::SAFE_PRUNING;
use model::{App, AppSpec, Change, Deployment, DeploymentId, ObjectId, Outcome, PathId};
use std::sync::Arc;

impl Applier<'_> {
    pub(crate) fn roll_back(&mut self, id: DeploymentId) -> Result<(), Rejected> {
        let deployment = self.active(id)?;
        let targets = self.rollback_targets(&deployment)?;
        self.check_locks(&targets)?;
        self.end_void_pins(&targets);
        let by = self.next_deployment();
        self.revert(&deployment, targets, by, Outcome::RolledBack { by });
        Ok(())
    }

    /// Returns the targets that undo a deployment's own changes. Created apps are removed and changed apps get their
    /// old definition, keeping instances that still run it. Later changes by other deployments are preserved.
    ///
    /// # Errors
    ///
    /// Fails if a deleted app cannot be restored because its path or external volume is now taken.
    pub(crate) fn rollback_targets(&self, deployment: &Deployment) -> Result<Targets, Rejected> {
        let id = deployment.id;
        let own = deployment.changes.iter().filter(|(_, it)| !it.carried);
        let targets = own.filter_map(|(app, change)| {
            let still_ours = |it: &&Arc<App>| {
                it.deployment.is_none_or(|holder| holder == id)
                    && change.to.map_or(it.removing, |to| !it.removing && it.current.version == to)
            };
            let Some(record) = self.state.apps.get(app) else {
                // The app was deleted and not recreated.
                let tombstone = self.state.tombstones.get(app)?.get(&deployment.version)?;
                let before = tombstone.versions.get(&change.from?)?;
                return Some(Target::Spec(Box::new(before.spec.clone()), None));
            };
            let record = Some(record).filter(still_ours)?;
            Some(match change.from {
                None => Target::Removed(app.clone()),
                Some(version) => {
                    // Skip versions that never started.
                    let mut earlier = record.versions.range(..=version).rev().map(|(_, it)| it);
                    let released = earlier.find(|it| !record.gate.blocked.contains_key(&it.version));
                    let before = record.versions.get(&version).map(|it| released.unwrap_or(it))?;
                    let is_scaled = change.canary.as_ref().is_some_and(|it| it.is_scaled);
                    let instances = if is_scaled { record.instance_count() } else { before.spec.instances };
                    Target::Spec(Box::new(AppSpec { instances, ..before.spec.clone() }), Some(before.run))
                }
            })
        });
        let mut targets = Targets::of(targets.collect());
        // A pruned app returns before its replacement goes.
        let mut restored = targets.apps.iter().filter_map(Target::spec).map(|spec| ObjectId::app(&spec.id));
        let removes_last = self.state.supports(SAFE_PRUNING) && restored.any(|app| self.state.is_pruned(&app));
        targets.cause = Cause::Undo { removes_last };
        let unchanged_since = |path: &PathId| {
            self.state
                .groups
                .get(path)
                .and_then(|it| it.versions.get_max())
                .is_some_and(|it| it.0 == deployment.version)
        };
        targets.groups = deployment.groups.iter().filter(|(path, _)| unchanged_since(path)).cloned().collect();
        self.keep_service_templates(&mut targets);
        self.skip_rotated_runs(&mut targets);
        self.sync_release_jobs(&mut targets)?;
        self.plan_jobs(&mut targets)?;
        self.check_paths(&targets)?;
        self.check_service_instances(&targets)?;
        self.check_shared_volumes(&targets)?;
        self.check_external_volumes(&targets)?;
        self.check_duplicate_routes(&targets)?;
        Ok(targets)
    }

    /// Ends the deployment and starts a rollback with these targets.
    pub(crate) fn revert(&mut self, deployment: &Deployment, targets: Targets, by: DeploymentId, outcome: Outcome) {
        let is_inherited = |it: &Change| it.carried || it.unproven_canary().is_some();
        let changes: Vec<_> = self.unfinished(deployment).into_iter().filter(|(_, it)| is_inherited(it)).collect();
        let inherited =
            Inherited { target_versions: self.target_versions_of(deployment), changes, ..Inherited::default() };
        self.end_deployment(deployment.id, outcome);
        // The previous state had no cycle. If other changes have added one since, ignore the ordering.
        let steps = self.steps(&targets, &inherited.changes).unwrap_or_default();
        self.deploy_as(by, targets, inherited, &steps);
        self.restore_volumes_removed_by(deployment);
    }

    /// Cancels a deployment without rolling back. Apps that it was removing are kept, and those in the middle of a canary
    /// return to their old version.
    pub(crate) fn cancel(&mut self, id: DeploymentId) -> Result<(), Rejected> {
        let deployment = self.active(id)?;
        for (app, _) in deployment.changes.iter().filter(|(_, it)| !it.settled) {
            self.check_lock(&PathId::from(app))?;
        }
        let changed = deployment.changes.keys().filter_map(|it| self.state.apps.get(it));
        let staying: Vec<Arc<App>> = changed.filter(|it| it.removing && it.deployment == Some(id)).cloned().collect();
        let spec = |it: &Arc<App>| Target::Spec(Box::new(it.current.spec.clone()), None);
        let targets = Targets::of(staying.iter().map(spec).collect());
        self.check_paths(&targets)?;
        self.check_external_volumes(&targets)?;
        self.check_duplicate_routes(&targets)?;
        for app in staying {
            self.put_app(App { removing: false, ..App::clone(&app) });
        }
        if let Some(canaries) = only_canaries(&deployment) {
            let targets = self.rollback_targets(&canaries)?;
            let by = self.next_deployment();
            self.revert(&canaries, targets, by, Outcome::Cancelled);
            // The caller asked for no deployment, and is told about the cancelled one.
            (self.applied.deployment, self.applied.version) = (None, None);
        } else {
            self.end_deployment(id, Outcome::Cancelled);
        }
        Ok(())
    }
}

/// Returns the part of a deployment whose canaries run or have failed, if there is one.
pub(crate) fn only_canaries(deployment: &Deployment) -> Option<Deployment> {
    let unproven = deployment.changes.iter().filter(|(_, it)| it.unproven_canary().is_some());
    let changes: imbl::OrdMap<_, _> = unproven.map(|(app, it)| (app.clone(), it.clone())).collect();
    (!changes.is_empty()).then(|| Deployment { changes, groups: Vec::new(), ..deployment.clone() })
}
