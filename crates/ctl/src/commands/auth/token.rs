//! `ekiden auth token`: API tokens and their roles.

mod create;
mod list;
mod revoke;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// The subcommands of `ekiden auth token`.
#[derive(Clone, Debug, Subcommand)]
pub enum Token {
    /// Create an API token and print it once
    Create(create::Create),
    /// List tokens with their roles and scopes
    #[command(alias = "ls")]
    List(list::List),
    /// Revoke a token
    #[command(alias = "rm")]
    Revoke(revoke::Revoke),
}

impl Token {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Create(it) => it.run(session).await,
            Self::List(_) => list::List::run(session).await,
            Self::Revoke(it) => it.run(session).await,
        }
    }
}
