//! `ekiden app stop`.

use super::scale;
use crate::client::session::Session;
use crate::commands::change::Wait;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Scale an app to zero instances and keep its definition.
#[derive(Clone, Debug, Args)]
pub struct Stop {
    /// The app, such as /demo/web
    #[arg(value_parser = text::id)]
    pub(in crate::commands) id: String,
    /// Override a running deployment
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Stop {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        session.confirm(&format!("Stop all instances of {}?", text::app_id(&self.id)))?;
        scale::scale_to(session, &self.id, 0, self.force, &self.wait).await
    }
}
