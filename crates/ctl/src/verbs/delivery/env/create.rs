//! `ekiden env create`.

use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::change;
use clap::Args;
use wire::v3::EnvironmentRequest;

/// Make an empty environment, for apps to be deployed into, or have one go on for longer. It goes as a whole.
#[derive(Clone, Debug, Args)]
pub struct Create {
    /// The group that it is to be, such as /sandbox/anna
    #[arg(value_parser = text::id)]
    id: String,
    /// The group whose apps stand in for those that it does not have
    #[arg(long, value_name = "ID", value_parser = text::id)]
    base: Option<String>,
    /// For how long from now on, such as 72h; until it is removed unless it is said
    #[arg(long, value_name = "TIME")]
    ttl: Option<String>,
    /// Put its apps to sleep when nobody has changed anything in it for so long
    #[arg(long, value_name = "TIME")]
    sleep_after: Option<String>,
    /// Where to read more
    #[arg(long, value_name = "URL")]
    link: Option<String>,
}

impl Create {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = text::app_id(&self.id);
        let base = self.base.as_deref().map(text::app_id);
        let (ttl, sleep_after, link) = (self.ttl.clone(), self.sleep_after.clone(), self.link.clone());
        let wish = EnvironmentRequest { base, ttl, sleep_after, link, ..EnvironmentRequest::default() };
        super::put(session, &path, &wish).await?;
        session.note(&format!("{path}  is an environment"));
        change::done(session, "created")
    }
}
