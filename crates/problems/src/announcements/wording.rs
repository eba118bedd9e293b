//! Words an event from the current list and state.

use super::view::{Group, View};
use crate::{Fix, Kind, Severity};
use cluster::State;
use model::notification::{Announcement, Topic};
use model::{AppId, DeploymentId};
use wire::shell::clip;
use wire::v3::{NotificationEvent, ProblemFix};

const SUMMARY_BYTES_MAX: usize = 600;
const EFFECT_BYTES_MAX: usize = 200;
const EFFECTS_MAX: usize = 5;
const FIXES_MAX: usize = 3;

/// Returns an event as a channel receives it. `last_cause` stands in for a problem that is no longer listed.
pub(super) fn describe(
    view: &View<'_>,
    event: &Announcement,
    last_cause: Option<&str>,
    ui_url: &str,
) -> NotificationEvent {
    let state = view.facts.state;
    let problems = || "problems".to_owned();
    let (described, page) = match &event.topic {
        Topic::Opened(key) => (problem(view, key, last_cause, "problem.opened"), problems()),
        Topic::Escalated(key) => (problem(view, key, last_cause, "problem.escalated"), problems()),
        Topic::Resolved(key) => (resolution(view, key), problems()),
        Topic::DeploymentFailed(id, app) => (deployment(view, *id, app), format!("deployment/{id}")),
        Topic::Failover(app) => (failover(state, app), format!("app{app}")),
    };
    let failovers = event.failovers.iter().map(|app| failover(state, app).summary);
    let mut effects: Vec<String> = failovers.chain(described.effects).collect();
    if effects.len() > EFFECTS_MAX {
        let n_more = effects.drain(EFFECTS_MAX..).count();
        effects.push(format!("and {n_more} more"));
    }
    NotificationEvent {
        incident: event.incident.to_string(),
        severity: if event.is_critical { Severity::Critical } else { Severity::Warning }.name().to_owned(),
        since: event.since.to_string(),
        summary: clip(&described.summary, SUMMARY_BYTES_MAX),
        effects: effects.iter().map(|effect| clip(effect, EFFECT_BYTES_MAX)).collect(),
        link: format!("{ui_url}/ui/{page}"),
        ..described
    }
}

/// Describes a problem by its key alone.
fn outline(key: &str, event_type: &str, job_type: &str) -> NotificationEvent {
    let (code, subject) = key.split_once(':').unwrap_or((key, "/"));
    let kind = Kind::parse(code);
    let mut title = kind.map_or(code, |kind| kind.title()).to_owned();
    if subject != "/" {
        title = format!("{title}: {subject}");
    }
    NotificationEvent {
        kind: if kind == Some(Kind::JobFailed) { job_type } else { event_type }.to_owned(),
        code: Some(code.to_owned()),
        subject: subject.to_owned(),
        summary: title.clone(),
        title,
        fixes: kind.map(|kind| Fix::runbook(kind).render().description).into_iter().collect(),
        ..NotificationEvent::default()
    }
}

/// Returns the sentence about the cause of a listed problem.
pub(super) fn cause(view: &View<'_>, key: &str) -> Option<String> {
    view.group_of(key).map(summary)
}

fn summary(group: &Group<'_>) -> String {
    match group.outside_cause {
        Some(title) => format!("{title}, so {}", group.head.message),
        None => group.head.message.clone(),
    }
}

fn problem(view: &View<'_>, key: &str, last_cause: Option<&str>, event_type: &str) -> NotificationEvent {
    let mut event = outline(key, event_type, "job.failed");
    let Some(group) = view.group_of(key) else {
        let prefix = if view.facts.list.is_resolved(key) { "this has since ended: " } else { "" };
        event.summary = format!("{prefix}{}", last_cause.unwrap_or(&event.title));
        return event;
    };
    event.summary = summary(group);
    event.effects = group.effects.iter().map(|effect| effect.message.clone()).collect();
    // A message may be read hours later, when a fix that can lose data is no longer right.
    let (risky, safe): (Vec<&ProblemFix>, Vec<_>) = group.head.fixes.iter().partition(|fix| fix.can_lose_data);
    let runbook = std::mem::take(&mut event.fixes);
    event.fixes = safe.iter().take(FIXES_MAX).map(|fix| fix.description.clone()).collect();
    if !risky.is_empty() {
        event.fixes.push("see `ekiden problem list` for the fixes that can lose data".to_owned());
    } else if event.fixes.is_empty() {
        event.fixes = runbook;
    }
    event
}

fn resolution(view: &View<'_>, key: &str) -> NotificationEvent {
    let summary = if view.is_filtered_out(key) {
        "it is still listed, but no longer within this channel's severity and projects"
    } else {
        "the problem and its effects have ended"
    };
    let event = outline(key, "problem.resolved", "job.recovered");
    NotificationEvent { summary: summary.to_owned(), fixes: Vec::new(), ..event }
}

fn deployment(view: &View<'_>, id: DeploymentId, app: &AppId) -> NotificationEvent {
    let project = view.channel.projects.iter().find(|project| project.covers(app.as_str()));
    let scoped = project.map(|project| view.facts.state.within(project));
    let state = scoped.as_ref().unwrap_or(view.facts.state);
    let mut event = NotificationEvent {
        kind: "deployment.failed".to_owned(),
        subject: app.to_string(),
        title: format!("A deployment failed: {app}"),
        summary: format!("the deployment of {app} failed"),
        ..NotificationEvent::default()
    };
    if let Some(deployment) = state.deployment(id) {
        let report = render::deployment_report(state, deployment, view.facts.now);
        let (diagnosis, evidence) = (report.diagnoses.first(), report.evidence.first());
        let cause = diagnosis.map(|diagnosis| &diagnosis.cause).or(evidence.map(|failure| &failure.message));
        let cause = cause.filter(|cause| !report.waiting.iter().any(|reason| reason.contains(cause.as_str())));
        let reasons: Vec<&str> = cause.into_iter().chain(&report.waiting).map(String::as_str).collect();
        event.summary = format!("{}: {}", event.summary, reasons.join("; "));
        event.effects.extend(report.by.as_ref().map(|_| "a rollback to the previous version was started".to_owned()));
        event.fixes.extend(diagnosis.map(|diagnosis| diagnosis.fix.clone()));
    }
    event.fixes.push(format!("see `ekiden deployment show {id}`"));
    event
}

fn failover(state: &State, app: &AppId) -> NotificationEvent {
    let primary = state.app(app).and_then(|app| state.reservation(app.replication.as_ref()?.primary));
    let place = primary.map(|volume| format!("; the primary is now on {}", volume.node)).unwrap_or_default();
    NotificationEvent {
        kind: "database.failover".to_owned(),
        subject: app.to_string(),
        title: format!("A database failed over: {app}"),
        summary: format!("{app} failed over because its primary was unavailable{place}"),
        fixes: vec![format!("check that the former primary returns as a standby with `ekiden status {app}`")],
        ..NotificationEvent::default()
    }
}
