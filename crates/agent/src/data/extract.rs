//! Reads incremental snapshots.

use super::Data;
use super::keys::Key;
use super::repository::Repository;
use super::restic::{Error, Restic, Supervision, Version};
use crate::writeback::while_flushing;
use model::protocol::DataState;
use model::{DataSnapshot, ResticSnapshot, SnapshotFormat};
use rustix::fs::FallocateFlags;
use std::collections::BTreeSet;
use std::fs::{File, FileTimes};
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio_util::sync::CancellationToken;
use walkdir::WalkDir;

/// How often a read starts over because a prune has moved its data, or the store has stalled.
const ATTEMPTS_MAX: u32 = 4;

/// The size of the holes that are made in a restored file.
const HOLE_BYTES: usize = 64 << 10;

/// What this node has for opening repositories.
struct Access {
    version: Result<Version, String>,
    keys: Vec<Key>,
}

impl Access {
    fn to(&self, key_id: &str) -> Result<(Version, Key), String> {
        let version = self.version.clone()?;
        let key = self.keys.iter().find(|key| key.id() == key_id).cloned();
        key.map(|key| (version, key)).ok_or_else(|| format!("the agent lacks the key {key_id}"))
    }

    /// Returns why this node cannot read a snapshot, if it cannot.
    fn obstacle(&self, snapshot: &DataSnapshot) -> Option<String> {
        let stored = snapshot.restic()?;
        let problem = self.to(&stored.key_id).err()?;
        let remedy = format!(
            "; add it with `ekiden cluster settings set --snapshot-key-file FILE`, or to the `key_file` in the agent's \
             `[data]` section. The node that took the snapshot had it from {}",
            stored.key_file
        );
        Some(format!(
            "{} is encrypted, and {problem}{}",
            snapshot.id(),
            if self.version.is_ok() { &remedy } else { "" }
        ))
    }
}

impl Data {
    async fn access(&self, key_ids: BTreeSet<&str>) -> Result<Access, String> {
        let version = match self.inner.restic_version.get() {
            Some(version) => Ok(*version),
            None => Version::installed().await.map(|version| *self.inner.restic_version.get_or_init(|| version)),
        };
        let mut keys = self.decryption_keys().await?;
        for id in key_ids {
            if keys.iter().all(|key| key.id() != id) {
                keys.extend(self.key_in_store(id).await?);
            }
        }
        Ok(Access { version, keys })
    }

    /// Fails if this node lacks what it needs to read a snapshot.
    pub(super) async fn require_access(&self, snapshot: &DataSnapshot) -> Result<(), String> {
        let Some(stored) = snapshot.restic() else { return Ok(()) };
        self.access([stored.key_id.as_str()].into()).await?.obstacle(snapshot).map_or(Ok(()), Err)
    }

    /// Marks the listed snapshots that this node cannot read, so that no restore is sent here.
    pub(super) async fn mark_inaccessible(&self, listed: &mut [(DataSnapshot, DataState)]) -> Result<(), String> {
        if listed.iter().all(|(snapshot, _)| snapshot.restic().is_none()) {
            return Ok(());
        }
        let key_ids = listed.iter().filter_map(|(snapshot, _)| Some(snapshot.restic()?.key_id.as_str())).collect();
        let access = self.access(key_ids).await?;
        for (snapshot, state) in listed.iter_mut().filter(|(_, state)| *state == DataState::Kept) {
            if let (Some(obstacle), SnapshotFormat::Restic(stored)) = (access.obstacle(snapshot), &mut snapshot.format)
            {
                (*state, stored.is_inaccessible) = (DataState::Broken(obstacle), true);
            }
        }
        Ok(())
    }

    pub(super) fn restic(&self, version: Version, repository: &Repository, key: Key) -> Restic {
        let (store, cache) = (self.store.planned.config.clone(), self.inner.dirs.restic_cache());
        Restic { version, store, path: repository.path(), key, cache: Some(cache) }
    }

    pub(super) async fn open(&self, repository: &Repository) -> Result<Restic, String> {
        let (version, key) = self.access([repository.key_id()].into()).await?.to(repository.key_id())?;
        Ok(self.restic(version, repository, key))
    }

    /// Reads all data of a snapshot, which checks it.
    pub(super) async fn check(&self, snapshot: &ResticSnapshot, cancelled: &CancellationToken) -> Result<(), Error> {
        self.extract(snapshot, None, Supervision { cancelled, bytes_written: &AtomicU64::new(0) }).await
    }

