//! `ekiden route`: the public addresses of apps, and the gateways that serve them.

mod approval;
mod gateways;
mod list;
mod remove_gateway;
pub(crate) mod urls;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// The subcommands of `ekiden route`.
#[derive(Clone, Debug, Subcommand)]
pub enum Route {
    /// List routes with their URLs, traffic and problems
    #[command(alias = "ls")]
    List(list::List),
    /// List the nodes' gateways
    Gateways(gateways::Gateways),
    /// Let a node's edge gateway receive certificates and their keys
    ApproveEdge(approval::ApproveEdge),
    /// Withdraw an edge's approval
    RevokeEdge(approval::RevokeEdge),
    /// Remove the record of a gateway that no longer runs
    RemoveGateway(remove_gateway::RemoveGateway),
}

impl Route {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Gateways(_) => gateways::Gateways::run(session).await,
            Self::ApproveEdge(it) => it.run(session).await,
            Self::RevokeEdge(it) => it.run(session).await,
            Self::RemoveGateway(it) => it.run(session).await,
        }
    }
}
