//! Unpacks a compressed tar archive of volumes, with owners, modes and modification times.

use super::compress;
use rustix::fs::{AtFlags, CWD, FileType, Mode, Timespec, Timestamps};
use std::collections::HashSet;
use std::error::Error;
use std::fs::{self, File, Permissions};
use std::io::{self, Cursor, Read};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, lchown, symlink};
use std::path::{Component, Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::Duration;
use tar::{Entry, EntryType, Header};

/// The number of chunks that are buffered between the reading and the writing thread.
const CHUNKS_WAITING: usize = 16;

/// How often written data is flushed. Otherwise the kernel collects a lot, and the final flush waits for all of it.
const FLUSH_INTERVAL: Duration = Duration::from_millis(50);

/// The set-user-ID and set-group-ID bits.
const SET_ID: u32 = 0o6000;

/// Unpacks into an empty directory and flushes it to disk. Reading, writing and flushing run concurrently.
pub(super) fn unpack(from: impl Read + Send, dir: &Path) -> io::Result<()> {
    let (sender, receiver) = sync_channel(CHUNKS_WAITING);
    let disk = File::open(dir)?;
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(move || {
            if let Err(error) = compress::read_chunks(from, |chunk| sender.send(Ok(chunk)).is_ok()) {
                let _ = sender.send(Err(error));
            }
        });
        let flusher = scope.spawn(|| {
            while !is_done.load(Ordering::Acquire) {
                rustix::fs::syncfs(&disk)?;
                std::thread::park_timeout(FLUSH_INTERVAL);
            }
            rustix::fs::syncfs(&disk)
        });
        let unpacked = extract(ChunkReader { receiver, chunk: Cursor::default() }, dir);
        is_done.store(true, Ordering::Release);
        flusher.thread().unpark();
        let flushed = flusher.join().map_err(|_| io::Error::other("the thread that flushes the disk panicked"))?;
        unpacked.and(flushed.map_err(|it| io::Error::other(format!("cannot flush the disk: {it}"))))
    })
}

fn extract(from: impl Read, root: &Path) -> io::Result<()> {
    let mut archive = tar::Archive::new(from);
    archive.set_preserve_mtime(false);
    archive.set_overwrite(false);
    let mut tree = Tree { root, directories: HashSet::new() };
    let mut directories = Vec::new();
    for entry in archive.entries()? {
        let mut entry = entry?;
        let name = entry.path()?.into_owned();
        let path = tree.create(&mut entry, &name).map_err(|it| failed(&name, &it))?;
        match entry.header().entry_type() {
            EntryType::Directory => directories.push((name, path, entry.header().clone())),
            EntryType::Link => {}
            _ => set_metadata(&path, entry.header()).map_err(|it| failed(&name, &it))?,
        }
    }
    // Directories come last, innermost first: they may be read-only, and creating an entry changes their time.
    for (name, path, header) in directories.iter().rev() {
        set_metadata(path, header).map_err(|it| failed(name, &it))?;
    }
    // The checksum follows the end of the archive.
    io::copy(&mut archive.into_inner(), &mut io::sink()).map(drop)
}

/// Names the entry and the innermost cause, which the `tar` crate omits from its messages.
fn failed(name: &Path, error: &io::Error) -> io::Error {
    let mut cause: &dyn Error = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    // Volume directories are named after their escaped mount paths.
    let name = name.to_string_lossy().replace("%2f", "/");
    io::Error::new(error.kind(), format!("cannot unpack {name}: {cause}"))
}

/// The directory that is being filled.
struct Tree<'a> {
    root: &'a Path,
    /// The directories created so far. Entries are created only in these, so no path leads through a symbolic link.
    directories: HashSet<PathBuf>,
}

