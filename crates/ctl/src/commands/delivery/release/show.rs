//! `ekiden release show`.

use super::get;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Show a release's notes and images.
#[derive(Clone, Debug, Args)]
pub struct Show {
    /// The release, such as 1.4.0 or pay/1.4.0
    #[arg(value_parser = text::id)]
    release: String,
}

impl Show {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (release, value) = get(session, &self.release).await?;
        if session.is_json() {
            return session.json(&value);
        }
        let content = release.content.unwrap_or_default();
        let images = content.images.iter().map(|(app, image)| format!("{app}  {image}\n"));
        session.data(&format!("{}\n{}", text::block(&content.notes), images.collect::<String>()))
    }
}
