//! `ekiden service`: the databases and caches that `use` in an app file creates.

mod catalog;
mod connect;
mod list;
mod remove;
pub(crate) mod replicas;
mod rotate;
mod switchover;
mod upgrade;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// The subcommands of `ekiden service`.
#[derive(Clone, Debug, Subcommand)]
pub enum Service {
    /// List services and the apps that use them
    #[command(alias = "ls")]
    List(list::List),
    /// Open a service's client, such as psql
    Connect(connect::Connect),
    /// Show the primary and the standbys of a replicated service
    Replicas(replicas::Replicas),
    /// Make a standby the primary
    Switchover(switchover::Switchover),
    /// Give a service a new password
    Rotate(rotate::Rotate),
    /// Restart a service with the newest template
    Upgrade(upgrade::Upgrade),
    /// Remove a service that no app uses
    #[command(alias = "rm")]
    Remove(remove::Remove),
}

impl Service {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(_) => list::List::run(session).await,
            Self::Connect(it) => it.run(session).await,
            Self::Replicas(it) => it.run(session).await,
            Self::Switchover(it) => it.run(session).await,
            Self::Rotate(it) => it.run(session).await,
            Self::Upgrade(command) => command.run(session).await,
            Self::Remove(it) => it.run(session).await,
        }
    }

    /// Returns the service that the command names.
    pub(crate) const fn id_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::List(_) => None,
            Self::Connect(it) => Some(&mut it.id),
            Self::Replicas(it) => Some(&mut it.id),
            Self::Switchover(it) => Some(&mut it.id),
            Self::Rotate(it) => Some(&mut it.id),
            Self::Upgrade(command) => Some(&mut command.id),
            Self::Remove(it) => Some(&mut it.id),
        }
    }
}
