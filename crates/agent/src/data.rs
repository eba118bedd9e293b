//! Snapshots of app data: taking, storing and verifying them, and restoring them into new volumes.
//!
//! Volumes are stored with restic, or else archived, as they are while their writers are paused. The result is what a
//! power loss leaves, which databases can recover from. An app with a dump command is not paused; the command's output is stored instead.

mod anonymize;
mod changes;
mod command;
mod compress;
mod damage;
mod dump;
mod encryption;
mod extract;
#[cfg(any(test, feature = "testing"))]
pub(crate) mod fake_bucket;
mod incremental;
mod keys;
mod objects;
mod pack;
mod prune;
mod repository;
mod restic;
mod restore;
mod snapshot_error;
mod snapshots;
mod staging;
mod store_access;
mod store_check;
mod store_plan;
mod store_probe;
mod stores;
mod take;
#[cfg(test)]
mod tests;
mod unpack;
mod verifications;
mod verify;
mod volumes;
mod wal;
mod writer;

use crate::blocking_pool::BlockingPool;
use crate::config::SnapshotKeys;
use crate::dirs::Dirs;
use crate::docker::Docker;
use model::protocol::{DataQuery, DataResponse, DataState};
use model::{DataSnapshot, InstanceId, PathId, SnapshotName, Timestamp};
use snapshots::Selection;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;
use stores::{Gathered, LazyStore, Stores};
use tokio_util::sync::CancellationToken;

/// Snapshots that are in progress or have failed recently, by time and name.
type Attempts = BTreeMap<(Timestamp, PathId), (DataSnapshot, DataState)>;

/// Manages an agent's data snapshots. Clones share state.
#[derive(Clone, Debug)]
pub(crate) struct Data {
    inner: Arc<Inner>,
    /// The store of the operation that uses this handle. Each operation selects one when it starts.
    store: Arc<LazyStore>,
}

#[derive(Debug)]
struct Inner {
    /// The node's own `[data]` section.
    config: store::Config,
    stores: Mutex<Stores>,
    saving_stores: Mutex<()>,
    keys: SnapshotKeys,
    /// The version of restic, once a usable one has been found.
    restic_version: OnceLock<restic::Version>,
    prune_requested: tokio::sync::Notify,
    dirs: Dirs,
    pool: BlockingPool,
    attempts: Mutex<Attempts>,
    /// The snapshots in progress, each with the token that cancels it.
    cancellations: Mutex<Vec<(SnapshotName, CancellationToken)>>,
    /// The last scheduled backup of each app and volume, for when the store cannot be listed.
    last_backups: Mutex<BTreeMap<(PathId, Option<InstanceId>), DataSnapshot>>,
    /// Instances whose restore command did not finish, and whose containers may still be running.
    interrupted: Mutex<BTreeSet<InstanceId>>,
    verifications: verifications::Verifications,
    archivers: wal::Archivers,
}

impl Data {
    pub(crate) fn new(config: store::Config, keys: SnapshotKeys, dirs: Dirs, pool: BlockingPool) -> Self {
        let interrupted = Mutex::new(dirs.unfinished_restores().into_iter().collect());
        let verifications = verifications::Verifications::default();
        let stores = Stores::load(&config, &dirs);
        let store = stores.current();
        let inner = Inner {
            config,
            stores: Mutex::new(stores),
            saving_stores: Mutex::default(),
            keys,
            restic_version: OnceLock::new(),
            prune_requested: tokio::sync::Notify::new(),
            dirs,
            pool,
            attempts: Mutex::default(),
            cancellations: Mutex::default(),
            last_backups: Mutex::default(),
            interrupted,
            verifications,
            archivers: wal::Archivers::default(),
        };
        Self { inner: Arc::new(inner), store }
    }

