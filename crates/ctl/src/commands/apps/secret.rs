//! `ekiden secret`. Secret values are write-only.

mod edit;
mod editor;
mod import;
mod list;
mod recipients;
mod rm;
mod secrets_file;
mod set;
mod versions;

pub(super) use set::{read_stdin, report_set};

use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Subcommand;

/// The subcommands of `ekiden secret`.
#[derive(Clone, Debug, Subcommand)]
pub enum Secret {
    /// Set a secret's value from stdin or a file
    Set(set::Set),
    /// Set the secrets of a Compose project, or those in a .env file
    Import(import::Import),
    /// List secrets and the apps that use them
    #[command(alias = "ls")]
    List(list::List),
    /// List a secret's versions
    Versions(versions::Versions),
    /// Remove an unused secret
    #[command(alias = "remove")]
    Rm(rm::Rm),
    /// Edit the encrypted secrets file that `ekiden apply` reads
    Edit(edit::Edit),
    /// List or change the keys that can decrypt the secrets file
    Recipients(recipients::Recipients),
}

impl Secret {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Set(it) => it.run(session).await,
            Self::Import(it) => it.run(session).await,
            Self::List(_) => list::List::run(session).await,
            Self::Versions(it) => it.run(session).await,
            Self::Rm(it) => it.run(session).await,
            Self::Edit(it) => it.run(session).await,
            Self::Recipients(it) => it.run(session),
        }
    }
}

/// Returns the API path of a secret.
pub(super) fn path(id: &str) -> String {
    format!("/v3/secrets{}", text::app_id(id))
}
