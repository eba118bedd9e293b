//! `ekiden preview suspend`.

use super::{Which, rest};
use crate::client::session::Session;
use crate::error::Result;
use crate::verbs::change::Wait;
use clap::Args;

/// Suspend a preview. Its instances stop, but its apps, data and names are kept.
#[derive(Clone, Debug, Args)]
pub struct Sleep {
    #[command(flatten)]
    which: Which,
    /// Override running deployments
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Sleep {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = self.which.path(session).await?;
        rest(session, &path, true, self.force, &self.wait).await
    }
}
