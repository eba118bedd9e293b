//! The keys that encrypt volume snapshots. Neither the store nor the servers ever have them.

use super::Data;
use crate::config::SnapshotKeys;
use model::Plaintext;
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
        let hash = Sha256::digest(self.password.expose());
        format!("{:08x}", u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]))
    }
}

impl Data {
    /// Returns the key for new snapshots, if the node has one.
    pub(super) async fn encryption_key(&self) -> Result<Option<Key>, String> {
        if self.inner.keys != SnapshotKeys::Generated {
            return Ok(self.configured_keys().into_iter().next());
        }
        let password = self.on_disk(crate::dirs::Dirs::ensure_snapshot_key).await?;
        Ok(Some(Key { password, file: self.inner.dirs.snapshot_key_path() }))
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

    fn configured_keys(&self) -> Vec<Key> {
        let SnapshotKeys::Configured { file, keys } = &self.inner.keys else { return Vec::new() };
        keys.iter().map(|password| Key { password: password.clone(), file: file.clone() }).collect()
    }
}
