//! The log's storage interface, and its implementation on a locked directory.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, OpenOptions, Permissions, TryLockError};
use std::hash::{BuildHasher as _, Hasher as _, RandomState};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use super::Error;

/// A directory of files with explicit durability.
///
/// File contents are durable only after [`sync`](Disk::sync), and names only after [`sync_dir`](Disk::sync_dir). Power
/// loss may keep any part of the unsynced changes, which [`Memory`](super::Memory) simulates. Methods take `&self`
/// because snapshots are written on a separate thread.
pub trait Disk: Send + Sync + 'static {
    /// Returns all file names, in any order.
    fn list(&self) -> io::Result<Vec<String>>;

    /// Returns the whole content of a file.
    fn read(&self, name: &str) -> io::Result<Vec<u8>>;

    /// Creates or overwrites a file with `bytes` zeros. Its content is made durable, but not its name.
    ///
    /// The zeros are actually written. Later syncs then need no metadata update (70 µs instead of 100 µs), and a full
    /// disk fails here instead of during an append.
    fn allocate(&self, name: &str, bytes: u64) -> io::Result<()>;

    /// Writes `bytes` at `offset`, creating or extending the file where needed.
    fn write_at(&self, name: &str, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Makes a file's content durable. After an error the content is unknown: the kernel may have dropped the dirty
    /// pages, so a successful retry proves nothing.
    fn sync(&self, name: &str) -> io::Result<()>;

    /// Renames a file, replacing `to`.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Removes a file. Succeeds if it does not exist.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Makes all creations, renames and removals so far durable.
    fn sync_dir(&self) -> io::Result<()>;

    /// Returns the free space in bytes, if known.
    fn free_bytes(&self) -> Option<u64>;
}

/// The data directory's lock file.
const LOCK: &str = "LOCK";

/// The file that identifies the directory's owner: a human-readable line, followed by the [`DirIdentity`] fields.
const OWNER: &str = "OWNER";
const DISK: &str = "disk ";
const FOUNDERS: &str = "founders ";

/// Chunk size for writing zeros.
const ZERO_CHUNK_BYTES: usize = 1 << 20;

/// The identity recorded in a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirIdentity {
    /// A random ID for this directory. Other servers use it to detect that the server has lost its log.
    pub disk: u64,
    /// The cluster's initial servers. Empty if this server joined later.
    pub initial_members: Vec<u64>,
}

/// A directory that this process locks exclusively until dropped.
#[derive(Debug)]
pub struct Dir {
    path: PathBuf,
    /// Cached file handles, so that an append needs no `open`.
    open: Mutex<BTreeMap<String, Arc<File>>>,
    _lock: File,
}

