//! `ekiden preview show`.

use super::PreviewSelector;
use crate::client::session::Session;
use crate::commands::delivery::env;
use crate::error::Result;
use clap::Args;

/// Show a preview's apps and their addresses.
#[derive(Clone, Debug, Args)]
pub struct Show {
    #[command(flatten)]
    which: PreviewSelector,
}

impl Show {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = self.which.path(session).await?;
        env::show(session, &path).await
    }
}
