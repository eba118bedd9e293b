//! `ekiden status`: an overview of the cluster, or of one app, pod or group.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::data::{backups, recovery};
use crate::commands::apps::route::urls;
use crate::error::{Kind, Result};
use crate::output::table::{Card, Cell, Table, Tone};
use crate::text;
use clap::Args;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use wire::v2::LeaderInfo;
use wire::v3::{
    AppStatus, AppSummary, AppSummaryList, Gateway, GatewayList, Member, MemberList, Node, NodeList, RecoveryStep,
};

/// Further problems are only counted, unless the output is wide.
const LISTED_MAX: usize = 30;

/// The causes of further problems are left to `ekiden explain`.
const DIAGNOSES_MAX: usize = 10;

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

/// Something that needs attention.
struct AttentionItem<'a> {
    id: &'a str,
    status: &'a str,
    status_text: String,
    since: Option<&'a str>,
    restarts: u32,
    /// The command that helps, if it is not `ekiden explain`.
    next: Option<&'a str>,
}

impl<'a> AttentionItem<'a> {
    fn unchecked(id: &'a str) -> Self {
        let (status_text, next) = ("not fully checked".to_owned(), Some("ekiden cluster doctor"));
        Self { id, status: "not-checked", status_text, since: None, restarts: 0, next }
    }

    fn of_app(it: &'a AppSummary) -> Option<Self> {
        let AppStatus { status, since, restarts, .. } = &it.how;
        let is_fine = matches!(status.as_str(), "running" | "deploying" | "idle" | "suspended" | "sleeping" | "waking")
            && !is_blocked(it);
        let outdated = outdated(it).filter(|_| !is_blocked(it));
        let failed_import = it.import_error.as_ref().map(|_| "its last import failed".to_owned());
        let mut parts = vec![status_text(&it.how)];
        let failing = failing_new_checks(it).or_else(|| {
            let is_unnamed = is_fine && it.diagnosis.is_some();
            is_unnamed.then(|| "new instances fail".to_owned())
        });
        parts.extend([outdated, failing, failed_import].into_iter().flatten());
        (!is_fine || parts.len() > 1).then(|| Self {
            id: &it.id,
            status,
            status_text: parts.join("; "),
            since: Some(since),
            restarts: *restarts,
            next: None,
        })
    }

    fn of_node(it: &'a Node) -> Option<Self> {
        let reason = it.reason.as_ref().map(|it| format!(": {it}")).unwrap_or_default();
        let status_text = format!("{}{reason}", it.status);
        let since = it.lost_since.as_deref();
        (it.status != "ready").then(|| Self {
            id: &it.name,
            status: &it.status,
            status_text,
            since,
            restarts: 0,
            next: None,
        })
    }

    fn of_server(server: &'a Member) -> Option<Self> {
        server.state.is_none().then(|| Self {
            id: &server.address,
            status: "server-unreachable",
            status_text: "server unreachable".to_owned(),
            since: None,
            restarts: 0,
            next: Some("ekiden cluster doctor"),
        })
    }

    fn of_gateway(gateway: &'a Gateway) -> Option<Self> {
        // The cause and the fix follow the semicolon.
        let summary = gateway.problems.first()?.split(';').next()?;
        Some(Self {
            id: &gateway.node,
            status: "gateway-problem",
            status_text: format!("gateway: {summary}"),
            since: None,
            restarts: 0,
            next: Some("ekiden route gateways"),
        })
    }

    fn of_backup(app: &'a str, problem: backups::Problem) -> Self {
        let backups::Problem { status, message, next, .. } = problem;
        Self { id: app, status, status_text: message, since: None, restarts: 0, next: Some(next) }
    }

    fn of_recovery(it: &'a RecoveryStep) -> Self {
        let next = it.command.as_deref().or((it.id == "/").then_some("ekiden cluster doctor"));
        Self { id: &it.id, status: &it.kind, status_text: it.kind.replace('-', " "), since: None, restarts: 0, next }
    }

    /// Returns the command that explains the problem.
    fn explain_command(&self) -> String {
        self.next.map_or_else(|| format!("ekiden explain {}", self.id), str::to_owned)
    }
}

