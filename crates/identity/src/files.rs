//! Atomic writes of files that only their owner can read.

use crate::Error;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::Path;

/// Writes and syncs a temporary file, then renames it into place.
pub(crate) fn write(dir: &Path, name: &str, text: &str) -> Result<(), Error> {
    let path = dir.join(name);
    let write = || {
        make_dir(dir)?;
        let new = dir.join(format!("{name}.new"));
        // Never reuse a leftover file: another process may still have it open.
        let _ = fs::remove_file(&new);
        let mut file = OpenOptions::new().create_new(true).write(true).mode(0o600).open(&new)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        chown_to_dir_owner(dir, &new)?;
        fs::rename(&new, &path)?;
        sync(dir)
    };
    write().map_err(|source| Error::Io { path: path.clone(), source })
}

/// Reads a file, or returns `None` if it does not exist.
pub(crate) fn read(dir: &Path, name: &str) -> Result<Option<String>, Error> {
    let path = dir.join(name);
    match fs::read_to_string(&path) {
        Ok(text) => Ok(Some(text)),
        Err(source) if source.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(Error::Io { path, source }),
    }
}

/// Removes a file durably.
pub(crate) fn remove(dir: &Path, name: &str) -> Result<(), Error> {
    let path = dir.join(name);
    fs::remove_file(&path).and_then(|()| sync(dir)).map_err(|source| Error::Io { path, source })
}

/// Renames a file durably. Returns false if it does not exist.
pub(crate) fn rename(dir: &Path, from: &str, to: &str) -> Result<bool, Error> {
    match fs::rename(dir.join(from), dir.join(to)).and_then(|()| sync(dir)) {
        Ok(()) => Ok(true),
        Err(source) if source.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(source) => Err(Error::Io { path: dir.join(from), source }),
    }
}

fn make_dir(dir: &Path) -> io::Result<()> {
    if dir.is_dir() {
        return Ok(());
    }
    let above = dir.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    make_dir(above)?;
    match DirBuilder::new().mode(0o700).create(dir) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        made => made.and_then(|()| chown_to_dir_owner(above, dir)).and_then(|()| sync(above)),
    }
}

/// Gives a file created by root to the directory's owner, so that a non-root daemon can read it.
fn chown_to_dir_owner(dir: &Path, new: &Path) -> io::Result<()> {
    let (owner, made) = (fs::metadata(dir)?, fs::metadata(new)?);
    if made.uid() == 0 && owner.uid() != 0 {
        std::os::unix::fs::chown(new, Some(owner.uid()), Some(owner.gid()))?;
    }
    Ok(())
}

fn sync(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}
