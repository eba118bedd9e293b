//! `ekiden route remove-gateway`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Remove the record of a gateway that no longer runs. Other gateways then reach its node's instances by host port.
#[derive(Clone, Debug, Args)]
pub struct RemoveGateway {
    /// The node name
    #[arg(value_name = "NODE", value_parser = text::id)]
    node: String,
}

impl RemoveGateway {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.request_empty(Request::delete(format!("/v3/gateways/{}", self.node))).await?;
        session.note(&format!("removed the gateway of {}", self.node));
        change::done(session, "removed")
    }
}
