//! `ekiden debug list`.

use crate::client::session::Session;
use crate::commands::apps::queue;
use crate::error::Result;
use clap::Args;

/// List the apps and pods that are missing instances.
#[derive(Clone, Debug, Args)]
pub struct List {}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        queue::list(session, None).await.map(drop)
    }
}
