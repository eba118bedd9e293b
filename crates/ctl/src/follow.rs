//! Watches deployments until they finish or the wait times out.

mod canaries;
mod failures;
pub(crate) mod operations;

pub(crate) use failures::{diagnosis_lines, failure_lines, repeats};

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::progress::Progress;
use canaries::CanaryLog;
use clap::Args;
use failures::{FailureLog, has_details};
use std::time::Duration;
use tokio::time::Instant;
use wire::v2::{AppInfo, AppSingle, PodStatus, Queue, QueueItem};
use wire::v3::{AppSummary, Canary, Change, Diagnosis, FailureDiagnostics, InstanceCounts};

/// Options for waiting for a deployment.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct Wait {
    /// Wait for the deployment to finish and show its progress
    #[arg(id = "wait", short, long)]
    pub(crate) is_wanted: bool,
    /// The maximum time to wait; the deployment continues after a timeout [default: 10m, plus the steps of canaries]
    #[arg(long, value_name = "TIME", value_parser = wire::time::parse_duration)]
    pub(crate) timeout: Option<Duration>,
    /// Stop waiting as soon as an instance fails or cannot be placed
    #[arg(long)]
    pub(crate) fail_fast: bool,
    /// Report only slow steps, because the deployment is part of a larger command.
    #[arg(skip)]
    pub(crate) is_terse: bool,
    #[arg(skip)]
    pub(crate) on_certain_failure: OnCertainFailure,
}

impl Wait {
    /// The time to wait without `--timeout`, apart from the steps of canaries.
    const DEFAULT_TIMEOUT: Duration = Duration::from_mins(10);

    /// Returns how long to wait for deployments whose canaries take `canary_time`.
    pub(crate) fn limit(&self, canary_time: Duration) -> Duration {
        self.timeout.unwrap_or(Self::DEFAULT_TIMEOUT.saturating_add(canary_time))
    }
}

/// What a wait does when an app is not expected to recover without a change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum OnCertainFailure {
    /// Keeps waiting, and mentions `--fail-fast`.
    #[default]
    Unspecified,
    Stop,
    KeepWaiting,
}

/// The outcome of watching a deployment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WatchOutcome {
    Succeeded,
    Failed,
    /// Rolled back by the given deployment.
    RolledBack(Option<String>),
    /// Superseded by the given deployment.
    Superseded(Option<String>),
    /// Cancelled by a user, without a rollback.
    Cancelled,
    /// Still running, but the wait timed out.
    TimedOut,
    /// Still running, but no node can run its instances.
    CannotPlace,
    /// Still running, but an instance failed and `--fail-fast` is set.
    InstanceFailed,
    /// Still running, but an app is not expected to recover without a change.
    CertainFailure,
}

impl WatchOutcome {
    /// Returns the value for machine-readable output.
    pub(crate) const fn as_str(&self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::RolledBack(_) => "rolled_back",
            Self::Superseded(_) => "superseded",
            Self::Cancelled => "cancelled",
            Self::TimedOut => "timed_out",
            Self::CannotPlace => "cannot_place",
            Self::InstanceFailed | Self::CertainFailure => "instance_failed",
        }
    }

    /// Returns whether the deployment is still running.
    pub(crate) const fn is_in_progress(&self) -> bool {
        matches!(self, Self::TimedOut | Self::CannotPlace | Self::InstanceFailed | Self::CertainFailure)
    }
}

/// The result of watching a deployment.
#[derive(Clone, Debug)]
pub(crate) struct WatchResult {
    pub(crate) deployment: String,
    /// The target version of its apps.
    pub(crate) version: String,
    pub(crate) outcome: WatchOutcome,
    /// The affected apps and their final status, such as `is live  3/3 healthy`.
    pub(crate) apps: Vec<(String, String)>,
    /// What it was last waiting for.
    pub(crate) reasons: Vec<String>,
    /// Diagnostics of failed instances.
    pub(crate) evidence: Vec<FailureDiagnostics>,
    /// The tasks in `evidence` whose kind of failure was printed during the wait.
    pub(crate) printed: Vec<String>,
    /// The causes and fixes of the failing apps.
    pub(crate) diagnoses: Vec<Diagnosis>,
    /// The time since the first poll.
    pub(crate) elapsed: Duration,
    /// The least time that the steps of its canaries take.
    pub(crate) canary_time: Duration,
}

