//! Reads the metadata of a directory tree.

use super::Error;
use model::protocol::{ListedFile, TreeSummary};
use sha2::{Digest as _, Sha256};
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::Path;
use std::time::{Duration, SystemTime};
use walkdir::{DirEntry, WalkDir};

/// A file that changed within this time may change again without getting another timestamp.
pub(crate) const TIMESTAMP_TICK: Duration = Duration::from_secs(2);

/// Flushes a directory's file system, and returns the time before which a file's change time identifies its contents.
///
/// A write to a mapped page changes that time only if the page was clean.
pub(crate) fn flush(dir: &Path) -> io::Result<SystemTime> {
    let settled = SystemTime::now() - TIMESTAMP_TICK;
    rustix::fs::syncfs(File::open(dir)?)?;
    Ok(settled)
}

/// Summarizes a tree and visits its regular files. Those that changed after `settled` get no fingerprint.
pub(super) fn scan(
    dir: &Path,
    settled: SystemTime,
    mut visit: impl FnMut(ListedFile) -> Result<(), Error>,
) -> Result<TreeSummary, Error> {
    let settled_s = settled.duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_secs() as i64);
    let mut summary = TreeSummary::default();
    for entry in WalkDir::new(dir).min_depth(1) {
        let (entry, metadata, link) = match entry.map_err(io::Error::from).and_then(describe) {
            Ok(described) => described,
            // The app may still be running.
            Err(error) if is_gone(&error) => continue,
            Err(error) => return Err(error.into()),
        };
        if metadata.file_type().is_socket() {
            continue;
        }
        let path = entry.path().strip_prefix(dir).unwrap_or(entry.path()).as_os_str().as_bytes();
        let contents = if metadata.is_file() { [metadata.len(), metadata.mtime() as u64] } else { [0, 0] };
        let owner = [metadata.mode(), metadata.uid(), metadata.gid()].map(u64::from);
        summary.n_entries += 1;
        summary.checksum = summary.checksum.wrapping_add(hash(&[path, &link], &[&contents, &owner]));
        summary.allocated_bytes += crate::volume_usage::share_of(&metadata);
        if metadata.is_file() {
            let identity = [metadata.ino(), metadata.ctime() as u64, metadata.ctime_nsec() as u64];
            let fingerprint = (metadata.ctime() < settled_s).then(|| hash(&[path], &[&identity, &contents]));
            visit(ListedFile { path: path.to_vec(), bytes: metadata.len(), fingerprint })?;
        }
    }
    Ok(summary)
}

/// Summarizes a tree.
pub(super) fn summarize(dir: &Path) -> Result<TreeSummary, Error> {
    scan(dir, SystemTime::UNIX_EPOCH, |_| Ok(()))
}

/// Adds an entry's metadata, and its target if it is a symbolic link.
fn describe(entry: DirEntry) -> io::Result<(DirEntry, Metadata, Vec<u8>)> {
    let metadata = entry.metadata()?;
    let link = metadata.is_symlink().then(|| fs::read_link(entry.path())).transpose()?.unwrap_or_default();
    Ok((entry, metadata, link.as_os_str().as_bytes().to_vec()))
}

/// Returns whether an entry has vanished during a walk.
pub(crate) fn is_gone(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}

/// Hashes names and numbers in a way that every release and platform agrees on.
fn hash(names: &[&[u8]], numbers: &[&[u64]]) -> u64 {
    let mut hasher = Sha256::new();
    for name in names {
        hasher.update(name);
        hasher.update([0]);
    }
    for number in numbers.iter().copied().flatten() {
        hasher.update(number.to_be_bytes());
    }
    hasher.finalize()[..8].iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte))
}
