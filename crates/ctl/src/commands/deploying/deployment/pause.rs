//! `ekiden deployment pause`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Pause a deployment. It starts and stops no instances until you resume it.
#[derive(Clone, Debug, Args)]
pub struct Pause {
    /// The deployment ID
    #[arg(value_parser = text::id)]
    id: String,
}

impl Pause {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.request_empty(Request::post(format!("/v3/deployments/{}/pause", self.id), "")).await?;
        session.note(&format!("deployment {0} paused; resume it with `ekiden deployment resume {0}`", self.id));
        change::done(session, "paused")
    }
}
