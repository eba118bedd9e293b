//! `ekiden app show`.

use super::list;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::{route, task, volume};
use crate::commands::history;
use crate::commands::inspect::status;
use crate::error::Result;
use crate::output::table::Card;
use crate::text;
use clap::Args;
use wire::v2::AppInfo;
use wire::v3::{AppSummary, Import, VersionInfo, VersionList};

/// Show an app, its instances and its last failure.
#[derive(Clone, Debug, Args)]
pub struct Show {
    /// The app, such as /demo/web
    #[arg(value_parser = text::id)]
    pub(in crate::commands) id: String,
    /// Print the definition of this version instead
    #[arg(long, alias = "app-version", value_name = "VERSION")]
    version: Option<String>,
}

impl Show {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if let Some(version) = &self.version {
            let path = format!("{}/versions/{version}", super::path(&self.id));
            return history::definition(session, path).await;
        }
        let (info, value) = super::fetch(session, &self.id).await?;
        if session.is_json() {
            return session.json(&value);
        }
        let (summary, _) = status::summary(session, &self.id).await?;
        let versions = Request::get(format!("/v3/apps{}/versions", text::app_id(&self.id)));
        let versions = session.request_optional::<VersionList>(versions).await?.map(|it| it.0.versions);
        let mut card = card(session, &info, &summary, &versions.unwrap_or_default());
        for route in route::urls::of(session, &[&info.app.id]).await {
            card.field("url", route.url);
        }
        let import = Request::get(format!("/v3/imports{}", info.app.id));
        if info.app.residency.is_some()
            && let Some((import, _)) = session.request_optional::<Import>(import).await?
        {
            card.field("last import", describe_import(session, &import));
        }
        session.card(&card)?;
        if !session.is_human_readable() {
            return Ok(());
        }
        // Older servers do not list volumes, and the rest is useful without them.
        let volumes = volume::fetch(session, &info.app.id).await;
        let volumes = session.checked("its volumes", volumes).unwrap_or_default().volumes;
        let tables = [task::table(session, &info.tasks.unwrap_or_default()), volume::table(session, &volumes)];
        for table in tables.iter().filter(|it| !it.is_empty()) {
            session.data("\n")?;
            session.table(table, "")?;
        }
        Ok(())
    }
}

fn describe_import(session: &Session<'_>, import: &Import) -> String {
    let data = import.snapshot.as_deref().unwrap_or("empty volume");
    let detail = import.error.as_ref().or(import.progress.as_ref()).map(|it| format!(": {it}")).unwrap_or_default();
    format!("{data}, started {} ago, {}{detail}", session.age(&import.started_at), import.status)
}

fn card(session: &Session<'_>, info: &AppInfo, summary: &AppSummary, versions: &[VersionInfo]) -> Card {
    let app = &info.app;
    let now_ms = session.now_ms();
    let mut card = status::card(summary);
    let mut field = |name, value: String| card.field(name, value);
    field("image", list::image(info).to_owned());
    if let Some(cmd) = &app.cmd {
        field("cmd", first_line(cmd));
    }
    let memory = text::mebibytes(app.mem.0);
    field("resources", format!("{} cpus, {memory} memory per instance", text::number(app.cpus.0)));
    field("version", format!("{} ({} ago)", app.version, text::age(now_ms, &app.version)));
    if !app.labels.is_empty() {
        let labels: Vec<_> = app.labels.iter().map(|(name, value)| format!("{name}={}", first_line(value))).collect();
        field("labels", labels.join(" "));
    }
    for deployment in &info.deployments {
        field("deployment", deployment.id.clone());
    }
    if let Some(restarts) = status::restarts(session, &summary.how) {
        field("restarts", restarts);
    }
    for cause in task::failing_checks(info.tasks.as_deref().unwrap_or_default()) {
        field("failing check", cause.to_owned());
    }
    if let Some(failure) = &info.last_task_failure {
        let age = text::age(now_ms, &failure.timestamp);
        let node = failure.slave_id.as_ref().unwrap_or(&failure.host);
        field("last failure", format!("{age} ago on {node}: {}", failure.message));
    }
    // A failed version remains the desired one until the user changes it.
    if let Some(it) = versions.iter().find(|it| it.wanted && it.status.as_deref() == Some("failed")) {
        let deployment = it.deployment.as_deref().unwrap_or_default();
        field(
            "failed",
            format!("this version's deployment; see `ekiden deployment show {deployment}` for diagnostics"),
        );
        let way = if versions.iter().any(|it| !it.wanted && it.status.as_deref() != Some("failed")) {
            format!("`ekiden rollback {}`", app.id)
        } else {
            "no earlier version succeeded; fix the app and deploy it again".to_owned()
        };
        field("recovery|way back", way);
    }
    if let Some(next) = status::explain_command(summary) {
        field("why", format!("run `{next}` for the cause and a fix"));
    }
    card
}

impl Session<'_> {
    /// Formats a timestamp: in full for wide output, otherwise to the second and without the year.
    pub(crate) fn format_time(&self, version: &str) -> String {
        let short = version.get(5..19).filter(|_| !self.is_wide() && wire::time::parse(version).is_some());
        short.map_or_else(|| version.to_owned(), |it| it.replace('T', " "))
    }
}

/// Shortens a script, such as a backing service's, to its first line. `-o json` has all of it.
fn first_line(script: &str) -> String {
    let mut lines = script.lines();
    match (lines.next(), lines.count()) {
        (Some(first), more @ 2..) => format!("{first} … ({more} more lines)"),
        _ => script.to_owned(),
    }
}
