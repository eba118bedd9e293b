//! `ekiden context`: named clusters.

mod add;
mod list;
mod remove;
mod r#use;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// The subcommands of `ekiden context`.
#[derive(Clone, Debug, Subcommand)]
pub enum Context {
    /// List contexts
    #[command(alias = "ls")]
    List(list::List),
    /// Set the current context
    Use(r#use::Use),
    /// Add a context for a cluster
    Add(add::Add),
    /// Remove a context
    #[command(aliases = ["delete", "rm"])]
    Remove(remove::Remove),
}

impl Context {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(_) => list::List::run(session),
            Self::Use(it) => it.run(session),
            Self::Add(it) => it.run(session).await,
            Self::Remove(it) => it.run(session),
        }
    }
}
