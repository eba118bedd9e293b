//! Blocks and unblocks versions of apps that wait for jobs. `job_plan` decides which apps wait.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use model::{AppId, AppSpec, AppVersion, Run, VersionFailure};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Applier<'_> {
    /// Blocks the version that a deployment has just created, until `jobs` have succeeded.
    ///
    /// `is_rolled_out` is false if the deployment does not run the jobs, so that the version counts as failed from the start.
    pub(crate) fn block(&mut self, id: &AppId, jobs: &BTreeSet<AppId>, is_rolled_out: bool) {
        self.change_app(id, |app| {
            let version = app.current.version;
            app.gate.blocked.insert(version, jobs.clone());
            app.gate.fallback = app.held.and_then(|it| it.at);
            if !is_rolled_out && let Some(arrival) = app.origins.get_mut(&version) {
                arrival.failed = Some(VersionFailure::Failed);
            }
        });
    }

    /// Unblocks the apps in the job's deployment that waited for `run`, which has succeeded.
    pub(crate) fn unblock_after(&mut self, job: &AppId, run: &Run) {
        let Some(job) = self.state.live_app(job).filter(|it| it.ran_current_definition(run)).map(Arc::clone) else {
            return;
        };
        let Some(deployment) = job.deployment.and_then(|it| self.state.deployment(it)).map(Arc::clone) else { return };
        // A release job that was edited on its own is not the app's release command.
        let owner = self.state.release_owner(&job.id).map(|it| &it.current.spec);
        if owner.and_then(|it| it.release_command()?.job(it)).is_some_and(|it| it.run != job.current.spec.run) {
            return;
        }
        for id in deployment.changes.keys() {
            let Some(app) = self.state.live_app(id).filter(|it| it.deployment == Some(deployment.id)) else { continue };
            // A later change may have given the job a different image from this app's.
            let spec = &app.current.spec;
            let counts = spec.depends_on(&job.id)
                || spec.run.image == job.current.spec.run.image
                || self.state.is_release_of_build(&job.current.spec, spec, app.current.version);
            let Some(mut jobs) = app.awaited_jobs().filter(|it| counts && it.contains(&job.id)).cloned() else {
                continue;
            };
            jobs.remove(&job.id);
            self.change_app(id, |app| {
                if jobs.is_empty() {
                    app.gate.blocked.remove(&app.current.version);
                    app.gate.fallback = None;
                } else {
                    app.gate.blocked.insert(app.current.version, jobs);
                }
            });
        }
    }

    /// Returns the new number of instances of every app that the change scales while its desired version stays blocked.
    pub(crate) fn scaled_while_blocked(&self, targets: &Targets) -> Vec<(AppId, u32)> {
        let scaled = targets.apps.iter().filter_map(|it| match it {
            Target::Scaled(app, instances) => Some((app.clone(), *instances)),
            _ => None,
        });
        scaled.filter(|(app, _)| self.state.live_app(app).is_some_and(|it| it.is_blocked())).collect()
    }

    /// Scales the version that runs in place of a blocked one.
    pub(crate) fn scale_fallback(&mut self, id: &AppId, instances: u32) {
        let fallback = self.state.live_app(id).and_then(|it| it.versions.get(&it.gate.fallback?));
        let Some(before) = fallback.filter(|it| it.spec.instances != instances).map(Arc::clone) else { return };
        let version = self.new_version();
        let spec = AppSpec { instances, ..before.spec.clone() };
        let scaled = Arc::new(AppVersion { version, scaled: version, spec, ..AppVersion::clone(&before) });
        self.change_app(id, |app| {
            app.versions.insert(version, scaled);
            app.gate.fallback = Some(version);
            if let Some(arrival) = app.origins.get(&before.version).cloned() {
                app.origins.insert(version, arrival);
            }
        });
    }
}
