//! `ekiden member remove`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::verbs::change;
use clap::Args;

/// Remove a member for good. Its number is not given again: what it had on its disk counts for nothing any more.
#[derive(Clone, Debug, Args)]
pub struct Remove {
    /// Its number, as `ekiden member list` shows it
    #[arg(value_name = "ID")]
    number: u64,
}

impl Remove {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.confirm(&format!("Remove member {} for good?", self.number))?;
        session.tell_empty(Request::delete(format!("/v3/members/{}", self.number))).await?;
        session.note(&format!("member {} is removed; stop its process", self.number));
        change::done(session, "removed")
    }
}
