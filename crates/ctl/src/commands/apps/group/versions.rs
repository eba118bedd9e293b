//! `ekiden group versions`.

use super::Info;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::history;
use crate::error::Result;
use crate::output::table::Cell;
use crate::text;
use clap::Args;
use serde_json::Value;

/// List a group's versions, newest first. Roll back to one with `ekiden group update ID version=V`.
#[derive(Clone, Debug, Args)]
pub struct Versions {
    /// The group, such as /demo
    #[arg(value_parser = text::id)]
    id: String,
    /// The maximum number of versions to list
    #[arg(long, default_value_t = 10, value_name = "N")]
    limit: usize,
}

impl Versions {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = format!("{}/versions", super::path(&self.id));
        let (mut versions, value) = session.request::<Vec<String>>(Request::get(&path)).await?;
        versions.truncate(self.limit);
        if session.is_json() {
            let newest: Vec<&Value> = value.as_array().into_iter().flatten().take(self.limit).collect();
            return session.json(&newest);
        }
        let (now, _) = session.request::<Info>(Request::get(super::path(&self.id))).await?;
        let cells = |then: Info| {
            let all = then.all();
            let n_apps = all.iter().map(|it| it.apps.len()).sum::<usize>();
            let n_pods = all.iter().map(|it| it.pods.len()).sum::<usize>();
            vec![Cell::right(n_apps.to_string()), Cell::right(n_pods.to_string())]
        };
        let current = now.version.unwrap_or_default();
        let columns = (&["APPS", "PODS"][..], cells);
        history::table(session, &versions, &current, |it| format!("{path}/{it}"), columns).await
    }
}
