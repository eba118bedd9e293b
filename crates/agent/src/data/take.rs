//! Starting and cancelling a snapshot, and removing the older ones that it replaces.

use super::Data;
use super::objects::CONCURRENT_REQUESTS;
use super::snapshot_error::SnapshotError;
use super::writer::SnapshotWriter;
use crate::docker::Docker;
use model::protocol::{DataState, TakeSnapshotRequest};
use model::{BACKUP_CLOCK_SKEW_MS, DataSnapshot, SnapshotName, Timestamp, select_snapshot};
use std::sync::{MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// The number of failed attempts that stay in the list.
const FAILURES_MAX: usize = 20;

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
        let (data, id, cancelled) = (self.clone(), snapshot.id(), CancellationToken::new());
        self.cancellations().push((id.clone(), cancelled.clone()));
        tokio::spawn(async move {
            let writer = SnapshotWriter { data: &data, docker: &docker, request: &request, cancelled: &cancelled };
            if let Err(error) = Box::pin(data.take(&writer, &mut snapshot)).await {
                let reason = error.to_string();
                tracing::warn!(snapshot = %id, app = %snapshot.app, reason, "snapshot failed");
                data.attempts().insert(key, (snapshot, DataState::Failed(reason)));
            } else {
                data.attempts().remove(&key);
            }
            data.cancellations().retain(|(running, _)| *running != id);
        });
        Ok(())
    }

    /// Stops a snapshot if it is being taken, and waits until it has ended.
    pub(super) async fn cancel_snapshot(&self, name: &SnapshotName) {
        let running = || self.cancellations().iter().find(|(id, _)| id == name).cloned();
        while let Some((_, cancelled)) = running() {
            cancelled.cancel();
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    fn cancellations(&self) -> MutexGuard<'_, Vec<(SnapshotName, CancellationToken)>> {
        self.inner.cancellations.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn take(&self, writer: &SnapshotWriter<'_>, snapshot: &mut DataSnapshot) -> Result<(), SnapshotError> {
        let request = writer.request;
        if writer.cancelled.run_until_cancelled(self.is_backed_up(request)).await.ok_or(SnapshotError::Cancelled)? {
            return Ok(());
        }
        let started = Instant::now();
        writer.write(snapshot).await?;
        let (id, seconds) = (snapshot.id(), started.elapsed().as_secs_f64());
        tracing::info!(snapshot = %id, app = %snapshot.app, bytes = snapshot.bytes, seconds, "snapshot stored");
        if snapshot.origin.scheduled {
            let mut last_backups = self.inner.last_backups.lock().unwrap_or_else(PoisonError::into_inner);
            last_backups.insert((snapshot.name.clone(), snapshot.origin.volume), snapshot.clone());
        }
        if let Err(reason) = self.evict(request).await {
            tracing::warn!(name = %request.name, reason, "cannot remove old snapshots");
        }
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

    pub(super) async fn evict(&self, request: &TakeSnapshotRequest) -> Result<(), String> {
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
