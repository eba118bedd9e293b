//! A temporary restic repository on the node, which receives the last changes while an app is paused.
//!
//! It has the key, index and directories of the real repository, linked from restic's cache, but no file contents. Restic
//! therefore adds only new data to it, without using the network. `restic copy` then uploads the snapshot under a lock,
//! and fails if a prune has meanwhile deleted data that the snapshot needs.

use super::Data;
use super::repository::Repository;
use super::restic::{Error, Restic};
use bytes::Bytes;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::{fs, io};
use walkdir::WalkDir;

/// Restic names its files by their SHA-256 hash.
const ID_LENGTH: usize = 64;

/// A staging repository. Dropping it deletes it.
pub(super) struct Staging {
    pub(super) restic: Restic,
    pub(super) dir: PathBuf,
}

impl Drop for Staging {
    fn drop(&mut self) {
        let dir = std::mem::take(&mut self.dir);
        tokio::task::spawn_blocking(move || fs::remove_dir_all(dir));
    }
}

impl Data {
    /// Prepares a repository for a snapshot whose parent is `draft`.
    pub(super) async fn stage(&self, restic: &Restic, repository: &Repository, draft: &str) -> Result<Staging, Error> {
        let files = repository.config_and_keys().await?;
        if let Ok(staging) = self.stage_from_cache(restic, files.clone(), draft).await {
            return Ok(staging);
        }
        // The cache lacks directories that another node has stored, or that a prune has moved.
        restic.read_directories(draft).await?;
        self.stage_from_cache(restic, files, draft).await
    }

    async fn stage_from_cache(
        &self,
        restic: &Restic,
        files: Vec<(String, Bytes)>,
        draft: &str,
    ) -> Result<Staging, Error> {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let name = format!("repository-{}", COUNT.fetch_add(1, Ordering::Relaxed));
        let dir = self.on_disk(move |dirs| dirs.snapshot_staging_path(name)).await?;
        let dir = std::path::absolute(dir).map_err(|error| error.to_string())?;
        let store = store::Config { store: dir.display().to_string(), endpoint: None, region: None, key: None };
        let restic = Restic { store, path: String::new(), cache: None, ..restic.clone() };
        let staging = Staging { restic, dir: dir.clone() };
        let (caches, id) = (self.inner.dirs.restic_cache(), draft.to_owned());
        let filled = self.inner.pool.run(move || fill(&dir, &files, &find_cache(&caches, &id)?)).await;
        let filled = filled.map_err(|error| error.to_string())?;
        filled.map_err(|error| format!("cannot prepare {}: {error}", staging.dir.display()))?;
        // A missing file must show now, because restic would retry it during the pause.
        staging.restic.read_directories(draft).await?;
        Ok(staging)
    }
}

/// Returns the cache of the repository that has a snapshot.
fn find_cache(caches: &Path, id: &str) -> io::Result<PathBuf> {
    let snapshot = Path::new("snapshots").join(id.get(..2).unwrap_or_default()).join(id);
    let mut all = fs::read_dir(caches)?.flatten().map(|entry| entry.path());
    all.find(|cache| cache.join(&snapshot).exists()).ok_or_else(|| io::Error::other("restic's cache lacks the draft"))
}

fn fill(dir: &Path, files: &[(String, Bytes)], cache: &Path) -> io::Result<()> {
    for kind in ["keys", "locks", "index", "snapshots", "data"] {
        fs::create_dir_all(dir.join(kind))?;
    }
    for (name, contents) in files {
        fs::write(dir.join(name), contents)?;
    }
    for kind in ["index", "snapshots", "data"] {
        for entry in WalkDir::new(cache.join(kind)) {
            let entry = entry?;
            let Some(id) = entry.file_name().to_str().filter(|id| id.len() == ID_LENGTH) else { continue };
            // The cache has subdirectories for every kind of file, and a repository only for data.
            let parent = dir.join(kind).join(id.get(..2).filter(|_| kind == "data").unwrap_or_default());
            fs::create_dir_all(&parent)?;
            if fs::hard_link(entry.path(), parent.join(id)).is_err() {
                fs::copy(entry.path(), parent.join(id))?;
            }
        }
    }
    Ok(())
}
