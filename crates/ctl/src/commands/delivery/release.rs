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
use crate::manifest::appfile::{self, App, Overrides, Templates};
use crate::manifest::file;
use crate::manifest::service_templates;
use crate::text;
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

/// Returns a file's project as a path, or an empty string.
fn project(text: &str, environment: Option<&str>) -> String {
    let named = appfile::project_of(text, environment);
    named.map(|it| text::app_id(&it)).filter(|it| it != "/").unwrap_or_default()
}

/// Returns a release's apps for an environment, with the released images.
pub(crate) fn apps_of(content: &ReleaseContent, environment: Option<&str>) -> Result<Vec<App>> {
    apps_with(content, environment, Templates::default())
}

/// Like [`apps_of`], with the service templates of the working directory.
fn local_apps_of(session: &Session<'_>, content: &ReleaseContent, environment: Option<&str>) -> Result<Vec<App>> {
    apps_with(content, environment, service_templates::load(session, &session.path("."))?)
}

fn apps_with(content: &ReleaseContent, environment: Option<&str>, templates: Templates) -> Result<Vec<App>> {
    // A file without environments is the same in all of them.
    let environment = environment.filter(|_| appfile::has_environments(&content.file));
    let requested = Overrides { environment: environment.map(str::to_owned), images: Vec::new(), templates };
    let (mut apps, faults) = appfile::read(&content.file, &requested);
    let wrong: Vec<_> = faults.into_iter().filter(|it| !it.is_ignorable).collect();
    if !wrong.is_empty() {
        return Err(appfile::diagnostics_error("the release's app file", &content.file, &wrong));
    }
    let mut by_context = appfile::BuildSources::default();
    by_context.add(&mut apps, |context| std::path::Path::new(".").join(context));
    by_context.label();
    let project = project(&content.file, environment);
    for app in &mut apps {
        if let Some(image) = content.images.get(name_in(&project, &app.id)) {
            appfile::set_image(app, image);
        }
    }
    builds::reject(&apps, "the release has no image for it; create a release with `--env` and `--image`")?;
    Ok(apps)
}

/// Returns an app's name within its project.
fn name_in<'a>(project: &str, id: &'a str) -> &'a str {
    id.strip_prefix(project).unwrap_or(id).trim_start_matches('/')
}
