//! Keeps checking that the current snapshot store can be read, with one request at a time.

use super::Data;
use crate::blocking_pool::BlockingPool;
use model::outcomes::{AgentOutcomes, StoreOutcome};
use std::io::ErrorKind;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

/// A bucket charges for each request, so only a node with volumes reads it this often.
const INTERVAL: Duration = Duration::from_mins(1);
const INTERVAL_WITHOUT_VOLUMES: Duration = Duration::from_mins(15);
/// The interval after a failure, and how soon a change of the settings is noticed.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// This allows for one request that stalls and is repeated.
const DEADLINE: Duration = Duration::from_secs(20);

impl Data {
    /// Probes until dropped.
    pub(crate) async fn probe_store_forever(self, results: watch::Sender<AgentOutcomes>) {
        // A hung network file system holds one thread.
        let (pool, mut last_good) = (BlockingPool::new(1, "the snapshot store", Duration::MAX), Instant::now());
        loop {
            let data = self.in_current_store();
            let error = data.probe_store(&pool).await;
            let (url, has_failed) = (data.store.planned.config.store.clone(), error.is_some());
            results.send_modify(|outcomes| outcomes.store = Some(StoreOutcome { url, error }));
            let ended = Instant::now();
            let interval = if has_failed {
                (last_good.elapsed() / 10).clamp(RETRY_INTERVAL, INTERVAL)
            } else {
                last_good = ended;
                INTERVAL
            };
            while self.in_current_store().store.planned == data.store.planned {
                let waited = ended.elapsed();
                if waited >= interval && (has_failed || waited >= INTERVAL_WITHOUT_VOLUMES || self.has_volumes().await)
                {
                    break;
                }
                sleep(RETRY_INTERVAL).await;
            }
        }
    }

    async fn has_volumes(&self) -> bool {
        let found = timeout(DEADLINE, self.on_disk(|dirs| Ok(!dirs.reservations().is_empty()))).await;
        !matches!(found, Ok(Ok(false)))
    }

    /// Returns why this handle's store cannot be read.
    pub(super) async fn probe_store(&self, pool: &BlockingPool) -> Option<String> {
        let url = &self.store.planned.config.store;
        let read = async {
            if store::is_bucket(url) {
                return self.store()?.probe().await;
            }
            // Opening the store would create its directory.
            let directory = url.clone();
            let listed = pool.run(move || std::fs::read_dir(directory)?.next().transpose().map(drop)).await;
            match listed.map_err(|error| error.to_string())? {
                // The first snapshot creates the node's own directory.
                Err(error) if error.kind() == ErrorKind::NotFound && !self.store.planned.is_shared => Ok(()),
                listed => listed.map_err(|error| format!("cannot list snapshot store {url}: {error}")),
            }
        };
        let silence = |_| Err(format!("snapshot store {url} did not respond within {} s", DEADLINE.as_secs()));
        timeout(DEADLINE, read).await.unwrap_or_else(silence).err()
    }
}
