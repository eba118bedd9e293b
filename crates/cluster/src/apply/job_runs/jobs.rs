//! Job runs. A deployment or a schedule starts a run, and its instances' results finish it.

use crate::apply::Applier;
use crate::apply::stored_text::StoredText;
use crate::event::Event;
use crate::state::State;
use crate::state::format_version::JOB_GATES;
use model::{
    App, AppId, DeploymentId, Goal, Instance, RunCause, RunEnd, RunOutcome, StopReason, Termination, TerminationKind,
    Timestamp, Version,
};
use std::sync::Arc;

/// The result of one attempt of a run.
pub(crate) struct AttemptResult {
    pub(crate) outcome: RunOutcome,
    /// Whether the container ran. A failed start does not count as an attempt and is retried.
    pub(crate) has_run: bool,
    pub(crate) exit_code: Option<i64>,
    pub(crate) message: String,
}

impl AttemptResult {
    /// An attempt that was stopped.
    pub(crate) const fn stopped(message: String) -> Self {
        Self { outcome: RunOutcome::Stopped, has_run: true, exit_code: None, message }
    }

    /// An attempt that failed without an exit status.
    pub(crate) const fn failed(message: String) -> Self {
        Self { outcome: RunOutcome::Failed, has_run: true, exit_code: None, message }
    }
}

