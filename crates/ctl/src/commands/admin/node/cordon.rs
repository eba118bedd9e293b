//! `ekiden node cordon` and `uncordon`, and the options shared with `drain`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::commands::deploying::lock;
use crate::error::Result;
use crate::text;
use clap::Args;
use serde_json::{Value, json};
use wire::v3;

/// Stop scheduling new instances on a node. Existing instances keep running.
#[derive(Clone, Debug, Args)]
pub struct Cordon {
    /// The node name
    #[arg(value_name = "NODE", value_parser = text::id)]
    id: String,
    #[command(flatten)]
    terms: CordonOptions,
}

/// The options of a cordon.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct CordonOptions {
    /// The reason, which other users see
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// Uncordon the node automatically after this time
    #[arg(long, alias = "for", value_name = "TIME", value_parser = lock::parse_ttl)]
    ttl: Option<String>,
}

impl CordonOptions {
    /// Cordons the node, and drains it if `drain` is set.
    pub(crate) async fn cordon(&self, session: &Session<'_>, id: &str, drain: bool) -> Result<(v3::Node, Value)> {
        let body = json!({ "drain": drain, "reason": self.reason, "for": self.ttl });
        session.request(Request::put(format!("{}/cordon", super::path(id)), body.to_string())).await
    }
}

impl Cordon {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (node, value) = self.terms.cordon(session, &self.id, false).await?;
        let until = match node.cordon.and_then(|it| it.until) {
            Some(until) => format!("until {until}"),
            None => format!("until `ekiden node uncordon {}`", self.id),
        };
        let stay = text::count(node.n_instances as usize, "instance");
        session.note(&format!("{} is cordoned {until}; it has {stay}", self.id));
        if session.is_json() { session.json(&value) } else { Ok(()) }
    }
}

/// Resume scheduling on a cordoned or drained node. Instances that were moved do not return automatically.
#[derive(Clone, Debug, Args)]
pub struct Uncordon {
    /// The node name
    #[arg(value_name = "NODE", value_parser = text::id)]
    id: String,
}

impl Uncordon {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.request_empty(Request::delete(format!("{}/cordon", super::path(&self.id)))).await?;
        session.note(&format!("{} uncordoned", self.id));
        change::done(session, "open")
    }
}
