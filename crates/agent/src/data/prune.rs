//! Frees the space of discarded incremental snapshots.
//!
//! All agents of a shared store do this, and restic's locks let one of them prune a repository at a time. The record of
//! a snapshot stays until a prune has succeeded, so a crash only delays it.

use super::Data;
use super::objects::CONCURRENT_REQUESTS;
use super::restic::Error;
use futures::future::try_join_all;
use std::time::{Duration, SystemTime};

/// The interval between searches for discarded snapshots, and the shorter one while a repository is locked.
const INTERVAL: Duration = Duration::from_mins(10);
const LOCKED_INTERVAL: Duration = Duration::from_secs(30);

impl Data {
    pub(crate) async fn prune_forever(self) {
        let mut interval = INTERVAL;
        loop {
            let _ = tokio::time::timeout(interval, self.inner.prune_requested.notified()).await;
            interval = INTERVAL;
            let mut errors = Vec::new();
            for data in self.in_each_store() {
                errors.extend(data.prune().await);
            }
            for error in errors {
                if matches!(error, Error::Locked(_)) {
                    interval = LOCKED_INTERVAL;
                } else {
                    tracing::warn!(%error, "cannot free the space of removed snapshots; will retry");
                }
            }
        }
    }

    /// Prunes each repository that has discarded snapshots, and returns the errors.
    pub(super) async fn prune(&self) -> Vec<Error> {
        if self.store.planned.is_read_only {
            return Vec::new();
        }
        let discarded = match async { self.store()?.discarded(SystemTime::now().into()).await }.await {
            Ok(discarded) => discarded,
            Err(error) => return vec![error.into()],
        };
        let mut errors = Vec::new();
        for (repository, ids) in discarded {
            errors.extend(self.prune_repository(&repository, &ids).await.err());
        }
        errors
    }

    async fn prune_repository(&self, name: &str, ids: &[String]) -> Result<(), Error> {
        let repository = self.store()?.repository(name)?;
        for batch in ids.chunks(CONCURRENT_REQUESTS) {
            try_join_all(batch.iter().map(|id| repository.forget(id))).await?;
        }
        if repository.is_damaged().await? || !repository.exists().await? {
            if !repository.list("snapshots").await?.is_empty() {
                return Ok(());
            }
            repository.delete_data().await?;
        } else {
            // Another node may have the key.
            let Ok(restic) = self.open(&repository).await else { return Ok(()) };
            if !repository.list("locks").await?.is_empty() {
                restic.remove_stale_locks().await?;
            }
            restic.prune().await?;
        }
        for batch in ids.chunks(CONCURRENT_REQUESTS) {
            try_join_all(batch.iter().map(|id| repository.clear_record(id))).await?;
        }
        tracing::info!(repository = name, "freed the space of removed snapshots");
        Ok(())
    }
}
