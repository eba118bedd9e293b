//! Moves canaries through their steps: weights, verdicts and promotions.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::event::Event;
use crate::scheduling::rollout::canary::{self, Pool};
use model::{
    AppId, Canary, CanaryOutcome, CanaryPhase, CanaryVerdict, ClusterTime, Deployment, DeploymentId, Instance, PathId,
    Provenance, TerminationKind, VersionOrigin,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The stored reason of a deployment that a canary failed. [`Deployment::failure_message`] has the wording.
const FAILURE_REASON: &str = "canary";

impl Applier<'_> {
    /// Gives the current step its weight, or takes the step back to waiting for its instances.
    pub(crate) fn shift_canary(&mut self, id: &AppId) -> bool {
        let Some(app) = self.state.live_app(id) else { return false };
        let (Some(deployment), Some(canary)) = (app.deployment, canary::of(self.state, app)) else { return false };
        let new = Pool::of(self.state, app, canary, true, self.now());
        let Some(phase) = canary::next_phase(canary, &new, self.now()) else { return false };
        self.advance_canary(deployment, id, None, |canary| {
            canary.phase = phase;
            canary.weight = if phase == CanaryPhase::Starting { 0 } else { canary.step_weight() };
            canary.had_traffic |= canary.weight > 0;
        });
        true
    }

    /// Records a verdict on the observation that began at `since`, and acts on it.
    pub(crate) fn judge_canary(
        &mut self,
        id: DeploymentId,
        app: &AppId,
        since: ClusterTime,
        verdict: CanaryVerdict,
    ) -> Result<(), Rejected> {
        let deployment = self.state.deployment(id).filter(|it| it.is_active() && it.paused.is_none());
        let canary = deployment.and_then(|it| it.changes.get(app)?.running_canary());
        let canary = canary.filter(|_| !self.state.is_waiting(model::OperationKind::Canary, app));
        let is_current = |it: &&Canary| it.observed_since() == Some(since) && it.step == verdict.step;
        let policy = &canary.filter(is_current).ok_or(Rejected::NoChange)?.policy;
        let may_pass = self.now().since_ms(since) >= policy.interval_ms
            && verdict.old.requests.min(verdict.new.requests) >= u64::from(policy.min_requests);
        if verdict.outcome == CanaryOutcome::Pass && !may_pass {
            return Err(Rejected::NoChange);
        }
        let record = |canary: &mut Canary| {
            canary.verdicts.retain(|it| it.step != verdict.step);
            canary.verdicts.push(verdict);
        };
        match verdict.outcome {
            CanaryOutcome::Pass => self.advance_canary(id, app, Some(verdict), |canary| {
                record(canary);
                finish_step(canary, CanaryPhase::Passed);
            }),
            // This is no progress, so it does not postpone the deadline of the deployment's other apps.
            CanaryOutcome::TooLittleTraffic => {
                self.change_canary(id, app, record);
                self.report_canary(id, app, Some(verdict));
            }
            CanaryOutcome::Fail(_) => {
                self.change_canary(id, app, record);
                self.fail_canary(id, app, CanaryPhase::Failed, Some(verdict));
            }
        }
        Ok(())
    }

    /// Skips the remaining steps of all of a deployment's canaries, or only the current step of those that run.
    pub(crate) fn promote_canaries(&mut self, id: DeploymentId, one_step: bool) -> Result<(), Rejected> {
        let deployment = self.active(id)?;
        let is_skipped = |canary: &Canary| canary.is_running() || (canary.phase == CanaryPhase::Pending && !one_step);
        let apps: Vec<&AppId> = deployment.canaries().filter(|(_, it)| is_skipped(it)).map(|(app, _)| app).collect();
        if apps.is_empty() {
            return Err(Rejected::NoCanary { deployment: id });
        }
        for app in apps {
            self.check_lock(&PathId::from(app))?;
            self.advance_canary(id, app, None, |canary| {
                if one_step {
                    finish_step(canary, CanaryPhase::Promoted);
                } else {
                    canary.end(CanaryPhase::Promoted);
                }
            });
        }
        Ok(())
    }

    /// Applies a change that only scales apps with a running canary as part of their deployment, so that the canaries
    /// continue. Returns false for any other change.
    pub(super) fn scale_canaries(&mut self, targets: &Targets) -> bool {
        let scaling = |target: &Target| {
            let Target::Scaled(id, instances @ 1..) = target else { return None };
            let app = self.state.live_app(id).filter(|it| canary::of(self.state, it).is_some())?;
            Some((app.deployment?, id.clone(), *instances))
        };
        let Some(scalings) = targets.apps.iter().map(scaling).collect::<Option<Vec<_>>>() else { return false };
        let Some(&(id, ..)) = scalings.first() else { return false };
        if !targets.groups.is_empty()
            || scalings.iter().any(|it| it.0 != id)
            || !targets.apps.iter().any(|it| self.is_change(it))
        {
            return false;
        }
        let version = self.new_version();
        let provenance = Arc::new(Provenance { by: self.principal.requester(), ..Provenance::default() });
        let origin = VersionOrigin { deployment: id, provenance, failed: None };
        for (_, app, instances) in scalings {
            if self.retarget(Target::Scaled(app.clone(), instances), &origin, version, &BTreeMap::new()).is_none() {
                continue;
            }
            self.change_app(&app, |app| app.held = None);
            self.change_canary(id, &app, |canary| canary.is_scaled = true);
            if let Some(change) =
                self.state.deployments.get_mut(&id).and_then(|it| Arc::make_mut(it).changes.get_mut(&app))
            {
                change.to = Some(version);
            }
        }
        self.record_tree_version(version);
        (self.applied.deployment, self.applied.version) = (Some(id), Some(version));
        true
    }

    /// Notes the failure of an instance of either version.
    pub(crate) fn count_canary_failure(&mut self, instance: &Instance, kind: TerminationKind) {
        let Some(app) = self.state.app(&instance.app) else { return };
        let (Some(id), Some(canary)) = (app.deployment, self.state.running_canary(app)) else { return };
        if instance.run == app.current.run {
            // Before the first weight, the deadline decides, as in any update. A node's fault is not the version's.
            if canary.had_traffic
                && !matches!(kind, TerminationKind::Vanished | TerminationKind::NotStarted)
                && !self.state.excuses_canary_crash(&app.id)
            {
                self.crashed_canaries.insert(app.id.clone());
            }
        } else if let Some(baseline) = app.versions.get(&canary.baseline)
            && !canary.baseline_backoff.is_same_incident(instance.launched, self.now())
        {
            let backoff = canary.baseline_backoff.after_failure(&baseline.spec.policy, instance.launched, self.now());
            self.change_canary(id, &instance.app, |canary| canary.baseline_backoff = backoff);
        }
    }

    /// Fails the canaries whose instances crashed in this entry. It comes last, so that no rollback starts in the middle
    /// of a plan or report.
    pub(crate) fn fail_crashed_canaries(&mut self) {
        for id in std::mem::take(&mut self.crashed_canaries) {
            let app = self.state.app(&id).filter(|it| self.state.running_canary(it).is_some());
            if let Some(deployment) = app.and_then(|it| it.deployment) {
                self.fail_canary(deployment, &id, CanaryPhase::Crashed, None);
            }
        }
    }

    /// Starts the observations of a resumed deployment again.
    pub(super) fn resume_canaries(&mut self, deployment: &Deployment) {
        for (app, _) in deployment.canaries() {
            self.restart_observation(deployment.id, app);
        }
    }

    /// Discards the requests that a canary's current step has counted so far.
    pub(crate) fn restart_observation(&mut self, id: DeploymentId, app: &AppId) {
        let now = self.now();
        self.change_canary(id, app, |canary| {
            if let CanaryPhase::Observing { since } = &mut canary.phase {
                *since = now;
            }
        });
    }

    fn fail_canary(&mut self, id: DeploymentId, app: &AppId, phase: CanaryPhase, verdict: Option<CanaryVerdict>) {
        self.change_canary(id, app, |canary| canary.end(phase));
        self.report_canary(id, app, verdict);
        self.fail(id, FAILURE_REASON.to_owned());
    }

    /// Changes a canary, counts that as progress of its deployment, and reports it.
    fn advance_canary(
        &mut self,
        id: DeploymentId,
        app: &AppId,
        verdict: Option<CanaryVerdict>,
        change: impl FnOnce(&mut Canary),
    ) {
        self.change_canary(id, app, change);
        let now = self.now();
        if let Some(deployment) = self.state.deployments.get_mut(&id).map(Arc::make_mut) {
            // Resuming adds the length of the pause.
            deployment.progress_at = deployment.paused.as_ref().map_or(now, |pause| pause.since);
        }
        self.report_canary(id, app, verdict);
    }

    fn change_canary(&mut self, id: DeploymentId, app: &AppId, change: impl FnOnce(&mut Canary)) {
        let deployment = self.state.deployments.get_mut(&id).map(Arc::make_mut);
        if let Some(canary) = deployment.and_then(|it| it.changes.get_mut(app)?.canary.as_mut()) {
            change(Arc::make_mut(canary));
        }
    }

    fn report_canary(&mut self, id: DeploymentId, app: &AppId, verdict: Option<CanaryVerdict>) {
        self.touch(app);
        if let Some(deployment) = self.state.deployment(id).map(Arc::clone) {
            self.event(Event::CanaryChanged { deployment, app: app.clone(), verdict: verdict.map(Arc::new) });
        }
    }
}

/// Begins the next step or, after the last one, ends the canary in the phase `end`.
fn finish_step(canary: &mut Canary, end: CanaryPhase) {
    if usize::from(canary.step) + 1 < canary.policy.steps.len() {
        (canary.step, canary.phase) = (canary.step + 1, CanaryPhase::Starting);
    } else {
        canary.end(end);
    }
}
