//! `ekiden job show`.

use super::result;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::Cell;
use crate::text;
use clap::Args;
use std::time::Duration;
use wire::v3::{AppSummary, JobRun};

/// Show the runs of a job.
#[derive(Clone, Debug, Args)]
pub struct Show {
    /// The job, such as /pay/backup
    #[arg(value_parser = text::id)]
    pub(in crate::commands) id: String,
}

impl Show {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let id = text::app_id(&self.id);
        let (app, value) = session.request::<AppSummary>(Request::get(format!("/v3/apps{id}"))).await?;
        let Some(job) = app.job else {
            return Err(
                Error::new(Kind::NotFound, format!("{id} is not a job")).hint("list jobs with `ekiden job list`")
            );
        };
        if session.is_json() {
            return session.json(&value["job"]);
        }
        let runs: Vec<JobRun> = job.run.into_iter().chain(job.runs).collect();
        let row = |session: &Session<'_>, it: &JobRun| -> Vec<Cell> {
            let cause = it.scheduled_for.as_deref().or(it.deployment.as_deref()).unwrap_or("-");
            vec![
                Cell::right(it.number.to_string()),
                result(it),
                session.age(&it.started_at).into(),
                took(it).unwrap_or_else(|| "-".to_owned()).into(),
                cause.into(),
                it.task.as_deref().map_or("-", text::short_id).into(),
                it.message.as_deref().unwrap_or("-").into(),
            ]
        };
        let rows = (&["RUN", "RESULT", "AGE", "TOOK", "TRIGGER|FOR", "TASK", "WHY"][..], row);
        session.list((&runs, &serde_json::Value::Null), |_| true, rows, "The job has not run yet.")
    }
}

fn took(run: &JobRun) -> Option<String> {
    let [began, ended] = [run.started_at.as_str(), run.ended_at.as_deref()?].map(wire::time::parse);
    Some(text::duration(Duration::from_millis(ended?.since_ms(began?))))
}
