//! Taking a snapshot, and removing the older ones that it replaces.

use super::changes::Survey;
use super::command::{self, DumpOutput, Tail, WAITING_MAX};
use super::incremental::{Backup, Method};
use super::objects::CONCURRENT_REQUESTS;
use super::{Data, compress, pack, restic};
use crate::docker::{Docker, PAUSE_MAX};
use model::protocol::{DataState, FromExec, StoreLayout, TakeSnapshotRequest, ToExec};
use model::{
    BACKUP_CLOCK_SKEW_MS, DataSnapshot, InstanceId, SnapshotFormat, SnapshotName, Stream, Timestamp, select_snapshot,
};
use std::io;
use std::path::PathBuf;
use std::sync::PoisonError;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// How often the container is paused at most, if a prune has deleted data that the snapshot needs each time.
const PAUSES_MAX: u32 = 3;

/// The number of failed attempts that stay in the list.
const FAILURES_MAX: usize = 20;

/// The size of a snapshot's data, and its compressed size, in bytes.
type Sizes = (u64, u64);

impl Data {
    /// Starts a snapshot in the background, so that it continues if the caller disconnects.
    pub(super) fn start_snapshot(&self, docker: Docker, request: TakeSnapshotRequest) -> Result<(), String> {
        self.store()?;
        let TakeSnapshotRequest { name, at: taken, app, .. } = &request;
        let mut snapshot = request.snapshot();
        let key = (*taken, name.clone());
        let mut attempts = self.attempts();
        if attempts.values().any(|(it, state)| it.app == *app && *state == DataState::Making) {
            return Err(format!("another snapshot of {app} is in progress"));
        }
        while attempts.len() >= FAILURES_MAX && attempts.first_entry().is_some_and(|it| it.get().1 != DataState::Making)
        {
            attempts.pop_first();
        }
        attempts.insert(key.clone(), (snapshot.clone(), DataState::Making));
        drop(attempts);
        let data = self.clone();
        tokio::spawn(async move {
            if data.is_backed_up(&request).await {
                data.attempts().remove(&key);
                return;
            }
            let started = Instant::now();
            if let Err(reason) = Box::pin(data.take(&docker, &request, &mut snapshot)).await {
                tracing::warn!(snapshot = %snapshot.id(), app = %snapshot.app, reason, "snapshot failed");
                data.attempts().insert(key, (snapshot, DataState::Failed(reason)));
                return;
            }
            let (id, seconds) = (snapshot.id(), started.elapsed().as_secs_f64());
            tracing::info!(snapshot = %id, app = %snapshot.app, bytes = snapshot.bytes, seconds, "snapshot stored");
            if snapshot.origin.scheduled {
                let mut last_backups = data.inner.last_backups.lock().unwrap_or_else(PoisonError::into_inner);
                last_backups.insert((snapshot.name.clone(), snapshot.origin.volume), snapshot);
            }
            if let Err(reason) = data.evict(&request).await {
                tracing::warn!(name = %request.name, reason, "cannot remove old snapshots");
            }
            data.attempts().remove(&key);
        });
        Ok(())
    }

    /// Returns whether a scheduled backup is stored already. Two leaders may request it, one after the other.
    async fn is_backed_up(&self, request: &TakeSnapshotRequest) -> bool {
        let (Some(due), Ok(store)) = (request.due, self.store()) else { return false };
        let Ok(stored) = store.list(Some(&request.name)).await else {
            let last_backups = self.inner.last_backups.lock().unwrap_or_else(PoisonError::into_inner);
            return last_backups.values().any(|last| last.name == request.name && is_same_backup(last, request, due));
        };
        stored.iter().any(|(it, state)| *state == DataState::Kept && is_same_backup(it, request, due))
    }

