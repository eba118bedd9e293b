//! `ekiden queue`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::inspect::{explain, status};
use crate::error::Result;
use crate::output::table::{Cell, Table};
use crate::text;
use clap::Args;
use wire::v2::{Queue as List, QueueItem};
use wire::v3::{AppSummaryList, Explanation};

/// The number of apps to explain automatically.
const EXPLAINED_MAX: usize = 10;

/// Show what is waiting to launch, for how long, and why.
#[derive(Clone, Debug, Args)]
pub struct Queue {
    /// Show only this app or pod
    #[arg(value_parser = text::id)]
    pub(crate) app: Option<String>,
}

impl Queue {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let all = list(session, self.app.as_deref()).await?;
        for id in all.iter().take(EXPLAINED_MAX) {
            let request = Request::get(format!("/v3/apps{id}/explain"));
            if let Some((explained, _)) = session.request_optional::<Explanation>(request).await? {
                let text = format!("\n{}", explain::app(session, &explained));
                session.data(&text)?;
            }
        }
        if all.len() > EXPLAINED_MAX {
            session.note(&format!("run `ekiden explain APP` for each of the other {}", all.len() - EXPLAINED_MAX));
        }
        Ok(())
    }
}

/// Prints the launch queue, or one entry of it, and returns the IDs to explain.
pub(crate) async fn list(session: &mut Session<'_>, only: Option<&str>) -> Result<Vec<String>> {
    let only = only.map(text::app_id);
    if session.is_json() {
        // Machine-readable output is Marathon's queue.
        let (list, value) = session.request::<List>(Request::get("/v2/queue")).await?;
        let is_wanted = |it: &QueueItem| only.as_ref().is_none_or(|wanted| wanted == it.id());
        session.list((&list.queue, &value["queue"]), is_wanted, (&[], |_: &_, _: &_| Vec::new()), "")?;
        return Ok(Vec::new());
    }
    let waiting = if let Some(id) = &only {
        // Show a requested app even if it is not in the queue.
        vec![status::summary(session, id).await?.0]
    } else {
        let (all, _) = session.request::<AppSummaryList>(Request::get("/v3/apps")).await?;
        all.apps.into_iter().filter(|it| it.how.waits).collect()
    };
    let mut table = Table::new(&["APP", "MISSING", "SINCE", "STATUS", "RESTARTS"]);
    for it in &waiting {
        table.row(vec![
            (&it.id).into(),
            Cell::right(it.instances.missing.to_string()),
            session.age(&it.how.since).into(),
            status::cell(&it.how),
            status::restarts(session, &it.how).unwrap_or_default().into(),
        ]);
    }
    session.table(&table, "Nothing is waiting.")?;
    // Explanations would break machine-readable tables.
    Ok(waiting.into_iter().filter(|_| session.is_human_readable()).map(|it| it.id).collect())
}
