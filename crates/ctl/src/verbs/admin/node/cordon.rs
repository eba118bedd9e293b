//! `ekiden node cordon` and `uncordon`, and what `drain` shares with them.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::change;
use crate::verbs::deploying::lock;
use clap::Args;
use serde_json::{Value, json};
use wire::v3;

/// Close a node for new instances; those that are there stay.
#[derive(Clone, Debug, Args)]
pub struct Cordon {
    /// Its name
    #[arg(value_name = "NODE", value_parser = text::id)]
    id: String,
    #[command(flatten)]
    terms: Terms,
}

/// What is said of a node when it is closed.
#[derive(Clone, Debug, Args)]
pub(crate) struct Terms {
    /// Why, for whoever wonders
    #[arg(long, value_name = "WHY")]
    reason: Option<String>,
    /// Open it again by itself after so long
    #[arg(long = "for", value_name = "TIME", value_parser = lock::lasts)]
    lasts: Option<String>,
}

impl Terms {
    /// Closes the node.
    pub(crate) async fn close(&self, session: &Session<'_>, id: &str, drain: bool) -> Result<(v3::Node, Value)> {
        let body = json!({ "drain": drain, "reason": self.reason, "for": self.lasts });
        session.ask(Request::put(format!("{}/cordon", super::path(id)), body.to_string())).await
    }
}

impl Cordon {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (node, value) = self.terms.close(session, &self.id, false).await?;
        let until = match node.cordon.and_then(|it| it.until) {
            Some(until) => format!("until {until}"),
            None => format!("until `ekiden node uncordon {}`", self.id),
        };
        let stay = text::count(node.n_instances as usize, "instance");
        session.note(&format!("{} takes nothing new {until}; {stay} on it", self.id));
        if session.is_json() { session.json(&value) } else { Ok(()) }
    }
}

/// Open a node that was cordoned or drained. What has left it does not come back by itself.
#[derive(Clone, Debug, Args)]
pub struct Uncordon {
    /// Its name
    #[arg(value_name = "NODE", value_parser = text::id)]
    id: String,
}

impl Uncordon {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.tell_empty(Request::delete(format!("{}/cordon", super::path(&self.id)))).await?;
        session.note(&format!("{} takes instances", self.id));
        change::done(session, "open")
    }
}
