//! `ekiden token revoke`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::change;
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
        session.tell_empty(Request::delete(format!("/v3/tokens/{}", self.name))).await?;
        session.note(&format!("{}  token revoked", self.name));
        change::done(session, "revoked")
    }
}
