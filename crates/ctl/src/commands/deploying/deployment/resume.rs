//! `ekiden deployment resume`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Resume a paused deployment.
#[derive(Clone, Debug, Args)]
pub struct Resume {
    /// The deployment ID
    #[arg(value_parser = text::id)]
    id: String,
}

impl Resume {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.request_empty(Request::post(format!("/v3/deployments/{}/continue", self.id), "")).await?;
        session.note(&format!("deployment {0} resumed", self.id));
        change::done(session, "continued")
    }
}
