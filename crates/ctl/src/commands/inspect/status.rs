//! `ekiden status`: an overview of the cluster, or of one app, pod or group.

mod attention;
mod unlisted;

use super::operation;
use super::problem::report;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::data::backups;
use crate::commands::apps::route::urls;
use crate::error::{Kind, Result};
use crate::output::table::{Card, Cell, Tone};
use crate::text;
use clap::Args;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use wire::v2::LeaderInfo;
use wire::v3::{AppStatus, AppSummary, AppSummaryList, NodeList};

/// Further URLs are only counted.
const URLS_MAX: usize = 5;

/// Show the status of nodes and apps, and list any problems.
#[derive(Clone, Debug, Args)]
pub struct Status {
    /// Show only this app, pod or group, such as /demo/web
    #[arg(value_parser = text::id)]
    pub(crate) id: Option<String>,
}

impl Status {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let id = self.id.as_deref().map_or_else(|| "/".to_owned(), text::app_id);
        if id == "/" {
            return print_cluster(session, &id).await;
        }
        match summary(session, &id).await {
            Ok((app, value)) => print_app(session, &app, &value).await,
            Err(err) if err.kind == Kind::NotFound => {
                let is_group = in_group(session, &id).await.is_ok_and(|it| !it.is_empty());
                if is_group { print_cluster(session, &id).await } else { Err(err) }
            }
            Err(err) => Err(err),
        }
    }
}

/// Returns the request for the summaries of a group's apps.
pub(crate) fn apps_request(group: &str) -> Request {
    let request = Request::get("/v3/apps");
    if group == "/" { request } else { request.with("group", group) }
}

/// Prints the cluster's status, limited to the apps in `group`.
async fn print_cluster(session: &mut Session<'_>, group: &str) -> Result<()> {
    let (nodes, nodes_json) = session.request::<NodeList>(Request::get("/v3/nodes")).await?;
    let (apps, apps_json) = session.request::<AppSummaryList>(apps_request(group)).await?;
    let leader = session.request_optional::<LeaderInfo>(Request::get("/v2/leader")).await?.map(|it| it.0.leader);
    let mut problems = report::fetch_or_unchecked(session, group).await;
    let unusual: Vec<_> = apps.apps.iter().filter(|app| explain_command(app).is_some()).collect();
    let is_complete = unlisted::add(session, &mut problems, &nodes.nodes, &unusual).await;
    if session.is_json() {
        return session.json(&json!({
            "leader": leader,
            "nodes": nodes_json["nodes"],
            "apps": apps_json["apps"],
            "attention": attention::to_json(&problems, group),
        }));
    }
    let routes = urls::fetch(session, &[group]).await;
    let routes = session.checked("the routes", routes);
    let lacks_routes = routes.is_none();
    let routes = routes.unwrap_or_default();
    let mut glance = String::new();
    let mut line = |name: &str, value: &str| {
        writeln!(glance, "{name:<8}{}", text::line(value)).expect("writing to a String cannot fail");
    };
    line("leader", leader.as_deref().unwrap_or("none"));
    line("nodes", &format_counts(nodes.nodes.iter().map(|it| it.status.as_str())));
    line("apps", &format_counts(apps.apps.iter().map(|it| it.how.status.as_str())));
    for active in operation::status_lines(&apps.apps) {
        line("active", &active);
    }
    for route in routes.iter().take(URLS_MAX) {
        line("url", &format!("{}  {}{}", route.url, route.app, urls::options(route)));
    }
    if routes.len() > URLS_MAX {
        line("", &format!("and {} more; list them all with `ekiden route list`", routes.len() - URLS_MAX));
    }
    if session.is_human_readable() {
        session.data(&glance)?;
    }
    let has_warnings = urls::warn(session, &routes);
    attention::print(session, &problems, &apps.apps, has_warnings || lacks_routes || !is_complete)
}