impl Applier<'_> {
    /// Starts a job's run for a deployment. Stops any run in progress, unless it has the same run spec and so was
    /// started by a superseded deployment.
    pub(crate) fn run_deployed(&mut self, id: &AppId, deployment: DeploymentId) {
        let Some(app) = self.state.live_app(id).map(Arc::clone).filter(|it| it.is_job()) else { return };
        let runs_same = |it: &Version| app.versions.get(it).is_some_and(|it| it.run == app.current.run);
        if app.run().is_some_and(|it| runs_same(&it.version)) {
            return;
        }
        self.end_run(id, AttemptResult::stopped(StoredText::RunRestarted.render(self.state)));
        let there = app.instances.iter().filter_map(|it| self.state.instances.get(it));
        let there: Vec<Arc<Instance>> = there.filter(|it| it.is_desired()).map(Arc::clone).collect();
        for instance in there {
            self.stop(&instance, StopReason::Replaced);
        }
        self.begin_run(id, RunCause::Deployed(deployment));
    }

    /// Handles a scheduled time, skipping the run if the previous one is still in progress or if it could change
    /// the data of a preview's base. Returns whether the time was new.
    pub(crate) fn tick(&mut self, id: &AppId, tick: Timestamp) -> bool {
        let clock = self.time();
        // Only the leader evaluates schedules, because other servers may have different calendar rules.
        let Some(app) = self.state.live_app(id).filter(|it| it.has_schedule() && tick > it.schedule_cursor(clock))
        else {
            return false;
        };
        let skip_message = app.run().map(|it| StoredText::RunInProgress { busy: it.number }.render(self.state));
        let code = if skip_message.is_some() { None } else { self.base_data_skip_reason(app) };
        let is_skipped = skip_message.is_some() || code.is_some();
        let version = app.current.version;
        let now = (clock, self.now());
        self.change_app(id, |app| {
            let runs = Arc::make_mut(app.runs.get_or_insert_default());
            runs.ticked = tick;
            if is_skipped {
                let text = skip_message.unwrap_or_default();
                let under_way = runs.open.take();
                runs.begin(RunCause::Scheduled(tick), version, now);
                runs.end(RunEnd { outcome: RunOutcome::Skipped, at: clock, exit_code: None, text, code });
                runs.open = under_way;
            }
        });
        if is_skipped {
            self.emit_last_run(id);
        } else {
            self.begin_run(id, RunCause::Scheduled(tick));
        }
        true
    }

    fn begin_run(&mut self, id: &AppId, cause: RunCause) {
        let now = (self.time(), self.now());
        self.change_app(id, |app| {
            // A scheduled job that is blocked keeps running its previous version.
            let version = app.target_version().filter(|_| app.is_blocked()).unwrap_or(&app.current).version;
            Arc::make_mut(app.runs.get_or_insert_default()).begin(cause, version, now);
            app.reset_failures();
        });
        if let Some(run) = self.state.apps.get(id).and_then(|it| it.run()).cloned() {
            self.event(Event::RunChanged { app: id.clone(), run: Arc::new(run) });
        }
    }

    /// Emits an event for the job's latest finished run.
    fn emit_last_run(&mut self, id: &AppId) {
        let runs = self.state.apps.get(id).and_then(|it| it.runs.as_ref());
        if let Some(run) = runs.and_then(|it| it.past.back()).cloned() {
            self.event(Event::RunChanged { app: id.clone(), run });
        }
    }

    /// Records the result of an attempt when a job's instance exits or is abandoned.
    pub(crate) fn finish_attempt(&mut self, instance: &Instance, tried: AttemptResult) {
        let Some(app) = self.state.apps.get(&instance.app).filter(|it| it.is_job()) else { return };
        let Some(run) = app.run().filter(|it| it.instance == Some(instance.id)) else { return };
        let failures = run.failures + u32::from(tried.outcome == RunOutcome::Failed && tried.has_run);
        let attempts = app.current.spec.policy.settings.job_attempts();
        let retries = tried.outcome == RunOutcome::Failed && (!tried.has_run || u64::from(failures) < attempts);
        let id = app.id.clone();
        self.change_app(&id, |app| {
            if let Some(run) = app.runs.as_mut().and_then(|it| Arc::make_mut(it).open.as_mut()) {
                (run.failures, run.instance) = (failures, Some(instance.id));
            }
        });
        if !retries {
            self.end_run(&id, tried);
        }
    }

    /// Finishes the current run. Unless it succeeded, fails the deployment that waits for it.
    pub(crate) fn end_run(&mut self, id: &AppId, tried: AttemptResult) {
        let Some(app) = self.state.apps.get(id) else { return };
        let Some(run) = app.run().cloned() else { return };
        let AttemptResult { outcome, exit_code, message, .. } = tried;
        let waits = |it: &DeploymentId| {
            let deployment = self.state.deployments.get(it).filter(|it| it.is_active() && it.is_in_current_step(id));
            deployment.and_then(|it| it.changes.get(id)).is_some_and(|it| it.runs && !it.settled)
        };
        let deployment = app.deployment.filter(|_| outcome != RunOutcome::Succeeded).filter(waits);
        let reason = format!("run {} of job {id} {}: {message}", run.number, outcome.phrase());
        let end = RunEnd { outcome, at: self.time(), exit_code, text: message, code: None };
        self.change_app(id, |app| {
            if let Some(runs) = &mut app.runs {
                Arc::make_mut(runs).end(end);
            }
        });
        self.emit_last_run(id);
        if outcome == RunOutcome::Succeeded {
            self.unblock_after(id, &run);
        }
        if let Some(deployment) = deployment {
            self.fail(deployment, reason);
        }
    }
}

/// Returns the attempt result for a job instance that exited on its own.
pub(crate) fn attempt_result(
    app: &App,
    instance: &Instance,
    end: &Termination,
    state: &State,
) -> Option<AttemptResult> {
    if state.supports(JOB_GATES) && end.kind == TerminationKind::NotStarted && can_never_start(&end.message) {
        return (app.is_job() && instance.goal == Goal::Run).then(|| AttemptResult::failed(end.message.clone()));
    }
    let by_itself = app.is_job() && instance.goal == Goal::Run;
    by_itself.then(|| AttemptResult {
        outcome: if end.kind == TerminationKind::Finished { RunOutcome::Succeeded } else { RunOutcome::Failed },
        has_run: end.kind != TerminationKind::NotStarted,
        exit_code: end.exit_code,
        message: end.message.clone(),
    })
}

/// Whether Docker's error means that the image lacks the program or the user, which no later attempt can change.
fn can_never_start(message: &str) -> bool {
    ["exec: ", "exec format error", "unable to find user", "unable to find group"].iter().any(|it| message.contains(it))
}
