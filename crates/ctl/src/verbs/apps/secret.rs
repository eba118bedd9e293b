//! `ekiden secret`: values that apps have, and that nobody reads.

mod import;
mod list;
mod rm;
mod set;
mod versions;

use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Subcommand;

/// What is to be done with secrets.
#[derive(Clone, Debug, Subcommand)]
pub enum Secret {
    /// Give a secret a value, from stdin or a file
    Set(set::Set),
    /// Set the secrets of a Compose project from its .env, env files and secret files
    Import(import::Import),
    /// List secrets and who has them; never a value
    #[command(alias = "ls")]
    List(list::List),
    /// List when a secret was set, and by whom
    Versions(versions::Versions),
    /// Remove a secret that nobody has
    #[command(alias = "remove")]
    Rm(rm::Rm),
}

impl Secret {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Set(it) => it.run(session).await,
            Self::Import(it) => it.run(session).await,
            Self::List(_) => list::List::run(session).await,
            Self::Versions(it) => it.run(session).await,
            Self::Rm(it) => it.run(session).await,
        }
    }
}

/// Where a secret is found.
fn path(id: &str) -> String {
    format!("/v3/secrets{}", text::app_id(id))
}
