//! `ekiden app`: everything about apps.

mod add;
mod kill;
mod list;
mod remove;
mod restart;
mod scale;
mod show;
mod start;
mod stop;
mod update;
mod versions;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::deploying::rollback;
use clap::Subcommand;
use serde_json::Value;
use wire::v2::AppInfo;

/// What is to be done with apps.
#[derive(Clone, Debug, Subcommand)]
pub enum App {
    /// List apps
    #[command(alias = "ls")]
    List(list::List),
    /// Show one app, its instances and its last failure
    #[command(alias = "get")]
    Show(show::Show),
    /// Create an app from a file
    #[command(alias = "create")]
    Add(add::Add),
    /// Change an app by key=value, or from a file
    Update(update::Update),
    /// Set the number of instances
    Scale(scale::Scale),
    /// Replace all instances by new ones of the same version
    Restart(restart::Restart),
    /// Go back to a version from before, and pin the app there
    Rollback(rollback::Rollback),
    /// Kill instances; others take their places
    Kill(kill::Kill),
    /// Remove an app and all its instances
    #[command(aliases = ["delete", "rm", "destroy"])]
    Remove(remove::Remove),
    /// List the versions of an app
    #[command(alias = "history")]
    Versions(versions::Versions),
    /// Start a stopped app
    Start(start::Start),
    /// Scale to no instances
    #[command(alias = "suspend")]
    Stop(stop::Stop),
    /// As in `dcos marathon app version list`
    #[command(subcommand, hide = true)]
    Version(Version),
}

/// The versions of an app, in the words of the DC/OS CLI.
#[derive(Clone, Debug, Subcommand)]
pub enum Version {
    /// List the versions of an app
    List(versions::Versions),
}

impl App {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Show(it) => it.run(session).await,
            Self::Add(it) => it.run(session).await,
            Self::Update(it) => it.run(session).await,
            Self::Scale(it) => it.run(session).await,
            Self::Restart(it) => it.run(session).await,
            Self::Rollback(it) => it.run(session).await,
            Self::Kill(it) => it.run(session).await,
            Self::Remove(it) => it.run(session).await,
            Self::Versions(it) | Self::Version(Version::List(it)) => it.run(session).await,
            Self::Start(it) => it.run(session).await,
            Self::Stop(it) => it.run(session).await,
        }
    }
}

pub(crate) use update::assigned;

/// The path of an app's resource, from its id as typed.
pub(crate) fn path(id: &str) -> String {
    format!("/v2/apps{}", text::app_id(id))
}

/// An app as it is now, and as it was printed.
pub(crate) async fn fetch(session: &Session<'_>, id: &str) -> Result<(AppInfo, Value)> {
    let (single, mut value) = session.ask::<wire::v2::AppSingle>(Request::get(path(id))).await?;
    Ok((single.app, value["app"].take()))
}
