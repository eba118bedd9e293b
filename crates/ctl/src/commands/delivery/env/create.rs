//! `ekiden env create`.

use crate::client::session::Session;
use crate::commands::change;
use crate::error::Result;
use crate::text;
use clap::Args;
use wire::v3::EnvironmentRequest;

/// Create an empty environment to deploy apps into, or extend an existing one. An environment is removed as a unit.
#[derive(Clone, Debug, Args)]
pub struct Create {
    /// The environment's group, such as /sandbox/anna
    #[arg(value_parser = text::id)]
    id: String,
    /// Fall back to this group for apps that the environment does not have
    #[arg(long, value_name = "ID", value_parser = text::id)]
    base: Option<String>,
    /// Remove it after this time, such as 72h [default: no expiry]
    #[arg(long, value_name = "TIME")]
    ttl: Option<String>,
    /// Put its apps to sleep after this long without a change or traffic; a request wakes them
    #[arg(long, value_name = "TIME")]
    sleep_after: Option<String>,
    /// A link to more information
    #[arg(long, value_name = "URL")]
    link: Option<String>,
    /// Let its jobs and release commands run even if they could change data that it shares with its base
    #[arg(long)]
    allow_base_migration: bool,
}

impl Create {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = text::app_id(&self.id);
        let base = self.base.as_deref().map(text::app_id);
        let (ttl, sleep_after, link) = (self.ttl.clone(), self.sleep_after.clone(), self.link.clone());
        let allow_base_migration = self.allow_base_migration.then_some(true);
        let requested =
            EnvironmentRequest { base, ttl, sleep_after, link, allow_base_migration, ..EnvironmentRequest::default() };
        super::put(session, &path, &requested).await?;
        session.note(&format!("{path}  environment ready"));
        change::done(session, "created")
    }
}
