//! Decides which jobs a deployment runs, and which apps must wait for them.
//!
//! An app waits for its own release job, for the release job of another app in the deployment with the same image or build
//! source, and for unscheduled jobs in the deployment that it depends on. `gates` enforces the result.

use crate::apply::Applier;
use crate::apply::targets::{JobPlan, Target, Targets};
use crate::command::Rejected;
use crate::state::format_version::{BLOCKED_IMAGES, BUILD_SOURCES, JOB_GATES};
use crate::state::layers;
use model::{App, AppId, AppSpec, PathId, ReleaseCommand};
use std::collections::{BTreeMap, BTreeSet};

impl Applier<'_> {
    /// Fills in [`Targets::jobs`], and adds the jobs that have to run again.
    pub(crate) fn plan_jobs(&self, targets: &mut Targets) -> Result<(), Rejected> {
        if !self.state.supports(JOB_GATES) || !targets.apps.iter().any(|it| self.involves_jobs(it)) {
            return Ok(());
        }
        let mut plan = std::mem::take(&mut targets.jobs);
        for target in targets.apps.iter().filter(|it| self.spec_after(it).is_some_and(|it| it.policy.is_job())) {
            plan.runs.insert(target.app().clone(), self.is_due(target, targets, &plan));
        }
        let releases = self.plan_release_jobs(targets, &mut plan);
        let retried = self.plan_blocked_apps(targets, &mut plan)?;
        targets.replace(retried);
        self.plan_waiting_apps(targets, &releases, &mut plan);
        // A retry changes no definition. Restarting gives it a new version, and with that the newest secret values.
        for target in &mut targets.apps {
            let is_retry = plan.is_run(target.app()) || plan.awaited.contains_key(target.app());
            if is_retry && !self.is_change(target) {
                *target = Target::Restart(target.app().clone());
            }
        }
        targets.jobs = plan;
        Ok(())
    }

    fn involves_jobs(&self, target: &Target) -> bool {
        let is_gated = self.state.live_app(target.app()).is_some_and(|it| !it.gate.is_open());
        is_gated || self.spec_after(target).is_some_and(|it| it.policy.is_job())
    }

    /// Returns the app's definition after the change, apart from its number of instances.
    fn spec_after<'a>(&'a self, target: &'a Target) -> Option<&'a AppSpec> {
        let stored = || self.state.live_app(target.app()).map(|it| &it.current.spec);
        if target.keeps_definition() { stored() } else { target.spec() }
    }

    /// Whether the change runs a job for its own sake, regardless of apps that wait for it.
    fn is_due(&self, target: &Target, targets: &Targets, plan: &JobPlan) -> bool {
        let stored = self.state.live_app(target.app());
        let is_suspended = stored.is_some_and(|it| it.current.spec.instances == 0);
        // The deployment that this one replaces was waiting for the run.
        let is_in_progress = |job: &App| self.state.change_of(job).is_some_and(|it| it.runs && !it.settled);
        if targets.cause.is_rollback() {
            return false;
        }
        if plan.incidental.contains(target.app()) {
            return stored.is_some_and(|it| is_in_progress(it));
        }
        match (target, stored) {
            (Target::Restart(_), Some(_)) => !is_suspended,
            (Target::Scaled(id, instances), Some(job)) => {
                *instances > 0 && is_suspended && job.owes_run() && self.state.release_owner(id).is_none()
            }
            (Target::Spec(spec, _), _) if spec.instances == 0 || !spec.is_unscheduled_job() => false,
            (Target::Spec(..), None) => true,
            (Target::Spec(spec, _), Some(job)) => {
                let is_asked_again = targets.cause.is_deploy_request() || is_suspended;
                job.current.spec.run != spec.run
                    || (is_asked_again && job.owes_run())
                    || (is_in_progress(job) && self.is_change(target))
            }
            (Target::Removed(_) | Target::Restart(_) | Target::Scaled(..), _) => false,
        }
    }

    /// Runs the release job of every app whose image, environment or release command is new. Returns those jobs.
    fn plan_release_jobs(&self, targets: &Targets, plan: &mut JobPlan) -> BTreeSet<AppId> {
        let requested: BTreeMap<&AppId, &Target> = targets.apps.iter().map(|it| (it.app(), it)).collect();
        let mut releases = BTreeSet::new();
        for spec in targets.apps.iter().filter_map(Target::spec) {
            let Some((command, job)) = self.requested_release_command(spec, &requested).zip(spec.id.release_job())
            else {
                continue;
            };
            let is_new = match self.state.live_app(&spec.id) {
                _ if plan.incidental.contains(&spec.id) => false,
                None => true,
                Some(app) if targets.cause.is_rollback() => {
                    !app.versions.values().any(|it| is_same_release(&it.spec, spec))
                }
                Some(app) => {
                    let container = |it: ReleaseCommand| it.container(&app.current.spec.run);
                    self.state.release_command(&app.current.spec).map(container) != Some(command.container(&spec.run))
                }
            };
            plan.runs.insert(job.clone(), is_new);
            if is_new {
                plan.awaited.entry(spec.id.clone()).or_default().insert(job.clone());
                releases.insert(job);
            }
        }
        releases
    }

    /// Keeps apps blocked that an earlier deployment left blocked, and retries their jobs if the change is meant to start
    /// the blocked version. Returns the targets that the retried jobs need.
    fn plan_blocked_apps(&self, targets: &Targets, plan: &mut JobPlan) -> Result<Vec<Target>, Rejected> {
        let mut added = Vec::new();
        for target in &targets.apps {
            let (Some(app), Some(spec)) = (self.state.live_app(target.app()), self.spec_after(target)) else {
                continue;
            };
            if app.deployment.is_some() && !targets.cause.is_deploy_request() && !self.is_change(target) {
                continue;
            }
            let retries = !targets.cause.is_undo() && !plan.incidental.contains(&app.id) && self.retries(app, target);
            for job in self.still_awaited(app, spec, targets.cause.is_rollback()) {
                if retries {
                    let requested = targets.apps.iter().find(|it| *it.app() == job).and_then(Target::spec);
                    let Some(to_run) = self.job_to_retry(spec, &job, requested, targets)? else { continue };
                    added.push(Target::Spec(Box::new(to_run), None));
                    plan.runs.insert(job.clone(), true);
                }
                plan.awaited.entry(app.id.clone()).or_default().insert(job);
            }
        }
        Ok(added)
    }

    /// Whether a change to a blocked app runs its jobs again. Scaling applies to the version that runs, if there is one.
    fn retries(&self, app: &App, target: &Target) -> bool {
        let Target::Scaled(_, instances) = target else { return true };
        let is_in_progress = self.state.change_of(app).is_some_and(|it| it.awaits_jobs);
        *instances > 0 && (app.gate.fallback.is_none() || is_in_progress)
    }

    /// Returns the jobs that blocked an earlier version and block `spec` as well.
    fn still_awaited(&self, app: &App, spec: &AppSpec, is_rollback: bool) -> BTreeSet<AppId> {
        if is_rollback {
            let same = || app.versions.values().filter(|it| is_same_release(&it.spec, spec));
            let blocked: Option<Vec<_>> = same().map(|it| app.gate.blocked.get(&it.version)).collect();
            return blocked.and_then(|it| it.last().copied().cloned()).unwrap_or_default();
        }
        let applies = |job: &&AppId| {
            if job.release_owner().as_ref() == Some(&app.id) {
                return self.state.release_command(spec).is_some() || spec.depends_on(job);
            }
            spec.depends_on(job) || (!app.current.spec.depends_on(job) && spec.run.image == app.current.spec.run.image)
        };
        let mut jobs: BTreeSet<AppId> = app.awaited_jobs().into_iter().flatten().filter(applies).cloned().collect();
        if spec.run.image != app.current.spec.run.image && self.state.supports(BLOCKED_IMAGES) {
            jobs.extend(releases_blocking_image(app, &spec.run.image));
        }
        jobs
    }

    /// Returns the definition with which an awaited job runs again, or `None` if `app` no longer needs it.
    fn job_to_retry(
        &self,
        app: &AppSpec,
        id: &AppId,
        requested: Option<&AppSpec>,
        targets: &Targets,
    ) -> Result<Option<AppSpec>, Rejected> {
        let is_own = id.release_owner().as_ref() == Some(&app.id);
        if is_own && let Some(job) = requested.cloned().or_else(|| self.state.release_command(app)?.job(app)) {
            return Ok(Some(job));
        }
        let stored = self.state.live_app(id);
        let job = requested.or(stored.map(|it| &it.current.spec)).filter(|it| it.is_unscheduled_job());
        let is_same_build = |job: &AppSpec| {
            let source = self.requested_build_source(id, targets).filter(|_| targets.cause.is_deploy_request());
            let current = self.state.live_app(&app.id).map(|stored| &stored.current);
            let current =
                current.filter(|current| targets.cause.is_rollback() || current.spec.run.image == app.run.image);
            let configured = current.map(|current| current.configured);
            job.run.image == app.run.image
                || source.is_some_and(|source| app.build_source() == Some(source))
                || configured.is_some_and(|version| self.state.is_release_of_build(job, app, version))
        };
        if !app.depends_on(id) && !job.is_some_and(is_same_build) {
            let (image, owner) = (&app.run.image, id.release_owner().unwrap_or_else(|| id.clone()));
            let why = format!(
                "the release command of '{owner}' has not succeeded for the image '{image}'; deploy both apps together, \
                 or run `ekiden rollback {}`",
                app.id
            );
            return Err(Rejected::ReleaseCommand { app: app.id.clone(), why });
        }
        let has_succeeded =
            |job: &AppSpec| stored.is_some_and(|it| it.current.spec.run == job.run && it.last_run_succeeded());
        Ok(job.filter(|it| !has_succeeded(it)).map(|it| AppSpec { instances: 1, ..it.clone() }))
    }

    /// Returns the build source of the app whose release command a job runs, if the change defines that app.
    fn requested_build_source<'a>(&self, job: &AppId, targets: &'a Targets) -> Option<&'a str> {
        let owner = job.release_owner().filter(|_| self.state.supports(BUILD_SOURCES))?;
        targets.apps.iter().filter_map(Target::spec).find(|spec| spec.id == owner)?.build_source()
    }

    /// Blocks the apps that depend on a job that runs, or that share the image or source of a release job that runs.
    fn plan_waiting_apps(&self, targets: &Targets, releases: &BTreeSet<AppId>, plan: &mut JobPlan) {
        let starts_new_containers = |spec: &&AppSpec| {
            self.state.live_app(&spec.id).is_none_or(|it| it.current.spec.run != spec.run || it.is_blocked())
        };
        let is_release_job = |spec: &AppSpec| spec.id.release_owner().is_some() && plan.runs.contains_key(&spec.id);
        let apps = targets.apps.iter().filter_map(Target::spec).filter(starts_new_containers);
        let apps: Vec<&AppSpec> = apps.filter(|it| !is_release_job(it)).collect();
        let jobs = targets.apps.iter().filter(|it| plan.is_run(it.app())).filter_map(|it| self.spec_after(it));
        let jobs: Vec<&AppSpec> = jobs.filter(|it| it.is_unscheduled_job()).collect();
        if jobs.is_empty() {
            return;
        }
        // Indexed, because a directory may have a thousand apps with a release command each.
        let (mut by_image, mut by_dependency) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
        let mut by_source = BTreeMap::<_, Vec<_>>::new();
        for app in apps {
            if let Some(source) = app.build_source() {
                by_source.entry(source).or_default().push(app);
            }
            by_image.entry(&app.run.image).or_default().push(app);
            app.policy.dependencies.iter().for_each(|it| by_dependency.entry(it).or_default().push(app));
        }
        let awaited = plan.awaited.clone();
        let mut overlay = self.overlay(targets, &[], &awaited);
        for job in jobs {
            let is_release = releases.contains(&job.id) || self.state.release_owner(&job.id).is_some();
            let same_image = by_image.get(&job.run.image).filter(|_| is_release && !job.run.image.is_empty());
            let has_sources = is_release && !by_source.is_empty();
            let source = has_sources.then(|| self.requested_build_source(&job.id, targets)).flatten();
            let same_source = source.and_then(|source| by_source.get(source));
            let dependents = by_dependency.get(&PathId::from(&job.id));
            let waiting = [dependents, same_image, same_source].into_iter().flatten().flatten();
            // The job starts after the apps that it depends on, so those cannot wait for it.
            let prerequisites = layers::prerequisites(self.state, &overlay, &job.id);
            for app in waiting.filter(|it| it.id != job.id && !prerequisites.contains(&it.id)) {
                plan.awaited.entry(app.id.clone()).or_default().insert(job.id.clone());
                overlay.awaited.entry(app.id.clone()).or_default().to_mut().insert(job.id.clone());
            }
        }
    }
}

/// Returns the release jobs of other apps that an image waited for, if every version with that image is blocked.
fn releases_blocking_image(app: &App, image: &str) -> Vec<AppId> {
    let same = app.versions.values().filter(|version| version.spec.run.image == image);
    let blocked: Option<Vec<_>> =
        same.map(|version| Some((&version.spec, app.gate.blocked.get(&version.version)?))).collect();
    let Some((spec, jobs)) = blocked.unwrap_or_default().pop() else { return Vec::new() };
    let is_for_image = |job: &&AppId| !spec.depends_on(job) && job.release_owner().is_some_and(|owner| owner != app.id);
    jobs.iter().filter(is_for_image).cloned().collect()
}

/// Whether both definitions have the same containers and the same release command.
fn is_same_release(one: &AppSpec, other: &AppSpec) -> bool {
    one.run == other.run && one.release_command() == other.release_command()
}
