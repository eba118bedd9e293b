//! `ekiden operation`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::{Error, Kind, Result};
use crate::follow::operations;
use crate::output::table::{Cell, Tone};
use crate::text;
use std::time::Duration;
use wire::v3;

/// `status` only counts further operations.
const STATUS_LINES_MAX: usize = 10;

/// The subcommands of `ekiden operation`.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum Operation {
    /// List the changes that are waiting or running
    #[command(alias = "ls")]
    List {
        /// List only those of this app or group
        #[arg(value_parser = text::id)]
        app: Option<String>,
        /// Include the last 100 that have ended
        #[arg(short, long)]
        all: bool,
    },
    /// Watch an operation until it ends; the exit code reports the result
    Watch {
        /// The operation ID
        #[arg(value_name = "OPERATION", value_parser = text::id)]
        id: String,
        /// Stop waiting after this time; the operation continues [default: no limit]
        #[arg(long, value_name = "TIME", value_parser = wire::time::parse_duration)]
        timeout: Option<Duration>,
    },
    /// Cancel an operation; for a canary or release command, its deployment
    Cancel {
        /// The operation ID
        #[arg(value_name = "OPERATION", value_parser = text::id)]
        id: String,
    },
}

impl Operation {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List { app, all } => {
                let request = Request::get("/v3/operations").with_flag("all", *all);
                let request = app.iter().fold(request, |request, app| request.with("app", text::app_id(app)));
                let (list, value) = session.request::<v3::OperationList>(request).await?;
                let nothing = if *all {
                    "No operations."
                } else {
                    "Nothing is in progress. Use --all to include ended operations."
                };
                session.list(
                    (&list.operations[..], &value["operations"]),
                    |_| true,
                    (&["ID", "OPERATION", "STATUS", "AGE", "DETAIL"], row),
                    nothing,
                )
            }
            Self::Watch { id, timeout } => {
                // Unlike the wait, this reports a cluster that cannot be reached.
                let title = operations::fetch(session, id).await?.title;
                let ended = operations::until_ended(session, Some(id), *timeout, async |_, ended| Ok(ended)).await?;
                let ended =
                    ended.ok_or_else(|| Error::new(Kind::TimedOut, format!("the {title} has not ended yet")))?;
                let printed = if session.is_json() { session.json(&ended) } else { Ok(()) };
                operations::failure(&ended).map_or(printed, Err)?;
                session.note_toned("✓ ", Tone::Good, &format!("the {title} succeeded"));
                Ok(())
            }
            Self::Cancel { id } => {
                let title = operations::fetch(session, id).await?.title;
                session.confirm(&format!("Cancel the {title}?"))?;
                let (ended, _) =
                    session.request::<v3::Operation>(Request::post(format!("/v3/operations/{id}/cancel"), "")).await?;
                session.note(&format!("{title}  {}", ended.status));
                change::done(session, &ended.status)
            }
        }
    }
}

/// Describes the operations of these apps for `status`.
pub(super) fn status_lines(apps: &[v3::AppSummary]) -> Vec<String> {
    let mut all = apps.iter().flat_map(|app| &app.operations);
    let listed = all.by_ref().take(STATUS_LINES_MAX);
    let mut lines: Vec<String> =
        listed.map(|operation| format!("{}: {}", operation.title, operations::describe(operation, true))).collect();
    if let n @ 1.. = all.count() {
        lines.push(format!("and {n} more; list them all with `ekiden operation list`"));
    }
    lines
}

fn row(session: &Session<'_>, operation: &v3::Operation) -> Vec<Cell> {
    let status = match operation.status.as_str() {
        _ if operation.stuck => Cell::toned("stuck", Tone::Bad),
        status @ ("waiting" | "running") => Cell::toned(status, Tone::Busy),
        status => Cell::toned(status, if status == "succeeded" { Tone::Good } else { Tone::Bad }),
    };
    let age = Cell::right(session.age(&operation.requested_at));
    let detail = if operation.detail.is_some() { operations::describe(operation, true) } else { "-".to_owned() };
    vec![(&operation.id).into(), (&operation.title).into(), status, age, detail.into()]
}