/// Prints the cluster's status, limited to the apps in `group`.
async fn print_cluster(session: &mut Session<'_>, group: &str) -> Result<()> {
    let (nodes, nodes_json) = session.request::<NodeList>(Request::get("/v3/nodes")).await?;
    let request = Request::get("/v3/apps");
    let request = if group == "/" { request } else { request.with("group", group) };
    let (apps, apps_json) = session.request::<AppSummaryList>(request).await?;
    let leader = session.request_optional::<LeaderInfo>(Request::get("/v2/leader")).await?.map(|it| it.0.leader);
    let nodes_troubled = nodes.nodes.iter().filter_map(AttentionItem::of_node);
    let mut troubles: Vec<_> = nodes_troubled.chain(apps.apps.iter().filter_map(AttentionItem::of_app)).collect();
    let steps = recovery::fetch(session, group).await?;
    troubles.extend(steps.iter().map(AttentionItem::of_recovery));
    // The first release does not list its servers.
    let servers = session.request::<MemberList>(Request::get("/v3/members")).await;
    let servers = session.checked("the servers", servers.map(|(list, _)| list.members));
    troubles.extend(servers.iter().flatten().filter_map(AttentionItem::of_server));
    let gateways = session.request::<GatewayList>(Request::get("/v3/gateways")).await;
    let gateways = session.checked("the gateways", gateways.map(|(list, _)| list.gateways));
    troubles.extend(gateways.iter().flatten().filter_map(AttentionItem::of_gateway));
    let backups = backups::fetch_list(session, group).await;
    let backups = session.checked("the backups", backups);
    let problems = backups.iter().flat_map(backups::problems);
    troubles.extend(problems.map(|(app, problem)| AttentionItem::of_backup(app, problem)));
    let routes = if session.is_json() { Ok(Vec::new()) } else { urls::fetch(session, &[group]).await };
    let routes = session.checked("the routes", routes);
    if servers.is_none() || gateways.is_none() || backups.is_none() || routes.is_none() {
        troubles.push(AttentionItem::unchecked(group));
    }
    if session.is_json() {
        let attention =
            troubles.iter().map(|it| json!({ "id": it.id, "status": it.status, "next": it.explain_command() }));
        return session.json(&json!({
            "leader": leader,
            "nodes": nodes_json["nodes"],
            "apps": apps_json["apps"],
            "attention": attention.collect::<Vec<Value>>(),
        }));
    }
    let routes = routes.unwrap_or_default();
    let mut glance = String::new();
    let mut line = |name: &str, value: &str| {
        writeln!(glance, "{name:<8}{}", text::line(value)).expect("writing to a String cannot fail");
    };
    line("leader", leader.as_deref().unwrap_or("none"));
    line("nodes", &format_counts(nodes.nodes.iter().map(|it| it.status.as_str())));
    line("apps", &format_counts(apps.apps.iter().map(|it| it.how.status.as_str())));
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
    if troubles.is_empty() {
        if !has_warnings {
            session.note("Nothing needs attention.");
        }
        return Ok(());
    }
    if session.is_human_readable() {
        session.data("\n")?;
    }
    let mut table = Table::new(&["ATTENTION", "STATUS", "SINCE", "RESTARTS", "NEXT"]);
    let n_listed = if session.is_wide() { troubles.len() } else { LISTED_MAX };
    for it in troubles.iter().take(n_listed) {
        let restarts = if it.restarts == 0 { "-".to_owned() } else { it.restarts.to_string() };
        table.row(vec![
            it.id.into(),
            Cell::toned(&it.status_text, tone(it.status)),
            it.since.map_or_else(|| "-".to_owned(), |it| session.age(it)).into(),
            Cell::right(restarts),
            it.explain_command().into(),
        ]);
    }
    session.table(&table, "")?;
    if troubles.len() > n_listed {
        session.note(&format!("and {} more; list them all with `ekiden status -o wide`", troubles.len() - n_listed));
    }
    print_diagnoses(session, &apps.apps);
    recovery::print(session, &steps);
    Ok(())
}

fn print_diagnoses(session: &mut Session<'_>, apps: &[AppSummary]) {
    for it in apps.iter().filter_map(|app| app.diagnosis.as_ref()).take(DIAGNOSES_MAX) {
        session.note(&format!("{}: {}", it.app, it.cause));
        session.note(&format!("  fix: {}", it.fix));
    }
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
    let steps = recovery::fetch(session, &app.id).await?;
    recovery::print(session, &steps);
    if let Some(next) = explain_command(app).filter(|_| steps.is_empty()) {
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

/// Returns the command that explains an app's problem, if it has one.
pub(crate) fn explain_command(app: &AppSummary) -> Option<String> {
    AttentionItem::of_app(app).map(|it| it.explain_command())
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
        "deploying" | "waking" | "waiting" | "delayed" | "backup-node-local" | "backup-unknown"
        | "backup-unverified" => Tone::Busy,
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
