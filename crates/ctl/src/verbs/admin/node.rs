//! `ekiden node`: the machines that run instances.

mod cordon;
mod drain;
mod forget;
mod list;
mod show;

use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::Tone;
use clap::Subcommand;

/// What is to be done with nodes.
#[derive(Clone, Debug, Subcommand)]
pub enum Node {
    /// List nodes
    #[command(alias = "ls")]
    List(list::List),
    /// Show one node and its instances
    #[command(alias = "get")]
    Show(show::Show),
    /// Move a node's instances to other nodes, and close it
    Drain(drain::Drain),
    /// Close a node for new instances
    Cordon(cordon::Cordon),
    /// Open a node that was cordoned or drained
    Uncordon(cordon::Uncordon),
    /// Forget a lost node and all that was on it
    #[command(aliases = ["delete", "remove", "rm"])]
    Forget(forget::Forget),
}

impl Node {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Show(it) => it.run(session).await,
            Self::Drain(it) => it.run(session).await,
            Self::Cordon(it) => it.run(session).await,
            Self::Uncordon(it) => it.run(session).await,
            Self::Forget(it) => it.run(session).await,
        }
    }
}

/// The path of a node's resource.
fn path(name: &str) -> String {
    format!("/v3/nodes/{name}")
}

/// How a node's status looks.
fn tone(status: &str) -> Tone {
    match status {
        "ready" => Tone::Good,
        "degraded" | "cordoned" | "draining" => Tone::Busy,
        _ => Tone::Bad,
    }
}
