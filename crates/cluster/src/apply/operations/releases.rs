//! Release commands claim their databases, and run again if a restore undoes them.

use crate::apply::Applier;
use crate::apply::job_runs::jobs::AttemptResult;
use crate::state::State;
use model::operation::{Claim, OperationOutcome, Work};
use model::{App, AppId, DeploymentFailure, DeploymentId, Operation, OperationKind as Kind, RunCause, RunOutcome};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Applier<'_> {
    /// Claims the databases of all jobs that a deployment's apps wait for, once it has reached the first one.
    ///
    /// With a record for each job, an import could wait for the first job's rollout and block the second job.
    pub(super) fn track_release(&mut self, id: DeploymentId) {
        let Some(deployment) = self.state.deployment(id).filter(|deployment| deployment.is_active()) else { return };
        let jobs = || deployment.changes.iter().filter(|(_, change)| change.runs);
        let Some((first, _)) = jobs().find(|(_, change)| change.step <= deployment.step) else { return };
        let is_awaited = deployment.changes.values().any(|change| change.awaits_jobs);
        if !is_awaited && jobs().all(|(job, _)| self.state.release_owner(job).is_none()) {
            return;
        }
        let mut claims: BTreeSet<Claim> =
            jobs().flat_map(|(job, _)| self.state.claims_for(Kind::Release, job)).collect();
        let subject = first.into();
        if let Some(release) = self.state.release_in(id).cloned() {
            claims.extend(release.claims.iter().cloned());
            self.put_operation(Operation { claims: claims.into_iter().collect(), ..Operation::clone(&release) });
        } else {
            let release = self.draft(Kind::Release, subject, claims, Work::Deployment(id));
            self.begin_operation(release);
        }
    }

    /// Passes the claims of release commands to the deployment that completes their rollout.
    pub(super) fn hand_over_release(&mut self, from: DeploymentId, to: DeploymentId) {
        if let Some(release) = self.state.release_in(from).cloned() {
            self.put_operation(Operation { work: Work::Deployment(to), ..Operation::clone(&release) });
        }
    }

    /// Stops release commands, and the rollout that relies on what they did.
    pub(super) fn abort_release(&mut self, release: &Operation) {
        match (release.deployment(), release.app()) {
            (Some(id), _) if self.state.active.contains(&id) => {
                if let Some(deployment) = self.state.deployments.get_mut(&id) {
                    Arc::make_mut(deployment).failure_code = Some(DeploymentFailure::DatabaseRestored);
                }
                self.fail(id, String::new());
            }
            (None, Some(job)) => self.end_run(job, AttemptResult::stopped(String::new())),
            _ => {}
        }
    }

    /// Runs the release commands of a restored database again, unless the log shows that its backup is newer.
    pub(super) fn rerun_releases(&mut self, database: &App) {
        let Some(source) = database.import.as_ref().and_then(|import| import.source.as_ref()) else { return };
        let snapshot = Some(source.snapshot());
        let backup = self.state.operations().find(|record| record.kind.is_backup() && record.snapshot() == snapshot);
        // This visits every app, but only once for each lost volume.
        let undone = self.state.apps().filter_map(|job| Some((job, last_deployed(job)?)));
        let undone = undone.filter(|(job, deployment)| {
            self.state.release_owner(&job.id).is_some()
                && self.state.possible_databases_of(&job.id).contains(&database.id)
                && !backup.is_some_and(|backup| succeeded_before(self.state, &job.id, *deployment, backup))
        });
        let undone: Vec<(AppId, DeploymentId)> = undone.map(|(job, deployment)| (job.id.clone(), deployment)).collect();
        for (job, deployment) in undone {
            self.run_deployed(&job, deployment);
            let release = self.draft_for(Kind::Release, &job, Work::Subject);
            self.begin_operation(release);
        }
    }
}

/// Returns the deployment of an idle job's last successful run.
fn last_deployed(job: &App) -> Option<DeploymentId> {
    let runs = job.runs.as_ref().filter(|runs| runs.open.is_none() && !job.is_stopped())?;
    runs.past.iter().rev().find_map(|run| match (run.cause, run.end.as_ref()?) {
        (RunCause::Deployed(id), end) if end.outcome == RunOutcome::Succeeded => Some(id),
        _ => None,
    })
}

/// Returns whether the last run of a deployment's release command succeeded before a backup was requested. This compares
/// positions in the log, because the clocks of two leaders can disagree.
fn succeeded_before(state: &State, job: &AppId, deployment: DeploymentId, backup: &Operation) -> bool {
    let last = state.operations().filter(|record| record.kind == Kind::Release).rfind(|release| match release.work {
        Work::Deployment(id) => id == deployment,
        // The rerun after an earlier restore.
        _ => release.app() == Some(job) && release.id.index() > deployment.index(),
    });
    let end = last.and_then(|release| release.end.as_ref());
    end.is_some_and(|end| end.outcome == OperationOutcome::Succeeded && end.entry < backup.id.index())
}
