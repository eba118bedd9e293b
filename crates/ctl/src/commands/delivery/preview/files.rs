//! Gives a preview's apps the `files` of the app file in the working directory.

use super::build::{first_existing, names_in_base};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::manifest::file::Source;
use crate::output::table::Tone;
use crate::text;
use appfile::Node;
use appfile::files::KEY;
use serde_json::{Value, json};
use wire::definition;
use wire::v3::EnvironmentRequest;

/// Adds the apps whose files differ from those in the base to the request for the preview at `path`.
pub(super) async fn add_changed(
    session: &mut Session<'_>,
    source: &Source,
    env: Option<&str>,
    path: &str,
    request: &mut EnvironmentRequest,
) -> Result<()> {
    // The wrong environment's configuration could point the preview at production.
    if env.is_none() && appfile::parse(source.text()).is_ok_and(|root| root.get("environments").is_some_and(has_files))
    {
        let warning = "the preview keeps the base's `files`, because they differ between environments; select one with \
                       `--env NAME`";
        session.note_toned("warning: ", Tone::Busy, warning);
        return Ok(());
    }
    let base = request.base.clone().unwrap_or_default();
    let project = appfile::project_of(source.text(), env).map(|project| text::app_id(&project));
    for app in source.apps().iter().filter(|app| app.definition.get(KEY).is_some()) {
        // The server generates the release job of each copy.
        if source.apps().iter().any(|other| app.id.strip_suffix("-release") == Some(other.id.as_str())) {
            continue;
        }
        let candidates = names_in_base(&app.id, &base, project.as_deref());
        let Some(name) = first_existing(session, &base, &candidates).await? else { continue };
        let written = app.definition.to_json();
        let files = match written.as_object().map(definition::check) {
            Some(Ok((checked, _))) => checked.files,
            // The server reports errors in the files. The rest of the definition is not used.
            _ => serde_json::from_value(written[KEY].clone()).unwrap_or_default(),
        };
        let original = files_of(session, &base, &name).await?;
        if original != Some(json!(files)) {
            request.apps.entry(name).or_default().files = Some(files);
        } else if files_of(session, path, &name).await?.is_some_and(|copy| Some(copy) != original) {
            // An earlier change was reverted.
            request.apps.entry(name).or_default();
        }
    }
    Ok(())
}

/// Returns the files of an app in the cluster, if the app exists.
async fn files_of(session: &Session<'_>, group: &str, name: &str) -> Result<Option<Value>> {
    let request = Request::get(format!("/v2/apps{}/{name}", group.trim_end_matches('/')));
    let found = session.request_optional::<Value>(request).await?;
    Ok(found.map(|(body, _)| body["app"].get(KEY).cloned().unwrap_or_else(|| json!({}))))
}

fn has_files(node: &Node) -> bool {
    node.fields().unwrap_or_default().iter().any(|field| field.name == KEY || has_files(&field.node))
}
