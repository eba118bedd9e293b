//! Keeps a file that only names a backing service from resetting the settings that another file gave it.

use super::deploy_request::PreparedDeploy;
use super::file::Source;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use appfile::{App, Declaration};
use serde_json::{Value, json};
use wire::settings;

impl PreparedDeploy {
    /// Leaves each service as it is that the files declare without settings, if an app outside them uses it.
    pub(crate) async fn keep_shared_services(&mut self, session: &mut Session<'_>) -> Result<()> {
        for (index, app) in self.sources.iter().flat_map(Source::apps).enumerate() {
            if !app.service.as_ref().is_some_and(Declaration::has_only_type) {
                continue;
            }
            let group = app.id.rsplit_once('/').unwrap_or_default().0;
            let request = Request::get("/v2/apps").with("id", format!("{group}/"));
            let Some((list, _)) = session.request_optional::<Value>(request).await? else { continue };
            let deployed = list["apps"].as_array().map(Vec::as_slice).unwrap_or_default();
            if let Some(user) = other_user(app, deployed, &self.ids) {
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

/// Returns a deployed app that uses the service and is not in `requested`, if the service runs the declared version.
fn other_user<'a>(service: &App, deployed: &'a [Value], requested: &[String]) -> Option<&'a str> {
    let current = deployed.iter().find(|app| app["id"] == service.id)?;
    let running = settings::of(current).backing_service;
    let kind = running.text()?;
    let image = current["container"]["docker"]["image"].as_str()?;
    let has_version = |version: &str| image.contains(version) || kind.split(':').nth(1) == Some(version);
    let is_same_kind = settings::of(&service.definition.to_json()).backing_service == running;
    if !is_same_kind || !service.service.as_ref()?.version().is_none_or(has_version) {
        return None;
    }
    let uses_it = |app: &&Value| app["dependencies"].as_array().is_some_and(|all| all.contains(&current["id"]));
    let mut users = deployed.iter().filter(uses_it).filter_map(|app| app["id"].as_str());
    users.find(|user| !requested.iter().any(|id| id == user))
}
