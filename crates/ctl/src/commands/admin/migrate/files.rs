//! Exports definitions as app files, one per app.

use super::marathon::Service;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::file;
use crate::output::table::Tone;
use crate::text;
use appfile::Version;
use serde_json::Value;
use std::path::{Component, Path, PathBuf};

/// Writes the files to an empty directory. Rejected definitions stay in Marathon's format, for the user to fix.
pub(super) fn write(session: &mut Session<'_>, dir: &str, services: &[Service], version: Version) -> Result<()> {
    let root = session.path(dir);
    let failed = |err: std::io::Error| Error::new(Kind::Unexpected, format!("cannot write to {dir}: {err}"));
    std::fs::create_dir_all(&root).map_err(failed)?;
    if std::fs::read_dir(&root).map_err(failed)?.next().is_some() {
        let err = Error::new(Kind::Locked, format!("{dir} is not empty; nothing was written"));
        return Err(err.hint("use a new or empty directory"));
    }
    for it in services {
        let (ending, text) = content(it, version);
        let path = root.join(name(&it.id, ending)?);
        std::fs::create_dir_all(path.parent().unwrap_or(&root)).map_err(failed)?;
        file::write(&path, &text)?;
        for why in &it.errors {
            session.note_toned("rejected: ", Tone::Bad, &format!("{}{}: {why}", it.id, ending));
        }
        for void in &it.ignored_fields {
            session.note_toned("warning: ", Tone::Busy, &format!("{}: {void}", it.id));
        }
    }
    session.note(&format!("{} written to {dir}", text::count(services.len(), "file")));
    Ok(())
}

fn content(it: &Service, version: Version) -> (&'static str, String) {
    let short =
        if it.is_pod || !it.errors.is_empty() { None } else { appfile::export_as(&it.definition, version).ok() };
    let Some(short) = short else {
        let json = Value::Object(it.definition.clone());
        return (if it.is_pod { ".pod.json" } else { ".json" }, format!("{json:#}\n"));
    };
    (".yaml", appfile::to_yaml(&appfile::build_app_file_as(vec![(it.id.clone(), short)], version)))
}

/// Returns a relative path such as `pay/api.yaml`. The ID is untrusted, so it must not escape the directory.
fn name(id: &str, ending: &str) -> Result<PathBuf> {
    let name = format!("{}{ending}", id.trim_matches('/'));
    let is_below = Path::new(&name).components().all(|it| matches!(it, Component::Normal(_)));
    if is_below && !id.contains('\0') {
        return Ok(name.into());
    }
    Err(Error::new(Kind::Invalid, format!("{id} cannot be used as a file name")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_path_traversal() {
        assert_eq!(name("/pay/api", ".yaml").unwrap(), Path::new("pay/api.yaml"));
        for id in ["/../x", "/a/../../x", "/a\0b"] {
            assert!(name(id, ".yaml").is_err(), "{id}");
        }
    }
}
