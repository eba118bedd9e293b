//! `ekiden deployment list`.

use super::RUNNING;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Cell, Tone};
use crate::text;
use clap::Args;
use wire::v3;

/// List running deployments.
#[derive(Clone, Debug, Args)]
pub struct List {
    /// List only deployments that change this app
    #[arg(value_parser = text::id)]
    pub(in crate::commands) app: Option<String>,
    /// Include finished deployments
    #[arg(short, long)]
    all: bool,
    /// List deployments before this time, such as 2026-11-28T12:00:00Z, including archived ones
    #[arg(long, value_name = "TIME")]
    before: Option<String>,
}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (list, value) = session.request::<v3::DeploymentList>(self.request()).await?;
        let app = self.app.as_ref().map(|it| text::app_id(it));
        let changes = |it: &v3::Deployment| app.as_ref().is_none_or(|app| it.changes.iter().any(|it| it.app == *app));
        let wanted = |it: &v3::Deployment| (self.all || self.before.is_some() || it.status == RUNNING) && changes(it);
        let all = (&list.deployments[..], &value["deployments"]);
        let nothing = "No running deployments. Use --all to include finished ones.";
        session.list(all, wanted, (&["ID", "STATUS", "AGE", "CHANGES"], row), nothing)
    }
}

impl List {
    fn request(&self) -> Request {
        let request = Request::get("/v3/deployments");
        let Some(before) = &self.before else { return request };
        let request = request.with("before", before);
        self.app.iter().fold(request, |it, app| it.with("app", text::app_id(app)))
    }
}

fn row(session: &Session<'_>, it: &v3::Deployment) -> Vec<Cell> {
    let status = if it.paused.is_some() { "paused" } else { &it.status };
    let tone = match it.status.as_str() {
        RUNNING => Tone::Busy,
        "succeeded" => Tone::Good,
        _ => Tone::Bad,
    };
    let changes: Vec<_> = it.changes.iter().map(|it| format!("{} {}", it.action, it.app)).collect();
    vec![
        (&it.id).into(),
        Cell::toned(status, tone),
        Cell::right(session.age(&it.version)),
        if changes.is_empty() { "-".to_owned() } else { changes.join(", ") }.into(),
    ]
}
