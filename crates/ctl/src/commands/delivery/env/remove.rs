//! `ekiden env remove`.

use crate::client::session::Session;
use crate::commands::apps::volume::notice;
use crate::commands::change::Wait;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Remove an environment with its apps, volumes, secrets, locks and run policies.
#[derive(Clone, Debug, Args)]
pub struct Remove {
    /// The environment, such as /previews/pr-1423
    #[arg(value_parser = text::id)]
    id: String,
    #[command(flatten)]
    wait: Wait,
}

impl Remove {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = text::app_id(&self.id);
        notice::environment(session, &path).await;
        session.confirm(&format!("Remove {path} and everything in it, including its data?"))?;
        super::remove_environment(session, &path, &self.wait).await
    }
}
