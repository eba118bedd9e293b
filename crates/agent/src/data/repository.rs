//! The restic repositories in a snapshot store, and the records that the agents keep beside them.
//!
//! Each volume has its own repository, so only one agent adds to it, and its index stays small. A snapshot is removed
//! in two steps: a record discards it at once, and any agent that has the key frees its space later. Nothing is ever
//! deleted for lack of a description.

use super::objects::{CONCURRENT_REQUESTS, Store};
use futures::{StreamExt as _, TryStreamExt as _};
use model::{InstanceId, Timestamp};
use object_store::ObjectStoreExt as _;
use object_store::path::Path;
use std::collections::BTreeMap;

/// The directory of the repositories. No snapshot's name contains an underscore.
pub(super) const ROOT: &str = "_restic";

/// The directory with a record for each discarded snapshot. The record holds the time from which it may be deleted.
const DISCARDED: &str = "discarded";

/// Marks a repository that gets no more snapshots, since they would share its damaged data.
const DAMAGED: &str = "damaged";

/// The sizes of the objects in a directory of a repository, by their names.
pub(super) type Objects = BTreeMap<String, u64>;

/// A repository, which may not exist yet.
#[derive(Clone, Debug)]
pub(super) struct Repository {
    store: Store,
    /// `VOLUME-KEY-NUMBER`.
    pub(super) name: String,
}

impl Store {
    pub(super) fn repository(&self, name: &str) -> Result<Repository, String> {
        if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
            return Err(format!("'{name}' is not the name of a repository"));
        }
        Ok(Repository { store: self.clone(), name: name.to_owned() })
    }

    /// Returns the repository for a volume's next snapshot.
    pub(super) async fn repository_for(&self, volume: InstanceId, key_id: &str) -> Result<Repository, String> {
        let mut number = 1;
        loop {
            let repository = self.repository(&format!("{volume}-{key_id}-{number}"))?;
            // Restic cannot create a repository where another has lost its configuration, or never got one.
            let is_usable = repository.exists().await? || repository.list("keys").await?.is_empty();
            if is_usable && !repository.is_damaged().await? {
                return Ok(repository);
            }
            number += 1;
        }
    }

    /// Returns the IDs of the discarded snapshots that may be deleted by now, by the name of their repository.
    pub(super) async fn discarded(&self, now: Timestamp) -> Result<BTreeMap<String, Vec<String>>, String> {
        let directory = self.prefix.clone().join(ROOT).join(DISCARDED);
        let records: Vec<object_store::ObjectMeta> =
            self.objects.list(Some(&directory)).try_collect().await.map_err(|error| self.failed("list", &error))?;
        let mut due: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let reads =
            futures::stream::iter(records).map(|record| async move { (self.get(&record.location).await, record) });
        let mut reads = reads.buffered(CONCURRENT_REQUESTS);
        while let Some((text, record)) = reads.next().await {
            let mut parts = record.location.as_ref().rsplit('/');
            let (Some(id), Some(repository)) = (parts.next(), parts.next()) else { continue };
            // Another agent may have deleted it since.
            let Ok(text) = text else { continue };
            if String::from_utf8_lossy(&text).parse().is_ok_and(|from: Timestamp| from <= now) {
                due.entry(repository.to_owned()).or_default().push(id.to_owned());
            }
        }
        Ok(due)
    }
}

impl Repository {
    /// Returns its path in the store.
    pub(super) fn path(&self) -> String {
        format!("{ROOT}/{}", self.name)
    }

    pub(super) fn key_id(&self) -> &str {
        self.name.rsplit('-').nth(1).unwrap_or_default()
    }

    pub(super) async fn exists(&self) -> Result<bool, String> {
        self.has(&self.root().join("config")).await
    }

    /// Flushes the directories that lead to a new repository.
    pub(super) async fn sync(&self) -> Result<(), String> {
        let synced = self.store.sync(&self.root().join("config")).await;
        synced.map_err(|error| self.store.failed("write to", &error))
    }

    pub(super) async fn has_snapshot(&self, id: &str) -> Result<bool, String> {
        self.has(&self.root().join("snapshots").join(id)).await
    }

    pub(super) async fn is_damaged(&self) -> Result<bool, String> {
        self.has(&self.root().join(DAMAGED)).await
    }

    pub(super) async fn mark_damaged(&self, damage: &str) -> Result<(), String> {
        self.put(&self.root().join(DAMAGED), damage.to_owned()).await
    }

    pub(super) async fn list(&self, directory: &str) -> Result<Objects, String> {
        let objects = self.store.objects.list(Some(&self.root().join(directory)));
        let objects = objects.map_ok(|object| (object.location.filename().unwrap_or_default().to_owned(), object.size));
        objects.try_collect().await.map_err(|error| self.store.failed("list", &error))
    }

    /// Returns the files that restic needs to open the repository, by their paths in it.
    pub(super) async fn config_and_keys(&self) -> Result<Vec<(String, bytes::Bytes)>, String> {
        let mut names: Vec<String> = self.list("keys").await?.into_keys().map(|id| format!("keys/{id}")).collect();
        names.push("config".to_owned());
        let reads = names.into_iter().map(|name| async move {
            let path = name.split('/').fold(self.root(), Path::join);
            Ok((name, self.store.get(&path).await.map_err(|error| self.store.failed("read from", &error))?))
        });
        futures::future::try_join_all(reads).await
    }

    /// Records that a snapshot may be deleted from this time on.
    pub(super) async fn discard(&self, id: &str, from: Timestamp) -> Result<(), String> {
        self.put(&self.record(id), from.to_string()).await
    }

    /// Does what `restic forget` does, which would need the key and an exclusive lock.
    pub(super) async fn forget(&self, id: &str) -> Result<(), String> {
        self.store.delete(&self.root().join("snapshots").join(id)).await
    }

    /// Deletes the record of a discarded snapshot, once its space is free.
    pub(super) async fn clear_record(&self, id: &str) -> Result<(), String> {
        self.store.delete(&self.record(id)).await
    }

    /// Deletes the data of a damaged repository, which restic would refuse to prune.
    pub(super) async fn delete_data(&self) -> Result<(), String> {
        for directory in ["index", "data"] {
            let mut objects = self.store.objects.list(Some(&self.root().join(directory)));
            while let Some(object) = objects.try_next().await.map_err(|error| self.store.failed("list", &error))? {
                self.store.delete(&object.location).await?;
            }
        }
        Ok(())
    }

    fn root(&self) -> Path {
        self.store.prefix.clone().join(ROOT).join(self.name.as_str())
    }

    fn record(&self, id: &str) -> Path {
        self.store.prefix.clone().join(ROOT).join(DISCARDED).join(self.name.as_str()).join(id)
    }

    async fn has(&self, path: &Path) -> Result<bool, String> {
        match self.store.objects.head(path).await {
            Ok(_) => Ok(true),
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(self.store.failed("read from", &error)),
        }
    }

    async fn put(&self, path: &Path, text: String) -> Result<(), String> {
        self.store.uploads.put(path, text.as_bytes()).await.map_err(|error| self.store.failed("write to", &error))?;
        match self.store.sync(path).await {
            // Another agent may have acted on the record already.
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(self.store.failed("write to", &error)),
            _ => Ok(()),
        }
    }
}
