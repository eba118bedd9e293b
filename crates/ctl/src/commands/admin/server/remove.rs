//! `ekiden server remove`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::Result;
use clap::Args;

/// Permanently remove a server. Its ID is never reused, and its data directory can no longer be used.
#[derive(Clone, Debug, Args)]
pub struct Remove {
    /// The server ID, as shown by `ekiden server list`
    #[arg(value_name = "ID")]
    number: u64,
}

impl Remove {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.confirm(&format!("Permanently remove server {}?", self.number))?;
        session.request_empty(Request::delete(format!("/v3/members/{}", self.number))).await?;
        session.note(&format!("server {} removed; stop its process", self.number));
        change::done(session, "removed")
    }
}
