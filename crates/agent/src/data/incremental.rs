//! Takes an incremental snapshot of volumes with restic.
//!
//! Draft passes store the data while the app runs. The last pass runs while it is paused, reads only the files that
//! have changed since, and becomes the snapshot. It goes to a [`Staging`] repository, so the pause never waits for the
//! store. A draft is inconsistent, so no description ever refers to one.

use super::Data;
use super::changes::Survey;
use super::repository::{Objects, Repository};
use super::restic::{BackupRun, Error, Restic, Version};
use super::snapshot_error::SnapshotError;
use super::snapshots::Selection;
use super::staging::Staging;
use super::volumes::Volumes;
use crate::volume_copy::TIMESTAMP_TICK;
use model::protocol::{DataState, StoreLayout};
use model::{DataSnapshot, InstanceId, PathId, ResticSnapshot, SnapshotFormat, Timestamp};
use std::ffi::OsString;
use std::time::{Duration, Instant, SystemTime};
use tokio::time::sleep;

/// Another draft follows if the last one took longer than this, and at most half as long as the one before it.
const SHORT_PASS: Duration = Duration::from_secs(10);

/// How long a pass waits for a prune. The lock of a lost node becomes stale after 30 minutes.
const LOCK_WAIT_MAX: Duration = Duration::from_mins(35);
const LOCK_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// How long the data of an attempt stays if its agent crashes, and if it fails. A retry need not upload it again.
const CRASHED_UPLOAD_RETENTION_MS: u64 = 24 * 60 * 60 * 1000;
const FAILED_UPLOAD_RETENTION_MS: u64 = 60 * 60 * 1000;

/// Stands for the data of a pass that does not finish, which has no snapshot ID.
const UNFINISHED: &str = "unfinished";

/// A restore that cannot keep holes needs disk space for them. This much is acceptable, however little data there is.
const HOLE_BYTES_MAX: u64 = 1 << 30;

/// The free space that a pass leaves in a directory store. Apps may share its disk, and a prune needs some too.
const FREE_BYTES_MIN: u64 = 256 << 20;

/// How a snapshot of volumes will be stored.
pub(super) enum Method {
    Incremental(Box<Backup>),
    /// As an archive, for this reason.
    Archive(String),
}

/// An incremental snapshot that is being taken.
pub(super) struct Backup {
    data: Data,
    restic: Restic,
    repository: Repository,
    source: Volumes,
    volumes: Vec<OsString>,
    /// The volume's previous snapshot, and then the latest pass.
    parent: Option<String>,
    /// The snapshots that the passes have stored.
    passes: Vec<String>,
    /// The parent may lack changes of the files that have changed since this time.
    unsettled_since: Option<SystemTime>,
    /// The repository's data before the first pass.
    earlier_packs: Objects,
}

/// The last pass, before it is uploaded.
pub(super) struct StagedPass {
    id: String,
    survey: Survey,
}

impl Data {
    /// Prepares an incremental snapshot of `source`, if this node can take one. The volume's latest
    /// snapshot with one of `names` shows which files are unchanged.
    pub(super) async fn begin_backup(
        &self,
        volume: InstanceId,
        names: &[PathId],
        source: Volumes,
    ) -> Result<Method, SnapshotError> {
        let version = match Version::installed().await {
            Ok(version) => version,
            Err(reason) => return Ok(Method::Archive(reason)),
        };
        let Some(key) = self.encryption_key().await.map_err(SnapshotError::Store)? else {
            return Ok(Method::Archive(
                "neither the cluster settings nor the agent's `key_file` have a snapshot key".to_owned(),
            ));
        };
        if let Some(reason) = obstacle(&source.survey(None).await?, version) {
            return Ok(Method::Archive(reason.to_owned()));
        }
        let volumes = source.names().await?;
        let store = self.store().map_err(SnapshotError::Store)?;
        let repository = store.repository_for(volume, &key.id()).await.map_err(SnapshotError::Store)?;
        let restic = self.restic(version, &repository, key);
        if !repository.exists().await.map_err(SnapshotError::Store)? {
            restic.init().await?;
            repository.sync().await.map_err(SnapshotError::Store)?;
        }
        // Without a parent, restic reads every file, but still stores only the changes.
        let stored = store.select(Selection::Names(names)).await.unwrap_or_default().snapshots;
        let intact = stored.iter().filter(|(_, state)| *state == DataState::Kept).map(|(snapshot, _)| snapshot);
        let earlier = intact.filter(|snapshot| snapshot.restic().is_some_and(|own| own.repository == repository.name));
        let parent = earlier.max_by_key(|snapshot| snapshot.taken).and_then(DataSnapshot::restic);
        let parent = parent.map(|parent| parent.id.clone());
        repository
            .discard(UNFINISHED, now().plus_ms(CRASHED_UPLOAD_RETENTION_MS))
            .await
            .map_err(SnapshotError::Store)?;
        let earlier_packs = repository.list("data").await.map_err(SnapshotError::Store)?;
        let (data, passes, unsettled_since) = (self.clone(), Vec::new(), None);
        let backup =
            Backup { data, restic, repository, source, volumes, parent, passes, unsettled_since, earlier_packs };
        Ok(Method::Incremental(Box::new(backup)))
    }
}

