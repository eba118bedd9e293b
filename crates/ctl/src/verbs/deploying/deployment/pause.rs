//! `ekiden deployment pause`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::change;
use clap::Args;

/// Hold a deployment where it is: it launches and stops nothing for its change until it is told to go on.
#[derive(Clone, Debug, Args)]
pub struct Pause {
    /// The deployment
    #[arg(value_parser = text::id)]
    id: String,
}

impl Pause {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.tell_empty(Request::post(format!("/v3/deployments/{}/pause", self.id), "")).await?;
        session.note(&format!("deployment {0} is paused; `ekiden deployment continue {0}` lets it go on", self.id));
        change::done(session, "paused")
    }
}