    async fn take(
        &self,
        docker: &Docker,
        request: &TakeSnapshotRequest,
        snapshot: &mut DataSnapshot,
    ) -> Result<(), String> {
        if let Some(pending) = request.reservation.and_then(|it| self.inner.dirs.pending_restore(it)) {
            return Err(format!("the volume is incomplete: the restore of {pending} has not finished"));
        }
        let id = request.reservation.or(request.instance).ok_or("the app has no volume and no running instance")?;
        if request.dump.is_none() && request.layout == StoreLayout::Nested {
            let names = [request.name.clone(), (&request.app).into()];
            match self.begin_backup(snapshot.origin.volume.unwrap_or(id), &names, self.volumes_dir(request)?).await? {
                Method::Incremental(mut backup) => {
                    let last_pass = match request.instance {
                        Some(instance) => Box::pin(store_running(&mut backup, docker, instance)).await,
                        None => Box::pin(backup.store_stopped()).await,
                    };
                    return backup.finish(last_pass, snapshot).await;
                }
                Method::Archive(reason) => {
                    tracing::warn!(snapshot = %snapshot.id(), reason, "taking a full, unencrypted archive");
                    snapshot.format = SnapshotFormat::Fallback { reason };
                }
            }
        }
        let file = self.on_disk(move |dirs| dirs.snapshot_staging_path(id)).await?;
        let stored = async {
            (snapshot.bytes, snapshot.kept_bytes) = match (&request.dump, request.instance) {
                (Some(line), Some(instance)) => self.dump(docker, instance, line, file.clone()).await?,
                (Some(_), None) => return Err("the dump command needs a running instance".to_owned()),
                (None, _) => self.archive(docker, request, &snapshot.format, file.clone()).await?,
            };
            snapshot.origin.node_local = self.store()?.is_node_local().await;
            self.store()?.save(snapshot, &file, request.layout).await
        };
        let stored = stored.await;
        let _ = tokio::fs::remove_file(&file).await;
        stored
    }

    async fn evict(&self, request: &TakeSnapshotRequest) -> Result<(), String> {
        // The leader removes scheduled backups, because only it knows which are in use.
        if request.due.is_some() {
            return Ok(());
        }
        let store = self.store()?;
        let remove = |taken| async move {
            let name = SnapshotName { name: request.name.clone(), taken: Some(taken) };
            if !self.inner.verifications.is_verifying(&name) {
                store.remove(&request.name, taken).await?;
                self.inner.prune_requested.notify_one();
            }
            Ok::<_, String>(())
        };
        for batch in evicted(&store.list(Some(&request.name)).await?, request).chunks(CONCURRENT_REQUESTS) {
            // A removal that is cancelled halfway would leave data without a description.
            futures::future::join_all(batch.iter().copied().map(remove))
                .await
                .into_iter()
                .collect::<Result<(), _>>()?;
        }
        Ok(())
    }

    fn volumes_dir(&self, request: &TakeSnapshotRequest) -> Result<PathBuf, String> {
        let dir = request.reservation.map(|it| self.inner.dirs.reservation_dir(it)).filter(|it| it.is_dir());
        dir.ok_or_else(|| {
            "the app has no dump command, and no volume on the disk of this node; for a shared volume, name its owner"
                .to_owned()
        })
    }

    /// Archives an app's volumes while its container is paused.
    async fn archive(
        &self,
        docker: &Docker,
        request: &TakeSnapshotRequest,
        format: &SnapshotFormat,
        file: PathBuf,
    ) -> Result<Sizes, String> {
        let dir = self.volumes_dir(request)?;
        let limitation = match format {
            SnapshotFormat::Fallback { reason } => reason,
            _ => "the cluster's format version is below 12",
        };
        let paused = match request.instance {
            Some(instance) => Some(docker.freeze(instance).await.map_err(|it| it.to_string())?),
            None => None,
        };
        let deadline = paused.is_some().then(|| Instant::now() + PAUSE_MAX);
        let work = self.inner.pool.run(move || {
            let (compressed, bytes) = pack::pack(&dir, compress::create(&file)?, deadline)?;
            Ok((bytes, compress::finish(compressed)?))
        });
        let result: Result<io::Result<Sizes>, _> = match paused {
            None => work.await,
            Some(paused) => {
                // The work checks the deadline itself, but not while it waits for a thread or for a hung disk.
                let result = tokio::time::timeout(PAUSE_MAX + Duration::from_secs(1), work).await;
                paused.resume().await?;
                result.unwrap_or_else(|_| Ok(Err(io::ErrorKind::TimedOut.into())))
            }
        };
        result.map_err(|it| it.to_string())?.map_err(|error| match error.kind() {
            io::ErrorKind::TimedOut if deadline.is_some() => format!(
                "the volumes cannot be read within the {} s for which a container may be paused; stop the app first, \
                 or give it a dump command. The snapshot is not incremental, because {limitation}",
                PAUSE_MAX.as_secs()
            ),
            _ => error.to_string(),
        })
    }

