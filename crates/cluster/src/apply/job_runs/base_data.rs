//! Keeps a preview from running a job that could change its base's data, however the job got there.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::copies::shared_data::Preview;
use crate::state::format_version::PREVIEW_JOBS;
use model::{App, AppSpec, Environment, PathId, RunSkip};

impl Applier<'_> {
    /// Rejects a change that runs or schedules such a job in one of `environments`.
    pub(crate) fn check_base_data(&self, environments: &[Environment], targets: &Targets) -> Result<(), Rejected> {
        if targets.cause.is_undo() || targets.cause.is_adoption() {
            return Ok(());
        }
        for environment in environments {
            let (Some(base), path) = (self.protected_base(environment), &environment.path) else { continue };
            let inside = targets.apps.iter().filter(|target| path.contains(target.app().as_str()));
            let jobs: Vec<&AppSpec> = inside.filter_map(|target| self.started_job(target, targets)).collect();
            if jobs.is_empty() {
                continue;
            }
            let preview = Preview::new(self.state, base, path, self.apps_after(targets, path));
            if let Some((job, shared)) = jobs.iter().find_map(|job| Some((job, preview.changed_by(job)?))) {
                return Err(Rejected::ReleaseCommand { app: job.id.clone(), why: format!("it {}", shared.explain()) });
            }
        }
        Ok(())
    }

    /// Returns why a scheduled run must be skipped. The base or the permission may have changed since the deploy.
    pub(super) fn base_data_skip_reason(&self, job: &App) -> Option<RunSkip> {
        let environment = self.state.environment_of(&PathId::from(&job.id))?;
        let preview = Preview::with_changes(self.state, self.protected_base(environment)?, &environment.path, &[]);
        preview.changed_by(&job.target_version().unwrap_or(&job.current).spec).map(|_| RunSkip::BaseData)
    }

    fn protected_base<'a>(&self, environment: &'a Environment) -> Option<&'a PathId> {
        let is_protected = self.state.supports(PREVIEW_JOBS) && !environment.allows_base_migration;
        environment.base.as_ref().filter(|_| is_protected)
    }

    /// Returns a target's definition if the change runs it as a job, or gives it a schedule.
    fn started_job<'a>(&'a self, target: &'a Target, targets: &Targets) -> Option<&'a AppSpec> {
        let stored = self.state.live_app(target.app()).map(|app| &app.current.spec);
        let has_schedule = |spec: &AppSpec| spec.policy.settings.job_schedule.is_set() && spec.instances > 0;
        let gains_schedule = target.spec().is_some_and(has_schedule) && !stored.is_some_and(has_schedule);
        target.spec().or(stored).filter(|_| gains_schedule || targets.jobs.is_run(target.app()))
    }
}
