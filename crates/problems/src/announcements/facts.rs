//! What the state adds to the list of problems. It is replicated, so a new leader finds whatever the last one missed.

use crate::checks::is_one_off_command;
use crate::{Fix, Kind, List, Problem};
use cluster::State;
use model::operation::{Operation, OperationKind};
use model::{App, AppId, ClusterTime, DeploymentId, Outcome, RunOutcome, Timestamp};
use wire::v3::ClusterProblem;

/// How long a failed run counts although a later one has succeeded. It covers an election and the hold.
const FAILED_RUN_MS: u64 = 120_000;

/// The input of every channel's decision.
#[derive(Debug)]
pub struct Facts<'a> {
    pub(super) state: &'a State,
    pub(super) list: &'a List,
    pub(super) now: ClusterTime,
    /// The jobs that fail, but are not listed at this moment, for example because they are running again.
    pub(super) failing_jobs: Vec<ClusterProblem>,
    /// In log order.
    pub(super) occurrences: Vec<Occurrence>,
}

/// A failed deployment or a failover. Unlike a problem, it has no end.
#[derive(Debug)]
pub(super) struct Occurrence {
    /// The index of its log entry.
    pub(super) entry: u64,
    pub(super) at: Timestamp,
    /// The apps that it concerns, those that failed first.
    pub(super) apps: Vec<AppId>,
    /// `None` for a failover.
    pub(super) deployment: Option<DeploymentId>,
}

impl<'a> Facts<'a> {
    pub fn new(state: &'a State, list: &'a List, now: ClusterTime) -> Self {
        let whole = list.whole();
        let listed: Vec<_> = whole.all().filter(|problem| problem.code == Kind::JobFailed.code()).collect();
        let mut failing_jobs: Vec<_> = state.apps().filter_map(|app| failing_job(app, state.clock(now))).collect();
        failing_jobs.retain(|job| !listed.iter().any(|problem| problem.key == job.key));
        for job in &mut failing_jobs {
            job.mute = whole.mutes.iter().find(|mute| mute.code == job.code && mute.subject == job.subject.id).cloned();
        }
        let mut occurrences: Vec<_> = state.operations().filter_map(|operation| occurrence(state, operation)).collect();
        occurrences.sort_by_key(|occurrence| occurrence.entry);
        Self { state, list, now, failing_jobs, occurrences }
    }
}

fn failing_job(app: &App, clock: Timestamp) -> Option<ClusterProblem> {
    let runs = app.runs.as_ref().filter(|_| !app.removing && app.is_job() && app.current.spec.instances > 0)?;
    let ends = runs.past.iter().rev().filter_map(|run| Some((run.number, run.end.as_ref()?)));
    let results = ends.filter(|(_, end)| matches!(end.outcome, RunOutcome::Succeeded | RunOutcome::Failed));
    let (n_later, (number, end)) = results.enumerate().find(|(_, (_, end))| end.outcome == RunOutcome::Failed)?;
    (n_later == 0 || clock.since_ms(end.at) < FAILED_RUN_MS).then(|| {
        let message = format!("run {number} of {} failed: {}", app.id, end.message());
        Problem::new(Kind::JobFailed, &app.id, message)
            .fix(Fix::inspect(format!("ekiden logs {}", app.id)))
            .render(end.at)
    })
}

fn occurrence(state: &State, operation: &Operation) -> Option<Occurrence> {
    if operation.kind == OperationKind::Failover {
        let apps = vec![operation.app()?.clone()];
        return Some(Occurrence { entry: operation.id.index(), at: operation.requested_at, apps, deployment: None });
    }
    let end = operation.end.as_ref().filter(|_| operation.kind.is_deployment())?;
    let deployment = state.deployment(operation.deployment()?)?;
    matches!(deployment.outcome, Some(Outcome::Failed { .. })).then(|| {
        let mut changes: Vec<_> = deployment.changes.iter().collect();
        changes.sort_by_key(|(app, change)| (!deployment.failures.contains_key(*app), change.settled));
        let apps = changes.into_iter().map(|(app, _)| app).filter(|app| !is_one_off_command(app.as_str()));
        Occurrence { entry: end.entry, at: end.at, apps: apps.cloned().collect(), deployment: Some(deployment.id) }
    })
}
