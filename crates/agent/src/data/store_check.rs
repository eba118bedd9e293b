//! Checks that a node can back up to a store and restore from it, with one request of each kind.

use super::Data;
use super::keys::Key;
use super::objects::Store;
use super::restic::{Restic, Version};
use futures::TryStreamExt as _;
use model::Plaintext;
use object_store::ObjectStoreExt as _;
use object_store::path::Path;
use std::hash::{BuildHasher as _, RandomState};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::timeout;

/// This allows for one request that stalls and is repeated.
const CHECK_TIMEOUT: Duration = Duration::from_secs(20);
const DELETE_TIMEOUT: Duration = Duration::from_secs(3);

const CONTENT: &[u8] = b"Ekiden tests the store with this object. You can delete it.";

impl Data {
    /// Returns the limitation of a store that is still usable.
    pub(super) async fn check_store(&self) -> Result<Option<String>, String> {
        let store = self.store()?;
        // All nodes check at the same time, and some services limit the writes to one key.
        let name = format!("_check-{:016x}", RandomState::new().hash_one(0));
        let directory = store.prefix.clone().join(name.as_str());
        // With this name, restic takes the directory for a repository.
        let path = directory.clone().join("config");
        let multipart = directory.clone().join("multipart");
        let check = async {
            store.uploads.put(&path, CONTENT).await.map_err(|error| store.failed("write to", &error))?;
            let ((), (), limitation) = tokio::try_join!(
                check_reads(store, &path),
                check_lists(store, &directory, &path),
                check_multipart(store, &multipart)
            )?;
            self.check_restic(name).await.map(|()| limitation)
        };
        let (url, seconds) = (&store.location, CHECK_TIMEOUT.as_secs());
        let silence = |_| Err(format!("snapshot store {url} did not respond within {seconds} s"));
        let result = timeout(CHECK_TIMEOUT, Box::pin(check)).await.unwrap_or_else(silence);
        let delete = async {
            let (first, second) = tokio::join!(store.delete(&path), store.delete(&multipart));
            first.and(second)
        };
        // A bucket may forbid deletes on purpose.
        if let (Ok(Err(error)), Ok(_)) = (timeout(DELETE_TIMEOUT, Box::pin(delete)).await, &result) {
            tracing::warn!(error, "the snapshot store does not allow deletes, so expired snapshots stay in it");
        }
        result.map_err(|error| match self.store.planned.config.endpoint_without_bucket() {
            Some(endpoint) => format!("the endpoint seems to include the bucket's name, so try {endpoint}: {error}"),
            None => error,
        })
    }

    /// Restic has an S3 client of its own, which does not support every endpoint and source of credentials.
    async fn check_restic(&self, path: String) -> Result<(), String> {
        let store = self.store.planned.config.clone();
        let uses_restic = self.store.planned.is_shared || self.encryption_key_id().await.is_some();
        if !store::is_bucket(&store.store) || !uses_restic {
            return Ok(());
        }
        let Ok(version) = Version::installed().await else { return Ok(()) };
        let key = Key { password: Plaintext::new(CONTENT), file: PathBuf::new() };
        let restic = Restic { version, store, path, key, cache: None };
        let reached = restic.check_connection().await;
        reached.map_err(|error| format!("cannot use snapshot store {} for volumes: {error}", restic.store.store))
    }
}

/// A large archive or dump is uploaded in parts, which a policy or a proxy can refuse although it allows other writes.
async fn check_multipart(store: &Store, path: &Path) -> Result<Option<String>, String> {
    let uploaded = store.uploads.put_as_part(path, CONTENT).await;
    let Err(error) = uploaded else { return check_reads(store, path).await.map(|()| None) };
    let error = store.failed("make a multipart upload to", &error);
    // Earlier releases accept a service that lacks this part of the protocol, and small backups work with it.
    if error.contains("501 Not Implemented") || error.contains("invalid multipart response") {
        let url = &store.location;
        return Ok(Some(format!("{url} has no multipart uploads, so every dump or archive of 8 MiB or more fails")));
    }
    Err(error)
}

async fn check_reads(store: &Store, path: &Path) -> Result<(), String> {
    let read = tokio::try_join!(store.get(path), store.objects.get_range(path, 7..12), store.objects.head(path));
    let (whole, part, object) = read.map_err(|error| store.failed("read from", &error))?;
    if whole != CONTENT || part != CONTENT[7..12] || object.size != CONTENT.len() as u64 {
        return Err(format!("snapshot store {} does not return the data that was written to it", store.location));
    }
    Ok(())
}

async fn check_lists(store: &Store, directory: &Path, path: &Path) -> Result<(), String> {
    let recursive = store.objects.list(Some(directory)).try_collect::<Vec<_>>();
    let listed = tokio::try_join!(recursive, store.objects.list_with_delimiter(Some(directory)));
    let (recursive, direct) = listed.map_err(|error| store.failed("list", &error))?;
    if [recursive, direct.objects].iter().any(|objects| objects.iter().all(|object| object.location != *path)) {
        return Err(format!("snapshot store {} does not list an object that was written to it", store.location));
    }
    Ok(())
}
