//! `ekiden route approve-edge` and `ekiden route revoke-edge`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Let a node's edge gateway receive the certificates and private keys of all routes. Needs the admin role.
#[derive(Clone, Debug, Args)]
pub struct ApproveEdge {
    /// The node name
    #[arg(value_name = "NODE", value_parser = text::id)]
    node: String,
}

/// Withdraw an edge's approval. Its gateway deletes its certificates and stops serving them.
#[derive(Clone, Debug, Args)]
pub struct RevokeEdge {
    /// The node name
    #[arg(value_name = "NODE", value_parser = text::id)]
    node: String,
}

impl ApproveEdge {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.request_empty(Request::put(url(&self.node), "")).await?;
        session.note(&format!("approved {} as an edge", self.node));
        change::done(session, "approved")
    }
}

impl RevokeEdge {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.request_empty(Request::delete(url(&self.node))).await?;
        session.note(&format!("{} is not approved as an edge", self.node));
        session.note("if you no longer trust it, replace the keys that it had with `ekiden cert renew HOST`");
        change::done(session, "revoked")
    }
}

fn url(node: &str) -> String {
    format!("/v3/gateways/{node}/approval")
}