/// Formats counts by status, most frequent first: `3: 2 ready, 1 lost`.
fn format_counts<'a>(words: impl Iterator<Item = &'a str>) -> String {
    let mut counts: Vec<(&str, usize)> = Vec::new();
    for word in words {
        match counts.iter_mut().find(|it| it.0 == word) {
            Some(it) => it.1 += 1,
            None => counts.push((word, 1)),
        }
    }
    counts.sort_by(|a, b| b.1.cmp(&a.1).then(a.0.cmp(b.0)));
    let all = counts.iter().map(|it| it.1).sum::<usize>();
    let counts: Vec<_> = counts.iter().map(|(word, n)| format!("{n} {word}")).collect();
    if counts.is_empty() { "none".to_owned() } else { format!("{all}: {}", counts.join(", ")) }
}

async fn print_app(session: &mut Session<'_>, app: &AppSummary, value: &Value) -> Result<()> {
    if session.is_json() {
        return session.json(value);
    }
    let mut card = card(app);
    let mut field = |name, value: String| card.field(name, value);
    let routes = urls::of(session, &[&app.id]).await;
    for route in &routes {
        field("url", format!("{}{}", route.url, urls::options(route)));
    }
    let now_ms = session.now_ms();
    field("since", format!("{} ({} ago)", app.how.since, text::age(now_ms, &app.how.since)));
    if let Some(restarts) = restarts(session, &app.how) {
        field("restarts", restarts);
    }
    field("image", images(app));
    field("version", format!("{} ({} ago)", app.version, text::age(now_ms, &app.version)));
    if let Some(outdated) = outdated(app) {
        field("outdated", format!("{outdated}, because the last deployment did not finish"));
    }
    if let Some(failing) = failing_new_checks(app) {
        field("health", failing);
    }
    if let Some(error) = &app.import_error {
        field("last import", format!("failed: {error}"));
    }
    if let Some(deployment) = &app.deployment {
        field("deployment", deployment.clone());
    }
    for active in operation::status_lines(std::slice::from_ref(app)) {
        field("in progress", active);
    }
    let backups = backups::fetch_list(session, &app.id).await.unwrap_or_else(|error| {
        field("backup", format!("not checked: {}", error.message));
        wire::v3::BackupList::default()
    });
    for backup in &backups.backups {
        field("backup", backups::summary(backup, now_ms));
    }
    for backup in &backups.continuous {
        field("WAL archive", backups::continuous_summary(backup, now_ms));
    }
    if let Some(failure) = &app.last_failure {
        let age = text::age(now_ms, &failure.at);
        field("last failure", format!("{age} ago on {}: {}", failure.node, failure.message));
    }
    if let Some(diagnosis) = &app.diagnosis {
        field("cause", diagnosis.cause.clone());
        field("fix", diagnosis.fix.clone());
    }
    session.card(&card)?;
    urls::warn(session, &routes);
    let lines = report::lines_about(&report::fetch_or_unchecked(session, &app.id).await, &app.id);
    for line in &lines {
        session.note(line);
    }
    if let Some(next) = explain_command(app).filter(|next| !lines.iter().any(|line| line.contains(next))) {
        let what = if app.diagnosis.is_some() { "details" } else { "the cause and a fix" };
        session.note(&format!("run `{next}` for {what}"));
    }
    Ok(())
}

/// Lists the images that an app's instances run, followed by the desired one if none runs it.
pub(crate) fn images(app: &AppSummary) -> String {
    let (desired, running) = (app.image.as_deref().unwrap_or("-"), &app.running_images);
    match &running[..] {
        [] => desired.to_owned(),
        _ if running.iter().any(|it| it == desired) => running.join(","),
        _ => format!("{} (desired: {desired})", running.join(",")),
    }
}

/// Describes the instances that run an earlier version although no deployment is replacing them.
pub(crate) fn outdated(app: &AppSummary) -> Option<String> {
    let n = app.instances.outdated as usize;
    (n > 0 && app.deployment.is_none()).then(|| format!("{} on an old version", text::count(n, "instance")))
}

/// Describes the instances that fail a changed health check. They count as healthy until they have passed it.
pub(crate) fn failing_new_checks(app: &AppSummary) -> Option<String> {
    let n = app.instances.failing_new_checks as usize;
    (n > 0).then(|| format!("a new health check fails on {}", text::count(n, "instance")))
}

