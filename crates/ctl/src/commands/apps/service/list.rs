//! `ekiden service list`.

use super::catalog::{self, BackingService};
use super::replicas;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::inspect::status;
use crate::error::Result;
use crate::output::table::Cell;
use crate::text;
use clap::Args;
use serde_json::json;
use std::collections::BTreeMap;
use wire::v3::{AppSummary, AppSummaryList};

/// List backing services with their status and the apps that use them.
#[derive(Clone, Debug, Args)]
pub struct List {}

impl List {
    pub(crate) async fn run(session: &mut Session<'_>) -> Result<()> {
        let services = catalog::all(session).await?;
        let (list, _) = session.request::<AppSummaryList>(Request::get("/v3/apps")).await?;
        let summaries: BTreeMap<&str, &AppSummary> = list.apps.iter().map(|it| (it.id.as_str(), it)).collect();
        let has_replicas = services.iter().any(|service| service.replication.is_some());
        let row = |_: &Session<'_>, it: &BackingService| -> Vec<Cell> {
            let summary = summaries.get(it.id.as_str());
            let mut cells = vec![
                (&it.id).into(),
                (&it.kind).into(),
                summary.map_or_else(|| "-".into(), |it| status::list_cell(it)),
                Cell::right(summary.map_or_else(|| "-".to_owned(), |it| text::mebibytes(it.mem.0))),
                text::list(it.apps.iter().cloned()).into(),
            ];
            cells.extend(
                has_replicas.then(|| it.replication.as_ref().map_or_else(|| "-".to_owned(), replicas::summary).into()),
            );
            cells
        };
        let rows = (&["SERVICE", "TYPE", "STATUS", "MEM", "APPS", "REPLICAS"][..5 + usize::from(has_replicas)], row);
        let nothing = "No services. Add `use: { db: postgres:17 }` to an app to create one.";
        session.list((&services, &json!(services)), |_| true, rows, nothing)
    }
}
