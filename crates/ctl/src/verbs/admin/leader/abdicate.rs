//! `ekiden leader abdicate`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::verbs::change;
use clap::Args;

/// Let another member lead; nothing that runs notices.
#[derive(Clone, Debug, Args)]
pub struct Abdicate {}

impl Abdicate {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.confirm("Let another member lead?")?;
        session.tell_empty(Request::delete("/v2/leader")).await?;
        session.note("the leader abdicates; `ekiden leader show` says who leads then");
        change::done(session, "abdicated")
    }
}