impl Dir {
    /// Opens and locks `path`, creating it if needed. Restricts access to the owner regardless of umask and existing
    /// permissions, because app definitions can contain secrets.
    ///
    /// # Errors
    /// [`Error::Locked`] if another process holds the lock, or [`Error::Io`] if the directory cannot be created.
    pub fn open(path: &Path) -> Result<Self, Error> {
        let io = |operation| move |source| Error::Io { operation, file: path.display().to_string(), source };
        DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(io("create"))?;
        restrict(path).map_err(io("restrict"))?;
        let lock =
            private().create(true).truncate(false).write(true).open(path.join(LOCK)).map_err(io("open the lock of"))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                return Err(Error::Locked { directory: path.display().to_string() });
            }
            Err(TryLockError::Error(source)) => return Err(io("lock")(source)),
        }
        if let Some(parent) = path.parent().filter(|it| !it.as_os_str().is_empty()) {
            // The directory may be new, so its own name must be made durable too.
            File::open(parent).and_then(|it| it.sync_all()).map_err(io("sync the parent of"))?;
        }
        Ok(Self { path: path.to_owned(), open: Mutex::default(), _lock: lock })
    }

    /// Records or verifies the server and cluster that own the directory. `founders` lists the initial servers
    /// including this one, and is empty for a server that joins later. It is ignored once a log exists.
    ///
    /// # Errors
    /// [`Error::WrongOwner`] if another server owns the directory. Using that server's votes and entries would violate
    /// Raft safety.
    pub fn claim(&self, cluster: &str, member: u64, initial_members: &[u64]) -> Result<DirIdentity, Error> {
        let claimed = format!("member {member} of cluster {cluster}");
        let io = |operation| Error::io(operation, OWNER);
        let found = match self.read(OWNER) {
            Ok(found) => String::from_utf8_lossy(&found).into_owned(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            Err(error) => return Err(io("read")(error)),
        };
        let owner = found.lines().next().unwrap_or(&claimed);
        if owner != claimed {
            let directory = self.path.display().to_string();
            return Err(Error::WrongOwner { directory, owner: owner.to_owned(), claimed });
        }
        let noted = |name| found.lines().find_map(|it| it.strip_prefix(name));
        let disk = noted(DISK).and_then(|it| u64::from_str_radix(it, 16).ok());
        let disk = disk.unwrap_or_else(|| RandomState::new().build_hasher().finish().max(1));
        let before: Option<Vec<u64>> =
            noted(FOUNDERS).map(|it| it.split(' ').filter_map(|it| it.parse().ok()).collect());
        let has_log = self.list().map_err(io("list the directory of"))?.iter().any(|it| super::has_entries(it));
        // Ignore later edits to the list, which would bootstrap a different cluster from the same log.
        let initial_members = before.filter(|it| has_log || it.is_empty()).unwrap_or_else(|| initial_members.to_vec());
        let numbers: Vec<String> = initial_members.iter().map(u64::to_string).collect();
        let text = format!("{claimed}\n{DISK}{disk:016x}\n{FOUNDERS}{}\n", numbers.join(" "));
        if text != found {
            let unfinished = format!("unfinished-{OWNER}");
            self.remove(&unfinished).map_err(io("remove"))?;
            self.write_at(&unfinished, 0, text.as_bytes()).map_err(io("write"))?;
            self.sync(&unfinished).map_err(io("sync"))?;
            self.rename(&unfinished, OWNER).map_err(io("rename"))?;
            self.sync_dir().map_err(io("sync the directory of"))?;
        }
        Ok(DirIdentity { disk, initial_members })
    }

    /// Returns the directory's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    fn handle(&self, name: &str) -> io::Result<Arc<File>> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(file) = open.get(name) {
            return Ok(Arc::clone(file));
        }
        let file = private().create(true).truncate(false).write(true).open(self.path.join(name))?;
        let file = Arc::new(file);
        open.insert(name.to_owned(), Arc::clone(&file));
        Ok(file)
    }

    fn close_handle(&self, name: &str) {
        self.open.lock().unwrap_or_else(PoisonError::into_inner).remove(name);
    }
}

/// Returns options that create files with mode 0600.
fn private() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.mode(0o600);
    options
}

/// Removes group and other permissions from a directory and its files.
fn restrict(dir: &Path) -> io::Result<()> {
    let only = |path: &Path, mode: u32| {
        let before = fs::symlink_metadata(path)?.permissions().mode() & 0o7777;
        if before & !mode == 0 { Ok(()) } else { fs::set_permissions(path, Permissions::from_mode(before & mode)) }
    };
    only(dir, 0o700)?;
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            only(&entry.path(), 0o600)?;
        }
    }
    Ok(())
}

