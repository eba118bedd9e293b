//! `ekiden service remove`.

use super::catalog;
use crate::client::session::Session;
use crate::commands::apps::app;
use crate::commands::apps::volume::notice::DestroyData;
use crate::commands::change::Wait;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;

/// Remove a service that no app uses. Its volume is retained, and its snapshots and password are kept.
#[derive(Clone, Debug, Args)]
pub struct Remove {
    /// The service, such as /shop/db
    #[arg(value_name = "SERVICE", value_parser = text::id)]
    pub(super) id: String,
    /// Remove it even if apps use it
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    data: DestroyData,
    #[command(flatten)]
    wait: Wait,
}

impl Remove {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let service = catalog::find(session, &self.id).await?;
        if !self.force && !service.apps.is_empty() {
            let err = Error::new(Kind::Invalid, format!("{} is used by {}", service.id, text::list(service.apps)));
            return Err(err.hint("remove it from `use` and deploy first, or add `--force`"));
        }
        app::remove_app(session, service.id, &self.data, &self.wait).await
    }
}
