//! Creates snapshots for API requests and scheduled backups.

use crate::context::Api;
use crate::shared::backups::{Backup, RETRY_DELAY, has_elapsed};
use crate::transport::error::Error;
use cluster::ClusterId;
use control::Freshness;
use control::snapshot;
use link::causes::with_causes;
use std::sync::Arc;
use std::time::Duration;

/// Interval between checks for a due backup.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Api {
    /// Returns the log index and file contents of a snapshot that includes all acknowledged writes.
    ///
    /// # Errors
    ///
    /// Fails without a quorum.
    pub(crate) async fn snapshot(&self) -> Result<(u64, Vec<u8>), Error> {
        let (state, config, now) = (self.state().await?, Arc::clone(&self.config), self.control.now());
        let write = move || (state.index(), snapshot::write(&state, &config.cluster, &config.version, now));
        tokio::task::spawn_blocking(write).await.map_err(|_| Error::Panicked)
    }

    /// Writes scheduled backups, if configured. A backup that did not reach all destinations is retried until the next
    /// is due. Retries reuse it, so that failures do not rotate older backups out.
    pub async fn run_backups(self) {
        let Some(backups) = self.backups.clone() else { return };
        // A new server has no state to back up yet.
        let cluster = loop {
            match self.control.view(Freshness::Local).await.map(|it| it.cluster()) {
                Ok(it) if it != ClusterId::default() => break it,
                _ => tokio::time::sleep(POLL_INTERVAL).await,
            }
        };
        let backups =
            backups.for_server(cluster, self.control.member().await.id).recording_in(self.config.archive.as_deref());
        let (mut made, mut left, mut tried) = (backups.latest().await, None::<Backup>, None);
        loop {
            let now = self.control.now();
            let may_try = tried.is_none_or(|it| has_elapsed(it, RETRY_DELAY, now));
            let is_due = may_try && backups.is_due(made, now);
            if is_due || (may_try && left.is_some()) {
                let kept = async {
                    if is_due {
                        let (index, bytes) = self.snapshot().await.map_err(|it| with_causes(&it))?;
                        left = Some(backups.make(now, index, bytes));
                        made = now;
                    }
                    let Some(it) = &mut left else { return Ok(made) };
                    backups.store(it).await.map(|()| it.at)
                };
                let kept = kept.await;
                tried = kept.is_err().then_some(now);
                if kept.is_ok() {
                    left = None;
                }
                backups.record_result(kept);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Config;
    use crate::shared::backups::Schedule;
    use crate::shared::metrics::HttpMetrics;
    use crate::testing::FakeControlPlane;
    use crate::transport::user::new_token;
    use std::fs;
    use tokio_util::sync::CancellationToken;

    #[tokio::test]
    async fn reports_missing_backup_directory_without_creating_it() {
        let directory = std::env::temp_dir().join(new_token().unwrap());
        let post_command = ["cp", "{file}", "{file}.copy"].map(str::to_owned).to_vec();
        let place = Some(directory.clone());
        let schedule =
            Schedule { interval: Duration::from_hours(1), directory: place, bucket: None, retain: 2, post_command };
        let config = Config { backup: Some(schedule), ..Config::default() };
        let metrics = HttpMetrics::register(&prometheus::Registry::new()).unwrap();
        let api = Api::new(FakeControlPlane::new(), config, metrics, CancellationToken::new());
        let backups = api.backups.clone().unwrap();
        let running = tokio::spawn(api.clone().run_backups());
        while backups.state().problem.is_none() {
            tokio::task::yield_now().await;
        }
        running.abort();
        assert!(backups.state().last.is_none() && !directory.exists());

        fs::create_dir(&directory).unwrap();
        let running = tokio::spawn(api.run_backups());
        while backups.state().last.is_none() {
            tokio::task::yield_now().await;
        }
        running.abort();
        assert_eq!(backups.state().problem, None);
        let files: Vec<_> = fs::read_dir(&directory).unwrap().map(|it| it.unwrap().path()).collect();
        assert_eq!(files.len(), 2, "the backup and the post command's copy");
        for file in files {
            assert_eq!(snapshot::read(&fs::read(file).unwrap()).unwrap().head.cluster, "ekiden");
        }
        fs::remove_dir_all(directory).unwrap();
    }
}
