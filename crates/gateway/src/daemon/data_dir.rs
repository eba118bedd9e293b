//! The data directory, its lock and its Unix sockets.

use rustix::fs::{FlockOperation, flock};
use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};

/// The longest path of a Unix socket.
pub const SOCKET_PATH_MAX: usize = 107;

/// Creates a gateway's data directory for this user alone, if it is missing.
pub fn create_data_dir(path: &Path) -> io::Result<()> {
    if let Some(parent) = path.parent() {
        fs::create_dir_all(parent)?;
    }
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// An open data directory.
#[derive(Debug)]
pub(super) struct DataDir {
    path: PathBuf,
    handle: File,
}

impl DataDir {
    /// Opens the directory, and creates it if it is missing.
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        create_data_dir(path)?;
        Self::open(path)
    }

    pub(super) fn open(path: &Path) -> io::Result<Self> {
        Ok(Self { path: path.to_owned(), handle: File::open(path)? })
    }

    /// Locks the directory, unless another process has. The lock lasts until every copy of the descriptor is closed.
    pub(super) fn try_lock(&self) -> io::Result<Option<OwnedFd>> {
        let lock = File::open(&self.path)?;
        match flock(&lock, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Some(lock.into())),
            Err(rustix::io::Errno::WOULDBLOCK) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns a socket's path. If the plain path is too long, the result is valid only in this process.
    pub(super) fn socket_path(&self, name: &str) -> PathBuf {
        let path = self.path.join(name);
        if path.as_os_str().len() <= SOCKET_PATH_MAX {
            return path;
        }
        format!("/proc/self/fd/{}/{name}", self.handle.as_raw_fd()).into()
    }

    /// Creates a socket for this user and root, replacing any that an earlier process left. Requires the lock.
    pub(super) fn listen(&self, name: &str) -> io::Result<OwnedFd> {
        let path = self.socket_path(name);
        let _ = fs::remove_file(&path);
        let listener = UnixListener::bind(&path)?;
        fs::set_permissions(&path, Permissions::from_mode(0o600))?;
        listener.set_nonblocking(true)?;
        Ok(listener.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listens_in_a_directory_with_a_long_path() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::create(&root.path().join("d".repeat(150))).unwrap();
        let _listener = dir.listen("test.sock").unwrap();
        std::os::unix::net::UnixStream::connect(dir.socket_path("test.sock")).unwrap();
        assert!(dir.path.join("test.sock").exists());
    }
}
