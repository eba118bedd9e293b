//! `ekiden node remove`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Kind, Result};
use crate::text;
use crate::verbs::apps::volume::notice;
use crate::verbs::change;
use clap::Args;

/// Remove a lost node and everything that was on it. Its agent is rejected until it joins again with a new token, and
/// its containers are then orphans.
#[derive(Clone, Debug, Args)]
pub struct Forget {
    /// The node name
    #[arg(value_name = "NODE", value_parser = text::id)]
    id: String,
}

impl Forget {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        notice::destruction(session, Request::get("/v3/volumes").with("node", &self.id), |_| true).await;
        session.confirm(&format!("Remove {} and everything that was on it?", self.id))?;
        let told = session.tell_empty(Request::delete(super::path(&self.id))).await;
        told.map_err(|err| match err.kind {
            Kind::Locked => err.hint("stop its agent first; if most nodes are unresponsive, see `ekiden breaker show`"),
            _ => err,
        })?;
        session.note(&format!("{} removed", self.id));
        change::done(session, "forgotten")
    }
}
