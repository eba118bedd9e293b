//! `ekiden token revoke`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::change;
use clap::Args;

/// End a token: its owner may do nothing any more.
#[derive(Clone, Debug, Args)]
pub struct Revoke {
    /// Whose token
    #[arg(value_parser = text::user)]
    name: String,
}

impl Revoke {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.tell_empty(Request::delete(format!("/v3/tokens/{}", self.name))).await?;
        session.note(&format!("{}  has no token any more", self.name));
        change::done(session, "revoked")
    }
}
