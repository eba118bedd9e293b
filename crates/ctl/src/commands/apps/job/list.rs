//! `ekiden job list`.

use super::result;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::Cell;
use clap::Args;
use wire::v3::{AppSummary, AppSummaryList};

/// List jobs with their last and next run.
#[derive(Clone, Debug, Args)]
pub struct List {}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (list, value) = session.request::<AppSummaryList>(Request::get("/v3/apps")).await?;
        let row = |session: &Session<'_>, it: &AppSummary| -> Vec<Cell> {
            let job = it.job.clone().unwrap_or_default();
            let last = job.run.as_ref().or(job.runs.first());
            vec![
                (&it.id).into(),
                job.schedule.as_ref().map_or_else(|| Cell::from("on deploy").in_csv("when deployed"), Cell::from),
                last.map_or_else(|| "-".into(), result),
                last.map_or_else(|| "-".into(), |it| session.age(&it.started_at).into()),
                job.next_run_at.as_deref().unwrap_or("-").into(),
            ]
        };
        let rows = (&["ID", "SCHEDULE", "LAST RUN", "AGE", "NEXT"][..], row);
        let nothing = "No jobs. Set `job: true` in an app file to create one.";
        session.list((&list.apps, &value["apps"]), |it| it.job.is_some(), rows, nothing)
    }
}
