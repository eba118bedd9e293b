//! `ekiden debug`: the equivalent of `dcos marathon debug`. `ekiden queue` shows the same in one view.

mod details;
mod list;
mod summary;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Subcommand;
use serde_json::Value;
use wire::v3::Explanation;

/// The subcommands of `ekiden debug`.
#[derive(Clone, Debug, Subcommand)]
pub enum Debug {
    /// List the apps and pods that are missing instances
    List(list::List),
    /// Count the nodes that reject an app's instances, by reason
    Summary(summary::Summary),
    /// Show why each node rejects an app's instances
    Details(details::Details),
}

impl Debug {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Summary(it) => it.run(session).await,
            Self::Details(it) => it.run(session).await,
        }
    }
}

/// Fetches why an app or pod is missing instances. Fails if none are missing, as the DC/OS CLI does.
async fn explain(session: &Session<'_>, id: &str) -> Result<(Explanation, Value)> {
    let id = text::app_id(id);
    let (explained, value) = session.request::<Explanation>(Request::get(format!("/v3/apps{id}/explain"))).await?;
    if explained.missing == 0 {
        return Err(Error::new(Kind::NotFound, format!("{id} is not missing any instances")));
    }
    Ok((explained, value))
}
