//! `ekiden app kill`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::task;
use crate::commands::change::{self, Accepted, Wait};
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use serde::Deserialize as _;
use serde_json::Value;
use wire::v2::{DeploymentResult, TaskList};

/// Kill an app's instances so that they are replaced.
#[derive(Clone, Debug, Args)]
pub struct Kill {
    /// The app, such as /demo/web
    #[arg(value_parser = text::id)]
    pub(in crate::commands) id: String,
    /// Kill only the instances on this host
    #[arg(long)]
    host: Option<String>,
    /// Scale down instead of replacing the killed instances
    #[arg(long)]
    scale: bool,
    /// With --scale, override a running deployment
    #[arg(long, requires = "scale")]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Kill {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let on = self.host.as_ref().map(|it| format!(" on {it}")).unwrap_or_default();
        session.confirm(&format!("Kill all instances of {}{on}?", text::app_id(&self.id)))?;
        let mut request = Request::delete(format!("{}/tasks", super::path(&self.id)));
        if let Some(host) = &self.host {
            request = request.with("host", host);
        }
        let request = request.with_flag("scale", self.scale).with_flag("force", self.force);
        let (_, value) = session.request::<Value>(request).await?;
        // The server starts no deployment if no instance matches.
        if let Ok(result) = DeploymentResult::deserialize(&value) {
            let accepted = Accepted::new(text::app_id(&self.id), result, "scaled");
            return change::finish(session, vec![accepted], &self.wait).await;
        }
        let killed = TaskList::deserialize(&value)
            .map_err(|err| Error::new(Kind::Unexpected, format!("unexpected response from the server: {err}")))?;
        if killed.tasks.is_empty() && (self.host.is_some() || self.scale) {
            let id = text::app_id(&self.id);
            let err = Error::new(Kind::NotFound, format!("{id} has no instances{on}; nothing was killed"));
            return Err(err.hint(format!("`ekiden task list {id}` shows where its instances run")));
        }
        task::warn_of_unused_wait(session, &self.wait);
        task::report_killed(session, &killed, &value)
    }
}
