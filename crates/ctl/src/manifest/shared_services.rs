//! Handles backing services that apps outside the deployed files use too: warns when an app joins one, and keeps a file
//! that only names one from resetting the settings that another file gave it.

use super::deploy_request::PreparedDeploy;
use super::file::Source;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::Tone;
use appfile::App;
use serde_json::{Value, json};
use wire::definition::with_deployed_template;
use wire::settings;

impl PreparedDeploy {
    /// Leaves each service as it is that the files declare without settings, if an app outside them uses it. Warns if
    /// none of their apps has used it before. Also keeps the templates of services if the servers do not.
    pub(crate) async fn keep_shared_services(&mut self, session: &mut Session<'_>) -> Result<()> {
        for (index, app) in self.sources.iter().flat_map(Source::apps).enumerate() {
            let Some(service) = &app.service else { continue };
            let group = app.id.rsplit_once('/').unwrap_or_default().0;
            let request = Request::get("/v2/apps").with("id", format!("{group}/"));
            let Some((list, _)) = session.request_optional::<Value>(request).await? else { continue };
            let deployed = list["apps"].as_array().map(Vec::as_slice).unwrap_or_default();
            let current = deployed.iter().find(|current| current["id"] == app.id);
            if let Some(kept) = current.and_then(|current| with_deployed_template(&self.body["apps"][index], current))
                && !servers_keep_templates(session).await?
            {
                self.body["apps"][index] = kept.into();
            }
            let (own, others): (Vec<&str>, Vec<&str>) =
                users(&app.id, deployed).partition(|user| self.ids.iter().any(|id| id == user));
            let Some(user) = others.first() else { continue };
            if own.is_empty() {
                let warning = format!(
                    "{} already belongs to {user}, which is not in these files, so your apps would share its data; for a \
                     separate service, set another `project` or rename it in `use`",
                    app.id
                );
                session.note_toned("warning: ", Tone::Busy, &warning);
            }
            if service.has_only_type() && runs_declared_version(app, deployed) == Some(true) {
                session.note(&format!(
                    "{} keeps its settings, because {user} uses it too and no file here has any",
                    app.id
                ));
                self.body["apps"][index] = json!({ "id": app.id, "set": {} });
            }
        }
        Ok(())
    }
}

/// Servers up to 0.4.0, which all report 0.1.0, restart a service for another release's template.
async fn servers_keep_templates(session: &Session<'_>) -> Result<bool> {
    let (info, _) = session.request::<Value>(Request::get("/v2/info")).await?;
    Ok(info["buildref"] != "ekiden 0.1.0")
}

/// Returns the deployed apps that use a service.
fn users<'a>(service: &'a str, deployed: &'a [Value]) -> impl Iterator<Item = &'a str> {
    let uses_it =
        move |app: &&Value| app["dependencies"].as_array().is_some_and(|all| all.iter().any(|it| it == service));
    deployed.iter().filter(uses_it).filter_map(|app| app["id"].as_str())
}

/// Returns whether a service runs the declared type and version, or `None` if it is not deployed.
fn runs_declared_version(service: &App, deployed: &[Value]) -> Option<bool> {
    let current = deployed.iter().find(|app| app["id"] == service.id)?;
    let running = settings::of(current).backing_service;
    let kind = running.text()?;
    let image = current["container"]["docker"]["image"].as_str()?;
    let has_version = |version: &str| image.contains(version) || kind.split(':').nth(1) == Some(version);
    let is_same_kind = settings::of(&service.definition.to_json()).backing_service == running;
    Some(is_same_kind && service.service.as_ref()?.version().is_none_or(has_version))
}
