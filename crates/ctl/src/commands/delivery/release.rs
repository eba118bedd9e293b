//! `ekiden release`: named, versioned build results.

mod create;
mod diff;
mod list;
mod notes;
pub(crate) mod promote;
mod show;
pub(crate) mod stats;

use crate::builds;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::manifest::file;
use crate::manifest::service_templates;
use crate::text;
use appfile::App;
use appfile::promotion::{self, project};
use clap::Subcommand;
use serde_json::Value;
use wire::v3::{Release as Made, ReleaseContent};

/// The subcommands of `ekiden release`.
#[derive(Clone, Debug, Subcommand)]
pub enum Release {
    /// Create a release from the app file, its images and the commit log
    Create(create::Create),
    /// Deploy a release to an environment
    Promote(promote::Promote),
    /// List releases, newest first
    #[command(alias = "ls")]
    List(list::List),
    /// Show a release's notes and images
    Show(show::Show),
    /// Print a release's notes
    Notes(notes::Notes),
    /// Show the differences between two releases
    Diff(diff::Diff),
    /// Show delivery metrics, such as the lead time of changes
    Stats(stats::Stats),
}

impl Release {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Create(it) => it.run(session).await,
            Self::Promote(it) => it.run(session).await,
            Self::List(it) => it.run(session).await,
            Self::Show(it) => it.run(session).await,
            Self::Notes(it) => it.run(session).await,
            Self::Diff(it) => it.run(session).await,
            Self::Stats(it) => it.run(session).await,
        }
    }
}

/// Fetches a release by name or as `pay/1.4.0`. The project defaults to that of the local app file.
pub(crate) async fn get(session: &Session<'_>, typed: &str) -> Result<(Made, Value)> {
    let name = typed.trim_matches('/');
    let path = if name.contains('/') { text::app_id(name) } else { format!("{}/{name}", local_project(session)?) };
    session.request::<Made>(Request::get(format!("/v3/releases{path}"))).await
}

/// Returns the local app file's project as a path, or an empty string.
fn local_project(session: &Session<'_>) -> Result<String> {
    let file = file::default_app_file(session).map_err(|err| err.hint("include the project, as in `pay/1.4.0`"))?;
    let text = file::read_file(session, &file)?;
    Ok(project(&text, None))
}

/// Returns a release's apps for an environment, with the service templates of the working directory.
fn local_apps_of(session: &Session<'_>, content: &ReleaseContent, environment: Option<&str>) -> Result<Vec<App>> {
    let apps = promotion::apps(content, environment, service_templates::load(session, &session.path("."))?)?;
    builds::reject(&apps, promotion::MISSING_IMAGE)?;
    Ok(apps)
}
