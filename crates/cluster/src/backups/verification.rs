//! Decides when a backup is verified, and reports the result.
//!
//! As with backups, the store is the only record: each result is stored with its snapshot.

use super::temporary_instance::{self, NoRoom};
use super::{Assessor, Observation, POLL_MS_MIN, Source, unchanged_since};
use crate::state::State;
use model::protocol::{DataState, VerifyRequest};
use model::{App, BackupPolicy, DataSnapshot, NodeId, SnapshotName, Timestamp, Verification, VerificationOutcome};
use std::collections::BTreeSet;

/// After a failure, the next backup is verified, but no sooner than this.
const AFTER_FAILURE_MS: u64 = 60 * 60 * 1000;

/// The delay after an agent has skipped a verification. It may have restored much of the data by then.
const AFTER_SKIP_MS: u64 = 30 * 60 * 1000;

/// The delay after a request that left no trace, for example because the agent restarted.
const LOST_REQUEST_RETRY_MS: u64 = 30 * 1000;

/// The longest interval at which the stores are listed while a verification runs or waits.
const POLL_MS_MAX: u64 = 30 * 1000;

/// The status of the verification of an app's backups, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// Scheduled verifications are turned off.
    Off,
    /// The last one passed.
    Passed,
    /// The last one found the data complete, but could not check the app on it.
    Readable,
    /// There is no backup yet, or its verification is about to start.
    Pending,
    /// One is in progress.
    Running,
    /// One is due, but cannot run.
    Skipped,
    /// The last one failed.
    Failed,
}

/// The verification of an app's backups, and the next step.
#[derive(Clone, Debug)]
pub struct Report {
    /// The worst status among its volumes.
    pub status: Status,
    /// The cause of that status.
    pub reason: Option<String>,
    /// The newest backup that has a result.
    pub last: Option<LastResult>,
    /// The verification to start now.
    pub start: Option<VerifyRequest>,
    /// Since when a verification has been running or due.
    open_since: Option<Timestamp>,
}

/// A backup and the result of its verification.
#[derive(Clone, Debug)]
pub struct LastResult {
    /// The backup.
    pub snapshot: SnapshotName,
    /// The result.
    pub verification: Verification,
}

impl Status {
    /// Returns the status's public name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Passed => "passed",
            Self::Readable => "readable",
            Self::Pending => "pending",
            Self::Running => "running",
            Self::Skipped => "skipped",
            Self::Failed => "failed",
        }
    }

    const fn of(outcome: &VerificationOutcome) -> Self {
        match outcome {
            VerificationOutcome::Running => Self::Running,
            VerificationOutcome::Passed => Self::Passed,
            VerificationOutcome::Readable(_) => Self::Readable,
            VerificationOutcome::Failed(_) => Self::Failed,
            VerificationOutcome::Skipped(_) => Self::Skipped,
        }
    }
}

impl Report {
    /// Combines the reports of two volumes.
    pub(super) fn merge(self, other: Self) -> Self {
        let (worse, other) = if other.status > self.status { (other, self) } else { (self, other) };
        Self { start: worse.start.or(other.start), open_since: worse.open_since.max(other.open_since), ..worse }
    }

    /// Returns how soon to list the stores again, if a verification is running or due.
    pub(super) fn poll_ms(&self, now: Timestamp) -> Option<u64> {
        let since = if self.start.is_some() { now } else { self.open_since? };
        Some((now.since_ms(since) / 4).clamp(POLL_MS_MIN, POLL_MS_MAX))
    }

    /// Sets the progress of a verification that is running or due. An earlier failure stays until one succeeds.
    fn with_progress(self, since: Timestamp, status: Status, reason: Option<String>) -> Self {
        let report = Self { open_since: Some(since), ..self };
        if report.status == Status::Failed { report } else { Self { status, reason, ..report } }
    }
}

/// Returns the nodes, apart from those with its data, whose stores must be listed to verify an app's backups.
pub fn other_nodes(state: &State, app: &App, seen: &Observation) -> BTreeSet<NodeId> {
    let attempts = seen.copies().filter(|(_, snapshot, _)| snapshot.verification_attempt.is_some());
    let mut nodes: BTreeSet<NodeId> = attempts.map(|(node, ..)| node.clone()).collect();
    let policy = BackupPolicy::of(&app.current.spec.policy.settings);
    if policy.is_some_and(|it| it.verify_interval_ms.is_some()) {
        nodes.extend(temporary_instance::spare_nodes(state, app));
    }
    nodes
}

