//! `ekiden release list`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::Cell;
use crate::text;
use clap::Args;
use wire::v3::{Release, ReleaseList};

/// List releases, newest first.
#[derive(Clone, Debug, Args)]
pub struct List {
    /// List only this project's releases, such as /pay
    #[arg(value_parser = text::id)]
    project: Option<String>,
}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let request = Request::get("/v3/releases");
        let request = match &self.project {
            Some(project) => request.with("project", text::app_id(project)),
            None => request,
        };
        let (list, value) = session.request::<ReleaseList>(request).await?;
        let row = |session: &Session<'_>, it: &Release| -> Vec<Cell> {
            let git = it.provenance.git.clone().unwrap_or_default();
            let sha = git.sha.unwrap_or_default();
            let by = it.provenance.requested_by.name.as_deref().unwrap_or("-");
            vec![
                (&it.project).into(),
                (&it.name).into(),
                session.age(&it.at).into(),
                sha.get(..8).unwrap_or("-").into(),
                git.branch.as_deref().unwrap_or("-").into(),
                by.into(),
                git.subject.as_deref().unwrap_or("-").into(),
            ]
        };
        let rows = (&["PROJECT", "RELEASE", "AGE", "COMMIT", "BRANCH", "BY", "SUBJECT"][..], row);
        let nothing = "No releases. Create one with `ekiden release create`.";
        session.list((&list.releases, &value["releases"]), |_| true, rows, nothing)
    }
}
