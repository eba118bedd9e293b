//! `ekiden config`: the variables and secrets of apps.
//!
//! A deploy replaces an app's whole definition, so a value survives it only if the app file has it. These commands
//! therefore change the app file first, and then the deployed apps.
//!
//! | Module | Purpose |
//! |---|---|
//! | `set`, `unset`, `import`, `list` | the commands |
//! | `selection` | finds the app file and the apps |
//! | `variables` | decides what changes in a definition, and where a secret is stored |
//! | `app_file` | makes the changes in the text of the app file |
//! | `update` | stores the secrets, writes the file and deploys |

mod app_file;
mod import;
mod list;
mod selection;
mod set;
mod unset;
mod update;
mod variables;

pub(super) use import::Import;
pub(super) use variables::is_variable_name;

use crate::client::session::Session;
use crate::error::Result;
use clap::{Args, Subcommand};

/// Set the variables and secrets of apps, or list them.
#[derive(Clone, Debug, Args)]
pub struct Config {
    #[command(subcommand)]
    command: Option<ConfigCommand>,
}

#[derive(Clone, Debug, Subcommand)]
enum ConfigCommand {
    /// Set variables and secrets, in the app file and on the running apps
    #[command(alias = "add")]
    Set(set::Set),
    /// Remove variables and secrets
    #[command(aliases = ["rm", "remove"])]
    Unset(unset::Unset),
    /// Set the variables of a .env file
    Import(Import),
    /// List variables, and where the app file and the cluster differ
    #[command(alias = "ls")]
    List(list::List),
}

impl Config {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match &self.command {
            Some(ConfigCommand::Set(it)) => it.run(session).await,
            Some(ConfigCommand::Unset(it)) => it.run(session).await,
            Some(ConfigCommand::Import(it)) => it.run(session).await,
            Some(ConfigCommand::List(it)) => it.run(session).await,
            None => list::List::default().run(session).await,
        }
    }
}
