//! `ekiden data rm`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use wire::v3::DataList;

/// Remove a data snapshot. Apps that started from it keep their data.
#[derive(Clone, Debug, Args)]
pub struct Rm {
    /// The snapshot, as `ekiden data list` prints it: /staging-db@2026-12-24T13:05:00.000Z
    snapshot: String,
}

impl Rm {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let Some((name, taken)) = self.snapshot.split_once('@') else {
            let err = Error::new(Kind::Usage, format!("`{}` has no timestamp; use NAME@TIME", self.snapshot));
            return Err(err.hint("`ekiden data list` shows the timestamps"));
        };
        let (list, _) = session.request::<DataList>(Request::get("/v3/data").with("name", text::app_id(name))).await?;
        let time = wire::time::parse(taken).map_or_else(|| taken.to_owned(), wire::time::print);
        if !list.snapshots.iter().any(|it| it.taken == time) {
            super::list::require_complete(&list)?;
            let err = Error::new(Kind::NotFound, format!("snapshot {} not found", self.snapshot));
            return Err(err.hint("`ekiden data list` lists the snapshots"));
        }
        session.request_empty(Request::delete(format!("/v3/data{}", text::app_id(name))).with("taken", taken)).await?;
        session.note(&format!("{}  removed", self.snapshot));
        change::done(session, "succeeded")
    }
}