impl Tree<'_> {
    /// Returns the path for a name in the archive. Only directories, the volumes, may be at the top level.
    fn resolve(&self, name: &Path, is_directory: bool) -> io::Result<PathBuf> {
        let is_plain = name.components().all(|it| matches!(it, Component::Normal(_)));
        let is_inside = |parent: &Path| self.directories.contains(parent) || is_directory && parent == Path::new("");
        if is_plain && name.parent().is_some_and(is_inside) {
            Ok(self.root.join(name))
        } else {
            Err(io::Error::other(format!("{} is not inside a volume of the snapshot", name.display())))
        }
    }

    /// Creates an entry without its metadata, and returns its path.
    fn create(&mut self, entry: &mut Entry<'_, impl Read>, name: &Path) -> io::Result<PathBuf> {
        let kind = entry.header().entry_type();
        let path = self.resolve(name, kind.is_dir())?;
        let target = entry.link_name()?.unwrap_or_default().into_owned();
        match kind {
            EntryType::Directory => {
                fs::create_dir(&path)?;
                self.directories.insert(name.to_owned());
            }
            EntryType::Regular | EntryType::GNUSparse => {
                entry.unpack(&path)?;
            }
            EntryType::Symlink => symlink(target, &path)?,
            EntryType::Link => fs::hard_link(self.resolve(&target, false)?, &path)?,
            EntryType::Fifo => rustix::fs::mknodat(CWD, &path, FileType::Fifo, Mode::empty(), 0)?,
            EntryType::Char => create_device(&path, FileType::CharacterDevice, entry.header())?,
            EntryType::Block => create_device(&path, FileType::BlockDevice, entry.header())?,
            other => return Err(io::Error::other(format!("unsupported entry type {other:?}"))),
        }
        Ok(path)
    }
}

fn create_device(path: &Path, kind: FileType, header: &Header) -> io::Result<()> {
    let device = rustix::fs::makedev(header.device_major()?.unwrap_or(0), header.device_minor()?.unwrap_or(0));
    let created = rustix::fs::mknodat(CWD, path, kind, Mode::empty(), device);
    created.map_err(|it| explain("create the device", "CAP_MKNOD", &it.into()))
}

/// Sets the owner first, because changing it clears the set-ID bits.
fn set_metadata(path: &Path, header: &Header) -> io::Result<()> {
    let id = |it: u64| u32::try_from(it).map_err(|_| io::Error::other(format!("invalid owner {it}")));
    let (uid, gid) = (id(header.uid()?)?, id(header.gid()?)?);
    let current = fs::symlink_metadata(path)?;
    if (current.uid(), current.gid()) != (uid, gid) {
        let changed = lchown(path, Some(uid), Some(gid));
        changed.map_err(|it| explain(&format!("set the owner to {uid}:{gid}"), "CAP_CHOWN", &it))?;
    }
    if !current.is_symlink() {
        let mode = header.mode()? & 0o7777;
        let needs = "CAP_FOWNER, CAP_FSETID and RestrictSUIDSGID=no";
        set_mode(path, mode).map_err(|it| explain(&format!("set the mode to {mode:o}"), needs, &it))?;
    }
    let time = Timespec { tv_sec: header.mtime()? as i64, tv_nsec: 0 };
    let times = Timestamps { last_access: time, last_modification: time };
    let set = rustix::fs::utimensat(CWD, path, &times, AtFlags::SYMLINK_NOFOLLOW);
    set.map_err(|it| explain("set the modification time", "CAP_FOWNER", &it.into()))
}

fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(mode))?;
    // The kernel drops a set-group-ID bit that the caller may not set, without an error.
    if mode & SET_ID != 0 && fs::symlink_metadata(path)?.mode() & 0o7777 != mode {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    Ok(())
}

/// Names the failed action, and the privileges that it needs if it was denied.
fn explain(action: &str, privileges: &str, error: &io::Error) -> io::Error {
    let is_denied = error.kind() == io::ErrorKind::PermissionDenied;
    let hint = if is_denied { format!("; the agent must run as root with {privileges}") } else { String::new() };
    io::Error::new(error.kind(), format!("cannot {action}: {error}{hint}"))
}

/// Reads the chunks that another thread sends.
struct ChunkReader {
    receiver: Receiver<io::Result<Vec<u8>>>,
    chunk: Cursor<Vec<u8>>,
}

impl Read for ChunkReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let n = self.chunk.read(buffer)?;
            if n > 0 || buffer.is_empty() {
                return Ok(n);
            }
            match self.receiver.recv() {
                Ok(chunk) => self.chunk = Cursor::new(chunk?),
                Err(_) => return Ok(0),
            }
        }
    }
}