    /// Writes the output of a dump command to a file.
    pub(super) async fn dump(
        &self,
        docker: &Docker,
        instance: InstanceId,
        line: &str,
        file: PathBuf,
    ) -> Result<Sizes, String> {
        let (input, input_receiver) = mpsc::channel(1);
        let (output_sender, mut output) = mpsc::channel(WAITING_MAX);
        let _ = input.send(ToExec::InputEnds).await;
        let write = self.inner.pool.run(move || {
            let (mut dump, mut stderr) = (DumpOutput::new(compress::create(&file)?), Tail::default());
            while let Some(message) = output.blocking_recv() {
                match message {
                    FromExec::Output(Stream::Stderr, bytes) => stderr.push(&bytes),
                    FromExec::Output(_, bytes) => dump.write(&bytes)?,
                    _ => {}
                }
            }
            let (compressed, bytes) = dump.finish();
            Ok::<_, io::Error>((bytes, compress::finish(compressed)?, stderr))
        });
        let run = async move { docker.exec(&command::dump(instance, line), input_receiver, &output_sender).await };
        let (written, exit) = tokio::join!(write, run);
        let written = written.map_err(|it| it.to_string())?;
        let (bytes, kept_bytes, stderr) =
            written.map_err(|it| format!("cannot write the dump to the node's disk: {it}"))?;
        command::check_exit("dump", exit, &stderr)?;
        bytes.map(|it| (it, kept_bytes)).map_err(|problem| stderr.append_to(problem))
    }
}

/// Stores the volumes of a running instance, and pauses it only for the last changes.
async fn store_running(backup: &mut Backup, docker: &Docker, instance: InstanceId) -> Result<Survey, restic::Error> {
    let mut n_pauses = 0;
    loop {
        let staging = backup.store_drafts().await?;
        let paused = docker.freeze(instance).await.map_err(|error| error.to_string())?;
        let started = Instant::now();
        let result = tokio::time::timeout(PAUSE_MAX, backup.store_paused(&staging)).await;
        paused.resume().await?;
        n_pauses += 1;
        tracing::info!(%instance, ms = started.elapsed().as_millis() as u64, "paused an instance for a snapshot");
        let pass = result.map_err(|_| {
            format!(
                "the files that changed during the snapshot cannot be read within the {} s for which a container may \
                 be paused; stop the app first, or give it a dump command",
                PAUSE_MAX.as_secs()
            )
        })??;
        match backup.upload(&staging, pass).await {
            Err(restic::Error::Damaged(_)) if n_pauses < PAUSES_MAX => {}
            result => return result,
        }
    }
}

/// Returns whether `stored` is the backup that `request` asks for. One that is dated far ahead had a wrong clock.
pub(super) fn is_same_backup(stored: &DataSnapshot, request: &TakeSnapshotRequest, due: Timestamp) -> bool {
    let origin = stored.origin;
    let is_same_source = origin.cluster == request.cluster && origin.volume == request.snapshot().origin.volume;
    origin.scheduled && is_same_source && (due..=request.at.plus_ms(BACKUP_CLOCK_SKEW_MS)).contains(&stored.taken)
}

/// Returns the manual snapshots that the one in `request` replaces.
///
/// Only those that this cluster is known to have written expire. The last verified one stays, and so does the data of
/// an earlier volume if the new snapshot may lack it.
pub(super) fn evicted(stored: &[(DataSnapshot, DataState)], request: &TakeSnapshotRequest) -> Vec<Timestamp> {
    let stored = stored.iter().map(|(snapshot, state)| (snapshot, *state == DataState::Kept));
    let own = stored.filter(|(it, _)| !it.origin.scheduled && it.origin.cluster == request.cluster);
    let verified = own.clone().filter(|(it, is_intact)| *is_intact && it.is_verified());
    let mut protected: Vec<Timestamp> = verified.map(|(it, _)| it.taken).max().into_iter().collect();
    if let Err(ambiguous) = select_snapshot(&SnapshotName { name: request.name.clone(), taken: None }, own.clone()) {
        let earlier = ambiguous.earlier.iter().take(request.keep as usize);
        protected.extend(earlier.map(|it| it.taken));
    }
    let all: Vec<_> = own.map(|(it, is_intact)| (it.taken, is_intact)).collect();
    expired(&all, request.at, request.keep).into_iter().filter(|it| !protected.contains(it)).collect()
}

/// Returns the snapshots to remove after `new` was stored. `all` has each snapshot's time and whether it is intact.
///
/// Only intact snapshots count toward `keep`, and the new one always stays, also if the clock was set back.
pub(super) fn expired(all: &[(Timestamp, bool)], new: Timestamp, keep: u32) -> Vec<Timestamp> {
    let mut intact: Vec<Timestamp> = all.iter().filter(|it| it.1).map(|it| it.0).collect();
    intact.sort_unstable();
    let Some(oldest_kept) = intact.iter().rev().nth(keep.max(1) as usize - 1) else { return Vec::new() };
    all.iter().map(|it| it.0).filter(|it| it < oldest_kept && *it != new).collect()
}
