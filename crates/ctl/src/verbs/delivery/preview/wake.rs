//! `ekiden preview wake`.

use super::{Which, rest};
use crate::client::session::Session;
use crate::error::Result;
use crate::verbs::change::Wait;
use clap::Args;

/// Have a preview that sleeps run again, as it was; the next `preview up` does that too.
#[derive(Clone, Debug, Args)]
pub struct Wake {
    #[command(flatten)]
    which: Which,
    /// Take over from deployments under way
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
