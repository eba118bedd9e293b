//! `ekiden env show`.

use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Show an environment's apps and their addresses.
#[derive(Clone, Debug, Args)]
pub struct Show {
    /// The environment, such as /previews/pr-1423
    #[arg(value_parser = text::id)]
    id: String,
}

impl Show {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        super::show(session, &text::app_id(&self.id)).await
    }
}
