//! `ekiden auth policy rm`.

use super::path;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Remove a group's run policy.
#[derive(Clone, Debug, Args)]
pub struct Rm {
    /// The group
    #[arg(value_parser = text::id)]
    id: String,
}

impl Rm {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let id = text::app_id(&self.id);
        session
            .confirm(&format!("Remove the run policy of {id}? Its restrictions and quotas will no longer apply."))?;
        session.request_empty(Request::delete(path(&self.id))).await?;
        session.note(&format!("{id}  run policy removed"));
        change::done(session, "removed")
    }
}
