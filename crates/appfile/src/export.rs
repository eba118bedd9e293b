//! Converts a definition to an app file entry of either version.

use crate::shorten::{Fields, in_order, shorten};
use crate::upgrade::upgrade_app;
use crate::version::Version;
use serde_json::{Map, Value};
use wire::parse::Problems;

/// Converts a definition to an entry for [`crate::build_app_file`], keeping its ID.
///
/// # Errors
///
/// Fails if the definition is invalid.
pub fn export(definition: &Fields) -> Result<Fields, Problems> {
    export_as(definition, Version::V2)
}

/// Converts a definition to an entry for [`crate::build_app_file_as`] with the same version.
///
/// # Errors
///
/// Fails if the definition is invalid.
pub fn export_as(definition: &Fields, version: Version) -> Result<Fields, Problems> {
    // The files need no shortening, which would copy them for each field, and may still name their sources.
    let mut app = definition.clone();
    let mut files = app.shift_remove(crate::files::KEY);
    for file in files.iter_mut().filter_map(Value::as_object_mut).flat_map(Map::values_mut) {
        if let Some(source) = file.get("source").filter(|_| file.get("mode").is_none()) {
            *file = source.clone();
        }
    }
    let mut app = match version {
        Version::V1 => shorten_without_newer_keys(&app)?,
        Version::V2 => upgrade_app(shorten(&app)?),
    };
    app.extend(files.map(|files| (crate::files::KEY.to_owned(), files)));
    Ok(in_order(app))
}

/// Like [`shorten()`], but keeps as labels the settings that version 2 and the Compose import add by default. The CLI of
/// 0.3.0 has no keys for them.
fn shorten_without_newer_keys(definition: &Fields) -> Result<Fields, Problems> {
    let declared = &wire::settings::AppSettings::DECLARED;
    let names = [declared.runtime_env.label, declared.seeded_volumes.label, declared.require_service_names.label];
    let mut app = definition.clone();
    let kept: Fields =
        names.iter().filter_map(|name| app.get_mut("labels")?.as_object_mut()?.shift_remove_entry(*name)).collect();
    let mut app = shorten(&app)?;
    for (name, value) in kept {
        app.entry("labels").or_insert(Value::Null)[name] = value;
    }
    Ok(app)
}
