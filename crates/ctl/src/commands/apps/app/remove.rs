//! `ekiden app remove`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::volume::notice::DestroyData;
use crate::commands::change::{self, Accepted, Wait};
use crate::error::Result;
use crate::text;
use clap::Args;
use wire::v2::DeploymentResult;

/// Remove an app and all its instances, and cancel its running deployments. Its volumes are retained.
#[derive(Clone, Debug, Args)]
pub struct Remove {
    /// The app, such as /demo/web
    #[arg(value_parser = text::id)]
    pub(in crate::commands) id: String,
    /// Accepted for compatibility; removal always overrides running deployments
    #[arg(long, hide = true)]
    force: bool,
    #[command(flatten)]
    data: DestroyData,
    #[command(flatten)]
    wait: Wait,
}

impl Remove {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        remove_app(session, text::app_id(&self.id), &self.data, &self.wait).await
    }
}

/// Removes an app after confirmation.
pub(crate) async fn remove_app(session: &mut Session<'_>, id: String, data: &DestroyData, wait: &Wait) -> Result<()> {
    data.announce(session, &id).await?;
    session.confirm(&format!("Remove {id} and all its instances?"))?;
    let (result, _) = session.request::<DeploymentResult>(Request::delete(super::path(&id))).await?;
    data.apply(session, &id).await?;
    change::finish(session, vec![Accepted::new(id, result, "removed")], wait).await
}
