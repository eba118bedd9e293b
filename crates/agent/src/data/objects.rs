//! The objects of a snapshot store, which is a directory or an S3-compatible bucket.

use super::encryption::Encryption;
use bytes::Bytes;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};
use std::collections::BTreeMap;
use std::error::Error;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub(super) const READ_ONLY_FIX: &str = "under systemd, add the directory to ReadWritePaths with `systemctl edit ekiden-agent` and restart \
                   the agent";

/// The number of small requests that one operation sends concurrently.
pub(super) const CONCURRENT_REQUESTS: usize = 16;

/// The `statfs` types of file systems that store their data on other hosts: NFS, SMB (three types), Ceph, 9P, and FUSE,
/// which `GlusterFS` and S3 mounts use.
const NETWORK_FILE_SYSTEMS: [u32; 7] =
    [0x6969, 0x517b, 0xff53_4d42, 0xfe53_4d42, 0x00c3_6400, 0x0102_1997, 0x6573_5546];

/// A snapshot store. Clones share the connection.
#[derive(Clone, Debug)]
pub(super) struct Store {
    pub(super) objects: Arc<dyn ObjectStore>,
    pub(super) uploads: Arc<store::Uploader>,
    pub(super) cache: Arc<Cache>,
    pub(super) prefix: Path,
    /// The directory or bucket, as configured.
    pub(super) location: String,
    pub(super) encryption: Encryption,
}

impl Store {
    /// Opens the configured store, creating the directory if needed.
    pub(super) fn open(config: &store::Config) -> Result<Self, String> {
        let location = config.store.clone();
        let failed = |problem: String| with_hint(format!("cannot open snapshot store {location}: {problem}"));
        if !store::is_bucket(&location) {
            std::fs::create_dir_all(&location).map_err(|error| failed(error.to_string()))?;
        }
        let (objects, prefix) = config.open_for_short_requests().map_err(failed)?;
        let uploads = Arc::new(store::Uploader::new(config.clone()));
        Ok(Self { objects, uploads, cache: Arc::default(), prefix, location, encryption: Encryption::default() })
    }

    /// Returns whether the store is a directory on this node's own disks.
    pub(super) async fn is_node_local(&self) -> bool {
        if store::is_bucket(&self.location) {
            return false;
        }
        let location = self.location.clone();
        let found = tokio::task::spawn_blocking(move || rustix::fs::statfs(location)).await;
        !matches!(found, Ok(Ok(disk)) if NETWORK_FILE_SYSTEMS.contains(&(disk.f_type as u32)))
    }

    pub(super) fn failed(&self, action: &str, error: &dyn Error) -> String {
        with_hint(format!("cannot {action} snapshot store {}: {}", self.location, store::describe(error)))
    }

    pub(super) async fn sync(&self, path: &Path) -> std::io::Result<()> {
        self.uploads.sync(path).await
    }

    pub(super) async fn get(&self, path: &Path) -> object_store::Result<Bytes> {
        self.objects.get(path).await?.bytes().await
    }

    pub(super) async fn delete(&self, path: &Path) -> Result<(), String> {
        self.uploads.check_writable().map_err(|error| self.failed("delete from", &error))?;
        match self.objects.delete(path).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failed("delete from", &error)),
        }
    }
}

/// The descriptions and verification results in a bucket, each with the entry that listed it.
#[derive(Debug, Default)]
pub(super) struct Cache(Mutex<BTreeMap<Path, (ObjectMeta, Bytes)>>);

impl Cache {
    pub(super) fn lock(&self) -> MutexGuard<'_, BTreeMap<Path, (ObjectMeta, Bytes)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Forgets the objects directly in `directory` that the store no longer lists.
    pub(super) fn forget_removed(&self, directory: &Path, listed: &BTreeMap<Path, ObjectMeta>) {
        let mut cache = self.lock();
        let near = cache
            .range(directory..)
            .map_while(|(path, _)| Some((path, path.as_ref().strip_prefix(directory.as_ref())?)));
        let removed = near.filter(|(path, rest)| rest.rfind('/') == Some(0) && !listed.contains_key(path));
        for path in removed.map(|(path, _)| path.clone()).collect::<Vec<_>>() {
            cache.remove(&path);
        }
    }
}

/// Adds the usual fix to an error about a read-only file system.
fn with_hint(message: String) -> String {
    if message.to_ascii_lowercase().contains("read-only file system") {
        format!("{message}; {READ_ONLY_FIX}")
    } else {
        message
    }
}
