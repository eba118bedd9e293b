//! `ekiden group remove`.

use super::{EMBEDDED, Info};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::volume::notice::DestroyData;
use crate::commands::change::{self, Accepted, Wait};
use crate::error::Result;
use crate::text;
use clap::Args;
use wire::v2::DeploymentResult;

/// Remove a group and everything in it. Without a terminal, removing more than one app requires --yes or
/// --expect-count.
#[derive(Clone, Debug, Args)]
pub struct Remove {
    /// The group, such as /demo
    #[arg(value_parser = text::id)]
    id: String,
    /// Remove nothing unless the group contains exactly this many apps and pods
    #[arg(long, alias = "removes", value_name = "N")]
    expect_count: Option<usize>,
    /// Override running deployments
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    data: DestroyData,
    #[command(flatten)]
    wait: Wait,
}

impl Remove {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (id, path) = (text::app_id(&self.id), super::path(&self.id));
        let request = EMBEDDED.into_iter().fold(Request::get(&path), |request, it| request.with("embed", it));
        let (info, _) = session.request::<Info>(request).await?;
        self.data.announce(session, &id).await?;
        session.confirm_removal(&format!("Remove {id}"), &info.members(), self.expect_count)?;
        let request = Request::delete(path).with_flag("force", self.force);
        let (result, _) = session.request::<DeploymentResult>(request).await?;
        self.data.apply(session, &id).await?;
        change::finish(session, vec![Accepted::new(id, result, "removed")], &self.wait).await
    }
}
