//! Resource usage of the node's instances: sampled every five seconds, kept for an hour, and served to servers and
//! Prometheus.
//!
//! It reads the kernel's counters directly, which is cheaper than Docker's stats API. Docker is queried once per
//! instance to locate them.
//!
//! | Module | Purpose |
//! |---|---|
//! | `cgroups` | finding and parsing the kernel's files |
//! | `history` | aggregation and retention of samples |
//! | `daily` | two weeks of summaries per app, on disk |
//! | `series` | Prometheus metrics |

mod cgroups;
mod daily;
mod history;
#[cfg(feature = "testing")]
pub(crate) mod samples;
mod series;

#[cfg(test)]
mod tests;

use crate::blocking_pool::BlockingPool;
use crate::docker::Docker;
use agent_core::RunningInstance;
use cgroups::{Container, Hierarchies};
use daily::DailyFiles;
use history::UsageHistory;
use model::protocol::{InstanceUsage, SAMPLE_INTERVAL_MS, StatsQuery, UsageSummary};
use model::{AppId, InstanceId, NodeId, PathId, TerminationKind};
use prometheus::Registry;
use series::InstanceMetrics;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The retry interval for locating a container.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// How often the daily summaries are saved, and therefore how much of them a crash loses.
const SAVE_INTERVAL: Duration = Duration::from_mins(5);

/// Instances or apps per response message.
pub(crate) const BATCH_SIZE: usize = 64;

/// The instances that run on this node.
pub(crate) type Running = BTreeMap<InstanceId, RunningInstance>;

/// Measures the node's instances. Clones share state.
#[derive(Clone)]
pub(crate) struct Meter {
    ledger: Arc<Mutex<UsageHistory>>,
}

impl Meter {
    /// Creates a meter that exports its metrics through `registry`.
    pub(crate) fn new(node: &NodeId, registry: &Registry) -> Result<Self, prometheus::Error> {
        let series = InstanceMetrics::new(node.as_str(), registry)?;
        Ok(Self { ledger: Arc::new(Mutex::new(UsageHistory::new(series))) })
    }

    /// Samples the running instances until dropped.
    pub(crate) async fn run(self, docker: Docker, running: watch::Receiver<Running>) {
        match Hierarchies::of_host() {
            Ok(hierarchies) => {
                tokio::join!(self.find(&docker, &hierarchies, running), self.measure());
            }
            Err(error) => tracing::warn!(%error, "cannot measure resource usage: no cgroups found"),
        }
    }

    /// Locates the cgroups of newly started instances.
    async fn find(&self, docker: &Docker, hierarchies: &Hierarchies, mut running: watch::Receiver<Running>) {
        let mut reported = false;
        loop {
            let all = running.borrow_and_update().clone();
            let wanted = self.ledger().retain_running(&all, now_ms());
            for instance in &wanted {
                let Some(runs) = all.get(instance) else { continue };
                let Ok(processes) = docker.main_pids(*instance).await else { break };
                match containers(&processes, hierarchies) {
                    Ok((containers, missing)) if !containers.is_empty() => {
                        self.ledger().start_measuring(*instance, runs, containers, missing);
                    }
                    // Warn only if the running set is unchanged; usually the instance has just exited.
                    Err(error) if !reported && all == *running.borrow() => {
                        reported = true;
                        tracing::warn!(%instance, %error, "cannot measure an instance's resource usage");
                    }
                    Ok(_) | Err(_) => {}
                }
            }
            let again = tokio::time::sleep(RETRY_INTERVAL);
            tokio::select! {
                changed = running.changed() => if changed.is_err() { return },
                () = again => {}
            }
        }
    }

    /// Reads all counters every five seconds, aligned to the wall clock.
    async fn measure(&self) {
        loop {
            let wait = SAMPLE_INTERVAL_MS - now_ms() % SAMPLE_INTERVAL_MS;
            tokio::time::sleep(Duration::from_millis(wait)).await;
            let containers = self.ledger().containers();
            let read = tokio::task::spawn_blocking(move || {
                let read = |(instance, all): (InstanceId, Arc<[Container]>)| {
                    (instance, all.iter().map(Container::read).collect::<Result<Vec<_>, _>>().ok())
                };
                containers.into_iter().map(read).collect()
            });
            // Round to the nearest interval, because the timer may fire early.
            let number = (now_ms() + SAMPLE_INTERVAL_MS / 2) / SAMPLE_INTERVAL_MS;
            if let Ok(read) = read.await {
                self.ledger().add_measurement(number, Instant::now(), read);
            }
        }
    }

    /// Loads the daily summaries, then saves them periodically and at `shutdown`.
    pub(crate) async fn persist(self, data_dir: PathBuf, shutdown: CancellationToken) {
        let (pool, files) = (BlockingPool::new(1, "usage history", SAVE_INTERVAL), DailyFiles::new(&data_dir));
        let source = files.clone();
        let Ok(saved) = pool.run(move || source.load()).await else { return };
        self.ledger().daily.restore(saved, now_ms());
        loop {
            let is_last = tokio::time::timeout(SAVE_INTERVAL, shutdown.cancelled()).await.is_ok();
            let (changes, files) = (self.ledger().daily.take_changes(), files.clone());
            if let Some(changes) = changes
                && let Ok((Err(error), changes)) = pool.run(move || (files.save(&changes), changes)).await
            {
                tracing::warn!(%error, "cannot save the usage history");
                self.ledger().daily.save_failed(&changes);
            }
            if is_last {
                return;
            }
        }
    }

    /// Returns the last two weeks of usage of the apps at or under `path`.
    pub(crate) fn summaries(&self, path: &PathId) -> Vec<(AppId, UsageSummary)> {
        self.ledger().daily.summaries(path, now_ms())
    }

    /// Records an unexpected exit.
    pub(crate) fn record_exit(&self, instance: InstanceId, app: &AppId, kind: TerminationKind) {
        self.ledger().record_failure(instance, app, kind == TerminationKind::OutOfMemory, now_ms());
    }

    /// Returns the requested usage in batches.
    pub(crate) fn query(&self, query: &StatsQuery) -> impl Iterator<Item = Vec<InstanceUsage>> + use<'_> {
        let asked = self.ledger().matching_records(query);
        let query = query.clone();
        let some = move |numbers: Vec<u32>| {
            let ledger = self.ledger();
            numbers.iter().filter_map(|it| ledger.instance_usage(*it, &query)).collect()
        };
        asked.chunks(BATCH_SIZE).map(<[u32]>::to_vec).collect::<Vec<_>>().into_iter().map(some)
    }

    fn ledger(&self) -> MutexGuard<'_, UsageHistory> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Locates the counters of an instance's containers and lists those that are unavailable. The shared network is counted
/// once.
fn containers(
    processes: &[(String, i32)],
    hierarchies: &Hierarchies,
) -> std::io::Result<(Vec<Container>, Vec<String>)> {
    let mut all = Vec::new();
    let mut missing = Vec::new();
    for (id, pid) in processes {
        let (mut found, lacks) = Container::find(id, *pid, hierarchies)?;
        if all.is_empty() {
            missing = lacks;
        } else {
            found.share_network();
        }
        all.push(found);
    }
    Ok((all, missing))
}

fn now_ms() -> u64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |it| it.as_millis() as u64)
}