impl Backup {
    /// Stores drafts until another one would not shorten the pause much, and prepares the last pass.
    pub(super) async fn store_drafts(&mut self) -> Result<Staging, SnapshotError> {
        let mut previous = Duration::MAX;
        loop {
            if self.unsettled_since.is_some() {
                self.source.survey(self.unsettled_since).await?;
                // Otherwise the new change times would count as unsettled again.
                sleep(TIMESTAMP_TICK).await;
            }
            let started = Instant::now();
            self.unsettled_since = Some(self.source.flush().await?);
            let draft = self.pass(false).await?;
            let duration = started.elapsed();
            if duration <= SHORT_PASS || duration > previous / 2 {
                let staging = Box::pin(self.data.stage(&self.restic, &self.repository, &draft)).await?;
                // This leaves less for the flush in the pause.
                return self.source.flush().await.map(|_| staging);
            }
            previous = duration;
        }
    }

    /// Writes the last changes to the node's disk while the app is paused.
    pub(super) async fn store_paused(&self, staging: &Staging) -> Result<StagedPass, SnapshotError> {
        // After the flush, a write to a mapped page changes the file's times again, which the next snapshot relies on.
        tokio::try_join!(self.source.survey(self.unsettled_since), self.source.flush())?;
        let parent = self.parent.as_deref();
        let run = BackupRun { dir: &self.source.dir, volumes: &self.volumes, parent, is_exact: true };
        let read = async { Ok(while_disk_has_room(&staging.restic, staging.restic.backup(&run)).await?) };
        let (id, survey) = self.source.read_unchanged(Box::pin(read)).await?;
        Ok(StagedPass { id, survey })
    }

    /// Uploads the last pass, after the app has resumed.
    pub(super) async fn upload(&mut self, staging: &Staging, pass: StagedPass) -> Result<Survey, SnapshotError> {
        // The copy gets a new ID, which restic does not report.
        let before = self.repository.list("snapshots").await.map_err(SnapshotError::Store)?;
        self.when_unlocked(|| self.restic.copy_from(&staging.dir, &pass.id)).await?;
        let id = self.stored_id(|id| !before.contains_key(id)).await?;
        self.passes.push(id);
        Ok(pass.survey)
    }

    /// Stores volumes that have no writer in a single pass. If one starts meanwhile, that pass counts as a draft.
    pub(super) async fn store_stopped(&mut self) -> Result<Survey, SnapshotError> {
        let source = self.source.clone();
        let flushed = source.flush().await?;
        source.survey(self.unsettled_since.replace(flushed).or(Some(flushed))).await?;
        Ok(source.read_unchanged(Box::pin(async { Ok(self.pass(true).await?) })).await?.1)
    }

    /// Describes the last pass as `snapshot`, if it has succeeded, and discards the other passes.
    pub(super) async fn finish(
        mut self,
        last_pass: Result<Survey, SnapshotError>,
        snapshot: &mut DataSnapshot,
    ) -> Result<(), SnapshotError> {
        let result = match last_pass {
            Ok(survey) => self.describe(&survey, snapshot).await,
            Err(error) => Err(error),
        };
        let kept_ms = if result.is_ok() { 0 } else { FAILED_UPLOAD_RETENTION_MS };
        let drafts = self.passes.iter().map(|id| (id.as_str(), kept_ms));
        for (id, kept_ms) in drafts.chain([(UNFINISHED, 0)]) {
            if let Err(error) = self.repository.discard(id, now().plus_ms(kept_ms)).await {
                tracing::warn!(snapshot = %snapshot.id(), error, "cannot discard the drafts of a snapshot");
                break;
            }
        }
        if result.is_err() {
            self.data.inner.prune_requested.notify_one();
        }
        result
    }

