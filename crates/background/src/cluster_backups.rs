//! Writes scheduled backups of the cluster state.
//!
//! A backup that did not reach all destinations is retried until the next is due. Retries reuse it, so that failures do
//! not rotate older backups out.

mod destinations;

pub use destinations::{Backups, Schedule};

use crate::error::Error;
use crate::runner::{RunsOn, Task};
use cluster::{ClusterId, State, Timestamp};
use control::{ControlPlane, Freshness, snapshot};
use destinations::{Backup, RETRY_DELAY, has_elapsed};
use link::causes::with_causes;
use std::sync::Arc;
use std::time::Duration;

/// Encodes a state as a backup file, on a blocking thread. `cluster` is its name, and `version` the binary's.
///
/// # Errors
///
/// Fails if encoding panics.
async fn encode(state: Arc<State>, cluster: &str, version: &str, now: Timestamp) -> Result<Vec<u8>, Error> {
    let (cluster, version) = (cluster.to_owned(), version.to_owned());
    let write = move || snapshot::write(&state, &cluster, &version, now);
    tokio::task::spawn_blocking(write).await.map_err(|_| Error::Panicked)
}

pub struct ClusterBackupTask {
    control: Arc<dyn ControlPlane>,
    backups: Backups,
    /// When the newest backup was taken. `None` until the destinations have been listed.
    last_taken: Option<Timestamp>,
    /// A backup that some destination does not have yet.
    unfinished: Option<Backup>,
    /// When the last attempt failed, if it did.
    failed_at: Option<Timestamp>,
}

impl Task for ClusterBackupTask {
    const RUNS_ON: RunsOn = RunsOn::EveryServer;
    const INTERVAL: Duration = Duration::from_secs(1);

    async fn run(&mut self) {
        if self.last_taken.is_none() {
            self.resume_schedule().await;
        }
        let Some(last_taken) = self.last_taken else { return };
        let now = self.control.now();
        if self.failed_at.is_some_and(|at| !has_elapsed(at, RETRY_DELAY, now)) {
            return;
        }
        if self.backups.is_due(last_taken, now)
            && let Err(error) = self.take(now).await
        {
            self.record_result(Err(with_causes(&error)), now);
            return;
        }
        let Some(backup) = &mut self.unfinished else { return };
        let stored = self.backups.store(backup).await.map(|()| backup.at);
        self.record_result(stored, now);
    }
}

impl ClusterBackupTask {
    pub fn new(control: Arc<dyn ControlPlane>, backups: Backups) -> Self {
        Self { control, backups, last_taken: None, unfinished: None, failed_at: None }
    }

    /// Finds the newest stored backup, unless this server is new and has no state to back up yet.
    async fn resume_schedule(&mut self) {
        let cluster = self.control.view(Freshness::Local).await.map(|state| state.cluster()).unwrap_or_default();
        if cluster != ClusterId::default() {
            let server = self.control.server_status().await.id;
            self.backups = self.backups.clone().for_server(cluster, server);
            self.last_taken = Some(self.backups.latest().await);
        }
    }

    /// Takes a backup that includes all acknowledged writes.
    async fn take(&mut self, now: Timestamp) -> Result<(), Error> {
        let state = self.control.view(Freshness::Linearizable).await?;
        let index = state.index();
        let bytes = encode(state, &self.backups.cluster_name, env!("CARGO_PKG_VERSION"), self.control.now()).await?;
        self.unfinished = Some(self.backups.make(now, index, bytes));
        self.last_taken = Some(now);
        Ok(())
    }

    fn record_result(&mut self, stored: Result<Timestamp, String>, now: Timestamp) {
        self.failed_at = stored.is_err().then_some(now);
        if stored.is_ok() {
            self.unfinished = None;
        }
        self.backups.record_result(stored);
    }
}
