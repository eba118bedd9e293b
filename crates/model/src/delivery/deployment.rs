//! Deployments: changes that are being rolled out.

use crate::{
    AppId, AppVersion, Canary, CanaryPhase, ClusterTime, DeploymentId, Failure, GroupSpec, Instance, PathId, Pause,
    Provenance, Timestamp, Version,
};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Maximum number of apps whose failures a deployment stores. Further ones tend to fail the same way.
pub const FAILURES_KEPT: usize = 5;

/// The rollout of a change to one or more apps. Retained after it ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deployment {
    pub id: DeploymentId,
    /// The apps' new version, which is also the time it was accepted.
    pub version: Version,
    /// The changes by app.
    pub changes: OrdMap<AppId, Change>,
    /// The groups that it changes, each with its previous definition, if any.
    pub groups: Vec<(PathId, Option<GroupSpec>)>,
    /// The current step.
    pub step: u32,
    /// The number of unfinished changes in this step.
    pub open: u32,
    /// When it last made progress.
    pub progress_at: ClusterTime,
    /// It fails after this many milliseconds, plus [`Deployment::live_ms`], without progress. 0 disables the deadline.
    pub deadline_ms: u64,
    /// The longest minimum healthy time of its apps in milliseconds. It extends the deadline.
    #[serde(default)]
    pub live_ms: u64,
    /// Whether to roll back on failure.
    pub rolls_back: bool,
    /// How it ended, or `None` while it is active.
    pub outcome: Option<Outcome>,
    /// When it ended.
    pub ended_at: Option<Timestamp>,
    /// If it failed, the last failure of each unfinished app, for up to [`FAILURES_KEPT`] apps.
    #[serde(default)]
    pub failures: OrdMap<AppId, Arc<Failure>>,
    /// The caller and the source of the change.
    #[serde(default)]
    pub provenance: Arc<Provenance>,
    /// Set while it is paused.
    #[serde(default)]
    pub paused: Option<Pause>,
    /// Whether it restores earlier definitions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_rollback: bool,
    /// Set once a later deployment has taken over its apps: it succeeds at this time, unless a new instance fails first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observes_until: Option<ClusterTime>,
    /// The deployments that handed their apps to this one and are still observing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub predecessors: Vec<DeploymentId>,
    /// Why it failed, if the outcome's reason is empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure_code: Option<crate::DeploymentFailure>,
    /// Why it was not rolled back after it failed. Released conflicts are part of the outcome's reason instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback_conflict: Option<crate::RollbackConflict>,
}

/// A deployment's change to one app.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The previous version, or `None` if the app is created.
    pub from: Option<Version>,
    /// The new version, or `None` if the app is removed.
    pub to: Option<Version>,
    /// Whether it is a pod.
    pub pod: bool,
    /// Whether running instances are replaced.
    pub replaces: bool,
    /// Whether the deployment runs this job. The change is done when the run succeeds.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub runs: bool,
    /// Whether the new version is blocked until jobs of this deployment have succeeded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_jobs: bool,
    /// Whether it was inherited from a superseded deployment. Such a change is completed, but never rolled back.
    #[serde(default)]
    pub carried: bool,
    /// The app's target version before its step began. `None` if it had none or the step has not begun.
    #[serde(default)]
    pub before: Option<Version>,
    /// When its step began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub began: Option<ClusterTime>,
    /// Its step, starting at 1. Removals come first, then apps by dependency depth, then pruned apps.
    pub step: u32,
    /// Whether this part is done.
    pub settled: bool,
    /// Its best progress so far.
    #[serde(rename = "closeness")]
    pub progress: ChangeProgress,
    /// The phase timings, once it is done and if it started instances.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pace: Option<PhaseTimings>,
    /// The canary that precedes the rolling update, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub canary: Option<Arc<Canary>>,
}

impl Change {
    /// Returns a change between two versions that has no step yet.
    pub fn new(from: Option<Version>, to: Option<Version>, pod: bool, replaces: bool) -> Self {
        Self {
            from,
            to,
            pod,
            replaces,
            runs: false,
            awaits_jobs: false,
            carried: false,
            before: None,
            began: None,
            step: 0,
            settled: false,
            progress: ChangeProgress::default(),
            pace: None,
            canary: None,
        }
    }

    /// Returns its canary, if that has begun and not ended.
    pub fn running_canary(&self) -> Option<&Canary> {
        self.canary.as_deref().filter(|it| it.is_running())
    }

    /// Returns its canary, if that runs or has failed.
    pub fn unproven_canary(&self) -> Option<&Canary> {
        self.canary.as_deref().filter(|it| it.is_unproven())
    }

    /// Returns the removal of an app that has this version.
    pub fn removal(current: &AppVersion) -> Self {
        Self::new(Some(current.version), None, current.spec.run.pod.is_some(), false)
    }
}

/// How long a change's new instances spent in each phase, in milliseconds. Each is the maximum over the instances.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhaseTimings {
    /// From the start of the step to the first launch.
    pub place_ms: u64,
    /// From launch until the container ran, including the image pull.
    pub start_ms: u64,
    /// From then until it was healthy and ready.
    pub health_ms: u64,
}

/// The progress of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeProgress {
    /// The number of desired instances that are healthy and ready.
    pub serving: u32,
    /// The number of other instances that remain.
    pub left: u32,
}