/// Extra polls of a failed deployment, to wait for its failure diagnostics. Agents collect them milliseconds after an
/// instance exits.
const DIAGNOSTICS_POLLS: u32 = 10;

/// Watches deployments until all have finished or the timeout expires.
pub(crate) async fn follow(session: &mut Session<'_>, ids: Vec<String>, wait: &Wait) -> Result<Vec<WatchResult>> {
    let began_at = Instant::now();
    let began_ms = session.now_ms();
    let mut progress = Progress::new(session, wait.is_terse);
    let mut watched: Vec<Watched> = ids.into_iter().map(Watched::new).collect();
    let mut look = session.intervals().poll;
    let mut failures = FailureLog::default();
    let mut canaries = CanaryLog::default();
    loop {
        session.set_following(watched.iter().filter(|it| it.outcome.is_none()).map(|it| it.id.clone()));
        for it in watched.iter_mut().filter(|it| it.outcome.is_none()) {
            it.poll(session, wait).await?;
            it.elapsed = Duration::from_millis(session.now_ms().saturating_sub(began_ms));
        }
        for line in watched.iter().flat_map(|it| &it.canaries).flat_map(|(app, canary)| canaries.news(app, canary)) {
            progress.clear(session);
            session.note(&line);
        }
        if watched.iter().all(|it| it.outcome.is_some()) {
            break;
        }
        let canary_time = watched.iter().map(Watched::canary_time).max().unwrap_or_default();
        let left = wait.limit(canary_time).saturating_sub(began_at.elapsed());
        if left.is_zero() {
            let queue = queue(session).await;
            watched.iter_mut().filter(|it| it.outcome.is_none()).for_each(|it| it.time_out(&queue));
            break;
        }
        for it in watched.iter().filter(|it| it.is_running && it.outcome.is_none() && !wait.fail_fast) {
            failures.print(session, &mut progress, (&it.evidence, &it.diagnoses), wait);
        }
        show(session, &mut progress, &watched);
        tokio::time::sleep(look.min(left)).await;
        look = (look + session.intervals().poll / 16).min(session.intervals().poll * 6);
    }
    // In line-by-line output, print the final state too.
    if !session.draws_in_place() {
        show(session, &mut progress, &watched);
    }
    progress.clear(session);
    session.set_following([]);
    Ok(watched.into_iter().map(|it| it.end(&failures)).collect())
}

fn show(session: &mut Session<'_>, progress: &mut Progress, watched: &[Watched]) {
    let apps: Vec<&AppProgress> = watched.iter().flat_map(|it| &it.apps).collect();
    let line = |it: &&AppProgress| if apps.len() == 1 { it.count.clone() } else { format!("{}  {}", it.id, it.count) };
    let lines: Vec<String> = apps.iter().filter(|it| !it.count.is_empty()).map(line).collect();
    let reasons: Vec<String> = watched.iter().flat_map(Watched::progress_reasons).cloned().collect();
    progress.show(session, &lines, &reasons);
}

async fn queue(session: &Session<'_>) -> Queue {
    session.request::<Queue>(Request::get("/v2/queue")).await.map_or_else(|_| Queue::default(), |it| it.0)
}

/// A deployment being watched.
struct Watched {
    id: String,
    version: String,
    apps: Vec<AppProgress>,
    reasons: Vec<String>,
    /// The error of the last poll, if it failed.
    poll_error: Option<String>,
    outcome: Option<WatchOutcome>,
    /// Whether the server last reported the deployment as in progress.
    is_running: bool,
    evidence: Vec<FailureDiagnostics>,
    diagnoses: Vec<Diagnosis>,
    /// Its canaries by app.
    canaries: Vec<(String, Canary)>,
    /// The tasks that had failed before the first poll.
    earlier_failures: Option<Vec<String>>,
    /// The remaining extra polls for diagnostics.
    polls_left: u32,
    elapsed: Duration,
}

