//! `ekiden node forget`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Kind, Result};
use crate::text;
use crate::verbs::apps::volume::notice;
use crate::verbs::change;
use clap::Args;

/// Forget a lost node and all that was on it. Its agent is refused until it is invited again, and its containers are
/// orphans then.
#[derive(Clone, Debug, Args)]
pub struct Forget {
    /// Its name
    #[arg(value_name = "NODE", value_parser = text::id)]
    id: String,
}

impl Forget {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        notice::destruction(session, Request::get("/v3/volumes").with("node", &self.id), |_| true).await;
        session.confirm(&format!("Forget {} and all that was on it?", self.id))?;
        let told = session.tell_empty(Request::delete(super::path(&self.id))).await;
        told.map_err(|err| match err.kind {
            Kind::Locked => err.hint("stop its agent before; where most nodes are silent, see `ekiden breaker show`"),
            _ => err,
        })?;
        session.note(&format!("{} is forgotten", self.id));
        change::done(session, "forgotten")
    }
}