impl Default for ChangeProgress {
    /// Returns the least possible progress.
    fn default() -> Self {
        Self { serving: 0, left: u32::MAX }
    }
}

impl ChangeProgress {
    /// Returns whether either count improves on `best`.
    pub const fn beats(self, best: Self) -> bool {
        self.serving > best.serving || self.left < best.left
    }

    /// Returns the better value of each count.
    #[must_use]
    pub fn best_of(self, other: Self) -> Self {
        Self { serving: self.serving.max(other.serving), left: self.left.min(other.left) }
    }
}

/// How a deployment ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// All changes completed.
    Succeeded,
    /// A later, forced change to the same app took over.
    Superseded {
        /// The later deployment.
        by: DeploymentId,
    },
    /// A user rolled it back.
    RolledBack {
        /// The rollback deployment.
        by: DeploymentId,
    },
    /// A user cancelled it without rolling back.
    Cancelled,
    /// It made no progress for too long.
    Failed {
        /// The error message. Show [`Deployment::failure_message`] instead.
        reason: String,
        /// The rollback deployment, if any.
        rolled_back_by: Option<DeploymentId>,
    },
}

impl Deployment {
    /// Returns why it failed, for display.
    pub fn failure_message(&self) -> Option<String> {
        let Some(Outcome::Failed { reason, .. }) = &self.outcome else { return None };
        let of_canary = self.canaries().find_map(|(app, it)| Some(format!("{app}: {}", it.failure_message()?)));
        let reason =
            of_canary.or_else(|| self.failure_code.map(|code| code.to_string())).unwrap_or_else(|| reason.clone());
        Some(match &self.rollback_conflict {
            Some(conflict) => format!("{reason}; not rolled back: {conflict}"),
            None => reason,
        })
    }

    /// Returns its canaries by app, in any phase.
    pub fn canaries(&self) -> impl Iterator<Item = (&AppId, &Canary)> {
        self.changes.iter().filter_map(|(app, change)| Some((app, change.canary.as_deref()?)))
    }

    /// Ends the canaries that are pending or running.
    pub fn abort_canaries(&mut self) {
        let open = self.canaries().filter(|(_, it)| it.is_running() || it.phase == CanaryPhase::Pending);
        for app in open.map(|(app, _)| app.clone()).collect::<Vec<_>>() {
            if let Some(canary) = self.changes.get_mut(&app).and_then(|it| it.canary.as_mut()) {
                Arc::make_mut(canary).end(CanaryPhase::Aborted);
            }
        }
    }

    /// Returns whether all unfinished apps of the current step wait for a canary's verdict.
    fn only_awaits_verdicts(&self) -> bool {
        let mut open = self.changes.values().filter(|it| it.step == self.step && !it.settled).peekable();
        open.peek().is_some() && open.all(|it| it.running_canary().is_some_and(|it| it.observed_since().is_some()))
    }

    /// Returns whether it is still in progress.
    pub const fn is_active(&self) -> bool {
        self.outcome.is_none()
    }

    /// Returns whether it failed and still needs this instance's diagnostics.
    pub fn needs_diagnostics_of(&self, instance: &Instance) -> bool {
        let is_its = |it: &Change| !it.settled && it.to == Some(instance.version);
        let kept = self.failures.get(&instance.app);
        matches!(self.outcome, Some(Outcome::Failed { .. }))
            && self.changes.get(&instance.app).is_some_and(is_its)
            && match kept {
                Some(kept) => kept.evidence.is_none() && kept.instance == instance.id,
                None => self.failures.len() < FAILURES_KEPT,
            }
    }

    /// Returns whether the app belongs to the current step.
    pub fn is_in_current_step(&self, app: &AppId) -> bool {
        self.changes.get(app).is_some_and(|it| it.step == self.step)
    }

    /// Returns the number of steps.
    pub fn n_steps(&self) -> u32 {
        self.changes.values().map(|it| it.step).max().unwrap_or(0)
    }

    /// Returns the progress deadline. There is none while it is paused or removing apps, since removals are not undone,
    /// or while it only observes canaries.
    ///
    /// For a deployment that only observes, this is when it succeeds.
    pub fn due(&self) -> Option<ClusterTime> {
        if self.observes_until.is_some() {
            return self.observes_until.filter(|_| self.is_active());
        }
        let removes = || self.changes.values().any(|it| it.to.is_none() && !it.settled && it.step <= self.step);
        let fails = self.deadline_ms > 0
            && self.is_active()
            && self.paused.is_none()
            && !removes()
            && !self.only_awaits_verdicts();
        fails.then(|| self.progress_at.plus_ms(self.deadline_ms).plus_ms(self.live_ms))
    }
}

/// A deployment's options and provenance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeploymentOptions {
    /// The progress deadline in milliseconds, or 0 for none. Defaults to the app labels and cluster settings.
    #[serde(default)]
    pub deadline_ms: Option<u64>,
    /// Whether to roll back on failure. Defaults to the app labels and cluster settings.
    #[serde(default)]
    pub rolls_back: Option<bool>,
    /// The source of the change. The caller is taken from the log entry.
    #[serde(default)]
    pub provenance: Provenance,
    /// Whether to supersede a failing deployment of the same apps.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub takes_over: bool,
}