/// Returns whether the desired version cannot start because a job, such as its release command, has not succeeded. The
/// status reason names the job.
pub(crate) fn is_blocked(app: &AppSummary) -> bool {
    match app.how.status.as_str() {
        "running" | "idle" => app.how.reason.is_some(),
        "failed" => app.job.is_none(),
        _ => false,
    }
}

/// Formats an app's status for a list, noting instances that were left on an old version.
pub(crate) fn list_cell(app: &AppSummary) -> Cell {
    match outdated(app) {
        _ if is_blocked(app) => Cell::toned(status_text(&app.how), Tone::Bad),
        Some(_) => Cell::toned(format!("{} (old version)", status_text(&app.how)), Tone::Bad),
        None => cell(&app.how),
    }
}

/// Returns the command that explains an app's summary, if that shows anything unusual.
pub(crate) fn explain_command(app: &AppSummary) -> Option<String> {
    let is_unusual = app.how.waits || tone(&app.how.status) == Tone::Bad || is_blocked(app) || outdated(app).is_some();
    let has_error = app.diagnosis.is_some() || app.import_error.is_some() || app.instances.failing_new_checks > 0;
    (is_unusual || has_error).then(|| format!("ekiden explain {}", app.id))
}

/// Fetches the statuses of a group's apps and pods, by ID.
pub(crate) async fn in_group(session: &Session<'_>, group: &str) -> Result<BTreeMap<String, AppStatus>> {
    let request = Request::get("/v3/apps").with("group", text::app_id(group));
    let (list, _) = session.request::<AppSummaryList>(request).await?;
    Ok(list.apps.into_iter().map(|it| (it.id, it.how)).collect())
}

/// Fetches the summary of an app or pod, both parsed and as raw JSON.
pub(crate) async fn summary(session: &Session<'_>, id: &str) -> Result<(AppSummary, Value)> {
    session.request::<AppSummary>(Request::get(format!("/v3/apps{}", text::app_id(id)))).await
}

/// Returns whether an app is known to be sleeping.
pub(crate) async fn is_sleeping(session: &Session<'_>, id: &str) -> bool {
    summary(session, id).await.is_ok_and(|it| it.0.how.status == "sleeping")
}

/// Returns a card with only the title: `/demo/web  degraded: 2 of 3  3/3 running, 2 healthy`.
pub(crate) fn card(app: &AppSummary) -> Card {
    let there = &app.instances;
    let healthy = if there.checked { format!(", {} healthy", there.healthy) } else { String::new() };
    Card::new(&app.id, vec![cell(&app.how), format!("{}/{} running{healthy}", there.running, there.wanted).into()])
}

/// Formats the restart count and backoff, if any: `14, next try in 12 s`.
pub(crate) fn restarts(session: &Session<'_>, how: &AppStatus) -> Option<String> {
    let next = how.next_retry_at.as_deref().and_then(wire::time::parse);
    let next = next.map(|it| format!("next try in {} s", it.0.saturating_sub(session.now_ms()).div_ceil(1000)));
    let n = (how.restarts > 0).then(|| how.restarts.to_string());
    let parts: Vec<String> = n.into_iter().chain(next).collect();
    (!parts.is_empty()).then(|| parts.join(", "))
}

/// Formats a status with its reason: `waiting: memory`.
pub(crate) fn status_text(how: &AppStatus) -> String {
    match &how.reason {
        Some(reason) => format!("{}: {reason}", how.status),
        None => how.status.clone(),
    }
}

/// Returns the color of an app or node status.
pub(crate) fn tone(status: &str) -> Tone {
    match status {
        "running" | "ready" => Tone::Good,
        "deploying" | "waking" | "waiting" | "delayed" => Tone::Busy,
        "idle" | "suspended" | "sleeping" => Tone::Muted,
        _ => Tone::Bad,
    }
}

/// Formats an app's status as a cell.
pub(crate) fn cell(how: &AppStatus) -> Cell {
    Cell::toned(status_text(how), tone(&how.status))
}

/// Looks up an app's status cell. An app that was created after the lookup gets `-`.
pub(crate) fn cell_of(all: &BTreeMap<String, AppStatus>, id: &str) -> Cell {
    all.get(id).map_or_else(|| "-".into(), cell)
}
