//! The part of a store that servers write. Each cluster writes only under its own ID, which a rebuild changes.
//!
//! | Path under `_cluster/<cluster ID>` | Contents |
//! |---|---|
//! | `latest.tar.age` | The newest [`crate::cluster_backup`] |
//! | `history/<time>.tar.age` | Earlier ones |
//! | `images/<digest>.zst.age` | A layer or the configuration of an uploaded image |

use crate::{Config, Uploader, describe, download};
use bytes::Bytes;
use futures::TryStreamExt as _;
use futures::stream::{BoxStream, StreamExt as _};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _};
use std::io;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::io::AsyncRead;

/// A running cluster replaces its newest backup this often, even without a change. A restore relies on that to notice it.
pub const BACKUP_INTERVAL: Duration = Duration::from_mins(1);

pub const LATEST: &str = "latest.tar.age";
pub const HISTORY: &str = "history";
pub const IMAGES: &str = "images";

/// No snapshot can have this name.
const ROOT: &str = "_cluster";

/// A store, with paths that begin with a cluster ID. Clones share the connection.
#[derive(Clone, Debug)]
pub struct ClusterStore {
    objects: Arc<dyn ObjectStore>,
    uploads: Arc<Uploader>,
    root: Path,
    url: String,
}

/// A request that failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot {action} {url}: {cause}")]
pub struct StoreError {
    action: &'static str,
    url: String,
    cause: String,
}

impl ClusterStore {
    pub fn open(config: &Config) -> Result<Self, StoreError> {
        let url = config.store.clone();
        match config.open_for_short_requests() {
            Ok((objects, prefix)) => {
                Ok(Self { objects, uploads: Arc::new(Uploader::new(config.clone())), root: prefix.join(ROOT), url })
            }
            Err(cause) => Err(StoreError { action: "open", url, cause }),
        }
    }

    /// Returns the IDs of the clusters that have written to the store.
    pub async fn clusters(&self) -> Result<Vec<String>, StoreError> {
        let listed = self.objects.list_with_delimiter(Some(&self.root)).await;
        let directories = listed.map_err(|error| self.failed("list", &error))?.common_prefixes;
        Ok(directories.iter().filter_map(|directory| directory.filename().map(str::to_owned)).collect())
    }

    /// Returns the sorted names of the objects in a directory.
    pub async fn list(&self, directory: &str) -> Result<Vec<String>, StoreError> {
        let listed = self.objects.list_with_delimiter(Some(&self.path(directory))).await;
        let objects = listed.map_err(|error| self.failed("list", &error))?.objects;
        let mut names: Vec<_> = objects.iter().filter_map(|object| object.location.filename()).collect();
        names.sort_unstable();
        Ok(names.into_iter().map(str::to_owned).collect())
    }

    /// Returns when an object was last written, by the store's clock, or `None` if it does not exist.
    pub async fn modified(&self, path: &str) -> Result<Option<SystemTime>, StoreError> {
        match self.objects.head(&self.path(path)).await {
            Ok(object) => Ok(Some(object.last_modified.into())),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(self.failed("read from", &error)),
        }
    }

    /// Returns `None` if the object does not exist.
    pub async fn download(&self, path: &str) -> Result<Option<BoxStream<'static, io::Result<Bytes>>>, StoreError> {
        let path = self.path(path);
        match self.objects.get(&path).await {
            Ok(found) => {
                let size = found.meta.size;
                Ok(Some(download::resuming(Arc::clone(&self.objects), path, size, found.into_stream()).boxed()))
            }
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(self.failed("read from", &error)),
        }
    }

    /// Like [`Self::download`], into memory.
    pub async fn get(&self, path: &str) -> Result<Option<Vec<u8>>, StoreError> {
        let Some(chunks) = self.download(path).await? else { return Ok(None) };
        chunks.map_ok(Vec::from).try_concat().await.map(Some).map_err(|error| self.failed("read from", &error))
    }

    /// Creates or replaces an object of about `size` bytes, atomically.
    pub async fn put(&self, path: &str, content: impl AsyncRead + Unpin, size: u64) -> Result<(), StoreError> {
        let uploaded = self.uploads.upload_atomically(&self.path(path), content, size).await;
        uploaded.map_err(|error| self.failed("write to", &error))
    }

    pub async fn delete(&self, path: &str) -> Result<(), StoreError> {
        match self.objects.delete(&self.path(path)).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failed("delete from", &error)),
        }
    }

    fn path(&self, path: &str) -> Path {
        path.split('/').fold(self.root.clone(), Path::join)
    }

    fn failed(&self, action: &'static str, error: &dyn std::error::Error) -> StoreError {
        StoreError { action, url: self.url.clone(), cause: describe(error) }
    }
}
