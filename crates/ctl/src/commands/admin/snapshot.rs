//! `ekiden cluster snapshot`: backups of the cluster state.

mod inspect;
mod save;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// The subcommands of `ekiden cluster snapshot`.
#[derive(Clone, Debug, Subcommand)]
pub enum Snapshot {
    /// Save the cluster state to a file
    Save(save::Save),
    /// Verify a snapshot file and show its contents, without a cluster
    Inspect(inspect::Inspect),
}

impl Snapshot {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Save(it) => it.run(session).await,
            Self::Inspect(it) => it.run(session),
        }
    }
}
