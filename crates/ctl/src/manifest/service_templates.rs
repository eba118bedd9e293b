//! Loads an operator's service templates from disk.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text::input;
use appfile::Templates;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// The variable that names a directory of templates for all projects.
const VARIABLE: &str = "EKIDEN_SERVICE_TEMPLATES";

/// The directory of a project's own templates, relative to its app file.
const PROJECT_DIRECTORY: &str = ".ekiden/services";

/// Returns the templates for an app file in `directory`: the built-in ones, overridden by the shared ones and then by
/// the project's.
pub(crate) fn load(session: &Session<'_>, directory: &Path) -> Result<Templates> {
    load_within(session, None, directory)
}

/// Like [`load`], but for a file that is applied as part of the directory `root`, whose templates it inherits.
pub(crate) fn load_within(session: &Session<'_>, root: Option<&Path>, directory: &Path) -> Result<Templates> {
    let mut templates = Templates::default();
    if let Some(shared) = session.var(VARIABLE) {
        let files = files_in(&session.path(&shared));
        let files =
            files.map_err(|err| Error::new(Kind::NotFound, format!("cannot read {VARIABLE} ({shared}): {err}")))?;
        files.iter().try_for_each(|it| add(&mut templates, it))?;
    }
    let inherited = root.filter(|it| *it != directory);
    for own in inherited.into_iter().chain([directory]).map(|it| it.join(PROJECT_DIRECTORY)) {
        match files_in(&own) {
            Ok(files) => files.iter().try_for_each(|it| add(&mut templates, it))?,
            Err(err) if matches!(err.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {}
            Err(err) => return Err(unreadable(&own, &err)),
        }
    }
    Ok(templates)
}

fn files_in(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = fs::read_dir(directory)?.map(|it| Ok(it?.path())).collect::<io::Result<Vec<_>>>()?;
    files.retain(|it| it.extension().is_some_and(|it| it == "yaml" || it == "yml"));
    files.sort();
    Ok(files)
}

fn add(templates: &mut Templates, path: &Path) -> Result<()> {
    let decoded = input::decode(&File::open(path).and_then(input::read).map_err(|err| unreadable(path, &err))?);
    let (file, name) = (path.display().to_string(), path.file_stem().unwrap_or_default().to_string_lossy());
    if let Some(line) = decoded.invalid_line {
        return Err(Error::new(Kind::Invalid, format!("{file} is not UTF-8 text")).at(format!("{file}:{line}")));
    }
    templates.add(&name, &decoded.text).map_err(|fault| Error::in_file(&file, &decoded.text, &[fault]))
}

fn unreadable(path: &Path, err: &io::Error) -> Error {
    super::file::unreadable(&path.display().to_string(), err)
}