    fn attempts(&self) -> MutexGuard<'_, Attempts> {
        self.inner.attempts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn interrupted(&self) -> MutexGuard<'_, BTreeSet<InstanceId>> {
        self.inner.interrupted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs blocking disk work on the blocking pool.
    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Dirs) -> Result<T, crate::dirs::Error> + Send + 'static,
    ) -> Result<T, String> {
        let dirs = self.inner.dirs.clone();
        self.inner.pool.run(move || work(&dirs)).await.map_err(|it| it.to_string())?.map_err(|it| it.to_string())
    }

    /// Handles a server's query.
    pub(crate) async fn handle(&self, docker: &Docker, query: DataQuery) -> Result<Vec<DataResponse>, String> {
        match query {
            DataQuery::List => self.list(Selection::All).await,
            DataQuery::ListNamed(names) => {
                let mut listed = self.list(Selection::Names(&names)).await?;
                listed.extend(self.inner.verifications.is_running().then_some(DataResponse::Verifying));
                Ok(listed)
            }
            DataQuery::ListWindows => self.list_windows(None).await,
            DataQuery::ListNamedWindows(names) => self.list_windows(Some(&names)).await,
            DataQuery::ListArchivers => Ok(self.archiver_statuses()),
            DataQuery::FlushWal(app) => {
                self.flush_wal(&app).await;
                Ok(Vec::new())
            }
            DataQuery::CheckStores(candidate) => Ok(vec![self.check_stores(candidate.as_deref()).await]),
            DataQuery::Take(request) => {
                self.in_current_store().start_snapshot(docker.clone(), *request).map(|()| Vec::new())
            }
            DataQuery::Cancel(name) => {
                tokio::join!(self.cancel_snapshot(&name), self.cancel_verification(&name));
                Ok(Vec::new())
            }
            DataQuery::Evict(request) => self.in_current_store().evict(&request).await.map(|()| Vec::new()),
            DataQuery::Remove(name) => self.remove(&name).await.map(|()| Vec::new()),
            DataQuery::Verify(request) => self.start_verification(docker.clone(), *request).map(|()| Vec::new()),
        }
    }

    async fn list(&self, selection: Selection<'_>) -> Result<Vec<DataResponse>, String> {
        // Attempts are read first: one that finishes while the store is being listed must not be missing from both.
        let attempts = self.attempts().clone();
        let verifications = self.inner.verifications.attempts();
        let Gathered { found, mut errors } = match selection {
            Selection::Names([]) => Gathered { found: Vec::new(), errors: Vec::new() },
            _ => self.list_stores(selection).await?,
        };
        let mut stored = Vec::new();
        for (_, listing) in found.into_iter().rev() {
            stored.extend(listing.snapshots);
            errors.extend(listing.read_error);
        }
        // Of the copies of a snapshot in several stores, the last counts.
        stored.sort_by_key(|(_, state)| *state == DataState::Kept);
        for (snapshot, _) in &mut stored {
            let attempt = verifications.iter().find(|it| it.snapshot == snapshot.id());
            snapshot.verification_attempt = attempt.map(|it| Box::new(it.verification.clone()));
        }
        let mut all: Attempts = stored.into_iter().map(|it| ((it.0.taken, it.0.name.clone()), it)).collect();
        all.extend(attempts);
        let snapshots = all.into_values().map(|(snapshot, state)| DataResponse::Snapshot(snapshot, state));
        Ok(snapshots.chain(errors.into_iter().map(|reason| DataResponse::Incomplete { reason })).collect())
    }

    async fn remove(&self, name: &SnapshotName) -> Result<(), String> {
        let taken = name.taken.ok_or("the time of the snapshot is required")?;
        let key = (taken, name.name.clone());
        if self.attempts().get(&key).is_some_and(|it| it.1 == DataState::Making) {
            return Err(format!("snapshot {name} is still being taken"));
        }
        if let [only] = &self.in_each_store()[..] {
            only.store()?.remove(&name.name, taken).await?;
        } else {
            let Gathered { mut found, mut errors } = self.list_stores(Selection::Snapshot(name)).await?;
            found.retain(|(_, listing)| !listing.snapshots.is_empty());
            if let Some(error) = errors.pop().filter(|_| found.is_empty() && !self.attempts().contains_key(&key)) {
                return Err(error);
            }
            for (data, _) in found {
                data.store()?.remove(&name.name, taken).await?;
            }
        }
        self.attempts().remove(&key);
        self.inner.prune_requested.notify_one();
        Ok(())
    }

    /// Cleans up temporary files, paused containers and unfinished restores left by an earlier agent process.
    pub(crate) fn clean_up(&self, docker: Docker) -> impl Future<Output = ()> + Send + 'static {
        if let Err(error) = self.inner.dirs.clear_snapshot_staging() {
            tracing::warn!(%error, "cannot remove temporary snapshot files of an earlier process");
        }
        let data = self.clone();
        async move {
            while let Err(error) = docker.thaw_all().await.and(data.stop_interrupted(&docker).await) {
                tracing::debug!(%error, "cannot check for paused containers yet");
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        }
    }
}
