//! `ekiden token`: by what users are known, and what each may do.

mod create;
mod list;
mod revoke;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// What is to be done with tokens.
#[derive(Clone, Debug, Subcommand)]
pub enum Token {
    /// Make a token for a person or a program, and print it once
    Create(create::Create),
    /// List who has a token, and for what
    #[command(alias = "ls")]
    List(list::List),
    /// End a token: its owner may do nothing any more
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
