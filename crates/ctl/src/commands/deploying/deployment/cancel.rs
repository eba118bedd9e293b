//! `ekiden deployment cancel`.

use super::affected;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Cancel a deployment without rolling it back. Changes that it already made are kept.
#[derive(Clone, Debug, Args)]
pub struct Cancel {
    /// The deployment ID
    #[arg(value_parser = text::id)]
    id: String,
}

impl Cancel {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        affected(session, &self.id).await?;
        let request = Request::delete(format!("/v2/deployments/{}", self.id)).with("force", "true");
        session.request_empty(request).await?;
        session.note(&format!("deployment {} cancelled; changes that it already made are kept", self.id));
        change::done(session, "cancelled")
    }
}
