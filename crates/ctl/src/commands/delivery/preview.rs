//! `ekiden preview`: preview environments for pull requests.

mod build;
mod down;
mod extend;
mod files;
mod list;
mod resume;
mod show;
mod suspend;
mod swap;
mod up;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change::{self, Wait};
use crate::commands::delivery::env;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::{Args, Subcommand};
use std::collections::BTreeMap;
use wire::v3::{CopyRequest, EnvironmentRequest};

/// The subcommands of `ekiden preview`.
#[derive(Clone, Debug, Subcommand)]
pub enum Preview {
    /// Create or update a preview of the apps that a pull request changes
    Up(Box<up::Up>),
    /// List previews and when they expire
    #[command(alias = "ls")]
    List(list::List),
    /// Show a preview's apps, their addresses and what it shares with its base
    Show(show::Show),
    /// Extend a preview's lifetime
    Extend(extend::Extend),
    /// Change an image in a preview, or add an app from its base
    Swap(swap::Swap),
    /// Suspend a preview's apps
    #[command(alias = "sleep")]
    Suspend(suspend::Suspend),
    /// Resume a suspended preview
    #[command(alias = "wake")]
    Resume(resume::Resume),
    /// Remove a preview and everything in it
    Down(down::Down),
}

impl Preview {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Up(it) => it.run(session).await,
            Self::List(it) => it.run(session).await,
            Self::Show(it) => it.run(session).await,
            Self::Extend(it) => it.run(session).await,
            Self::Swap(it) => it.run(session).await,
            Self::Suspend(it) => it.run(session).await,
            Self::Resume(it) => it.run(session).await,
            Self::Down(it) => it.run(session).await,
        }
    }
}

/// Selects a preview.
#[derive(Clone, Debug, Args)]
pub(crate) struct PreviewSelector {
    /// The pull request number or the preview's name [default: the CI job's pull request]
    #[arg(value_parser = text::id)]
    name: Option<String>,
    /// The pull request number, as for `preview up`
    #[arg(long, value_name = "NUMBER", conflicts_with = "name")]
    pr: Option<u64>,
    #[command(flatten)]
    place: PreviewGroup,
}

impl PreviewSelector {
    async fn path(&self, session: &Session<'_>) -> Result<String> {
        let name = self.name.clone().or_else(|| self.pr.map(|number| number.to_string()));
        let name = name.map_or_else(|| detect_pr(session, "specify its number, such as 1423"), Ok)?;
        self.place.path(session, &name).await
    }
}

/// Returns the CI job's pull request number, or an error with the hint `otherwise`.
fn detect_pr(session: &Session<'_>, otherwise: &str) -> Result<String> {
    let number = session.provenance().get("git").and_then(|it| it["pr"].as_str()).map(str::to_owned);
    number.ok_or_else(|| Error::new(Kind::Usage, "cannot detect the pull request").hint(otherwise))
}

/// Selects the group that contains the previews.
#[derive(Clone, Debug, Args)]
pub(crate) struct PreviewGroup {
    /// The project, which keeps the previews of different repositories apart
    #[arg(long, value_name = "NAME", value_parser = text::id)]
    project: Option<String>,
    /// The group that contains the previews [default: /previews, or SCOPE/previews with a token that is limited to
    /// SCOPE]
    #[arg(long = "in", value_name = "ID", value_parser = text::id)]
    group: Option<String>,
}

impl PreviewGroup {
    /// Returns the group that contains the previews, which depends on the scope of the caller's token.
    async fn group(&self, session: &Session<'_>) -> Result<String> {
        let caller = match self.group {
            Some(_) => None,
            None => session.request_optional::<wire::v3::Session>(Request::get("/v3/session")).await?,
        };
        Ok(self.group_in_scope(caller.and_then(|(it, _)| it.scope).as_deref()))
    }

    fn group_in_scope(&self, scope: Option<&str>) -> String {
        let with_project =
            |group: &str| group.to_owned() + &self.project.as_deref().map(text::app_id).unwrap_or_default();
        if let Some(group) = &self.group {
            return with_project(&text::app_id(group));
        }
        let usual = with_project(PREVIEWS);
        let scope = scope.unwrap_or("/").trim_end_matches('/');
        let is_for_previews = format!("{scope}/").starts_with(&format!("{PREVIEWS}/"));
        if scope.is_empty() || is_for_previews { usual } else { format!("{scope}{usual}") }
    }

