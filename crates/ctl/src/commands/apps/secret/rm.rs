//! `ekiden secret rm`.

use super::path;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Remove a secret and all its versions. Fails if an app uses it.
#[derive(Clone, Debug, Args)]
pub struct Rm {
    /// The secret, such as pay/db-password
    #[arg(value_parser = text::id)]
    id: String,
}

impl Rm {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let id = text::app_id(&self.id);
        session.confirm(&format!("Remove the secret {id} and all its versions?"))?;
        session.request_empty(Request::delete(path(&self.id))).await?;
        session.note(&format!("{id}  removed"));
        change::done(session, "removed")
    }
}
