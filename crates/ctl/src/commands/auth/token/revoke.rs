//! `ekiden auth token revoke`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Revoke a token.
#[derive(Clone, Debug, Args)]
pub struct Revoke {
    /// The token's owner
    #[arg(value_parser = text::user)]
    name: String,
}

impl Revoke {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.request_empty(Request::delete(format!("/v3/tokens/{}", self.name))).await?;
        session.note(&format!("{}  token revoked", self.name));
        change::done(session, "revoked")
    }
}
