//! `ekiden pod versions`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::history;
use crate::error::Result;
use crate::output::table::Cell;
use crate::text;
use clap::Args;
use wire::v2::Pod;

/// List the versions of a pod, newest first.
#[derive(Clone, Debug, Args)]
pub struct Versions {
    /// The pod, such as /demo/web
    #[arg(value_parser = text::id)]
    id: String,
    /// The maximum number of versions to list
    #[arg(long, alias = "max-count", default_value_t = 10, value_name = "N")]
    limit: usize,
}

impl Versions {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = super::path(&self.id);
        let (mut versions, _) = session.request::<Vec<String>>(Request::get(format!("{path}::versions"))).await?;
        versions.truncate(self.limit);
        if session.is_json() {
            return session.json(&versions);
        }
        let (now, _) = session.request::<Pod>(Request::get(&path)).await?;
        let cells = |pod: Pod| vec![Cell::right(pod.scaling.instances.to_string()), super::images(&pod).into()];
        let columns = (&["INSTANCES", "IMAGES"][..], cells);
        history::table(session, &versions, &now.version, |it| format!("{path}::versions/{it}"), columns).await
    }
}
