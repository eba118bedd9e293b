//! `ekiden orphan remove`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::change;
use clap::Args;
use wire::v3;

/// End containers that no assignment covers, and remove them. Nothing else ever does.
#[derive(Clone, Debug, Args)]
pub struct Remove {
    /// Their ids, or ends of them, as `ekiden orphan list` prints
    #[arg(required_unless_present = "all", conflicts_with = "all", value_name = "ID", value_parser = text::id)]
    ids: Vec<String>,
    /// All there are
    #[arg(long)]
    all: bool,
}

impl Remove {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (list, _) = session.ask::<v3::OrphanList>(Request::get("/v3/orphans")).await?;
        let mut ids = Vec::new();
        if self.all {
            // After a restore they may be all that serves.
            let n = list.orphans.iter().filter(|it| it.running && !it.removing).count();
            if n > 0 {
                let are = if n == 1 { "1 of them runs".to_owned() } else { format!("{n} of them run") };
                session.confirm(&format!("End and remove all orphans? {are}: `ekiden orphan list` says why."))?;
            }
            ids.extend(list.orphans.iter().map(|it| it.id.clone()));
        }
        ids.extend(super::find(&list, &self.ids)?);
        // One container may be on the lists of two nodes that share an engine.
        ids.sort_unstable();
        ids.dedup();
        if ids.is_empty() {
            session.note("There are no orphans.");
        }
        for id in &ids {
            session.tell_empty(Request::delete(format!("/v3/orphans/{id}"))).await?;
            session.note(&format!("{id} is ended and removed by its node's agent"));
        }
        change::done(session, "removing")
    }
}