impl Disk for Dir {
    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            if entry.file_type()?.is_file() {
                // Our file names are ASCII, so skip any that are not UTF-8.
                names.extend(entry.file_name().into_string());
            }
        }
        Ok(names)
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        fs::read(self.path.join(name))
    }

    fn allocate(&self, name: &str, bytes: u64) -> io::Result<()> {
        let file = private().create(true).truncate(true).write(true).open(self.path.join(name))?;
        let zeros = vec![0; ZERO_CHUNK_BYTES];
        let mut offset = 0;
        while offset < bytes {
            let n = (bytes - offset).min(ZERO_CHUNK_BYTES as u64);
            file.write_all_at(&zeros[..n as usize], offset)?;
            offset += n;
        }
        file.sync_all()
    }

    fn write_at(&self, name: &str, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.handle(name)?.write_all_at(bytes, offset)
    }

    fn sync(&self, name: &str) -> io::Result<()> {
        self.handle(name)?.sync_data()
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.close_handle(from);
        self.close_handle(to);
        fs::rename(self.path.join(from), self.path.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.close_handle(name);
        match fs::remove_file(self.path.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            res => res,
        }
    }

    fn sync_dir(&self) -> io::Result<()> {
        File::open(&self.path)?.sync_all()
    }

    fn free_bytes(&self) -> Option<u64> {
        rustix::fs::statvfs(&self.path).ok().map(|it| it.f_bavail * it.f_frsize)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_second_process() {
        let dir = tempfile::tempdir().unwrap();
        let held = Dir::open(dir.path()).unwrap();
        assert!(matches!(Dir::open(dir.path()), Err(Error::Locked { .. })));
        drop(held);
        Dir::open(dir.path()).unwrap();
    }

    #[test]
    fn restricts_permissions_to_owner() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("a/member");
        let mode = |it: &str| fs::metadata(path.join(it)).unwrap().permissions().mode() & 0o7777;
        let files = [LOCK, OWNER, "segment", "written"];
        for _ in 0..2 {
            let dir = Dir::open(&path).unwrap();
            dir.claim("blue", 1, &[1]).unwrap();
            dir.allocate("segment", 1).unwrap();
            dir.write_at("written", 0, b"x").unwrap();
            assert_eq!(mode(""), 0o700);
            for file in files {
                assert_eq!(mode(file), 0o600, "{file}");
            }
            drop(dir);
            // Simulate an older version or a looser umask.
            fs::set_permissions(&path, Permissions::from_mode(0o755)).unwrap();
            for file in files {
                fs::set_permissions(path.join(file), Permissions::from_mode(0o664)).unwrap();
            }
        }
    }

    #[test]
    fn rejects_other_server_or_cluster() {
        let dir = tempfile::tempdir().unwrap();
        let dir = Dir::open(dir.path()).unwrap();
        let first = dir.claim("blue", 1, &[1]).unwrap();
        assert_eq!(dir.claim("blue", 1, &[1]).unwrap(), first);
        for (cluster, member) in [("blue", 2), ("green", 1)] {
            let error = dir.claim(cluster, member, &[1]).unwrap_err();
            assert!(
                matches!(&error, Error::WrongOwner { owner, .. } if owner == "member 1 of cluster blue"),
                "{error}"
            );
        }
    }

    #[test]
    fn initial_servers_are_fixed_once_log_exists() {
        let temp = tempfile::tempdir().unwrap();
        let dir = Dir::open(temp.path()).unwrap();
        let founders = |list: &[u64]| dir.claim("blue", 1, list).unwrap().initial_members;
        // The format written by older versions.
        dir.write_at(OWNER, 0, b"member 1 of cluster blue").unwrap();
        assert_eq!(founders(&[1]), [1]);
        assert_eq!(founders(&[1, 2, 3]), [1, 2, 3], "there is no log yet");
        dir.write_at("segment-0000000000000001", 0, b"x").unwrap();
        assert_eq!(founders(&[1]), [1, 2, 3]);
        assert_eq!(founders(&[1, 4, 5]), [1, 2, 3]);

        let temp = tempfile::tempdir().unwrap();
        let later = Dir::open(temp.path()).unwrap();
        assert!(later.claim("blue", 4, &[]).unwrap().initial_members.is_empty());
        assert!(
            later.claim("blue", 4, &[3, 4, 5]).unwrap().initial_members.is_empty(),
            "it joined an existing cluster"
        );
    }
}
