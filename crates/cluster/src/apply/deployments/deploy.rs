//! Starts deployments, carries over work from superseded ones and advances their steps.

use super::takeover;
use super::versions::held_at;
use crate::apply::Applier;
use crate::apply::targets::{Cause, Target, Targets};
use crate::command::{DeploymentOptions, Expect, Rejected, Scaling};
use crate::event::Event;
use crate::state::format_version::{GROUP_ROLLBACKS, PHASE_TIMINGS};
use crate::state::layers::{self, CHAIN_MAX, Overlay};
use model::{
    AppId, AppSettings, AppSpec, Change, ChangeProgress, Deployment, DeploymentId, GroupSpec, Instance, Outcome,
    PathId, Provenance, Version, VersionOrigin,
};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Work that a deployment inherits from those it supersedes.
#[derive(Default)]
pub(crate) struct Inherited {
    /// Unfinished changes.
    pub(crate) changes: Vec<(AppId, Change)>,
    /// The version that each app is currently converging to, if any.
    pub(crate) target_versions: BTreeMap<AppId, Option<Version>>,
    /// The deployments that hand over their apps and keep observing.
    pub(crate) predecessors: Vec<DeploymentId>,
    /// The versions that a rollback restores for the apps of failing deployments that were taken over.
    pub(crate) fallbacks: BTreeMap<AppId, Version>,
}

