//! One container's log files, oldest first, tracked across rotations.

use super::file::LogFile;
use super::{Error, at};
use std::collections::{HashSet, VecDeque};
use std::ffi::OsString;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Attempts to open the files without an intervening rotation. Opening takes microseconds, and rotations are megabytes
/// apart.
const TRIES: usize = 16;

/// A position in the files. A file keeps its number for as long as it is open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FilePosition {
    pub(super) file: u64,
    pub(super) offset: u64,
}

/// The open files. They stay readable after being rotated out.
#[derive(Debug)]
pub(super) struct Files {
    current: PathBuf,
    list: VecDeque<LogFile>,
    /// The number of the first file in `list`.
    first: u64,
    /// The identities of closed files just before `first`, which a cursor may still refer to.
    closed: VecDeque<(u64, u64)>,
}

impl Files {
    /// Opens the existing files. There are none if the container has not logged or was removed.
    pub(super) fn open(current: &Path) -> Result<Self, Error> {
        let list = scan(current)?;
        Ok(Self { current: current.to_owned(), list, first: 0, closed: VecDeque::new() })
    }

    /// Returns the number of the oldest file.
    pub(super) fn first(&self) -> u64 {
        self.first
    }

    /// Returns the number after the newest file.
    pub(super) fn end(&self) -> u64 {
        self.first + self.list.len() as u64
    }

    /// Calls `f` with the file of this number, and adds the log's path to errors.
    pub(super) fn with<T>(&mut self, number: u64, f: impl FnOnce(&mut LogFile) -> io::Result<T>) -> Result<T, Error> {
        let file = number.checked_sub(self.first).and_then(|it| self.list.get_mut(it as usize));
        file.ok_or_else(|| io::ErrorKind::NotFound.into()).and_then(f).map_err(at(&self.current))
    }

    /// Closes the files before `open`, and drops the identities of those before `known`.
    pub(super) fn forget_before(&mut self, open: u64, known: u64) -> Result<(), Error> {
        while self.first < open.min(self.end()) {
            let identity = self.identity(self.first)?;
            self.closed.push_back(identity);
            self.list.pop_front();
            self.first += 1;
        }
        while self.first - (self.closed.len() as u64) < known && self.closed.pop_front().is_some() {}
        Ok(())
    }

    /// Returns the time of a file's first entry, and its inode.
    pub(super) fn identity(&mut self, number: u64) -> Result<(u64, u64), Error> {
        let closed = (self.first - number.min(self.first)) as usize;
        match self.closed.len().checked_sub(closed).and_then(|it| self.closed.get(it)) {
            Some(identity) => Ok(*identity),
            None => self.with(number, |it| Ok((it.first_entry_ns()?, it.inode))),
        }
    }

    /// Opens files created by rotations since the last call.
    pub(super) fn refresh(&mut self) -> Result<(), Error> {
        let Some(newest) = self.list.back_mut() else {
            self.list = scan(&self.current)?;
            return Ok(());
        };
        match fs::metadata(&self.current) {
            Ok(metadata) if metadata.ino() != newest.inode => {}
            Ok(_) => return Ok(()),
            // A rotation is in progress, or the log was removed.
            Err(err) if err.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(err) => return Err(at(&self.current)(err)),
        }
        let mut found = scan(&self.current)?;
        let known = index_of(&mut found, newest).map_err(at(&self.current))?;
        let known_inodes: HashSet<u64> = self.list.iter().map(|it| it.inode).collect();
        found.drain(..known.map_or(0, |it| it + 1));
        found.retain(|it| !known_inodes.contains(&it.inode));
        if let Some(oldest) = found.front_mut() {
            oldest.follows_gap = known.is_none();
        }
        self.list.append(&mut found);
        Ok(())
    }

    /// Returns the number of bytes from `place` to the end.
    pub(super) fn bytes_after(&mut self, place: FilePosition) -> Result<u64, Error> {
        let mut sum = 0;
        for number in place.file..self.end() {
            sum += self.with(number, |it| it.len())?;
        }
        Ok(sum.saturating_sub(place.offset))
    }

