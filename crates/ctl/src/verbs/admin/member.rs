//! `ekiden member`: the processes of the control plane.

mod list;
mod remove;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// What is to be done with members.
#[derive(Clone, Debug, Subcommand)]
pub enum Member {
    /// List members: who leads, how far each is, its clock and its disk
    #[command(alias = "ls")]
    List(list::List),
    /// Remove a member for good: a machine that will not come back, or whose disk is lost
    #[command(alias = "rm")]
    Remove(remove::Remove),
}

impl Member {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Remove(it) => it.run(session).await,
        }
    }
}
