//! `ekiden preview resume`.

use super::{Which, rest};
use crate::client::session::Session;
use crate::error::Result;
use crate::verbs::change::Wait;
use clap::Args;

/// Resume a suspended preview. `preview up` also resumes it.
#[derive(Clone, Debug, Args)]
pub struct Wake {
    #[command(flatten)]
    which: Which,
    /// Override running deployments
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Wake {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = self.which.path(session).await?;
        rest(session, &path, false, self.force, &self.wait).await
    }
}
