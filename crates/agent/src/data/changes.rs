//! Makes restic read every file whose timestamps may hide a change.
//!
//! Restic skips a file whose inode, size and times are those in the parent snapshot. That misses a second write within
//! one timestamp tick, and writes to a mapped page that is already dirty. Both can affect only a file that changed since
//! shortly before the last flush. Setting the access time of such a file gives it a new change time, and alters nothing
//! that reading it would not.

use crate::volume_copy::{TIMESTAMP_TICK, is_gone};
use rustix::fs::{AtFlags, Mode, OFlags, ResolveFlags, Timespec, Timestamps, UTIME_NOW, UTIME_OMIT};
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};
use walkdir::WalkDir;

/// What a directory tree contains.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Survey {
    /// The size of the files, including their holes.
    pub(super) bytes: u64,
    pub(super) hole_bytes: u64,
    /// The target of a symbolic link is not UTF-8.
    pub(super) has_raw_link: bool,
    /// The sum of the change times, which differs after any change.
    pub(super) stamp: u64,
}

/// Surveys a tree, and gives a new change time to each file that has changed since `unsettled_since`.
pub(super) fn survey(dir: &Path, unsettled_since: Option<SystemTime>) -> io::Result<Survey> {
    let (root, mut survey) = (File::open(dir)?, Survey::default());
    for entry in WalkDir::new(dir).min_depth(1) {
        let visited = entry.map_err(io::Error::from).and_then(|entry| {
            let metadata = entry.metadata()?;
            survey.add(entry.path(), &metadata)?;
            if metadata.is_file() && unsettled_since.is_some_and(|since| change_time(&metadata) >= since) {
                let renewed = renew_change_time(&root, entry.path().strip_prefix(dir).unwrap_or(entry.path()));
                renewed
                    .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", entry.path().display())))?;
            }
            Ok(())
        });
        // The app may still be running.
        visited.or_else(|error| if is_gone(&error) { Ok(()) } else { Err(error) })?;
    }
    Ok(survey)
}

impl Survey {
    fn add(&mut self, path: &Path, metadata: &Metadata) -> io::Result<()> {
        let changed = change_time(metadata).duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        self.stamp = self.stamp.wrapping_add(changed.as_nanos() as u64);
        if metadata.is_file() {
            let (links, holes) = (metadata.nlink().max(1), metadata.len().saturating_sub(metadata.blocks() * 512));
            self.bytes = self.bytes.saturating_add(metadata.len() / links);
            // Some file systems store a small file in its inode.
            self.hole_bytes =
                self.hole_bytes.saturating_add(if holes < metadata.blksize() { 0 } else { holes / links });
        } else if metadata.is_symlink() {
            self.has_raw_link |= std::fs::read_link(path)?.to_str().is_none();
        }
        Ok(())
    }
}

fn change_time(metadata: &Metadata) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::new(metadata.ctime().max(0) as u64, metadata.ctime_nsec() as u32)
}

/// Follows no symbolic link, because a running app can replace any part of the path with one.
pub(super) fn renew_change_time(root: &File, path: &Path) -> io::Result<()> {
    let parent = Path::new(".").join(path.parent().unwrap_or(path));
    let (flags, resolve) = (OFlags::PATH | OFlags::CLOEXEC, ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS);
    let parent = match rustix::fs::openat2(root, &parent, flags, Mode::empty(), resolve) {
        Err(rustix::io::Errno::LOOP) => return Err(io::ErrorKind::NotFound.into()),
        opened => opened?,
    };
    let name = path.file_name().unwrap_or_default();
    let read = || {
        let status = rustix::fs::statat(&parent, name, AtFlags::SYMLINK_NOFOLLOW);
        status.map(|status| (status.st_ctime, status.st_ctime_nsec))
    };
    let times = Timestamps {
        last_access: Timespec { tv_sec: 0, tv_nsec: UTIME_NOW },
        last_modification: Timespec { tv_sec: 0, tv_nsec: UTIME_OMIT },
    };
    let (before, started) = (read()?, Instant::now());
    while started.elapsed() < 2 * TIMESTAMP_TICK {
        rustix::fs::utimensat(&parent, name, &times, AtFlags::SYMLINK_NOFOLLOW)?;
        if read()? != before {
            return Ok(());
        }
        std::thread::sleep(Duration::from_millis(2));
    }
    Err(io::Error::other("the file system does not update the change time"))
}
