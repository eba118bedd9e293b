//! `ekiden release`: what a build has made, under a name.

mod create;
mod diff;
mod list;
mod notes;
mod show;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::manifest::appfile::{self, App, Wish};
use crate::manifest::file;
use crate::text;
use clap::Subcommand;
use serde_json::Value;
use wire::v3::{Release as Made, ReleaseContent};

/// What is to be done with releases.
#[derive(Clone, Debug, Subcommand)]
pub enum Release {
    /// Keep what a build has made: app file, images and change log, under the next version
    Create(create::Create),
    /// List releases, the newest first
    #[command(alias = "ls")]
    List(list::List),
    /// Show a release: its commit, its images and its notes
    Show(show::Show),
    /// Print the change log of a release
    Notes(notes::Notes),
    /// Say what differs between two releases
    Diff(diff::Diff),
}

impl Release {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Create(it) => it.run(session).await,
            Self::List(it) => it.run(session).await,
            Self::Show(it) => it.run(session).await,
            Self::Notes(it) => it.run(session).await,
            Self::Diff(it) => it.run(session).await,
        }
    }
}

/// Finds a release by its name, or by its project and its name: `pay/1.4.0`. Without a project it is that of the app file here.
pub(crate) async fn get(session: &Session<'_>, typed: &str) -> Result<(Made, Value)> {
    let name = typed.trim_matches('/');
    let path = if name.contains('/') { text::app_id(name) } else { format!("{}/{name}", project_here(session)?) };
    session.ask::<Made>(Request::get(format!("/v3/releases{path}"))).await
}

/// The project of the app file in this directory, as a path; empty: it names none.
fn project_here(session: &Session<'_>) -> Result<String> {
    let file = file::own(session).map_err(|err| err.hint("name the project too, as `pay/1.4.0`"))?;
    let text = file::read_file(session, &file)?;
    Ok(project(&text, None))
}

/// The group that the apps of a file are in, as a path; empty: it names none.
fn project(text: &str, environment: Option<&str>) -> String {
    let named = appfile::project_of(text, environment);
    named.map(|it| text::app_id(&it)).filter(|it| it != "/").unwrap_or_default()
}

/// The apps of a release as they are to be in an environment, each with the release's image.
pub(crate) fn apps_of(content: &ReleaseContent, environment: Option<&str>) -> Result<Vec<App>> {
    // Where the file says of none what is different, all are the same.
    let environment = environment.filter(|_| appfile::has_environments(&content.file));
    let wish = Wish { environment: environment.map(str::to_owned), images: Vec::new() };
    let (mut apps, faults) = appfile::read(&content.file, &wish);
    let wrong: Vec<_> = faults.into_iter().filter(|it| !it.is_void).collect();
    if !wrong.is_empty() {
        return Err(appfile::refuse("the release's app file", &content.file, &wrong));
    }
    let project = project(&content.file, environment);
    for app in &mut apps {
        if let Some(image) = content.images.get(name_in(&project, &app.id)) {
            appfile::set_image(app, image);
        }
    }
    Ok(apps)
}

/// What an app is called in its project.
fn name_in<'a>(project: &str, id: &'a str) -> &'a str {
    id.strip_prefix(project).unwrap_or(id).trim_start_matches('/')
}