    async fn describe(&mut self, survey: &Survey, snapshot: &mut DataSnapshot) -> Result<(), SnapshotError> {
        if let Some(limitation) = obstacle(survey, self.restic.version) {
            return Err(SnapshotError::Unsupported { limitation });
        }
        let packs = self.repository.list("data").await.map_err(SnapshotError::Store)?;
        let added = packs.iter().filter(|(name, _)| !self.earlier_packs.contains_key(*name));
        (snapshot.bytes, snapshot.kept_bytes) = (survey.bytes, added.map(|(_, bytes)| bytes).sum());
        // From here on it is not a draft: the description may be stored even if writing it fails.
        let id = self.passes.pop().ok_or_else(|| Error::Restic("no pass has finished".to_owned()))?;
        snapshot.format = SnapshotFormat::Restic(Box::new(ResticSnapshot {
            repository: self.repository.name.clone(),
            id,
            key_id: self.restic.key.id(),
            key_file: self.restic.key.file.display().to_string(),
            has_holes: survey.hole_bytes > 0,
            is_inaccessible: false,
        }));
        let store = self.data.store().map_err(SnapshotError::Store)?;
        snapshot.origin.node_local = store.is_node_local().await;
        store.save_description(snapshot, StoreLayout::Nested).await.map_err(SnapshotError::Store)
    }

    /// Stores a snapshot directly in the repository, and returns its ID.
    async fn pass(&mut self, is_exact: bool) -> Result<String, Error> {
        let short_id = self.when_unlocked(|| self.run_backup(is_exact)).await?;
        let id = self.stored_id(|id| id.starts_with(&short_id)).await?;
        self.passes.push(id.clone());
        if !is_exact {
            self.repository.discard(&id, now().plus_ms(CRASHED_UPLOAD_RETENTION_MS)).await?;
        }
        self.parent = Some(id.clone());
        Ok(id)
    }

    async fn run_backup(&self, is_exact: bool) -> Result<String, Error> {
        let parent = match &self.parent {
            // It may have been removed since.
            Some(id) if self.repository.has_snapshot(id).await? => Some(id.as_str()),
            _ => None,
        };
        self.restic.backup(&BackupRun { dir: &self.source.dir, volumes: &self.volumes, parent, is_exact }).await
    }

    /// Repeats a write to the repository for as long as a prune has locked it, and once after a stall.
    async fn when_unlocked<T, F: Future<Output = Result<T, Error>>>(&self, write: impl Fn() -> F) -> Result<T, Error> {
        let (started, mut has_stalled) = (Instant::now(), false);
        loop {
            match while_disk_has_room(&self.restic, Box::pin(write())).await {
                Err(Error::Locked(lock)) if started.elapsed() < LOCK_WAIT_MAX => {
                    tracing::info!(repository = self.repository.name, lock, "waiting for the lock of a repository");
                    self.restic.remove_stale_locks().await?;
                    sleep(LOCK_POLL_INTERVAL).await;
                }
                Err(Error::Stalled) if !has_stalled => has_stalled = true,
                result => return result,
            }
        }
    }

    /// Returns the ID of the only snapshot in the repository that matches.
    async fn stored_id(&self, is_new: impl Fn(&str) -> bool) -> Result<String, Error> {
        let snapshots = self.repository.list("snapshots").await?;
        match &snapshots.keys().filter(|id| is_new(id)).collect::<Vec<_>>()[..] {
            [id] => Ok((*id).clone()),
            ids => Err(Error::Restic(format!("the store lists {} new snapshots instead of one", ids.len()))),
        }
    }
}

/// Interrupts a write to a repository in a directory before the disk is full.
async fn while_disk_has_room<T>(restic: &Restic, write: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let location = &restic.store.store;
    tokio::select! {
        biased;
        () = until_full(location), if !store::is_bucket(location) => {
            Err(format!("the disk of {location} is nearly full").into())
        }
        result = write => result,
    }
}

async fn until_full(location: &str) {
    loop {
        let path = location.to_owned();
        // Some network file systems report no size at all.
        if let Ok(Ok(disk)) = tokio::task::spawn_blocking(move || rustix::fs::statvfs(path)).await
            && disk.f_bavail.saturating_mul(disk.f_frsize)
                < FREE_BYTES_MIN.min(disk.f_blocks.saturating_mul(disk.f_frsize) / 4)
        {
            return;
        }
        sleep(Duration::from_millis(100)).await;
    }
}

/// Returns why this version of restic could not restore the volumes as they are.
pub(super) fn obstacle(survey: &Survey, version: Version) -> Option<&'static str> {
    let data_bytes = survey.bytes.saturating_sub(survey.hole_bytes);
    if survey.hole_bytes > HOLE_BYTES_MAX.max(data_bytes.saturating_mul(4)) && !version.restores_holes() {
        return Some("the volumes have large sparse files, which need restic 0.15 or later");
    }
    (survey.has_raw_link && !version.keeps_raw_links())
        .then_some("the target of a symbolic link is not UTF-8, which needs restic 0.17 or later")
}

fn now() -> Timestamp {
    SystemTime::now().into()
}