/// The last observed state of an app in a watched deployment.
struct AppProgress {
    id: String,
    /// For example, `2/3 healthy`.
    count: String,
    /// Its final status, such as `is live` or `is removed`.
    done: &'static str,
    /// A failure since the deployment began.
    failure: Option<String>,
}

impl Watched {
    fn new(id: String) -> Self {
        let (version, poll_error, outcome) = (String::new(), None, None);
        let (apps, reasons, evidence, diagnoses) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        let (polls_left, elapsed) = (DIAGNOSTICS_POLLS, Duration::ZERO);
        Self {
            id,
            version,
            apps,
            reasons,
            poll_error,
            outcome,
            is_running: true,
            evidence,
            diagnoses,
            canaries: Vec::new(),
            earlier_failures: None,
            polls_left,
            elapsed,
        }
    }

    /// Returns how long its canaries take if they run one after another.
    fn canary_time(&self) -> Duration {
        self.canaries.iter().map(|(_, it)| canaries::duration(it)).fold(Duration::ZERO, Duration::saturating_add)
    }

    /// Returns the reasons for the wait, without the failures that are printed with their diagnoses.
    fn progress_reasons(&self) -> impl Iterator<Item = &String> {
        let diagnosed = || self.evidence.iter().filter(|it| self.diagnoses.iter().any(|other| other.app == it.app));
        self.reasons.iter().filter(move |reason| !diagnosed().any(|it| repeats(reason, it))).chain(&self.poll_error)
    }

    /// Polls the deployment. Temporary failures, such as during a leader election, are retried on the next poll.
    async fn poll(&mut self, session: &Session<'_>, wait: &Wait) -> Result<()> {
        match self.try_poll(session, wait).await {
            Ok(()) => self.poll_error = None,
            Err(err) if matches!(err.kind, Kind::Unreachable | Kind::Temporary) => {
                self.poll_error = Some(err.message.into());
            }
            Err(err) => return Err(err),
        }
        Ok(())
    }

    async fn try_poll(&mut self, session: &Session<'_>, wait: &Wait) -> Result<()> {
        let request = Request::get(format!("/v3/deployments/{}", self.id));
        let (seen, _) = session.request::<wire::v3::Deployment>(request).await.map_err(add_not_found_hint)?;
        let mut apps = Vec::new();
        for change in &seen.changes {
            apps.push(poll_app(session, change, &seen.version).await?);
        }
        self.reasons = match &apps[..] {
            // With a single app, its name is redundant.
            [one] => seen.waiting.iter().map(|it| without_name(it, &one.id)).collect(),
            _ => seen.waiting,
        };
        self.canaries = seen.changes.into_iter().filter_map(|it| Some((it.app, it.canary?))).collect();
        self.apps = apps;
        self.version = seen.version;
        self.evidence = seen.evidence;
        self.diagnoses = seen.diagnoses;
        self.is_running = seen.status == "running";
        self.outcome = verdict(&seen.status, seen.by);
        let is_certain = self.is_running && seen.paused.is_none() && self.has_certain_failure();
        // Only a user can give an app its data, so this applies to every version of the app file.
        let lacks_data = self.diagnoses.iter().any(|diagnosis| diagnosis.kind == "data");
        if is_certain && lacks_data && wait.on_certain_failure != OnCertainFailure::KeepWaiting {
            self.outcome = Some(WatchOutcome::CannotPlace);
        } else if is_certain && wait.on_certain_failure == OnCertainFailure::Stop {
            self.outcome = Some(WatchOutcome::CertainFailure);
        }
        if wait.fail_fast && self.outcome.is_none() {
            if self.apps.iter().any(|it| it.failure.is_some()) {
                self.outcome = Some(WatchOutcome::InstanceFailed);
            } else if self.cannot_place(&queue(session).await) {
                self.outcome = Some(WatchOutcome::CannotPlace);
            }
        }
        let has_failed = seen.status == "failed" || self.outcome == Some(WatchOutcome::InstanceFailed);
        let has_failed =
            has_failed || (self.outcome == Some(WatchOutcome::CertainFailure) && !self.evidence.is_empty());
        if has_failed && !self.evidence.iter().any(has_details) && self.polls_left > 0 {
            self.polls_left -= 1;
            self.outcome = None;
        }
        Ok(())
    }

