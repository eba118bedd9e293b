//! `ekiden env list`.

use crate::client::session::Session;
use crate::error::Result;
use clap::Args;

/// List environments and when they expire.
#[derive(Clone, Debug, Args)]
pub struct List {}

impl List {
    pub(crate) async fn run(session: &mut Session<'_>) -> Result<()> {
        super::list(session, "/", "No environments. Create one for a pull request with `ekiden preview up`.").await
    }
}
