//! `ekiden deployment cancel`.

use super::affected;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::change;
use clap::Args;

/// Cancel a deployment without rolling it back. Changes that it already made are kept.
#[derive(Clone, Debug, Args)]
pub struct Stop {
    /// The deployment ID
    #[arg(value_parser = text::id)]
    id: String,
}

impl Stop {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        affected(session, &self.id).await?;
        let request = Request::delete(format!("/v2/deployments/{}", self.id)).with("force", "true");
        session.tell_empty(request).await?;
        session.note(&format!("deployment {} cancelled; changes that it already made are kept", self.id));
        change::done(session, "cancelled")
    }
}
