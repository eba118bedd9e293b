//! The node's store of images that were uploaded to the cluster.
//!
//! Two nodes hold each image. Any other node fetches the layers that its Docker daemon lacks, and keeps them only until
//! the next sweep.
//!
//! | Module | Purpose |
//! |---|---|
//! | `files` | The blobs and image descriptions on disk |
//! | `serve` | Requests from the leader |
//! | `fetch` | Getting blobs from other nodes, through the leader |
//! | `import` | Images that this node has built |
//! | `archive` | The archive that Docker loads |

mod archive;
mod fetch;
mod files;
mod import;
mod serve;
#[cfg(test)]
mod tests;

pub(crate) use fetch::Leader;

use bytes::Bytes;
use files::Files;
use futures::Stream;
use model::{Digest, ImageVariant};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use tokio::io::duplex;
use tokio::sync::{OwnedMutexGuard, RwLock, RwLockReadGuard};
use tokio_util::io::{ReaderStream, SyncIoBridge};

/// The buffer between the thread that writes an archive and the connection to Docker.
const ARCHIVE_BUFFER_BYTES: usize = 1 << 20;

/// Why an operation on the store failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("the data does not match {0}")]
    Mismatch(Digest),
    #[error("the disk of the agent's data directory is nearly full")]
    DiskFull,
    #[error("no node that stores it is connected")]
    NoSource,
    #[error("no server is reachable, or there is no leader")]
    NoLeader,
    #[error("the connection was lost")]
    Disconnected,
    #[error("{0}")]
    Remote(String),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The store. Clones share state.
#[derive(Clone)]
pub(crate) struct Uploads {
    files: Files,
    leader: Leader,
    /// Read-locked while blobs that no held image names must stay. A sweep deletes only if it gets the write lock.
    in_use: Arc<RwLock<()>>,
    fetching: Locks,
    loading: Locks,
}

/// A lock for each digest.
#[derive(Clone, Default)]
struct Locks(Arc<Mutex<BTreeMap<Digest, Weak<tokio::sync::Mutex<()>>>>>);

/// The turn of one image to be loaded.
pub(crate) struct LoadTurn<'a> {
    _in_use: RwLockReadGuard<'a, ()>,
    _base_layer: OwnedMutexGuard<()>,
}

impl Uploads {
    pub(crate) fn new(data_dir: &Path, leader: Leader) -> Self {
        let (fetching, loading) = (Locks::default(), Locks::default());
        Self { files: Files::new(data_dir), leader, in_use: Arc::default(), fetching, loading }
    }

    /// Waits for the loads of images with the same base layer, whose layers this one can then reuse.
    pub(crate) async fn load_turn(&self, variant: &ImageVariant) -> LoadTurn<'_> {
        let base_layer = self.loading.lock(&variant.layers.first().unwrap_or(&variant.config).digest).await;
        LoadTurn { _in_use: self.in_use.read().await, _base_layer: base_layer }
    }

    /// Streams an image for `docker load`, without its first `n_omitted` layers. A damaged blob ends the stream early.
    pub(crate) fn archive(
        &self,
        name: &str,
        variant: &ImageVariant,
        n_omitted: usize,
    ) -> impl Stream<Item = io::Result<Bytes>> + use<> {
        let (reader, writer) = duplex(ARCHIVE_BUFFER_BYTES);
        let (files, name, variant) = (self.files.clone(), name.to_owned(), variant.clone());
        let mut writer = SyncIoBridge::new(writer);
        tokio::task::spawn_blocking(move || {
            if let Err(error) = archive::write(&files, &name, &variant, n_omitted, &mut writer) {
                tracing::warn!(image = name, %error, "cannot send an image to Docker");
            }
        });
        ReaderStream::with_capacity(reader, ARCHIVE_BUFFER_BYTES)
    }

    /// Deletes a blob if it is damaged, so that it is fetched or replicated again.
    pub(crate) async fn discard_if_damaged(&self, digest: &Digest) -> Result<(), Error> {
        let digest = digest.clone();
        self.on_disk(move |files| files.discard_if_damaged(&digest)).await
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Files) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let files = self.files.clone();
        tokio::task::spawn_blocking(move || work(&files)).await.map_err(io::Error::other)?
    }

    /// Adds a chunk to a blob that is being received, or starts one.
    async fn append(&self, partial: Option<files::Partial>, chunk: Vec<u8>) -> Result<files::Partial, Error> {
        self.on_disk(move |files| {
            let mut partial = partial.map_or_else(|| files.create(), Ok)?;
            partial.append(&chunk)?;
            Ok(partial)
        })
        .await
    }

    async fn commit(&self, partial: Option<files::Partial>, digest: &Digest) -> Result<model::Blob, Error> {
        let (partial, digest) = (partial.ok_or_else(|| Error::Mismatch(digest.clone()))?, digest.clone());
        self.on_disk(move |files| files.commit(&partial, digest)).await
    }
}

impl Locks {
    async fn lock(&self, digest: &Digest) -> OwnedMutexGuard<()> {
        let lock = {
            let mut locks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            locks.retain(|_, lock| lock.strong_count() > 0);
            let lock = locks.get(digest).and_then(Weak::upgrade).unwrap_or_default();
            locks.insert(digest.clone(), Arc::downgrade(&lock));
            lock
        };
        lock.lock_owned().await
    }
}
