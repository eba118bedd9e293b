//! `ekiden cluster`.

use super::hosts::{create, restore, upgrade};
use super::{leader, migrate, prometheus, settings, snapshot};
use crate::client::session::Session;
use crate::commands::inspect::{doctor, events, runbook};
use crate::error::Result;
use clap::Subcommand;

/// The subcommands of `ekiden cluster`.
#[derive(Clone, Debug, Subcommand)]
pub enum Cluster {
    /// Form a cluster of new hosts, over SSH
    Create(Box<create::Create>),
    /// Rebuild a lost cluster from its store, over SSH
    Restore(Box<restore::Restore>),
    /// Upgrade Ekiden on all hosts, over SSH
    Upgrade(upgrade::Upgrade),
    /// Check cluster health and suggest fixes
    Doctor(doctor::Doctor),
    /// Stream cluster events
    Events(events::Events),
    /// Show or change the leader
    #[command(subcommand)]
    Leader(leader::Leader),
    /// Show or change notifications, the snapshot store and exec
    #[command(subcommand)]
    Settings(settings::Settings),
    /// Save and inspect backups of the cluster state
    #[command(subcommand)]
    Snapshot(snapshot::Snapshot),
    /// Migrate apps and pods from Marathon
    Migrate(migrate::Migrate),
    /// Print a Prometheus configuration for this cluster
    Prometheus(prometheus::Prometheus),
    /// Print the runbook for an alert
    Runbook(runbook::Runbook),
}

impl Cluster {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Create(it) => it.run(session).await,
            Self::Restore(it) => Box::pin(it.run(session)).await,
            Self::Upgrade(it) => it.run(session).await,
            Self::Doctor(it) => it.run(session).await,
            Self::Events(it) => it.run(session).await,
            Self::Leader(it) => it.run(session).await,
            Self::Settings(it) => it.run(session).await,
            Self::Snapshot(it) => it.run(session).await,
            Self::Migrate(it) => it.run(session).await,
            Self::Prometheus(it) => it.run(session).await,
            Self::Runbook(it) => it.run(session),
        }
    }
}
