//! `ekiden node`.

pub(crate) mod consolidate;
mod cordon;
pub(super) mod drain;
mod list;
mod remove;
mod show;

use super::hosts::{add, install, replace, retire};
use super::{breaker, orphan, rebalance};
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::Tone;
use clap::Subcommand;

/// The subcommands of `ekiden node`.
#[derive(Clone, Debug, Subcommand)]
pub enum Node {
    /// List nodes
    #[command(alias = "ls")]
    List(list::List),
    /// Show a node and its instances
    #[command(alias = "get")]
    Show(show::Show),
    /// Add hosts to the cluster, over SSH
    Add(add::Add),
    /// Give a new host the name and roles of a lost node, over SSH
    Replace(replace::Replace),
    /// Move everything off a node, remove it and uninstall Ekiden, over SSH
    Retire(retire::Retire),
    /// Install this binary and its systemd units on this host
    #[command(hide = true)]
    Install(install::Install),
    /// Cordon a node and move its instances to other nodes
    Drain(drain::Drain),
    /// Stop scheduling new instances on a node
    Cordon(cordon::Cordon),
    /// Resume scheduling on a cordoned or drained node
    Uncordon(cordon::Uncordon),
    /// Remove a lost node and everything that was on it
    #[command(aliases = ["delete", "forget", "rm"])]
    Remove(remove::Remove),
    /// Move instances to better nodes, such as a newly added one
    Rebalance(rebalance::Rebalance),
    /// Inspect or override the node-loss circuit breaker
    #[command(subcommand)]
    Breaker(breaker::Breaker),
    /// Manage orphaned containers
    #[command(subcommand)]
    Orphan(orphan::Orphan),
}

impl Node {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Show(it) => it.run(session).await,
            Self::Add(it) => it.run(session).await,
            Self::Replace(it) => it.run(session).await,
            Self::Retire(it) => it.run(session).await,
            Self::Install(_) => install::Install::run().await,
            Self::Drain(it) => it.run(session).await,
            Self::Cordon(it) => it.run(session).await,
            Self::Uncordon(it) => it.run(session).await,
            Self::Remove(it) => it.run(session).await,
            Self::Rebalance(it) => it.run(session).await,
            Self::Breaker(it) => it.run(session).await,
            Self::Orphan(it) => it.run(session).await,
        }
    }
}

/// Returns the API path of a node.
fn path(name: &str) -> String {
    format!("/v3/nodes/{name}")
}

/// Returns the color of a node status.
fn tone(status: &str) -> Tone {
    match status {
        "ready" => Tone::Good,
        "degraded" | "cordoned" | "draining" => Tone::Busy,
        _ => Tone::Bad,
    }
}