    /// Returns the environment of a preview.
    async fn path(&self, session: &Session<'_>, name: &str) -> Result<String> {
        Ok(self.group(session).await? + &environment_name(name))
    }
}

/// The default group for previews.
const PREVIEWS: &str = "/previews";

/// Returns a preview's path inside its group. A number refers to a pull request.
fn environment_name(name: &str) -> String {
    let is_number = name.bytes().all(|it| it.is_ascii_digit());
    if is_number { format!("/pr-{name}") } else { text::app_id(name) }
}

/// How to treat the release commands of the copied apps.
#[derive(Clone, Debug, Args)]
struct ReleaseOptions {
    /// Run jobs and release commands even if they could change data that the preview shares with its base
    #[arg(long)]
    allow_base_migration: bool,
    /// Start the copies without their release commands, and suspend jobs that could change the base's data
    #[arg(long, conflicts_with = "allow_base_migration")]
    skip_release: bool,
}

impl ReleaseOptions {
    /// Returns an otherwise empty request with these options.
    fn request(&self) -> EnvironmentRequest {
        EnvironmentRequest {
            allow_base_migration: self.allow_base_migration.then_some(true),
            skip_release: self.skip_release.then_some(true),
            ..EnvironmentRequest::default()
        }
    }
}

/// Parses `pay/api=registry.example/pay-api:pr-7`.
fn image(typed: &str) -> Result<(String, String), String> {
    match typed.split_once('=') {
        Some((app, image)) if !app.is_empty() && !image.is_empty() => {
            Ok((app.trim_matches('/').to_owned(), image.to_owned()))
        }
        _ => Err("expected APP=IMAGE, such as pay/api=registry.example/pay-api:pr-7".to_owned()),
    }
}

/// Suspends or resumes a preview.
async fn set_suspended(session: &mut Session<'_>, path: &str, sleeps: bool, force: bool, wait: &Wait) -> Result<()> {
    let body =
        EnvironmentRequest { suspended: Some(sleeps), force: force.then_some(true), ..EnvironmentRequest::default() };
    let accepted = env::put(session, path, &body).await?;
    if accepted.is_empty() {
        session.note(if sleeps { "the preview is already suspended" } else { "the preview is not suspended" });
        return change::done(session, "unchanged");
    }
    change::finish(session, accepted, wait).await
}

/// Parses `pay/db=/staging-db@latest`.
fn snapshot(typed: &str) -> Result<(String, String), String> {
    match typed.split_once('=') {
        Some((app, name)) if !app.is_empty() && !name.is_empty() => {
            Ok((app.trim_matches('/').to_owned(), name.to_owned()))
        }
        _ => Err("expected APP=SNAPSHOT, such as pay/db=/staging-db@latest".to_owned()),
    }
}

/// Combines the image and data overrides by app.
fn copies(images: &[(String, String)], data: &[(String, String)]) -> BTreeMap<String, CopyRequest> {
    let mut copies: BTreeMap<String, CopyRequest> = BTreeMap::new();
    for (app, image) in images {
        copies.entry(app.clone()).or_default().image = Some(image.clone());
    }
    for (app, name) in data {
        copies.entry(app.clone()).or_default().data = Some(name.clone());
    }
    copies
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn builds_preview_path_from_number_name_and_project() {
        for (name, project, group, expect) in [
            ("1423", None, "/previews", "/previews/pr-1423"),
            ("1423", Some("pay"), "/previews", "/previews/pay/pr-1423"),
            ("pay/pr-1423", None, "/previews", "/previews/pay/pr-1423"),
            ("load-test", None, "pay/previews", "/pay/previews/load-test"),
        ] {
            let place = PreviewGroup { project: project.map(str::to_owned), group: Some(group.to_owned()) };
            assert_eq!(place.group_in_scope(None) + &environment_name(name), expect);
        }
        let default = PreviewGroup { project: None, group: None };
        for (scope, expect) in [("/", "/previews"), ("/previews", "/previews"), ("/shop", "/shop/previews")] {
            assert_eq!(default.group_in_scope(Some(scope)), expect);
        }
        assert_eq!(image("/pay/api=a:b=c"), Ok(("pay/api".to_owned(), "a:b=c".to_owned())));
        for wrong in ["pay/api", "=a", "a="] {
            assert!(image(wrong).is_err(), "{wrong}");
        }
    }
}
