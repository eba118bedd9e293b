//! `ekiden server list` and `ekiden server remove`, also available under `ekiden member`.

mod list;
mod remove;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// The commands that manage control plane servers.
#[derive(Clone, Debug, Subcommand)]
pub enum ServerAdmin {
    /// List servers with their role, replication lag, clock and disk
    #[command(alias = "ls")]
    List(list::List),
    /// Permanently remove a server, such as one whose host or disk is lost
    #[command(alias = "rm")]
    Remove(remove::Remove),
}

impl ServerAdmin {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Remove(it) => it.run(session).await,
        }
    }
}
