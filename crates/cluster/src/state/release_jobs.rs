//! Queries about release commands, and about the jobs that apps wait for.

use crate::state::State;
use crate::state::format_version::BUILD_SOURCES;
use model::{App, AppId, AppSpec, JobGate, ReleaseCommand, Version};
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

    /// Returns whether a release job has the image that was built together with `app`, which was deployed at `version`.
    pub(crate) fn is_release_of_build(&self, job: &AppSpec, app: &AppSpec, version: Version) -> bool {
        let source = app.build_source().filter(|_| self.supports(BUILD_SOURCES));
        let Some((source, owner)) = source.zip(self.release_owner(&job.id)) else { return false };
        // Scaling a blocked app adds a later version with an earlier definition.
        let owner_then = owner.versions.range(..=version).map(|(_, it)| it).max_by_key(|it| it.configured);
        owner_then.is_some_and(|it| it.spec.build_source() == Some(source) && it.spec.run.image == job.run.image)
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
            self.lookups.instance_indexes.update_definition(&app, &self.instances, &self.nodes);
            self.apps.insert(app.id.clone(), app);
        }
    }
}
