//! `ekiden release notes`.

use super::get;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Print a release's notes.
#[derive(Clone, Debug, Args)]
pub struct Notes {
    /// The release, such as 1.4.0 or pay/1.4.0
    #[arg(value_parser = text::id)]
    release: String,
}

impl Notes {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (release, _) = get(session, &self.release).await?;
        session.data(&text::block(&release.content.unwrap_or_default().notes))
    }
}