    /// Returns whether an app cannot recover. It gets one more attempt after the wait begins, because the user may just
    /// have fixed the cause, as by pushing the image.
    fn has_certain_failure(&mut self) -> bool {
        let evidence = &self.evidence;
        let earlier = self.earlier_failures.get_or_insert_with(|| evidence.iter().map(|it| it.task.clone()).collect());
        let is_earlier = |app: &str| evidence.iter().any(|it| it.app == app && earlier.contains(&it.task));
        self.diagnoses.iter().any(|it| it.certain && !is_earlier(&it.app))
    }

    fn time_out(&mut self, queue: &Queue) {
        self.outcome = Some(if self.cannot_place(queue) { WatchOutcome::CannotPlace } else { WatchOutcome::TimedOut });
    }

    /// Returns whether an app is waiting only for a node that can run it.
    fn cannot_place(&self, queue: &Queue) -> bool {
        let ours = queue.queue.iter().filter(|it| self.apps.iter().any(|app| app.id == it.id()));
        ours.filter(|it| it.delay.overdue).any(declines_everywhere)
    }

    fn end(self, log: &FailureLog) -> WatchResult {
        let canary_time = self.canary_time();
        let outcome = self.outcome.unwrap_or(WatchOutcome::TimedOut);
        let failures = self.apps.iter().filter_map(|it| it.failure.clone());
        let failures = failures.filter(|_| self.reasons.is_empty() && outcome.is_in_progress());
        let reasons = self.reasons.iter().cloned().chain(failures).chain(self.poll_error).collect();
        let apps = self.apps.into_iter().map(|it| {
            let done = if outcome == WatchOutcome::Succeeded { it.done } else { "" };
            let gap = if done.is_empty() || it.count.is_empty() { "" } else { "  " };
            (it.id, format!("{done}{gap}{}", it.count))
        });
        let apps = apps.collect();
        let evidence = if outcome == WatchOutcome::Succeeded { Vec::new() } else { self.evidence };
        let printed = evidence.iter().filter(|it| log.has_printed(it)).map(|it| it.task.clone()).collect();
        WatchResult {
            deployment: self.id,
            version: self.version,
            outcome,
            apps,
            reasons,
            evidence,
            printed,
            diagnoses: self.diagnoses,
            elapsed: self.elapsed,
            canary_time,
        }
    }
}

fn without_name(sentence: &str, app: &str) -> String {
    let rest = sentence.strip_prefix(app).and_then(|it| it.strip_prefix(": "));
    rest.unwrap_or(sentence).to_owned()
}

fn add_not_found_hint(err: Error) -> Error {
    if err.kind == Kind::NotFound { err.hint("list deployments with `ekiden deployment list --all`") } else { err }
}

/// Maps a status to an outcome, or `None` while the deployment is running.
fn verdict(status: &str, by: Option<String>) -> Option<WatchOutcome> {
    Some(match status {
        "running" => return None,
        "succeeded" => WatchOutcome::Succeeded,
        "rolled-back" => WatchOutcome::RolledBack(by),
        "failed" if by.is_some() => WatchOutcome::RolledBack(by),
        "superseded" => WatchOutcome::Superseded(by),
        "cancelled" => WatchOutcome::Cancelled,
        _ => WatchOutcome::Failed,
    })
}

