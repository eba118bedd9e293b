//! `ekiden preview list`.

use super::Place;
use crate::client::session::Session;
use crate::error::Result;
use crate::verbs::delivery::env;
use clap::Args;

/// List previews, and until when each is there.
#[derive(Clone, Debug, Args)]
pub struct List {
    #[command(flatten)]
    place: Place,
}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let inside = format!("{}/", self.place.group(session).await?);
        env::list(session, &inside, "There are no previews. `ekiden preview up` makes one.").await
    }
}
