//! `ekiden node orphan remove`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::Result;
use crate::text;
use clap::Args;
use wire::v3;

/// Stop and remove orphaned containers. Ekiden never does this automatically.
#[derive(Clone, Debug, Args)]
pub struct Remove {
    /// Orphan IDs or ID suffixes, as shown by `ekiden node orphan list`
    #[arg(required_unless_present = "all", conflicts_with = "all", value_name = "ID", value_parser = text::id)]
    ids: Vec<String>,
    /// Remove all orphans
    #[arg(long)]
    all: bool,
}

impl Remove {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (list, _) = session.request::<v3::OrphanList>(Request::get("/v3/orphans")).await?;
        let mut ids = Vec::new();
        if self.all {
            // After a restore, orphans may be the only instances that serve traffic.
            let n = list.orphans.iter().filter(|it| it.running && !it.removing).count();
            if n > 0 {
                let are = if n == 1 { "1 is still running".to_owned() } else { format!("{n} are still running") };
                session.confirm(&format!("Stop and remove all orphans? {are}; see `ekiden node orphan list`."))?;
            }
            ids.extend(list.orphans.iter().map(|it| it.id.clone()));
        }
        ids.extend(super::find(&list, &self.ids)?);
        // Two nodes that share a Docker daemon may list the same container.
        ids.sort_unstable();
        ids.dedup();
        if ids.is_empty() {
            session.note("No orphans.");
        }
        for id in &ids {
            session.request_empty(Request::delete(format!("/v3/orphans/{id}"))).await?;
            session.note(&format!("{id} will be stopped and removed by its node's agent"));
        }
        change::done(session, "removing")
    }
}