impl Applier<'_> {
    pub(crate) fn put_apps(&mut self, apps: Vec<(AppSpec, Expect)>, force: bool) -> Result<(), Rejected> {
        for (spec, expect) in &apps {
            self.check_expectation(&spec.id, *expect)?;
        }
        let targets = apps.into_iter().map(|(spec, _)| Target::Spec(Box::new(spec), None)).collect();
        self.deploy_marathon_write(Targets::of(targets), force)
    }

    pub(crate) fn scale_apps(&mut self, apps: &[Scaling], force: bool) -> Result<(), Rejected> {
        for Scaling { app, expect, .. } in apps {
            self.check_expectation(app, *expect)?;
            if self.state.live_app(app).is_none() {
                return Err(Rejected::NoApp { app: app.clone() });
            }
        }
        let targets = apps.iter().map(|it| Target::Scaled(it.app.clone(), it.instances)).collect();
        let targets = Targets::of(targets);
        // The deployment waits for the apps that it wakes, even if their counts are unchanged.
        let only_wakes = !apps.is_empty() && targets.apps.iter().all(|it| self.starts_sleeper(it));
        let cause = if only_wakes { Cause::Request } else { Cause::Change };
        self.deploy(Targets { cause, ..targets }, force)
    }

    pub(crate) fn restart_app(&mut self, app: &AppId, force: bool) -> Result<(), Rejected> {
        self.live_app(app)?;
        self.deploy(Targets::of(vec![Target::Restart(app.clone())]), force)
    }

    pub(crate) fn remove_app(&mut self, app: &AppId, force: bool) -> Result<(), Rejected> {
        self.live_app(app)?;
        self.deploy(Targets::of(vec![Target::Removed(app.clone())]), force)
    }

    pub(crate) fn scale_down_by(&mut self, victims: &[Arc<Instance>], force: bool) -> Result<(), Rejected> {
        let mut by_app: BTreeMap<&AppId, u32> = BTreeMap::new();
        for victim in victims {
            *by_app.entry(&victim.app).or_default() += 1;
        }
        let targets = by_app.into_iter().filter_map(|(app, n)| {
            let there = self.state.live_app(app)?.instance_count();
            Some(Target::Scaled(app.clone(), there.saturating_sub(n)))
        });
        let targets = targets.collect();
        self.deploy(Targets::of(targets), force)
    }

    pub(crate) fn active(&self, id: DeploymentId) -> Result<Arc<Deployment>, Rejected> {
        let active = self.state.deployments.get(&id).filter(|it| it.is_active() && it.observes_until.is_none());
        active.cloned().ok_or(Rejected::NoDeployment { deployment: id })
    }

    /// Keeps an image's pinned digest until the name is explicitly resolved again.
    pub(super) fn keep_digests(&self, targets: &mut Targets) {
        for target in &mut targets.apps {
            let Target::Spec(spec, _) = target else { continue };
            let Some(app) = self.state.live_app(&spec.id).filter(|it| !it.current.spec.run.digests.is_empty()) else {
                continue;
            };
            let known = &app.current.spec.run.digests;
            let is_open = |it: &&str| !spec.run.digests.contains_key(*it);
            let kept = spec.run.tagged().filter(is_open).filter_map(|it| known.get_key_value(it));
            let kept: Vec<_> = kept.map(|(name, digest)| (name.clone(), digest.clone())).collect();
            if !kept.is_empty() {
                spec.run.digests.extend(kept);
            }
        }
    }

    /// Returns a deployment's unfinished changes. Its successor must complete them, or an accepted change would stay
    /// half done. A removal that has not begun is dropped, because the successor may not start the app's replacement.
    pub(crate) fn unfinished(&self, holder: &Deployment) -> Vec<(AppId, Change)> {
        let held = |id: &AppId| {
            self.state
                .apps
                .get(id)
                .is_some_and(|app| app.deployment == Some(holder.id) && !self.state.awaits_removal(app))
        };
        let open = holder.changes.iter().filter(|(app, it)| !it.settled && held(app));
        open.map(|(app, it)| (app.clone(), it.clone())).collect()
    }

    /// Returns the version that each app locked by a deployment is converging to.
    pub(crate) fn target_versions_of(&self, holder: &Deployment) -> BTreeMap<AppId, Option<Version>> {
        let held = holder.changes.keys().filter_map(|it| self.state.apps.get(it));
        let held = held.filter(|it| it.deployment == Some(holder.id));
        held.map(|it| (it.id.clone(), it.target_version().map(|it| it.version))).collect()
    }

    /// Returns each app's step, starting at 1. Removals come before all steps.
    pub(crate) fn steps(
        &self,
        targets: &Targets,
        carried: &[(AppId, Change)],
    ) -> Result<BTreeMap<AppId, u32>, Rejected> {
        if let [target] = &targets.apps[..]
            && target.keeps_definition()
            && carried.iter().all(|(app, _)| app == target.app())
        {
            // A single app with unchanged dependencies needs one step and cannot introduce a cycle.
            return Ok(BTreeMap::from([(target.app().clone(), 1)]));
        }
        let overlay = self.overlay(targets, carried, &targets.jobs.awaited);
        let depths = layers::depths(self.state, &overlay).map_err(|layers::Cycle| Rejected::Cyclic)?;
        if let Some((app, length)) = depths.longest.filter(|it| it.1 > CHAIN_MAX && self.changes_dependencies(targets))
        {
            return Err(Rejected::TooDeep { app, length, max: CHAIN_MAX });
        }
        let apps = depths.apps;
        Ok(overlay.apps.keys().map(|it| (it.clone(), apps.get(it).map_or(0, |depth| depth + 1))).collect())
    }

    /// Returns the dependencies of apps and groups after the change. `awaited` has the jobs that its apps wait for.
    pub(crate) fn overlay<'a>(
        &'a self,
        targets: &'a Targets,
        carried: &[(AppId, Change)],
        awaited: &'a BTreeMap<AppId, BTreeSet<AppId>>,
    ) -> Overlay<'a> {
        let mut overlay = Overlay::default();
        for (app, change) in carried {
            if let Some(record) = self.state.apps.get(app) {
                let spec = change.to.map(|_| record.current.spec.policy.dependencies.as_slice());
                overlay.apps.insert(app.clone(), spec);
            }
        }
        for target in &targets.apps {
            let dependencies = match target {
                Target::Spec(spec, _) => Some(spec.policy.dependencies.as_slice()),
                Target::Scaled(app, _) | Target::Restart(app) => {
                    self.state.apps.get(app).map(|it| it.current.spec.policy.dependencies.as_slice())
                }
                Target::Removed(_) => None,
            };
            overlay.apps.insert(target.app().clone(), dependencies);
        }
        overlay.groups = targets.groups.iter().map(|(path, spec)| (path.clone(), spec.as_ref())).collect();
        let carried = carried.iter().filter(|(app, _)| !targets.apps.iter().any(|it| it.app() == app));
        let carried = carried.filter_map(|(app, _)| Some((app.clone(), self.state.app(app)?.awaited_jobs()?)));
        let all = carried.chain(awaited.iter().map(|(app, jobs)| (app.clone(), jobs)));
        overlay.awaited = all.map(|(app, jobs)| (app, Cow::Borrowed(jobs))).collect();
        overlay
    }

    /// Returns whether the targets change any dependency. Only then is the chain length limit enforced.
    fn changes_dependencies(&self, targets: &Targets) -> bool {
        let app = |it: &Target| match it {
            Target::Spec(spec, _) => {
                let before = self.state.live_app(&spec.id).map(|it| &it.current.spec.policy.dependencies);
                before != Some(&spec.policy.dependencies)
            }
            Target::Scaled(..) | Target::Restart(_) | Target::Removed(_) => false,
        };
        let group = |(path, spec): &(PathId, Option<GroupSpec>)| {
            spec.is_some() && self.state.group(path).and_then(|it| it.current()) != spec.as_ref()
        };
        targets.apps.iter().any(app) || targets.groups.iter().any(group)
    }

    /// Starts a deployment for the targets, plus the inherited changes that they do not override.
    pub(crate) fn deploy_as(
        &mut self,
        id: DeploymentId,
        targets: Targets,
        inherited: Inherited,
        steps: &BTreeMap<AppId, u32>,
    ) {
        let version = self.new_version();
        let predecessors = self.predecessors(&targets);
        let cause = targets.cause;
        let deferred = self.deferred_removals(&targets);
        self.hold_routes(&deferred, &targets.apps);
        let DeploymentOptions { deadline_ms, rolls_back, provenance, takes_over: _ } = targets.options;
        let provenance = Arc::new(Provenance { by: self.principal.requester(), ..provenance });
        let arrival = VersionOrigin { deployment: id, provenance: Arc::clone(&provenance), failed: None };
        let aims = inherited.target_versions;
        let mut groups = targets.groups;
        let unmade = |(path, spec): &(PathId, Option<GroupSpec>)| {
            *spec == Some(GroupSpec::default()) && self.state.group(path).is_none() && self.state.has_group(path)
        };
        let unmade: BTreeSet<PathId> = groups.iter().filter(|it| unmade(it)).map(|it| it.0.clone()).collect();
        let mut changes: BTreeMap<AppId, Change> = BTreeMap::new();
        for mut target in targets.apps {
            if deferred.contains(target.app()) {
                changes.extend(self.defer_removal(target.app(), id, &aims));
                continue;
            }
            if let Target::Spec(spec, run) = &mut target
                && targets.renewed.contains(&spec.id)
            {
                *run = Some(version);
            }
            let insists = cause.is_deploy_request() && !inherited.changes.iter().any(|(app, _)| app == target.app());
            let app = (insists && !targets.jobs.runs.contains_key(target.app())).then(|| target.app().clone());
            let changed = self.retarget(target, &arrival, version, &aims);
            changes.extend(changed.or_else(|| self.redeploy(&app?, &arrival)));
        }
        self.withdraw_canaries(&inherited.changes, &mut changes);
        if !cause.has_run_before() {
            self.plan_canaries(&mut changes);
        }
        for (app, change) in &mut changes {
            // Rerunning a job's previous version would not undo its effects.
            change.runs = targets.jobs.runs.get(app).copied().unwrap_or(change.runs && !cause.is_undo());
            if let Some(jobs) = targets.jobs.awaited.get(app) {
                change.awaits_jobs = targets.jobs.unblocks(app);
                self.block(app, jobs, change.awaits_jobs);
            }
        }
        let changed = !changes.is_empty();
        self.await_predecessors(predecessors);
        for (app, _) in changes.iter().filter(|(_, it)| it.from.is_none() && !cause.is_adoption()) {
            self.await_unclaimed_volumes(app);
        }
        self.note_new_volumes(&changes);
        for (app, change) in inherited.changes {
            if let Some(record) = self.state.apps.get(&app).filter(|_| !changes.contains_key(&app)) {
                // An app that is already converging to this version continues.
                let held = held_at(record, aims.get(&app));
                // So does a canary, which must still be able to roll back.
                let carried = change.running_canary().is_none();
                let held = Some(held).filter(|it| it.at != Some(record.current.version) && carried);
                self.change_app(&app, |app| {
                    (app.deployment, app.held) = (Some(id), held);
                    app.take_over(&arrival);
                });
                changes.insert(app, Change { carried, progress: ChangeProgress::default(), ..change });
            }
        }
        takeover::set_fallbacks(&mut changes, inherited.fallbacks);
        let differs = |(path, spec): &(PathId, Option<GroupSpec>)| {
            !unmade.contains(path) && self.state.group(path).and_then(|it| it.current()) != spec.as_ref()
        };
        if changes.is_empty() && !groups.iter().any(differs) {
            // Writing implicit groups back unchanged does not make them explicit.
            groups.retain(|(path, _)| !unmade.contains(path));
        }
        let groups = self.update_groups(groups, version);
        number_steps(&mut changes, steps, &deferred);
        let unchanged = changes.is_empty();
        // Environments are temporary, so they must not push other versions out of the group history.
        let is_apart = |it: &PathId| self.state.environment_of(it).is_some();
        let is_passing =
            changes.keys().all(|it| is_apart(&PathId::from(it))) && groups.iter().all(|(path, _)| is_apart(path));
        if (!unchanged || !groups.is_empty()) && !is_passing {
            self.record_tree_version(version);
        }
        let timeout = self.failure_policy(&changes);
        let (deadline_ms, rolls_back) = (deadline_ms.unwrap_or(timeout.0), rolls_back.unwrap_or(timeout.1));
        let live_ms = self.max_min_healthy_ms(&changes);
        let deployment = Deployment {
            id,
            version,
            changes: changes.into_iter().collect(),
            groups,
            step: 0,
            open: 0,
            progress_at: self.now(),
            deadline_ms,
            live_ms,
            rolls_back: rolls_back && !cause.is_undo(),
            outcome: None,
            ended_at: None,
            failures: imbl::OrdMap::new(),
            provenance,
            paused: None,
            is_rollback: cause.is_rollback() && self.state.supports(GROUP_ROLLBACKS),
            observes_until: None,
            predecessors: inherited.predecessors,
            failure_code: None,
            rollback_conflict: None,
        };
        self.applied.deployment = Some(id);
        if changed || !deployment.groups.is_empty() {
            self.applied.version = Some(version);
        } else if self.applied.version.is_none() {
            // If nothing changed, respond with an existing version.
            self.applied.version = self.state.tree.get_max().copied().or(Some(version));
        }
        self.state.active.insert(id);
        let deployment = self.next_step(deployment);
        self.event(Event::DeploymentStarted { deployment });
        if unchanged {
            self.end_deployment(id, Outcome::Succeeded);
        }
    }

    /// Advances to the next step and releases the apps in it.
    pub(crate) fn next_step(&mut self, mut deployment: Deployment) -> Arc<Deployment> {
        deployment.step += 1;
        deployment.progress_at = self.now();
        let turn = deployment.changes.iter().filter(|(_, it)| it.step == deployment.step && !it.settled);
        let turn: Vec<(AppId, bool, bool)> = turn.map(|(app, it)| (app.clone(), it.replaces, it.runs)).collect();
        deployment.open = turn.len() as u32;
        for (app, replaces, runs) in turn {
            if let Some(change) = deployment.changes.get_mut(&app).filter(|_| self.state.supports(PHASE_TIMINGS)) {
                change.began = Some(self.now());
            }
            let is_removal = deployment.changes.get(&app).is_some_and(|change| change.to.is_none());
            if is_removal && self.state.live_app(&app).is_some() {
                self.begin_removal(&app, deployment.id);
            } else if let Some(held) = self.state.apps.get(&app).and_then(|it| it.held) {
                if let Some(change) = deployment.changes.get_mut(&app) {
                    change.before = held.at;
                }
                self.change_app(&app, |app| {
                    app.held = None;
                    if !app.is_job() {
                        // If it becomes a job again, it must not resume old runs.
                        app.runs = None;
                    }
                    if replaces {
                        // Failures of the previous version do not count against the new one.
                        app.reset_failures();
                    }
                });
                if let Some(change) = deployment.changes.get_mut(&app) {
                    self.begin_canary(&app, change);
                }
                if runs && self.state.app(&app).is_some_and(|it| !it.is_blocked()) {
                    self.run_deployed(&app, deployment.id);
                }
            }
        }
        let deployment = Arc::new(deployment);
        self.state.deployments.insert(deployment.id, Arc::clone(&deployment));
        deployment
    }

    /// Returns the progress deadline and whether to roll back on failure. The strictest app setting wins; the cluster
    /// settings are the default.
    fn failure_policy(&self, changes: &BTreeMap<AppId, Change>) -> (u64, bool) {
        let apps = changes.keys().filter_map(|id| self.state.apps.get(id));
        let settings: Vec<&AppSettings> = apps.map(|app| &app.current.spec.policy.settings).collect();
        let given: Vec<u64> = settings.iter().filter_map(|app| app.deadline_s.value()).collect();
        let deadline_ms = match given.iter().filter(|it| **it > 0).min() {
            Some(least) => least.saturating_mul(1000),
            None if given.is_empty() => self.state.settings.deployment_deadline_ms,
            None => 0,
        };
        let any_says = |answer: bool| settings.iter().any(|app| app.auto_rollback.value() == Some(answer));
        (deadline_ms, any_says(true) || (self.state.settings.deployment_rollback && !any_says(false)))
    }

    /// Returns the longest minimum healthy time among the changed apps.
    fn max_min_healthy_ms(&self, changes: &BTreeMap<AppId, Change>) -> u64 {
        let apps = changes.keys().filter_map(|it| self.state.apps.get(it));
        apps.map(|it| self.state.min_healthy_time_ms(&it.current.spec.policy)).max().unwrap_or(0)
    }
}

/// Numbers the steps consecutively from 1, and puts the apps in `last` after all others.
fn number_steps(changes: &mut BTreeMap<AppId, Change>, steps: &BTreeMap<AppId, u32>, last: &BTreeSet<AppId>) {
    let of = |app: &AppId| if last.contains(app) { u32::MAX } else { steps.get(app).copied().unwrap_or(1) };
    let mut distinct: Vec<u32> = changes.keys().map(of).collect();
    distinct.sort_unstable();
    distinct.dedup();
    for (app, change) in changes {
        change.step = distinct.partition_point(|it| *it <= of(app)) as u32;
    }
}
