//! `ekiden node orphan list`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Cell, Tone};
use clap::Args;
use wire::v3;

/// List orphaned containers. A container is orphaned if its node was removed, or its app deleted, while the agent was
/// offline. It is left alone until you run `ekiden node orphan remove`.
#[derive(Clone, Debug, Args)]
pub struct List {}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (list, value) = session.request::<v3::OrphanList>(Request::get("/v3/orphans")).await?;
        let rows = (&["ID", "APP", "NODE", "STATUS", "SINCE", "WHY"][..], row);
        session.list((&list.orphans, &value["orphans"]), |_| true, rows, "No orphans.")
    }
}

fn row(_: &Session<'_>, orphan: &v3::Orphan) -> Vec<Cell> {
    let status = match (orphan.removing, orphan.running) {
        (true, _) => Cell::toned("removing", Tone::Busy),
        (false, true) => Cell::toned("running", Tone::Bad),
        (false, false) => Cell::toned("exited", Tone::Busy).in_csv("ended"),
    };
    vec![
        (&orphan.id).into(),
        (&orphan.app).into(),
        (&orphan.node).into(),
        status,
        (&orphan.since).into(),
        (&orphan.reason).into(),
    ]
}
