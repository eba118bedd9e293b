//! `ekiden env list`.

use crate::client::session::Session;
use crate::error::Result;
use clap::Args;

/// List environments, and until when each is there.
#[derive(Clone, Debug, Args)]
pub struct List {}

impl List {
    pub(crate) async fn run(session: &mut Session<'_>) -> Result<()> {
        super::list(session, "/", "There are no environments. `ekiden preview up` makes one for a pull request.").await
    }
}
