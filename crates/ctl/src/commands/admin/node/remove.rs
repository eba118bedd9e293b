//! `ekiden node remove`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::data::recovery;
use crate::commands::apps::image;
use crate::commands::apps::volume::notice;
use crate::commands::change;
use crate::error::{Kind, Result};
use crate::hosts::inventory::{Inventory, former_name};
use crate::hosts::setup;
use crate::text;
use clap::Args;

/// Remove a lost node and everything that was on it. Apps that had a volume there wait until you restore their data.
/// Its agent is rejected until it joins again with a new token, and its containers are then orphans.
#[derive(Clone, Debug, Args)]
pub struct Remove {
    /// The node name
    #[arg(value_name = "NODE", value_parser = text::id)]
    id: String,
}

impl Remove {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        notice::node_removal(session, &self.id).await;
        image::warn_of_last_copies(session, &self.id).await;
        self.warn_of_roles(session).await;
        session.confirm(&format!("Remove {} and everything that was on it?", self.id))?;
        let reported = session.request_empty(Request::delete(super::path(&self.id))).await;
        reported.map_err(|err| match err.kind {
            Kind::Locked => {
                err.hint("stop its agent and wait until the node is lost; if most nodes are unresponsive, see `ekiden node breaker show`")
            }
            _ => err,
        })?;
        session.note(&format!("{} removed", self.id));
        // The node is removed, so a failure here must not fail the command.
        let steps = recovery::fetch(session, "/").await;
        let steps = session.checked("which apps now lack their data", steps).unwrap_or_default();
        recovery::print(session, &steps);
        change::done(session, "forgotten")
    }

    async fn warn_of_roles(&self, session: &mut Session<'_>) {
        let name = &self.id;
        let inventory = Inventory::fetch(session).await;
        let Ok(machine) = session.checked("its other roles", inventory).unwrap_or_default().machine(name) else {
            return;
        };
        if let Some(id) = machine.member.as_ref().and_then(|member| member.id) {
            session.warn(&format!(
                "its server counts until you run `ekiden server remove {id}`; to give all its roles to a new host, use \
                 `ekiden node replace {name} USER@HOST` instead"
            ));
        }
        if machine.is_edge()
            && machine.node.as_ref().and_then(former_name).is_none()
            && !setup::manages_dns(session).await
        {
            session.warn(&format!("{name} is an edge; remove its address from your DNS records or load balancer"));
        }
    }
}
