//! The keys that encrypt volume snapshots.
//!
//! A key that the operator has configured is never in the store. One that the agent generates is, because nobody may have
//! saved it, and a copy of the store must restore after its node is lost.

use super::objects::Store;
use super::{Data, repository};
use crate::config::SnapshotKeys;
use crate::dirs::Dirs;
use model::{DataSnapshot, Plaintext, SnapshotFormat};
use object_store::path::Path;
use sha2::{Digest as _, Sha256};
use std::path::PathBuf;

/// The password of a restic repository.
#[derive(Clone, Debug)]
pub(super) struct Key {
    pub(super) password: Plaintext,
    /// The file that it comes from.
    pub(super) file: PathBuf,
}

impl Key {
    /// Returns the first eight digits of the key's SHA-256 hash, by which a snapshot names its key.
    pub(super) fn id(&self) -> String {
        model::snapshot_key_id(&Sha256::digest(self.password.expose()))
    }
}

impl Data {
    /// Returns the key for new snapshots, if the node has one.
    pub(super) async fn encryption_key(&self) -> Result<Option<Key>, String> {
        self.require_cluster_key()?;
        let configured = self.configured_keys().into_iter().next();
        if configured.is_some() || self.inner.keys != SnapshotKeys::Generated {
            return Ok(configured);
        }
        if self.keeps_archives().await? {
            return Ok(None);
        }
        let key =
            Key { password: self.on_disk(Dirs::ensure_snapshot_key).await?, file: self.inner.dirs.snapshot_key_path() };
        let store = self.store()?;
        let path = key_path(store, &key.id());
        if self.key_in_store(&key.id()).await?.is_none() {
            store.uploads.put(&path, key.password.expose()).await.map_err(|error| store.failed("write to", &error))?;
            store.sync(&path).await.map_err(|error| store.failed("write to", &error))?;
            tracing::warn!(
                store = store.location,
                "saved the generated snapshot key in the store, so anyone with a copy of the store can restore it; \
                 configure a key to keep new snapshots confidential"
            );
        }
        // The CLI prints this file, which shows that the store has the key.
        Ok(Some(Key { file: format!("{}/{path}", store.location).into(), ..key }))
    }

    /// Returns a generated key that its node has saved in this store.
    pub(super) async fn key_in_store(&self, id: &str) -> Result<Option<Key>, String> {
        let store = self.store()?;
        let path = key_path(store, id);
        let password = match store.get(&path).await {
            Ok(bytes) => Plaintext::new(bytes.trim_ascii()),
            Err(object_store::Error::NotFound { .. }) => return Ok(None),
            Err(error) => return Err(store.failed("read a key from", &error)),
        };
        Ok(Some(Key { password, file: path.to_string().into() }).filter(|key| key.id() == id))
    }

    /// Returns whether the node archived volumes before there were incremental snapshots, and has taken none since.
    /// Its operator may rely on reading the store with `zstd` and `tar`, so only a configured key changes the format.
    async fn keeps_archives(&self) -> Result<bool, String> {
        if self.on_disk(Dirs::snapshot_key).await?.is_some() {
            return Ok(false);
        }
        if self.on_disk(|dirs| Ok(dirs.keeps_archives())).await? {
            return Ok(true);
        }
        let is_old_archive =
            |snapshot: &DataSnapshot| snapshot.format == SnapshotFormat::Compressed && !snapshot.volumes.is_empty();
        let has_archives = self.store()?.list(None).await?.iter().any(|(snapshot, _)| is_old_archive(snapshot));
        if has_archives {
            self.on_disk(Dirs::keep_archives).await?;
        }
        Ok(has_archives)
    }

    /// Fails if new snapshots need the cluster's key and the agent lacks it. They must not be stored unencrypted instead.
    pub(super) fn require_cluster_key(&self) -> Result<(), String> {
        let is_missing = self.stores().keys.first().map_or(self.store.planned.is_shared, |key| key.0.is_none());
        if is_missing && !matches!(self.inner.keys, SnapshotKeys::Configured { .. }) {
            return Err(
                "the agent has not received the cluster's snapshot key; if the servers cannot decrypt it, add it \
                        again with `ekiden cluster settings set --snapshot-key-file FILE`"
                    .to_owned(),
            );
        }
        Ok(())
    }

    /// Returns the ID of the key for new snapshots, without generating one.
    pub(super) async fn encryption_key_id(&self) -> Option<String> {
        let mut keys = self.configured_keys();
        if keys.is_empty() && self.inner.keys == SnapshotKeys::Generated {
            keys = self.decryption_keys().await.ok()?;
        }
        keys.first().map(Key::id)
    }

    /// Returns every key that the node has. A generated one stays usable after the operator has configured others.
    pub(super) async fn decryption_keys(&self) -> Result<Vec<Key>, String> {
        // Listing the store must not wait for the pool, which long restores may fill.
        let dirs = self.inner.dirs.clone();
        let generated = tokio::task::spawn_blocking(move || dirs.snapshot_key()).await;
        let generated = generated.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
        let mut keys = self.configured_keys();
        keys.extend(generated.map(|password| Key { password, file: self.inner.dirs.snapshot_key_path() }));
        Ok(keys)
    }

    /// Returns the keys of the node's own file, and then the cluster's.
    fn configured_keys(&self) -> Vec<Key> {
        let mut all = Vec::new();
        if let SnapshotKeys::Configured { file, keys } = &self.inner.keys {
            all.extend(keys.iter().map(|password| Key { password: password.clone(), file: file.clone() }));
        }
        let shared = |password| Key { password, file: model::CLUSTER_KEY_SOURCE.into() };
        all.extend(self.stores().keys.iter().filter_map(|key| key.0.clone()).map(shared));
        all
    }
}

fn key_path(store: &Store, id: &str) -> Path {
    store.prefix.clone().join(repository::ROOT).join(format!("{id}.key"))
}
