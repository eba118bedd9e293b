//! `ekiden env remove`.

use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::apps::volume::notice;
use crate::verbs::change::Wait;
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
        super::end(session, &path, &self.wait).await
    }
}