    /// Finds the file whose first entry has this time. The inode decides if there are several or the time is unknown.
    pub(super) fn find(&mut self, first_entry_ns: u64, inode: u64) -> Result<Option<u64>, Error> {
        let mut found = None;
        for number in self.first..self.end() {
            let (born, its_inode) = self.identity(number)?;
            let is_inode = its_inode == inode;
            if born == first_entry_ns && (is_inode || first_entry_ns != 0) {
                if is_inode {
                    return Ok(Some(number));
                }
                found = Some(number);
            }
        }
        Ok(found)
    }
}

/// Returns the index of `file`, or of its compressed copy, in `found`.
fn index_of(found: &mut VecDeque<LogFile>, file: &mut LogFile) -> io::Result<Option<usize>> {
    if let Some(n) = found.iter().position(|it| it.inode == file.inode) {
        return Ok(Some(n));
    }
    let first_entry_ns = file.first_entry_ns()?;
    if first_entry_ns != 0 {
        for (n, it) in found.iter_mut().enumerate() {
            if it.first_entry_ns()? == first_entry_ns {
                return Ok(Some(n));
            }
        }
    }
    Ok(None)
}

/// Opens all files of a log and returns them oldest first.
///
/// They are opened newest first, so a concurrent rotation can duplicate a file but not skip one. If the current file is
/// unchanged afterwards, there was no rotation.
fn scan(current: &Path) -> Result<VecDeque<LogFile>, Error> {
    let mut list = VecDeque::new();
    for _ in 0..TRIES {
        list.clear();
        let mut inodes = HashSet::new();
        let newest = LogFile::open(current, false).map_err(at(current))?;
        let inode = newest.as_ref().map(|it| it.inode);
        // Try one extra, in case a rotation shifts the numbers.
        let rotated = (1..=highest(current)? + 1).map(|n| open_rotated(current, n));
        for file in std::iter::once(Ok(newest)).chain(rotated) {
            list.extend(file?.filter(|it| inodes.insert(it.inode)));
        }
        let still = match fs::metadata(current) {
            Ok(metadata) => Some(metadata.ino()),
            Err(err) if err.kind() == io::ErrorKind::NotFound => None,
            Err(err) => return Err(at(current)(err)),
        };
        if still == inode {
            break;
        }
    }
    list.make_contiguous().reverse();
    Ok(list)
}

/// Prefers the plain file: while it exists, the compressed one is incomplete.
fn open_rotated(current: &Path, n: u32) -> Result<Option<LogFile>, Error> {
    let plain = with_suffix(current, &format!(".{n}"));
    if let Some(file) = LogFile::open(&plain, false).map_err(at(&plain))? {
        return Ok(Some(file));
    }
    let compressed = with_suffix(current, &format!(".{n}.gz"));
    LogFile::open(&compressed, true).map_err(at(&compressed))
}

/// Returns the highest rotation number.
fn highest(current: &Path) -> Result<u32, Error> {
    let (Some(dir), Some(name)) = (current.parent(), current.file_name()) else { return Ok(0) };
    let prefix = with_suffix(Path::new(name), ".");
    let entries = match fs::read_dir(dir) {
        Ok(entries) => entries,
        Err(err) if err.kind() == io::ErrorKind::NotFound => return Ok(0),
        Err(err) => return Err(at(dir)(err)),
    };
    let mut highest = 0;
    for entry in entries {
        let name = entry.map_err(at(dir))?.file_name();
        let number = name.to_str().zip(prefix.to_str()).and_then(|(name, prefix)| {
            let number = name.strip_prefix(prefix)?;
            number.strip_suffix(".gz").unwrap_or(number).parse().ok()
        });
        // Docker counts only up to `max-file`, so very large numbers are unrelated files.
        highest = highest.max(number.filter(|it| *it < 1000).unwrap_or(0));
    }
    Ok(highest)
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = OsString::from(path);
    name.push(suffix);
    PathBuf::from(name)
}
