//! `ekiden context`: clusters by name.

mod add;
mod list;
mod remove;
mod r#use;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// What is to be done with contexts.
#[derive(Clone, Debug, Subcommand)]
pub enum Context {
    /// List the clusters that you know by name
    #[command(alias = "ls")]
    List(list::List),
    /// Talk to this one from now on
    Use(r#use::Use),
    /// Remember a cluster by a name
    Add(add::Add),
    /// Forget a name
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
