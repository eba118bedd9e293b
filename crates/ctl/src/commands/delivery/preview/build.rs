//! Builds the images of a preview from the app file in the working directory.

use crate::builds::{BuildOptions, Builds, Push};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::file::{self, AppFileOptions, Source};
use crate::output::table::Tone;
use crate::text;
use appfile::{App, Overrides};
use clap::Args;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use wire::v3::{self, EnvironmentRequest};

/// How `preview up` builds.
#[derive(Clone, Debug, Args)]
pub(super) struct PreviewBuild {
    /// Build with the overrides of this environment from the app file
    #[arg(long, value_name = "NAME", conflicts_with = "no_build")]
    env: Option<String>,
    #[command(flatten)]
    options: BuildOptions,
}

impl PreviewBuild {
    /// Reads the default app file if it has builds or files. Any other file is ignored, even if it is invalid.
    pub(super) fn source(&self, session: &mut Session<'_>) -> Result<Option<Source>> {
        let Some(name) = file::default_app_file(session).ok().filter(|_| !self.options.no_build) else {
            return Ok(None);
        };
        let Ok(text) = file::read_file(session, &name) else { return Ok(None) };
        let (apps, _) = appfile::read(&text, &Overrides { environment: self.env.clone(), ..Overrides::default() });
        let is_broken = apps.is_empty() && (text.contains("build:") || text.contains("\"build\":"));
        if !is_broken && apps.iter().all(|it| it.build.is_none() && it.definition.get(appfile::files::KEY).is_none()) {
            return Ok(None);
        }
        file::apps(session, &name, &AppFileOptions { env: self.env.clone(), ..AppFileOptions::default() }).map(Some)
    }

    /// Builds the apps for which the request has no image, and adds them and those with changed files to it.
    pub(super) async fn run(
        &self,
        session: &mut Session<'_>,
        source: &Source,
        path: &str,
        request: &mut EnvironmentRequest,
    ) -> Result<()> {
        super::files::add_changed(session, source, self.env.as_deref(), path, request).await?;
        let base = request.base.clone().unwrap_or_default();
        let project = appfile::project_of(source.text(), self.env.as_deref()).map(|it| text::app_id(&it));
        let mut names = BTreeMap::new();
        // The server generates the release job of each copy.
        for app in source.apps().iter().filter(|app| app.build.as_ref().is_some_and(|it| !it.is_release_job)) {
            let candidates = names_in_base(&app.id, &base, project.as_deref());
            if candidates.iter().any(|it| request.apps.get(*it).is_some_and(|it| it.image.is_some())) {
                continue;
            }
            if let Some(name) = first_existing(session, &base, &candidates).await? {
                names.insert(app.id.clone(), name);
            } else {
                let warning = format!("{} is not built, because {base} has no such app to copy", app.id);
                session.note_toned("warning: ", Tone::Busy, &warning);
            }
        }
        if names.is_empty() && request.apps.is_empty() && request.full.is_none() {
            if source.apps().iter().all(|app| app.build.is_none()) {
                let what = format!("the preview has no apps: {} gives it no build or changed `files`", source.file);
                return Err(Error::new(Kind::Usage, what).hint("use `--set APP=IMAGE`, `--data` or `--full`"));
            }
            let err = Error::new(Kind::NotFound, format!("{base} has none of the apps that {} builds", source.file));
            return Err(err.hint("check `--base`, or deploy the apps there first"));
        }
        let is_selected = |app: &App| names.contains_key(&app.id);
        let builds = Builds::find(session, std::slice::from_ref(source), is_selected)?.with_options(&self.options);
        if builds.is_empty() {
            return Ok(());
        }
        check(session, path, request).await?;
        let builds = builds.owned_by(|app| format!("{path}/{}", names[app]));
        // A job inside the preview would take its path before it exists, and could reach the base's apps afterwards.
        let builds = builds.with_jobs_in(path.rsplit_once('/').unwrap_or_default().0);
        for (app, image) in builds.run_for_cluster(session, Push::UniqueTag).await? {
            request.apps.entry(names[&app].clone()).or_default().image = Some(image);
        }
        Ok(())
    }
}

/// Returns the names that an app of the file may have in the base, most specific first.
pub(super) fn names_in_base<'a>(id: &'a str, base: &str, project: Option<&str>) -> Vec<&'a str> {
    let inside = |group: &str| id.strip_prefix(group.trim_end_matches('/'))?.strip_prefix('/');
    inside(base).map_or_else(|| [inside(""), project.and_then(inside)].into_iter().flatten().collect(), |it| vec![it])
}

pub(super) async fn first_existing(session: &Session<'_>, base: &str, names: &[&str]) -> Result<Option<String>> {
    for name in names {
        let request = Request::get(format!("/v2/apps{}/{name}", base.trim_end_matches('/')));
        if session.request_optional::<Value>(request).await?.is_some() {
            return Ok(Some((*name).to_owned()));
        }
    }
    Ok(None)
}

/// Finds invalid options and missing permissions before the build. The API has no dry run for environments.
async fn check(session: &Session<'_>, path: &str, request: &EnvironmentRequest) -> Result<()> {
    if let Value::Object(body) = json!(request)
        && let Err(problems) = wire::parse::environment(&body)
    {
        let details = problems.details().into_iter();
        let violations = details.flat_map(|it| it.errors.into_iter().map(move |error| (it.path.clone(), error)));
        return Err(Error {
            violations: violations.collect(),
            ..Error::new(Kind::Invalid, "the preview is not valid")
        });
    }
    let Some((caller, _)) = session.request_optional::<v3::Session>(Request::get("/v3/session")).await? else {
        return Ok(());
    };
    let scope = caller.scope.unwrap_or_default();
    let is_in_scope = format!("{path}/").starts_with(&format!("{}/", scope.trim_end_matches('/')));
    if caller.role.as_deref() == Some("viewer") || !is_in_scope {
        let err = Error::new(Kind::Denied, format!("the token may not change {path}"));
        return Err(err.hint("use a token with the `deployer` role whose scope contains the preview"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn maps_app_ids_to_names_in_the_base() {
        assert_eq!(names_in_base("/shop/web", "/shop", Some("/shop")), ["web"]);
        assert_eq!(names_in_base("/shop/web", "/staging", Some("/shop")), ["shop/web", "web"]);
        assert_eq!(names_in_base("/shopping/web", "/shop", None), ["shopping/web"]);
    }
}
