//! Resource usage of the node's instances: sampled every five seconds, kept for an hour, and served to servers and
//! Prometheus.
//!
//! It reads the kernel's counters directly, which is cheaper than Docker's stats API. Docker is queried once per
//! instance to locate them.
//!
//! | Module | Purpose |
//! |---|---|
//! | `cgroups` | finding and parsing the kernel's files |
//! | `ledger` | aggregation and retention of samples |
//! | `series` | Prometheus metrics |

mod groups;
mod ledger;
mod series;

#[cfg(test)]
mod tests;

use crate::docker::Docker;
use agent_core::Runs;
use groups::{Container, Hierarchies};
use ledger::Ledger;
use model::protocol::{InstanceUse, MEASURED_EVERY_MS, StatsQuery};
use model::{AppId, EndKind, InstanceId, NodeId};
use prometheus::Registry;
use series::Series;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::watch;

/// The retry interval for locating a container.
const ASK_AGAIN: Duration = Duration::from_secs(5);

/// Instances per response message.
const TOLD: usize = 64;

/// The instances that run on this node.
pub(crate) type Running = BTreeMap<InstanceId, Runs>;

/// Measures the node's instances. Clones share state.
#[derive(Clone)]
pub(crate) struct Meter {
    ledger: Arc<Mutex<Ledger>>,
}

impl Meter {
    /// Creates a meter that exports its metrics through `registry`.
    pub(crate) fn new(node: &NodeId, registry: &Registry) -> Result<Self, prometheus::Error> {
        let series = Series::new(node.as_str(), registry)?;
        Ok(Self { ledger: Arc::new(Mutex::new(Ledger::new(series))) })
    }

    /// Samples the running instances until dropped.
    pub(crate) async fn run(self, docker: Docker, running: watch::Receiver<Running>) {
        match Hierarchies::of_machine() {
            Ok(hierarchies) => {
                tokio::join!(self.find(&docker, &hierarchies, running), self.measure());
            }
            Err(error) => tracing::warn!(%error, "cannot measure resource usage: no cgroups found"),
        }
    }

    /// Locates the cgroups of newly started instances.
    async fn find(&self, docker: &Docker, hierarchies: &Hierarchies, mut running: watch::Receiver<Running>) {
        let mut told = false;
        loop {
            let all = running.borrow_and_update().clone();
            let wanted = self.ledger().keep(&all, now_ms());
            for instance in &wanted {
                let Some(runs) = all.get(instance) else { continue };
                let Ok(processes) = docker.first_processes(*instance).await else { break };
                match containers(&processes, hierarchies) {
                    Ok((containers, missing)) if !containers.is_empty() => {
                        self.ledger().found(*instance, runs, containers, missing);
                    }
                    // Warn only if the running set is unchanged; usually the instance has just exited.
                    Err(error) if !told && all == *running.borrow() => {
                        told = true;
                        tracing::warn!(%instance, %error, "cannot measure an instance's resource usage");
                    }
                    Ok(_) | Err(_) => {}
                }
            }
            let again = tokio::time::sleep(ASK_AGAIN);
            tokio::select! {
                changed = running.changed() => if changed.is_err() { return },
                () = again => {}
            }
        }
    }

    /// Reads all counters every five seconds, aligned to the wall clock.
    async fn measure(&self) {
        loop {
            let wait = MEASURED_EVERY_MS - now_ms() % MEASURED_EVERY_MS;
            tokio::time::sleep(Duration::from_millis(wait)).await;
            let containers = self.ledger().containers();
            let read = tokio::task::spawn_blocking(move || {
                let read = |(instance, all): (InstanceId, Arc<[Container]>)| {
                    (instance, all.iter().map(Container::read).collect::<Result<Vec<_>, _>>().ok())
                };
                containers.into_iter().map(read).collect()
            });
            // Round to the nearest interval, because the timer may fire early.
            let number = (now_ms() + MEASURED_EVERY_MS / 2) / MEASURED_EVERY_MS;
            if let Ok(read) = read.await {
                self.ledger().take(number, Instant::now(), read);
            }
        }
    }

    /// Records an unexpected exit.
    pub(crate) fn ended(&self, instance: InstanceId, app: &AppId, kind: EndKind) {
        self.ledger().failed(instance, app, kind == EndKind::OutOfMemory, now_ms());
    }

    /// Returns the requested usage in batches.
    pub(crate) fn answer(&self, query: &StatsQuery) -> impl Iterator<Item = Vec<InstanceUse>> + use<'_> {
        let asked = self.ledger().asked(query);
        let query = query.clone();
        let some = move |numbers: Vec<u32>| {
            let ledger = self.ledger();
            numbers.iter().filter_map(|it| ledger.answer(*it, &query)).collect()
        };
        asked.chunks(TOLD).map(<[u32]>::to_vec).collect::<Vec<_>>().into_iter().map(some)
    }

    fn ledger(&self) -> MutexGuard<'_, Ledger> {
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