async fn poll_app(session: &Session<'_>, change: &Change, version: &str) -> Result<AppProgress> {
    let found = session.request_optional::<AppSingle>(Request::get(format!("/v2/apps{}", change.app))).await?;
    let id = change.app.clone();
    let removes = change.to.is_none();
    if found.is_none()
        && !removes
        && let Some(seen) = poll_pod(session, change, version).await?
    {
        return Ok(seen);
    }
    let Some((single, _)) = found else {
        let done = if removes { "is removed" } else { "is gone" };
        return Ok(AppProgress { id, count: String::new(), done, failure: None });
    };
    let info = single.app;
    if removes {
        let n = change.instances.map_or(info.tasks_running, |it| it.new_running + it.old);
        return Ok(AppProgress { id, count: format!("{n} still running"), done: "is removed", failure: None });
    }
    let failure = info.last_task_failure.as_ref().filter(|it| it.timestamp.as_str() >= version);
    let failure =
        failure.map(|it| format!("last failure on {}: {}", it.slave_id.as_ref().unwrap_or(&it.host), it.message));
    let settings = wire::settings::from_labels(&info.app.labels);
    let done = match info.app.instances {
        0 => "is stopped",
        _ if settings.job_schedule.is_set() => "is scheduled",
        // A rollback restores a release job's definition without running it.
        _ if settings.is_job() && info.last_task_failure.is_some() && has_failed(session, &id).await => {
            "did not run again; its last run failed"
        }
        _ if settings.is_job() => "is done",
        _ => "is live",
    };
    if settings.is_job() && change.instances.is_none_or(|it| it.wanted == 0) {
        return Ok(AppProgress { id, count: String::new(), done, failure });
    }
    Ok(AppProgress { id, count: count(&info, change.instances), done, failure })
}

async fn has_failed(session: &Session<'_>, job: &str) -> bool {
    let found = session.request::<AppSummary>(Request::get(format!("/v3/apps{job}"))).await;
    found.is_ok_and(|(summary, _)| summary.how.status == "failed")
}

/// Polls a pod's status.
async fn poll_pod(session: &Session<'_>, change: &Change, version: &str) -> Result<Option<AppProgress>> {
    let request = Request::get(format!("/v2/pods{}::status", change.app));
    let Some((pod, _)) = session.request_optional::<PodStatus>(request).await? else { return Ok(None) };
    let wanted = pod.spec.scaling.instances;
    let stable = pod.instances.iter().filter(|it| it.status == "STABLE").count() as u32;
    let has_checks = pod.spec.containers.iter().any(|it| it.health_check.is_some());
    let failures = pod.termination_history.iter().filter(|it| it.terminated_at.as_str() >= version);
    let failure = failures.filter_map(|it| it.message.as_ref()).next_back().map(|it| format!("last failure: {it}"));
    let done = if wanted == 0 { "is stopped" } else { "is live" };
    let count = counted(has_checks, change.instances, (stable, wanted));
    Ok(Some(AppProgress { id: change.app.clone(), count, done, failure }))
}

/// Formats `2/3 healthy` and the number of old instances. During a replacement, only new instances count as healthy.
pub(crate) fn count(info: &AppInfo, counts: Option<InstanceCounts>) -> String {
    let has_checks = !info.app.health_checks.is_empty();
    let seen = if has_checks { info.tasks_healthy } else { info.tasks_running };
    counted(has_checks, counts, (seen, info.app.instances))
}

fn counted(has_checks: bool, counts: Option<InstanceCounts>, seen: (u32, u32)) -> String {
    let word = if has_checks { "healthy" } else { "running" };
    let (n, wanted, old) = counts.map_or((seen.0, seen.1, 0), |it| (it.new_serving, it.wanted, it.old));
    let old = if old == 0 { String::new() } else { format!(", {old} old") };
    format!("{n}/{wanted} {word}{old}")
}

/// Returns whether every node rejected the instance.
pub(crate) fn declines_everywhere(item: &QueueItem) -> bool {
    let summary = &item.processed_offers_summary;
    let declined: u32 = summary.reject_summary_last_offers.iter().flatten().map(|it| it.declined).sum();
    f64::from(declined) >= summary.processed_offers_count.0
}
