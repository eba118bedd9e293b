//! `ekiden data`: snapshots of app data.

pub(crate) mod backups;
mod import;
mod list;
pub(crate) mod recovery;
mod rm;
mod snapshot;
mod verify;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// The subcommands of `ekiden data`.
#[derive(Clone, Debug, Subcommand)]
pub enum Data {
    /// Take a snapshot of an app's data
    Snapshot(snapshot::Snapshot),
    /// List data snapshots, newest first
    #[command(alias = "ls")]
    List(list::List),
    /// Test a snapshot by restoring it into a temporary instance
    Verify(verify::Verify),
    /// Replace an app's data with a snapshot
    #[command(alias = "restore")]
    Import(import::Import),
    /// Replace an app's data with the snapshot that it started from
    Reset(import::Reset),
    /// Replace an app's data with an empty volume
    Clear(import::Clear),
    /// Cancel a running import and return the app to its previous data
    Cancel(import::Cancel),
    /// Remove a data snapshot
    Rm(rm::Rm),
}

impl Data {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Snapshot(it) => it.run(session).await,
            Self::List(it) => it.run(session).await,
            Self::Verify(it) => it.run(session).await,
            Self::Import(it) => it.run(session).await,
            Self::Reset(it) => it.run(session).await,
            Self::Clear(it) => it.run(session).await,
            Self::Cancel(it) => it.run(session).await,
            Self::Rm(it) => it.run(session).await,
        }
    }
}
