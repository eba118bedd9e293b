//! Queries about release commands, and about the jobs that apps wait for.

use crate::model::{App, AppId, AppSpec, JobGate, RUNS_KEPT, ReleaseCommand, Run, RunOutcome, Version};
use crate::state::State;
use std::collections::BTreeSet;
use std::sync::Arc;

impl State {
    /// Returns the release command of `spec`: from its labels, or else from a stored `APP-release` job that it depends on
    /// and that was generated from this or an earlier version of the app.
    pub fn release_command(&self, spec: &AppSpec) -> Option<ReleaseCommand> {
        spec.release_command().or_else(|| {
            let id = spec.id.release_job().filter(|it| spec.depends_on(it))?;
            let job = &self.live_app(&id)?.current.spec;
            let earlier = self.app(&spec.id).into_iter().flat_map(|it| it.versions.values().rev()).map(|it| &it.spec);
            std::iter::once(spec).chain(earlier).find_map(|it| ReleaseCommand::of_generated_job(job, it))
        })
    }

    /// Returns the app whose release command this job runs.
    pub fn release_owner(&self, job: &AppId) -> Option<&Arc<App>> {
        self.live_app(&job.release_owner()?).filter(|it| self.release_command(&it.current.spec).is_some())
    }

    /// Blocks the apps whose release job was running or had failed when the cluster reached the format level with gates.
    pub(crate) fn block_unreleased_apps(&mut self) {
        for app in self.apps.clone().values().filter(|it| !it.removing && !it.is_blocked()) {
            let job = app.id.release_job().and_then(|it| self.live_app(&it));
            let Some(job) = job.filter(|it| self.release_owner(&it.id).is_some() && it.owes_run()) else { continue };
            let running: BTreeSet<Version> = self.kinds(&app.id).map(|(kind, ..)| kind.run).collect();
            if running.contains(&app.current.run) {
                continue;
            }
            let newest_running = app.versions.values().rev().find(|it| running.contains(&it.run)).map(|it| it.version);
            let fallback = app.held.map_or(newest_running, |it| it.at).filter(|it| *it != app.current.version);
            let gate = JobGate { blocked: imbl::OrdMap::unit(app.current.version, [job.id.clone()].into()), fallback };
            let app = Arc::new(App { gate, ..App::clone(app) });
            self.lookups.rosters.define(&app, &self.instances, &self.nodes);
            self.apps.insert(app.id.clone(), app);
        }
    }
}

impl App {
    /// Returns the jobs that must succeed before the desired version may start, if there are any.
    pub fn awaited_jobs(&self) -> Option<&BTreeSet<AppId>> {
        self.gate.blocked.get(&self.current.version)
    }

    /// Whether the desired version may not start yet.
    pub fn is_blocked(&self) -> bool {
        self.awaited_jobs().is_some()
    }

    /// Whether `run` used the job's current container definition.
    pub(crate) fn ran_current_definition(&self, run: &Run) -> bool {
        self.versions.get(&run.version).is_some_and(|it| it.spec.run == self.current.spec.run)
    }

    /// Whether the job's most recent run succeeded with its current container definition.
    pub(crate) fn last_run_succeeded(&self) -> bool {
        self.runs.as_ref().and_then(|it| it.last()).is_some_and(|it| self.succeeded_with_current_definition(it))
    }

    /// Whether this is a job without a schedule whose current container definition has never run successfully.
    pub(crate) fn owes_run(&self) -> bool {
        let runs = self.runs.as_deref();
        let has_succeeded = runs.is_some_and(|it| it.past.iter().any(|it| self.succeeded_with_current_definition(it)));
        // The successful run may have dropped out of the history, so the deployment's outcome decides.
        let deployed_well = || self.arrivals.get(&self.current.version).is_none_or(|it| it.failed.is_none());
        let is_forgotten = runs.is_some_and(|it| it.count > RUNS_KEPT as u64) && deployed_well();
        self.current.spec.is_unscheduled_job() && !has_succeeded && !is_forgotten
    }

    fn succeeded_with_current_definition(&self, run: &Run) -> bool {
        run.end.as_ref().is_some_and(|it| it.outcome == RunOutcome::Succeeded) && self.ran_current_definition(run)
    }
}