    /// Reads a snapshot, and restores it into the empty directory `target` if there is one.
    pub(super) async fn extract(
        &self,
        snapshot: &ResticSnapshot,
        target: Option<&Path>,
        watch: Supervision<'_>,
    ) -> Result<(), Error> {
        static RUNS: AtomicU64 = AtomicU64::new(0);
        let repository = self.store()?.repository(&snapshot.repository)?;
        let mut restic = self.open(&repository).await?;
        // The usual cache would hide damage in the store.
        let name = format!("cache-{}", RUNS.fetch_add(1, Ordering::Relaxed));
        let cache = self.on_disk(move |dirs| dirs.snapshot_staging_path(name)).await?;
        restic.cache = Some(cache.clone());
        let read = Box::pin(self.read_repository(&restic, &repository, snapshot, target, watch));
        let result = match target {
            Some(target) => while_flushing(target, read).await,
            None => Ok(read.await),
        };
        let _ = tokio::fs::remove_dir_all(cache).await;
        let unwritten = |error| format!("cannot write the restored files to disk: {error}");
        result.map_err(unwritten)??;
        let Some(target) = target.map(Path::to_owned) else { return Ok(()) };
        let lacks_holes = snapshot.has_holes && !restic.version.restores_holes();
        let finish = self.inner.pool.run(move || {
            if lacks_holes {
                make_holes(&target)?;
            }
            Ok::<_, io::Error>(rustix::fs::syncfs(File::open(&target)?)?)
        });
        let finished = finish.await.map_err(|error| error.to_string())?;
        Ok(finished.map_err(unwritten)?)
    }

    async fn read_repository(
        &self,
        restic: &Restic,
        repository: &Repository,
        snapshot: &ResticSnapshot,
        target: Option<&Path>,
        watch: Supervision<'_>,
    ) -> Result<(), Error> {
        for attempt in 1..=ATTEMPTS_MAX {
            let index = repository.list("index").await?;
            let Err(error) = restic.read(snapshot, target, watch).await else { return Ok(()) };
            if matches!(error, Error::Cancelled) {
                return Err(error);
            }
            if !repository.has_snapshot(&snapshot.id).await? {
                return Err("it was removed from the store meanwhile".to_owned().into());
            }
            // A prune deletes index files before any data. If none is gone, it is not the cause.
            let current = repository.list("index").await?;
            let may_pass = matches!(error, Error::Stalled) && attempt < ATTEMPTS_MAX;
            if !may_pass && index.keys().all(|name| current.contains_key(name)) {
                if let Error::Damaged(damage) = &error
                    && let Err(error) = repository.mark_damaged(damage).await
                {
                    tracing::warn!(repository = repository.name, error, "cannot mark a repository as damaged");
                }
                return Err(error);
            }
            if let Some(target) = target.map(Path::to_owned) {
                let emptied = self.inner.pool.run(move || empty(&target)).await.map_err(|error| error.to_string())?;
                emptied.map_err(|error| format!("cannot delete the partly restored files: {error}"))?;
            }
        }
        Err("its repository was pruned during each attempt to read it".to_owned().into())
    }
}

fn empty(dir: &Path) -> io::Result<()> {
    std::fs::read_dir(dir)?.try_for_each(|entry| std::fs::remove_dir_all(entry?.path()))
}

/// Turns runs of zeros into holes. No container has the directory yet.
fn make_holes(dir: &Path) -> io::Result<()> {
    let (zeros, mut block) = (vec![0; HOLE_BYTES], vec![0; HOLE_BYTES]);
    for entry in WalkDir::new(dir) {
        let entry = entry?;
        let metadata = entry.metadata()?;
        // Changing a program would drop its file capabilities.
        let is_privileged = || rustix::fs::lgetxattr(entry.path(), "security.capability", &mut [0_u8; 64][..]).is_ok();
        if !metadata.is_file() || metadata.len() < HOLE_BYTES as u64 || is_privileged() {
            continue;
        }
        let mut file = File::options().read(true).write(true).open(entry.path())?;
        for offset in (0..=metadata.size() - HOLE_BYTES as u64).step_by(HOLE_BYTES) {
            file.read_exact(&mut block)?;
            if block == zeros {
                let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
                match rustix::fs::fallocate(&file, flags, offset, HOLE_BYTES as u64) {
                    Err(rustix::io::Errno::OPNOTSUPP) => return Ok(()),
                    punched => punched?,
                }
            }
        }
        file.set_times(FileTimes::new().set_modified(metadata.modified()?))?;
    }
    Ok(())
}
