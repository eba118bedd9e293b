//! `ekiden cluster leader step-down`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::Result;
use clap::Args;

/// Transfer leadership to another server. Running instances are not affected.
#[derive(Clone, Debug, Args)]
pub struct StepDown {}

impl StepDown {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.confirm("Transfer leadership to another server?")?;
        session.request_empty(Request::delete("/v2/leader")).await?;
        session.note("the leader is stepping down; run `ekiden cluster leader show` to see the new one");
        change::done(session, "abdicated")
    }
}
