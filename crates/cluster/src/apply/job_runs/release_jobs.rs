//! Keeps each app's `APP-release` job in step with the app.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::state::format_version::JOB_GATES;
use model::{AppId, AppSpec, ReleaseCommand};
use std::collections::BTreeMap;

impl Applier<'_> {
    /// Adds the release job of every app that the change defines, and removes the jobs of apps that lose their release
    /// command. A job that the request supplies is replaced by the generated one. Calling it twice changes nothing.
    pub(crate) fn sync_release_jobs(&self, targets: &mut Targets) -> Result<(), Rejected> {
        if !self.state.supports(JOB_GATES) || targets.apps.iter().all(Target::keeps_definition) {
            return Ok(());
        }
        let requested: BTreeMap<&AppId, &Target> = targets.apps.iter().map(|it| (it.app(), it)).collect();
        let mut jobs = Vec::new();
        for target in targets.apps.iter().filter(|it| !it.keeps_definition()) {
            let with_command = target.spec().and_then(|it| Some((it, self.requested_release_command(it, &requested)?)));
            if let Some((spec, command)) = with_command {
                let job = self.release_job(spec, &command, &requested)?;
                jobs.push(Target::Spec(Box::new(job), None));
            } else if let Some(job) = self.declared_release_job(target.app()).filter(|it| !requested.contains_key(it)) {
                jobs.push(Target::Removed(job));
            }
        }
        targets.replace(jobs);
        Ok(())
    }

    /// Returns the release command of an app that the change defines.
    pub(crate) fn requested_release_command(
        &self,
        spec: &AppSpec,
        requested: &BTreeMap<&AppId, &Target>,
    ) -> Option<ReleaseCommand> {
        if spec.policy.dependencies.is_empty() {
            return spec.release_command();
        }
        let job = spec.id.release_job().filter(|it| spec.depends_on(it));
        match job.and_then(|it| requested.get(&it)) {
            Some(job) => spec.release_command().or_else(|| ReleaseCommand::of_generated_job(job.spec()?, spec)),
            None => self.state.release_command(spec),
        }
    }

    /// Generates the release job, unless it would overwrite an unrelated app.
    fn release_job(
        &self,
        spec: &AppSpec,
        command: &ReleaseCommand,
        requested: &BTreeMap<&AppId, &Target>,
    ) -> Result<AppSpec, Rejected> {
        let reject = |why: String| Rejected::ReleaseCommand { app: spec.id.clone(), why };
        let job = command
            .job(spec)
            .ok_or_else(|| reject("the id of its release job would be too long; shorten the app's id".to_owned()))?;
        let stored = self.state.live_app(&job.id).map(|it| &it.current.spec);
        let existing = requested.get(&job.id).map_or(stored, |it| it.spec());
        let is_ours = |it: &AppSpec| {
            let is_claimed = requested.contains_key(&job.id) || spec.depends_on(&job.id);
            it.policy.is_job() && (is_claimed || self.state.release_owner(&job.id).is_some())
        };
        if existing.is_some_and(|it| !is_ours(it)) {
            return Err(reject(format!(
                "its release job needs the id '{}', which is in use; remove that app first",
                job.id
            )));
        }
        Ok(job)
    }

    /// Returns the existing release job of a stored app whose labels declare a release command.
    fn declared_release_job(&self, app: &AppId) -> Option<AppId> {
        self.state.live_app(app)?.current.spec.release_command()?;
        app.release_job().filter(|it| self.state.live_app(it).is_some_and(|it| it.is_job()))
    }
}
