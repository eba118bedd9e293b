//! `ekiden preview list`.

use super::PreviewGroup;
use crate::client::session::Session;
use crate::commands::delivery::env;
use crate::error::Result;
use clap::Args;

/// List previews and when they expire.
#[derive(Clone, Debug, Args)]
pub struct List {
    #[command(flatten)]
    place: PreviewGroup,
}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let inside = format!("{}/", self.place.group(session).await?);
        env::list(session, &inside, "No previews. Create one with `ekiden preview up`.").await
    }
}