/// Returns the newest of these snapshots that has a result.
fn last_result<'a>(snapshots: impl Iterator<Item = &'a DataSnapshot>) -> Option<(&'a DataSnapshot, &'a Verification)> {
    let results = snapshots.filter_map(|snapshot| Some((snapshot, snapshot.verification.as_deref()?)));
    results.max_by_key(|(snapshot, result)| (snapshot.taken, result.started))
}

impl Assessor<'_> {
    /// Reports on the verification of a source's backups, of which `newest` is the last intact one.
    pub(super) fn verification(&self, source: Option<&Source<'_>>, newest: Option<&DataSnapshot>) -> Report {
        let backups = || self.backups(source).map(|(snapshot, _)| snapshot);
        // A manual snapshot shows just as well whether the app's data can be restored.
        let mut last = last_result(backups().chain(self.manual_snapshots(source)));
        let is_on = self.policy.verify_interval_ms.is_some();
        if !is_on {
            // Turning verification off also dismisses its results. `data verify` may have added one since.
            last = last
                .filter(|(_, result)| result.started >= unchanged_since(self.app, |settings| &settings.backup_verify));
        }
        let without_result = if is_on { Status::Pending } else { Status::Off };
        let report = Report {
            status: last.map_or(without_result, |(_, result)| Status::of(&result.outcome)),
            reason: last.and_then(|(_, result)| result.outcome.reason()).map(str::to_owned),
            last: last.map(|(snapshot, result)| LastResult { snapshot: snapshot.id(), verification: result.clone() }),
            start: None,
            open_since: None,
        };
        let attempts = || backups().filter_map(|snapshot| snapshot.verification_attempt.as_deref());
        if let Some(running) = attempts().find(|it| it.outcome == VerificationOutcome::Running) {
            return report.with_progress(running.started, Status::Running, None);
        }
        let is_due = |newest: &&DataSnapshot| {
            self.is_verification_due(newest, last_result(backups())) || self.is_verification_due(newest, last)
        };
        let Some(newest) = newest.filter(is_due) else { return report };

        // A deploy may have removed the obstacle, so it ends the delays.
        let answered = backups().filter_map(|it| Some(it.verification.as_ref()?.started)).max();
        let is_recent = |at: Timestamp, delay_ms: u64| {
            Some(at) > answered && at >= self.app.current.version && at <= self.now && self.now.since_ms(at) < delay_ms
        };
        if let Some(skipped) = attempts().find(|it| is_recent(it.started, it.duration_ms.saturating_add(AFTER_SKIP_MS)))
        {
            return report.with_progress(skipped.started, Status::Skipped, skipped.outcome.reason().map(str::to_owned));
        }
        if let Some(request) =
            self.seen.verification_attempt.as_ref().filter(|it| is_recent(it.at, LOST_REQUEST_RETRY_MS))
        {
            let status = if request.error.is_some() { Status::Skipped } else { Status::Pending };
            return report.with_progress(request.at, status, request.error.clone());
        }
        let is_readable = |node: &&NodeId| self.seen.stores.get(*node).is_some_and(|it| it.error.is_none());
        let copies = self.seen.copies().filter(|(_, it, state)| it.id() == newest.id() && **state == DataState::Kept);
        let nodes = copies.map(|(node, ..)| node).filter(is_readable);
        match temporary_instance::request(self.state, self.app, newest, nodes, self.now) {
            Ok(start) => Report { start: Some(start), ..report.with_progress(newest.taken, Status::Pending, None) },
            Err(NoRoom(reason)) => report.with_progress(newest.taken, Status::Skipped, Some(reason)),
        }
    }

    fn manual_snapshots(&self, source: Option<&Source<'_>>) -> impl Iterator<Item = &DataSnapshot> {
        let volume = source.and_then(|it| it.volume);
        self.seen.copies().map(|(_, snapshot, _)| snapshot).filter(move |snapshot| {
            let origin = snapshot.origin;
            !origin.scheduled && origin.cluster == Some(self.state.cluster()) && origin.volume == volume
        })
    }

    fn is_verification_due(&self, newest: &DataSnapshot, last: Option<(&DataSnapshot, &Verification)>) -> bool {
        let Some(interval_ms) = self.policy.verify_interval_ms else { return false };
        let Some((verified, result)) = last else { return true };
        let has_failed = !result.outcome.is_success();
        // A deploy may have fixed the restore command.
        if has_failed && newest.taken >= verified.taken && self.app.current.configured > result.started {
            return true;
        }
        let interval_ms = if has_failed { interval_ms.min(AFTER_FAILURE_MS) } else { interval_ms };
        let has_elapsed = self.now < result.started || self.now.since_ms(result.started) >= interval_ms;
        newest.taken > verified.taken && (has_elapsed || newest.origin.volume != verified.origin.volume)
    }
}
