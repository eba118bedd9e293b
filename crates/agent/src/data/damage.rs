//! Marks a snapshot whose restore failed because it is damaged, so that it is no longer advised or kept as verified.
//!
//! The error of the restore does not show the cause: the checksum is at the end, and the archive reader or the restore
//! command may fail on the damaged part before that. So the snapshot is read again.

use super::{Data, compress, restic};
use model::{DataSnapshot, NodeId, Verification, VerificationOutcome};
use std::cmp::Reverse;
use std::time::{Duration, Instant, SystemTime};
use tokio_util::sync::CancellationToken;

/// How long the report of the failure waits for the check. The app is down until the report arrives.
const WAIT_MAX: Duration = Duration::from_secs(5);

impl Data {
    /// Records a failed verification if the snapshot is damaged. A long check continues in the background.
    pub(super) async fn check_for_damage(&self, snapshot: &DataSnapshot, node: &NodeId) {
        if snapshot.has_failed_verification() {
            return;
        }
        let (data, snapshot, node) = (self.clone(), snapshot.clone(), node.clone());
        let check = tokio::spawn(async move {
            if let Err(error) = data.record_damage(&snapshot, node).await {
                tracing::warn!(snapshot = %snapshot.id(), error, "cannot check whether the snapshot is damaged");
            }
        });
        let _ = tokio::time::timeout(WAIT_MAX, check).await;
    }

    pub(super) async fn record_damage(&self, snapshot: &DataSnapshot, node: NodeId) -> Result<(), String> {
        if snapshot.origin.is_moment {
            return self.record_damaged_wal(snapshot).await;
        }
        if self.record_if_damaged(snapshot, node.clone()).await? {
            self.record_shared_damage(snapshot, node).await?;
        }
        Ok(())
    }

    /// Checks the other snapshots in a damaged repository, which may share the damaged data. It stops at the newest
    /// intact one that has been verified, since neither advice nor an automatic restore goes back further.
    pub(super) async fn record_shared_damage(&self, snapshot: &DataSnapshot, node: NodeId) -> Result<(), String> {
        let Some(damaged) = snapshot.restic() else { return Ok(()) };
        if !self.store()?.repository(&damaged.repository)?.is_damaged().await? {
            return Ok(());
        }
        let mut others: Vec<DataSnapshot> =
            self.store()?.list(None).await?.into_iter().map(|(other, _)| other).collect();
        others.retain(|other| other.restic().is_some_and(|stored| stored.repository == damaged.repository));
        others.retain(|other| !other.has_failed_verification());
        others.sort_by_key(|other| Reverse(other.taken));
        for other in others {
            if !self.record_if_damaged(&other, node.clone()).await? && other.is_verified() {
                break;
            }
        }
        Ok(())
    }

    async fn record_if_damaged(&self, snapshot: &DataSnapshot, node: NodeId) -> Result<bool, String> {
        let (started, timer) = (SystemTime::now().into(), Instant::now());
        let Some(damage) = self.find_damage(snapshot).await? else { return Ok(false) };
        let outcome = VerificationOutcome::Failed(format!("the snapshot is damaged: {damage}"));
        let result = Verification { started, duration_ms: timer.elapsed().as_millis() as u64, node, outcome };
        self.store()?.save_verification(snapshot, &result).await.map(|()| true)
    }

    async fn find_damage(&self, snapshot: &DataSnapshot) -> Result<Option<String>, String> {
        if let Some(stored) = snapshot.restic() {
            return match Box::pin(self.check(stored, &CancellationToken::new())).await {
                Ok(()) => Ok(None),
                Err(restic::Error::Damaged(damage)) => Ok(Some(damage)),
                Err(error) => Err(error.to_string()),
            };
        }
        let from = self.store()?.read(snapshot).await?;
        let found =
            self.inner.pool.run(move || compress::find_damage(from)).await.map_err(|error| error.to_string())?;
        found.map_err(|error| error.to_string())
    }
}
