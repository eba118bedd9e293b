//! Checks apps and jobs. [`super::availability`] checks their instance counts.

use super::{Input, availability, count, is_one_off_command, replicas, with_reason};
use crate::{Action, Findings, Fix, Kind, Problem, Severity};
use cluster::scheduling::status::StatusKind;
use model::{App, ImportOutcome};
use wire::time;
use wire::v3::{AppSummary, DroppedSettings};

/// An app that is up is still reported after this many restarts, if the last one was recent.
const RESTARTS_MIN: u32 = 3;
const RECENT_MS: u64 = 15 * 60 * 1000;

/// The hold while new instances may only be slow, as on an overloaded node. An outage meanwhile has its own hold.
const UNCERTAIN_HOLD_S: u64 = 120;

pub(super) fn check(input: Input<'_>, found: &mut Findings) {
    let Input { state, now, .. } = input;
    for app in state.apps().filter(|app| !app.removing) {
        replicas::check(input, app, found);
        outdated_secrets(input, app, found);
        if is_calm(input, app) || (app.is_job() && is_one_off_command(app.id.as_str())) {
            continue;
        }
        let summary = render::summary(state, app, now, true);
        let status = StatusKind::ALL.into_iter().find(|status| status.name() == summary.how.status);
        let status = status.unwrap_or(StatusKind::Running);
        let mut problems = availability::problems(input, app, &summary, status);
        problems.extend(unfinished_changes(app, &summary, status));
        problems.extend(frequent_restarts(input, app).filter(|_| status == StatusKind::Running));
        for mut problem in problems {
            if let Some(diagnosis) = &summary.diagnosis {
                problem = problem.fix(Fix::manual(format!("{}; {}", diagnosis.cause, diagnosis.fix)));
            }
            found.add(problem.status(status.name()).fix(Fix::inspect(format!("ekiden explain {}", app.id))));
        }
        if let Some(dropped) = &summary.dropped_settings {
            found.add(dropped_settings(app, dropped));
        }
    }
    let n_apps = state.n_apps();
    let summary =
        if n_apps == 0 { "none waiting".to_owned() } else { format!("{}, no problems", count(n_apps, "app")) };
    found.summarize("apps", summary);
}

/// Returns whether an app has none of the problems that need its summary, which is too slow to compute for all apps.
fn is_calm(input: Input<'_>, app: &App) -> bool {
    let Input { state, now, .. } = input;
    let tally = state.tally(app);
    tally.new.serving >= app.desired_count()
        && tally.old.is_empty()
        && app.deployment.is_none()
        && app.dropped.is_none()
        && !app.is_blocked()
        && !app.has_failed_pull(now)
        && app.status_history.failing(now).is_none()
        && app.runs.as_ref().is_none_or(|runs| !runs.has_failed())
        && app.import.as_ref().is_none_or(|import| !matches!(import.outcome, Some(ImportOutcome::Failed(_))))
        && state.n_failing_new_checks(app) == 0
        && frequent_restarts(input, app).is_none()
}

