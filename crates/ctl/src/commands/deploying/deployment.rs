//! `ekiden deployment`.

mod cancel;
mod list;
mod pause;
mod resume;
mod rollback;
mod show;
mod watch;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use clap::Subcommand;

/// The status of a running deployment.
const RUNNING: &str = "running";

/// The subcommands of `ekiden deployment`.
#[derive(Clone, Debug, Subcommand)]
pub enum Deployment {
    /// List running deployments
    #[command(alias = "ls")]
    List(list::List),
    /// Show a running or finished deployment
    #[command(alias = "get")]
    Show(show::Show),
    /// Watch a deployment until it finishes
    Watch(watch::Watch),
    /// Pause a deployment
    Pause(pause::Pause),
    /// Resume a paused deployment
    #[command(alias = "continue")]
    Resume(resume::Resume),
    /// Roll back a running deployment
    Rollback(rollback::Rollback),
    /// Cancel a deployment without rolling it back
    #[command(alias = "stop")]
    Cancel(cancel::Cancel),
}

impl Deployment {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Show(it) => it.run(session).await,
            Self::Watch(it) => it.run(session).await,
            Self::Pause(it) => it.run(session).await,
            Self::Resume(it) => it.run(session).await,
            Self::Rollback(it) => it.run(session).await,
            Self::Cancel(it) => it.run(session).await,
        }
    }
}

/// Returns the apps of a running deployment.
async fn affected(session: &Session<'_>, id: &str) -> Result<Vec<String>> {
    let request = Request::get(format!("/v3/deployments/{id}"));
    let (it, _) = session.request::<wire::v3::Deployment>(request).await.map_err(|err| match err.kind {
        Kind::NotFound => err.hint("list running deployments with `ekiden deployment list`"),
        _ => err,
    })?;
    if it.status == RUNNING {
        return Ok(it.changes.into_iter().map(|it| it.app).collect());
    }
    let err = Error::new(Kind::NotFound, format!("deployment {id} has already finished: {}", it.status));
    Err(err.hint("use `ekiden app rollback` to return to an earlier version"))
}
