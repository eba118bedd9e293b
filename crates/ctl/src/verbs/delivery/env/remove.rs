//! `ekiden env remove`.

use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::apps::volume::notice;
use crate::verbs::change::Wait;
use clap::Args;

/// End an environment: its apps, their volumes, its secrets, locks and run policies are removed.
#[derive(Clone, Debug, Args)]
pub struct Remove {
    /// Which environment, such as /previews/pr-1423
    #[arg(value_parser = text::id)]
    id: String,
    #[command(flatten)]
    wait: Wait,
}

impl Remove {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = text::app_id(&self.id);
        notice::environment(session, &path).await;
        session.confirm(&format!("Remove {path} and all that is in it, with its data?"))?;
        super::end(session, &path, &self.wait).await
    }
}
