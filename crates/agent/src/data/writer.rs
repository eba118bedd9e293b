//! Writes one snapshot to the store: as a dump, with restic, or as an archive.

use super::changes::Survey;
use super::compress::Sizes;
use super::incremental::{Backup, Method};
use super::objects::Store;
use super::snapshot_error::SnapshotError;
use super::volumes::Volumes;
use super::{Data, pack};
use crate::docker::{Docker, PAUSE_MAX};
use futures::StreamExt as _;
use model::protocol::{StoreLayout, TakeSnapshotRequest};
use model::{DataSnapshot, InstanceId, SnapshotFormat};
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::time::Instant;
use tokio::time::timeout;
use tokio_util::io::{ReaderStream, StreamReader};
use tokio_util::sync::CancellationToken;

/// How often the volumes are read, and so their containers paused, at most.
const READS_MAX: u32 = 3;

const UPLOAD_CHUNK_BYTES: usize = 1 << 20;

pub(super) struct SnapshotWriter<'a> {
    pub(super) data: &'a Data,
    pub(super) docker: &'a Docker,
    pub(super) request: &'a TakeSnapshotRequest,
    pub(super) cancelled: &'a CancellationToken,
}

impl SnapshotWriter<'_> {
    /// Stores the snapshot and completes its description. After an error, no container is paused.
    pub(super) async fn write(&self, snapshot: &mut DataSnapshot) -> Result<(), SnapshotError> {
        let result = Box::pin(self.write_in_best_format(snapshot)).await;
        if !self.cancelled.is_cancelled() {
            return result;
        }
        if result.is_ok() {
            self.store()?.remove(&snapshot.name, snapshot.taken).await.map_err(SnapshotError::Store)?;
        }
        Err(SnapshotError::Cancelled)
    }

    async fn write_in_best_format(&self, snapshot: &mut DataSnapshot) -> Result<(), SnapshotError> {
        let request = self.request;
        self.check_restored()?;
        let id = request.reservation.or(request.instance).ok_or(SnapshotError::NoVolume)?;
        if request.dump.is_none() && request.layout == StoreLayout::Nested {
            let names = [request.name.clone(), (&request.app).into()];
            let begin = self.data.begin_backup(snapshot.origin.volume.unwrap_or(id), &names, self.volumes()?);
            match self.until_cancelled(Box::pin(begin)).await? {
                Method::Incremental(mut backup) => {
                    let last_pass = Box::pin(self.store_passes(&mut backup)).await;
                    return backup.finish(last_pass, snapshot).await;
                }
                Method::Archive(reason) => {
                    tracing::warn!(snapshot = %snapshot.id(), reason, "taking a full archive");
                    snapshot.format = SnapshotFormat::Fallback { reason };
                }
            }
        }
        // The thread of a cancelled snapshot may still be using its own file.
        let name = format!("{id}-{}", request.at.0);
        let file = self.data.on_disk(move |dirs| dirs.snapshot_staging_path(name)).await;
        let file = file.map_err(|error| SnapshotError::Staging(io::Error::other(error)))?;
        let stored = Box::pin(self.write_through(&file, snapshot)).await;
        let _ = tokio::fs::remove_file(&file).await;
        stored
    }

    /// Writes a dump or an archive to `file`, and uploads that.
    async fn write_through(&self, file: &Path, snapshot: &mut DataSnapshot) -> Result<(), SnapshotError> {
        (snapshot.bytes, snapshot.kept_bytes) = match (&self.request.dump, self.request.instance) {
            (Some(line), Some(instance)) => {
                self.data.dump(self.docker, instance, line, file.to_owned(), self.cancelled).await?
            }
            (Some(_), None) => return Err(SnapshotError::NoInstance),
            (None, _) => Box::pin(self.archive(file, &snapshot.format)).await?,
        };
        snapshot.origin.node_local = self.store()?.is_node_local().await;
        let file = tokio::fs::File::open(file).await.map_err(SnapshotError::Staging)?;
        // A failed read aborts the upload. Dropping it would leave its parts in the bucket.
        let cancelled = self.cancelled.clone();
        let chunks = ReaderStream::with_capacity(file, UPLOAD_CHUNK_BYTES)
            .map(move |chunk| if cancelled.is_cancelled() { Err(io::Error::other("cancelled")) } else { chunk });
        let saved = self.store()?.save(snapshot, StreamReader::new(chunks), self.request.layout).await;
        snapshot.kept_bytes = saved.map_err(SnapshotError::Store)?;
        Ok(())
    }

    async fn archive(&self, file: &Path, format: &SnapshotFormat) -> Result<Sizes, SnapshotError> {
        let (volumes, mut n_reads) = (self.volumes()?, 1);
        loop {
            match self.while_paused(self.writers().await?, Box::pin(pack::archive(&volumes, file.to_owned()))).await {
                Err(error) if error.needs_another_read() && n_reads < READS_MAX => n_reads += 1,
                Err(SnapshotError::PauseTooLong) => {
                    let limitation = match format {
                        SnapshotFormat::Fallback { reason } => reason.clone(),
                        _ => "the cluster's format version is below 12".to_owned(),
                    };
                    return Err(SnapshotError::ArchiveTooSlow { limitation });
                }
                result => return result,
            }
        }
    }

    async fn store_passes(&self, backup: &mut Backup) -> Result<Survey, SnapshotError> {
        let mut n_reads = 1;
        loop {
            match Box::pin(self.try_passes(backup)).await {
                Err(error) if error.needs_another_read() && n_reads < READS_MAX => n_reads += 1,
                result => return result,
            }
        }
    }

    /// Stores the volumes with restic, and pauses their writers only for the last changes.
    async fn try_passes(&self, backup: &mut Backup) -> Result<Survey, SnapshotError> {
        let writers = self.writers().await?;
        if writers.is_empty() {
            return self.while_paused(writers, Box::pin(backup.store_stopped())).await;
        }
        let staging = self.until_cancelled(Box::pin(backup.store_drafts())).await?;
        let pass = self.while_paused(self.writers().await?, Box::pin(backup.store_paused(&staging))).await?;
        self.until_cancelled(Box::pin(backup.upload(&staging, pass))).await
    }

    /// Runs `read` while `writers` are paused. Without any, it has no time limit.
    async fn while_paused<T>(
        &self,
        writers: BTreeSet<InstanceId>,
        read: impl Future<Output = Result<T, SnapshotError>>,
    ) -> Result<T, SnapshotError> {
        let read = self.until_cancelled(async {
            self.check_restored()?;
            read.await
        });
        if writers.is_empty() || self.cancelled.is_cancelled() {
            return read.await;
        }
        let paused = Box::pin(self.docker.freeze(&writers)).await?;
        let started = Instant::now();
        let result = timeout(PAUSE_MAX, read).await;
        paused.resume().await?;
        let (instances, ms) = (writers.len(), started.elapsed().as_millis() as u64);
        tracing::info!(app = %self.request.app, instances, ms, "paused the writers of a volume for a snapshot");
        result.unwrap_or(Err(SnapshotError::PauseTooLong))
    }

    /// Returns the instances to pause. The request names neither sharers nor an instance that has only just started.
    async fn writers(&self) -> Result<BTreeSet<InstanceId>, SnapshotError> {
        let reservation = self.request.reservation.ok_or(SnapshotError::NoVolume)?;
        match Box::pin(self.docker.volume_writers(reservation)).await {
            // A stopped app can be saved while Docker is down. Any write still fails the snapshot.
            Err(_) if self.request.instance.is_none() => Ok(BTreeSet::new()),
            writers => Ok(writers?),
        }
    }

    async fn until_cancelled<T>(
        &self,
        work: impl Future<Output = Result<T, SnapshotError>>,
    ) -> Result<T, SnapshotError> {
        self.cancelled.run_until_cancelled(work).await.unwrap_or(Err(SnapshotError::Cancelled))
    }

    fn check_restored(&self) -> Result<(), SnapshotError> {
        let pending = self.request.reservation.and_then(|volume| self.data.inner.dirs.pending_restore(volume));
        pending.map_or(Ok(()), |snapshot| Err(SnapshotError::Incomplete(snapshot)))
    }

    fn volumes(&self) -> Result<Volumes, SnapshotError> {
        let dir = self.request.reservation.map(|volume| self.data.inner.dirs.reservation_dir(volume));
        let dir = dir.filter(|dir| dir.is_dir()).ok_or(SnapshotError::NoVolume)?;
        Ok(Volumes { dir, pool: self.data.inner.pool.clone() })
    }

    fn store(&self) -> Result<&Store, SnapshotError> {
        self.data.store().map_err(SnapshotError::Store)
    }
}
