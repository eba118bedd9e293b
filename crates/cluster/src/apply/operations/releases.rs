//! Release commands claim their databases, and run again if a restore undoes them.

use crate::apply::Applier;
use crate::apply::job_runs::jobs::AttemptResult;
use model::operation::{Claim, Work};
use model::{
    App, AppId, DeploymentFailure, DeploymentId, Operation, OperationKind as Kind, RunCause, RunOutcome, Timestamp,
};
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

    /// Runs the release commands again that changed a database after the backup that it was restored from.
    pub(super) fn rerun_releases(&mut self, database: &App) {
        let Some(source) = database.import.as_ref().and_then(|import| import.source.as_ref()) else { return };
        // This visits every app, but only once for each lost volume.
        let undone = self.state.apps().filter_map(|job| Some((job, deployed_after(job, source.taken)?)));
        let undone = undone.filter(|(job, _)| {
            self.state.release_owner(&job.id).is_some() && self.state.databases_of(&job.id).contains(&database.id)
        });
        let undone: Vec<(AppId, DeploymentId)> = undone.map(|(job, deployment)| (job.id.clone(), deployment)).collect();
        for (job, deployment) in undone {
            self.run_deployed(&job, deployment);
            let release = self.draft_for(Kind::Release, &job, Work::Subject);
            self.begin_operation(release);
        }
    }
}

/// Returns the deployment of an idle job's last successful run, if that ended after `time`.
fn deployed_after(job: &App, time: Timestamp) -> Option<DeploymentId> {
    let runs = job.runs.as_ref().filter(|runs| runs.open.is_none() && !job.is_stopped())?;
    runs.past.iter().rev().find_map(|run| match (run.cause, run.end.as_ref()?) {
        (RunCause::Deployed(id), end) if end.outcome == RunOutcome::Succeeded && end.at >= time => Some(id),
        _ => None,
    })
}
