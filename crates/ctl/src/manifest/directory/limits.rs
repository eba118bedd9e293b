//! Limits on a whole directory. Each file has its own, but many files within them can still take minutes to read.

use super::scan::{IGNORE_FILE, shown_path};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::file;
use wire::limits::APPS_MAX;

/// The keys and values that the aliases of all files may stand for: a hundred for each app of the largest directory.
const ALIASED_VALUES_MAX: usize = 100 * APPS_MAX;

/// Fails if the aliases in these files expand to too much, before any is expanded. `is_parsed` selects the files by
/// their text.
pub(super) fn check_aliases(
    session: &Session<'_>,
    dir: &str,
    files: &[String],
    is_parsed: impl Fn(&str) -> bool,
) -> Result<()> {
    let mut total = 0;
    // Opening a pipe would block.
    for shown in files.iter().map(|name| shown_path(dir, name)).filter(|it| session.path(it).is_file()) {
        let Some(text) = file::read_file(session, &shown).ok().filter(|it| is_parsed(it)) else { continue };
        total += appfile::aliased_values(&text);
        if total > ALIASED_VALUES_MAX {
            let what =
                format!("the aliases in {dir} expand to more than the limit of {ALIASED_VALUES_MAX} keys and values");
            return Err(too_large(what).at(shown));
        }
    }
    Ok(())
}

/// Fails if `count` app files are more than one change can hold.
pub(super) fn check_app_files(dir: &str, count: usize) -> Result<()> {
    if count > APPS_MAX {
        return Err(too_large(format!("{dir} has more than the limit of {APPS_MAX} app files")));
    }
    Ok(())
}

fn too_large(what: String) -> Error {
    Error::new(Kind::Invalid, what).hint(format!("apply its subdirectories separately, or list files in {IGNORE_FILE}"))
}
