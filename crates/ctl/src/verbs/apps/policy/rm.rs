//! `ekiden policy rm`.

use super::path;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::change;
use clap::Args;

/// Remove the run policy of a group.
#[derive(Clone, Debug, Args)]
pub struct Rm {
    /// Which group
    #[arg(value_parser = text::id)]
    id: String,
}

impl Rm {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let id = text::app_id(&self.id);
        session.confirm(&format!("Remove the run policy of {id}? Its apps may then ask for more."))?;
        session.tell_empty(Request::delete(path(&self.id))).await?;
        session.note(&format!("{id}  has no run policy any more"));
        change::done(session, "removed")
    }
}
