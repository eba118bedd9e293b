//! `ekiden preview show`.

use super::Which;
use crate::client::session::Session;
use crate::error::Result;
use crate::verbs::delivery::env;
use clap::Args;

/// Show a preview's apps and their addresses.
#[derive(Clone, Debug, Args)]
pub struct Show {
    #[command(flatten)]
    which: Which,
}

impl Show {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = self.which.path(session).await?;
        env::show(session, &path).await
    }
}
