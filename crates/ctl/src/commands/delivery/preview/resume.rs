//! `ekiden preview resume`.

use super::{PreviewSelector, set_suspended};
use crate::client::session::Session;
use crate::commands::change::Wait;
use crate::error::Result;
use clap::Args;

/// Resume a suspended preview. `preview up` also resumes it.
#[derive(Clone, Debug, Args)]
pub struct Resume {
    #[command(flatten)]
    which: PreviewSelector,
    /// Override running deployments
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Resume {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = self.which.path(session).await?;
        set_suspended(session, &path, false, self.force, &self.wait).await
    }
}
