//! `ekiden app restart`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change::{self, Accepted, Wait};
use crate::commands::inspect::status;
use crate::error::Result;
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use wire::v2::DeploymentResult;

/// Replace all instances with new ones of the same version, following the app's upgrade strategy.
#[derive(Clone, Debug, Args)]
pub struct Restart {
    /// The app, such as /demo/web
    #[arg(value_parser = text::id)]
    pub(in crate::commands) id: String,
    /// Override a running deployment
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Restart {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let request = Request::post(format!("{}/restart", super::path(&self.id)), "").with_flag("force", self.force);
        let (result, _) = session.request::<DeploymentResult>(request).await?;
        if status::summary(session, &self.id).await.is_ok_and(|it| it.0.instances.wanted == 0) {
            let warning =
                format!("{0} has no instances to restart; `ekiden app start {0}` starts it", text::app_id(&self.id));
            session.note_toned("warning: ", Tone::Busy, &warning);
        }
        let accepted = Accepted::new(text::app_id(&self.id), result, "restarted");
        change::finish(session, vec![accepted], &self.wait).await
    }
}
