//! `ekiden pod remove`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change::{self, Wait};
use crate::error::Result;
use crate::text;
use clap::Args;

/// Remove a pod and all its instances.
#[derive(Clone, Debug, Args)]
pub struct Remove {
    /// The pod, such as /demo/web
    #[arg(value_parser = text::id)]
    id: String,
    /// Override a running deployment
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Remove {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.confirm(&format!("Remove {} and all its instances?", text::app_id(&self.id)))?;
        session.request_empty(Request::delete(super::path(&self.id)).with_flag("force", self.force)).await?;
        let accepted = super::accepted(session, &self.id, "", "removed");
        change::finish(session, vec![accepted], &self.wait).await
    }
}
