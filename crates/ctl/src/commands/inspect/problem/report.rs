//! Fetches and words the server's list of problems, for every command that shows it.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::data::recovery;
use crate::commands::inspect::status;
use crate::error::Result;
use crate::output::table::Tone;
use wire::v3::{
    AppSummaryList, ClusterProblem, NodeList, NotChecked, ProblemFix, ProblemList, ProblemSubject, Severity,
};

/// Further notes of one sort are only counted.
const NOTES_MAX: usize = 10;

/// Returns the problems of the apps at or under `path`, and those of nodes and servers.
pub(crate) async fn fetch(session: &Session<'_>, path: &str) -> Result<ProblemList> {
    match fetch_optional(session, path, false).await? {
        Some(list) => Ok(list),
        None => of_older_server(session, path).await,
    }
}

/// Returns `None` if the leader is older than 0.5.0.
pub(crate) async fn fetch_optional(session: &Session<'_>, path: &str, refresh: bool) -> Result<Option<ProblemList>> {
    let request = Request::get("/v3/problems").with_flag("refresh", refresh);
    let request = if path == "/" { request } else { request.with("app", path) };
    Ok(session.request_optional(request).await?.map(|(list, _)| list))
}

/// Like [`fetch`], for commands whose other output is useful without the list.
pub(crate) async fn fetch_or_unchecked(session: &Session<'_>, path: &str) -> ProblemList {
    fetch(session, path).await.unwrap_or_else(|error| unchecked(error.message.into()))
}

/// Lists the statuses and recovery steps that an older server reports, so that scripts still see a failing app.
pub(crate) async fn of_older_server(session: &Session<'_>, path: &str) -> Result<ProblemList> {
    let reason = "backups, volumes, stores, gateways and certificates, because the leader is older than 0.5.0";
    let mut list = unchecked(reason.to_owned());
    let mut add = |check: &str, id: &str, status: &str, is_critical: bool, message, fix: Option<ProblemFix>| {
        let command = format!("ekiden explain {id}");
        let (action, description) = ("inspect".to_owned(), format!("see `{command}`"));
        let explain = ProblemFix { action, description, command: Some(command), ..ProblemFix::default() };
        list.problems.push(ClusterProblem {
            severity: if is_critical { Severity::Critical } else { Severity::Warning },
            subject: ProblemSubject { kind: String::new(), id: id.to_owned() },
            fixes: fix.into_iter().chain([explain]).collect(),
            message,
            code: status.to_owned(),
            status: status.to_owned(),
            check: check.to_owned(),
            ..ClusterProblem::default()
        });
    };
    for node in session.request::<NodeList>(Request::get("/v3/nodes")).await?.0.nodes {
        if let status @ ("lost" | "silent" | "degraded") = node.status.as_str() {
            add("nodes", &node.name, status, status != "degraded", format!("{} is {status}", node.name), None);
        }
    }
    let apps = session.request::<AppSummaryList>(status::apps_request(path)).await?.0.apps;
    for app in apps.iter().filter(|app| status::explain_command(app).is_some()) {
        let (status, message) = (app.how.status.as_str(), format!("{} is {}", app.id, status::status_text(&app.how)));
        let is_down = app.instances.healthy == 0 && app.job.is_none() && !matches!(status, "waiting" | "deploying");
        add("apps", &app.id, status, is_down || status == "crash-looping", message, None);
    }
    for step in recovery::fetch(session, path).await? {
        let (action, can_lose_data) = ("recover".to_owned(), step.apps.contains(&step.id));
        let fix = ProblemFix { action, description: step.advice, command: step.command, request: None, can_lose_data };
        add("recovery", &step.id, &step.kind, true, format!("{}: {}", step.id, step.message), Some(fix));
    }
    Ok(list)
}

fn unchecked(reason: String) -> ProblemList {
    let not_checked = vec![NotChecked { check: "problems".to_owned(), reason, ..NotChecked::default() }];
    ProblemList { not_checked, ..ProblemList::default() }
}

/// Describes the problems of one app or node, each with its cause and fixes, and what was not checked.
pub(crate) fn lines_about(list: &ProblemList, id: &str) -> Vec<String> {
    let concerns = |problem: &ClusterProblem| problem.subject.id == id || problem.apps.iter().any(|app| app == id);
    let (mut lines, mut last_fixes) = (Vec::new(), String::new());
    for cause in list.problems.iter().filter(|cause| cause.with_effects().any(concerns)) {
        for problem in cause.with_effects().filter(|problem| problem.key == cause.key || concerns(problem)) {
            let muted = problem.mute.as_ref().map(|mute| format!(" (muted until {})", mute.until)).unwrap_or_default();
            lines.push(format!("{} {}{muted}: {}", problem.severity.name(), problem.code, problem.message));
            let fixes = fixes(problem);
            if !fixes.is_empty() && fixes != last_fixes {
                lines.push(format!("  fix: {fixes}"));
                last_fixes = fixes;
            }
        }
    }
    let unknown = list.not_checked.iter().filter(|entry| {
        entry.subject.id == id || entry.subject.id.is_empty() || entry.apps.iter().any(|app| app == id)
    });
    lines.extend(unknown.map(|entry| format!("not checked: {}", entry.reason)));
    lines
}

/// Notes what was not checked, and the conditions that may become problems. Returns whether there were any.
pub(crate) fn note_uncertain(session: &mut Session<'_>, list: &ProblemList) -> bool {
    let pending = list.pending.iter().filter(|problem| problem.needs_attention());
    let unknown = list.not_checked.iter().map(|entry| format!("not checked: {}", entry.reason));
    let mut notes: Vec<_> = unknown.chain(pending.map(|problem| format!("pending: {}", problem.message))).collect();
    notes.dedup();
    for note in notes.iter().take(NOTES_MAX) {
        session.note(note);
    }
    if notes.len() > NOTES_MAX {
        session.note(&format!("and {} more; see `ekiden problem list -o json`", notes.len() - NOTES_MAX));
    }
    !notes.is_empty()
}

pub(crate) fn fixes(problem: &ClusterProblem) -> String {
    problem.fixes.iter().map(describe).collect::<Vec<_>>().join("; ")
}

pub(crate) fn describe(fix: &ProblemFix) -> String {
    format!("{}{}", fix.description, if fix.can_lose_data { " (this can lose data)" } else { "" })
}

/// Marks the first cell of an effect, unless a program reads the table.
pub(crate) fn nested(session: &Session<'_>, cell: &str, is_effect: bool) -> String {
    format!("{}{cell}", if is_effect && session.is_human_readable() { "└ " } else { "" })
}

pub(crate) fn tone(problem: &ClusterProblem) -> Tone {
    match problem.severity {
        _ if !problem.needs_attention() => Tone::Muted,
        Severity::Critical => Tone::Bad,
        Severity::Warning | Severity::Notice => Tone::Busy,
    }
}
