//! The stages from a requested change to a running deployment.
//!
//! The order of the calls is part of the log format: rewrites build on each other, and the first check that fails
//! decides the rejection.

use super::deploy::Inherited;
use super::takeover;
use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use model::{AppId, ClusterTime, Deployment, DeploymentId, Environment, OperationKind, Outcome, VersionFailure};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Changes that follow from the targets, and are stored only if the deployment starts.
struct SideEffects {
    /// The affected environments, with the data that they will have copied.
    environments: Vec<Environment>,
    /// The new instance counts of apps whose current version still waits for a job.
    scaled_while_blocked: Vec<(AppId, u32)>,
}

/// The running deployments that give up apps to a new one.
struct Holders {
    all: BTreeSet<DeploymentId>,
    /// Those that are failing, and whose versions count as failed.
    taken_over: BTreeMap<DeploymentId, Arc<Deployment>>,
    /// Those that only wait out `min_healthy_time`, and keep observing until then.
    observers: BTreeMap<DeploymentId, ClusterTime>,
}

impl Applier<'_> {
    /// Validates the targets and starts a deployment, unless another one locks its apps.
    pub(crate) fn deploy(&mut self, targets: Targets, force: bool) -> Result<(), Rejected> {
        self.deploy_for(OperationKind::Deploy, targets, force)
    }

    /// Like [`Self::deploy`], for either kind of operation that is a deployment.
    pub(crate) fn deploy_for(
        &mut self,
        kind: OperationKind,
        mut targets: Targets,
        force: bool,
    ) -> Result<(), Rejected> {
        self.revert_stopped_canaries(&mut targets);
        self.keep_stored_values(&mut targets);
        let effects = self.expand_targets(&mut targets)?;
        self.validate_targets(&targets, &effects.environments)?;
        if self.scale_canaries(&targets) {
            return Ok(());
        }
        let holders = self.admit_deployment(kind, &targets, force)?;
        let inherited = self.inherit_from(&holders);
        let steps = self.order_targets(&targets, &inherited)?;
        if force {
            self.preempt_backups(kind, &targets);
        }
        self.start_deployment(targets, effects, &holders, inherited, &steps);
        Ok(())
    }

    /// Completes the new definitions with the values that the server chose for the stored ones.
    fn keep_stored_values(&self, targets: &mut Targets) {
        self.keep_service_ports(targets);
        self.keep_digests(targets);
        if !targets.cause.is_adoption() {
            self.keep_service_templates(targets);
        }
        self.skip_rotated_runs(targets);
    }

    /// Isolates previews from their bases, and adds the apps and jobs that must change along with the requested ones.
    fn expand_targets(&self, targets: &mut Targets) -> Result<SideEffects, Rejected> {
        self.block_originals(targets);
        let environments = self.environments_after(targets);
        self.isolate_hostnames(&environments, targets);
        self.check_copied_data(&environments, targets)?;
        self.resolve_addresses(targets)?;
        self.mark_removed_databases(targets);
        self.sync_release_jobs(targets)?;
        let scaled_while_blocked = self.scaled_while_blocked(targets);
        self.plan_jobs(targets)?;
        Ok(SideEffects { environments, scaled_while_blocked })
    }

    /// Applies the rules that `force` does not override.
    fn validate_targets(&mut self, targets: &Targets, environments: &[Environment]) -> Result<(), Rejected> {
        self.check_removed_databases(targets)?;
        self.check_base_data(environments, targets)?;
        self.check_paths(targets)?;
        self.validate_storage(targets)?;
        self.validate_access(targets)?;
        self.validate_networking(targets)?;
        if targets.cause.is_catching_up() { Ok(()) } else { self.check_locks(targets) }
    }

    /// Rejects changes that would lose an app's data or lock the app out of it.
    fn validate_storage(&self, targets: &Targets) -> Result<(), Rejected> {
        if !targets.cause.is_adoption() {
            self.check_backing_services(targets)?;
            self.check_service_data(targets)?;
            self.check_shared_volumes(targets)?;
            self.check_persistent_volumes(targets)?;
            self.check_changed_secrets(targets)?;
        }
        self.check_service_instances(targets)?;
        self.check_replicas(targets)?;
        self.check_external_volumes(targets)
    }

    /// Rejects secrets, images and resources that the apps may not use.
    fn validate_access(&mut self, targets: &Targets) -> Result<(), Rejected> {
        self.check_secrets(targets)?;
        self.admit_images(targets)?;
        self.check_run_policies(targets)
    }

    /// Rejects conflicting routes, names and ports, and settings for which an app lacks the traffic.
    fn validate_networking(&mut self, targets: &Targets) -> Result<(), Rejected> {
        self.check_routes(targets)?;
        self.check_services(targets)?;
        self.check_service_names(targets)?;
        self.check_service_ports(targets)?;
        self.check_canaries(targets)?;
        self.check_wakeable(targets)
    }

    /// Decides whether the deployment may start now, given the work in progress.
    fn admit_deployment(&self, kind: OperationKind, targets: &Targets, force: bool) -> Result<Holders, Rejected> {
        let holder_of = |target: &Target| {
            let holder = self.state.apps.get(target.app())?.deployment?;
            (targets.cause.is_deploy_request() || self.is_change(target)).then_some(holder)
        };
        let all: BTreeSet<DeploymentId> = targets.apps.iter().filter_map(holder_of).collect();
        let failing = all.iter().filter(|id| self.may_take_over(**id, targets));
        let taken_over: BTreeMap<DeploymentId, _> =
            failing.filter_map(|id| Some((*id, Arc::clone(self.state.deployment(*id)?)))).collect();
        let others = all.iter().filter(|id| !force && !taken_over.contains_key(*id));
        let observers: BTreeMap<DeploymentId, _> =
            others.filter_map(|id| Some((*id, self.min_live_ends(*id)?))).collect();
        let yields = |id: DeploymentId| {
            !self.state.locks_out(id, kind)
                || observers.contains_key(&id)
                || taken_over.contains_key(&id)
                || self.only_suspends(id)
                || self.fixes_port_conflict(id, targets)
                || self.fixes_missing_image(id, targets)
        };
        if !force && !all.iter().copied().all(yields) {
            return Err(Rejected::Locked { deployments: all.into_iter().collect() });
        }
        let max = self.state.settings.max_deployments;
        if self.state.active.len() >= max as usize && !force {
            return Err(Rejected::TooManyDeployments { max });
        }
        Ok(Holders { all, taken_over, observers })
    }

    /// Ends the backups that a forced deployment would otherwise wait for.
    fn preempt_backups(&mut self, kind: OperationKind, targets: &Targets) {
        for target in &targets.apps {
            if self.state.operations_of(target.app()).any(|operation| operation.kind.is_backup())
                && self.is_change(target)
            {
                self.take_claims(kind, target.app());
            }
        }
    }

    /// Collects the holders' unfinished work.
    fn inherit_from(&self, holders: &Holders) -> Inherited {
        let mut inherited =
            Inherited { predecessors: holders.observers.keys().copied().collect(), ..Inherited::default() };
        for holder in holders.all.iter().filter_map(|id| self.state.deployments.get(id)) {
            inherited.changes.extend(self.unfinished(holder));
            inherited.target_versions.extend(self.target_versions_of(holder));
        }
        inherited
    }

    /// Returns each app's step. This is the last stage that can reject the change.
    fn order_targets(&self, targets: &Targets, inherited: &Inherited) -> Result<BTreeMap<AppId, u32>, Rejected> {
        let steps = self.steps(targets, &inherited.changes)?;
        if !targets.cause.is_adoption() {
            self.check_sharer_order(targets, &steps)?;
        }
        Ok(steps)
    }

    /// Replaces the holders with the new deployment.
    fn start_deployment(
        &mut self,
        targets: Targets,
        effects: SideEffects,
        holders: &Holders,
        mut inherited: Inherited,
        steps: &BTreeMap<AppId, u32>,
    ) {
        self.end_void_pins(&targets);
        self.postpone_suspension(&targets.apps.iter().map(|target| target.app().clone()).collect());
        self.record_copied_data(effects.environments);
        let id = self.next_deployment();
        for holder in &holders.all {
            match holders.observers.get(holder) {
                Some(until) => self.hand_over(*holder, *until),
                None => self.supersede(*holder, id),
            }
        }
        for deployment in holders.taken_over.values() {
            self.fail_versions_of(deployment);
            inherited.fallbacks.extend(takeover::fallbacks(deployment));
        }
        for (app, instances) in effects.scaled_while_blocked.iter().filter(|(app, _)| !targets.jobs.unblocks(app)) {
            self.scale_fallback(app, *instances);
            inherited.target_versions.remove(app);
        }
        let defined: Vec<AppId> = targets.apps.iter().filter_map(Target::spec).map(|spec| spec.id.clone()).collect();
        let started = self.started_by(&targets);
        self.wake_scaled(&targets);
        self.deploy_as(id, targets, inherited, steps);
        self.wake(started);
        self.note_route_problems(&defined);
    }

    /// Ends a deployment that another takes over. A version that never got its image counts as failed, so that no
    /// rollback chooses it.
    fn supersede(&mut self, holder: DeploymentId, by: DeploymentId) {
        let changed = self.state.deployment(holder).into_iter().flat_map(|deployment| deployment.changes.keys());
        let held = changed.filter_map(|id| self.state.live_app(id)).filter(|app| app.deployment == Some(holder));
        let failed: Vec<AppId> =
            held.filter(|app| self.state.lacks_image(app, self.now())).map(|app| app.id.clone()).collect();
        self.end_deployment(holder, Outcome::Superseded { by });
        for id in failed {
            self.change_app(&id, |app| {
                if let Some(origin) = app.origins.get_mut(&app.current.version) {
                    origin.failed = Some(VersionFailure::Failed);
                }
            });
        }
    }
}
