//! `ekiden snapshot`: all that the cluster knows, in a file.

mod inspect;
mod save;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// What is to be done with snapshots.
#[derive(Clone, Debug, Subcommand)]
pub enum Snapshot {
    /// Write all that the cluster knows to a file
    Save(save::Save),
    /// Say what is in such a file, and whether it is whole; without a cluster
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