/// Returns the deploys, job runs and imports that have not had their effect.
fn unfinished_changes(app: &App, summary: &AppSummary, status: StatusKind) -> Vec<Problem> {
    let (id, reason, mut problems) = (&app.id, summary.how.reason.as_deref(), Vec::new());
    let is_blocked = match status {
        StatusKind::Running | StatusKind::Idle => reason.is_some(),
        other => other == StatusKind::Failed && !app.is_job(),
    };
    let after_failures =
        |problem: Problem| problem.caused_by(Kind::AppCrashLooping, id).caused_by(Kind::AppWaiting, id);
    if is_blocked {
        let problem = Problem::new(Kind::AppBlocked, id, with_reason(&format!("{id} is blocked"), reason));
        let problem = if status == StatusKind::Failed { problem.severity(Severity::Critical) } else { problem };
        let jobs = app.awaited_jobs().into_iter().flatten();
        problems.push(jobs.fold(problem, |problem, job| problem.caused_by(Kind::JobFailed, job)));
    } else if app.is_job() && status != StatusKind::Suspended && app.runs.as_ref().is_some_and(|runs| runs.has_failed())
    {
        let cause = reason.filter(|_| status == StatusKind::Failed);
        problems.push(Problem::new(Kind::JobFailed, id, with_reason(&format!("the last run of {id} failed"), cause)));
    } else if summary.instances.outdated > 0 && app.deployment.is_none() {
        let message = format!("{id} has {} on an old version", count(summary.instances.outdated as usize, "instance"));
        problems.push(after_failures(Problem::new(Kind::AppOutdated, id, message)));
    }
    if summary.instances.failing_new_checks > 0 {
        let instances = count(summary.instances.failing_new_checks as usize, "instance");
        let message = format!("{id}: a new health check fails on {instances}");
        problems.push(after_failures(Problem::new(Kind::AppUpdateFailing, id, message)));
    } else if let Some(diagnosis) = summary.diagnosis.as_ref().filter(|_| !is_blocked && !app.is_job())
        && matches!(status, StatusKind::Deploying | StatusKind::Running | StatusKind::Waking)
    {
        let problem = Problem::new(Kind::AppUpdateFailing, id, format!("{id}: new instances fail"));
        problems.push(problem.hold_s(if diagnosis.certain { 0 } else { UNCERTAIN_HOLD_S }));
    }
    if let Some(error) = &summary.import_error {
        problems.push(Problem::new(Kind::ImportFailed, id, format!("{id}: its last import failed: {error}")));
    }
    problems
}

/// Catches an app that crashes too slowly to count as crash-looping.
fn frequent_restarts(Input { state, now, .. }: Input<'_>, app: &App) -> Option<Problem> {
    let restarts = app.status_history.restarts;
    let last = app.last_failure.as_ref().filter(|_| restarts >= RESTARTS_MIN)?;
    (state.clock(now).since_ms(last.at) < RECENT_MS).then(|| {
        let message = format!("{} has restarted {restarts} times, last at {}: {}", app.id, last.at, last.message());
        Problem::new(Kind::AppRestarting, &app.id, message)
    })
}

fn outdated_secrets(Input { state, .. }: Input<'_>, app: &App, found: &mut Findings) {
    let secrets = app.current.spec.run.secrets.values();
    for secret in secrets.filter(|secret| app.deployment.is_none() && state.outdated(app, secret).is_some()) {
        let problem = Problem::new(Kind::SecretOutdated, &app.id, format!("{} has an old value of {secret}", app.id));
        found.add(problem.fix(Fix::run("to apply the new value, run", Action::RestartApp(app.id.clone()))));
    }
}

fn dropped_settings(app: &App, dropped: &DroppedSettings) -> Problem {
    let id = &app.id;
    let backup = dropped.backup.then(|| "its backup schedule".to_owned());
    let job = dropped.job.then(|| "its job settings".to_owned());
    let routes = dropped.routes.iter().map(|name| format!("the route {name}"));
    let unprotected = dropped.unprotected_routes.iter().map(|name| format!("the protection of {name}"));
    let lost = backup.into_iter().chain(job).chain(routes).chain(unprotected).collect::<Vec<_>>().join(" and ");
    // A job that keeps exiting never finishes the deployment that made it a service.
    let force = if dropped.job { " with --force (its command now runs again whenever it exits)" } else { "" };
    let earlier = Action::Inspect(format!("ekiden app show {id} --version {}", dropped.last_version_with));
    Problem::new(Kind::SettingsDropped, id, format!("{id} lost {lost} in a write that replaced its labels"))
        .since(time::parse(&dropped.at))
        .fix(Fix::run(&format!("deploy its app file again{force}, or copy the labels from"), earlier))
        .fix(Fix::manual("if this was intended, the warning ends with the next deploy or after a week"))
}
