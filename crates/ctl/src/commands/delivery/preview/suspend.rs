//! `ekiden preview suspend`.

use super::{PreviewSelector, set_suspended};
use crate::client::session::Session;
use crate::commands::change::Wait;
use crate::error::Result;
use clap::Args;

/// Suspend a preview. Its instances stop, but its apps, data and names are kept.
#[derive(Clone, Debug, Args)]
pub struct Suspend {
    #[command(flatten)]
    which: PreviewSelector,
    /// Override running deployments
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Suspend {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = self.which.path(session).await?;
        set_suspended(session, &path, true, self.force, &self.wait).await
    }
}
