//! What the node's instances use: measured every five seconds, kept for an hour, told to members and to Prometheus.
//!
//! The kernel's own counters are read (docs/decisions/0071 has what that costs, and what Docker's API would); the engine is
//! asked once for each instance, where they are.
//!
//! | read | to learn |
//! |---|---|
//! | `groups` | which files those are, and what stands in them |
//! | `ledger` | what is made of readings, and how long it is kept |
//! | `series` | what Prometheus is told |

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

/// An engine that did not say where a container is is asked again after this.
const ASK_AGAIN: Duration = Duration::from_secs(5);

/// So many instances are told of at once.
const TOLD: usize = 64;

/// What runs on the node, as the agent knows it.
pub(crate) type Running = BTreeMap<InstanceId, Runs>;

/// Measures the node's instances. Clones share everything.
#[derive(Clone)]
pub(crate) struct Meter {
    ledger: Arc<Mutex<Ledger>>,
}

impl Meter {
    /// One that has measured nothing yet; what it measures is printed with this registry.
    pub(crate) fn new(node: &NodeId, registry: &Registry) -> Result<Self, prometheus::Error> {
        let series = Series::new(node.as_str(), registry)?;
        Ok(Self { ledger: Arc::new(Mutex::new(Ledger::new(series))) })
    }

    /// Measures what runs, for ever.
    pub(crate) async fn run(self, docker: Docker, running: watch::Receiver<Running>) {
        match Hierarchies::of_machine() {
            Ok(hierarchies) => {
                tokio::join!(self.find(&docker, &hierarchies, running), self.measure());
            }
            Err(error) => tracing::warn!(%error, "what instances use cannot be measured: no control groups are found"),
        }
    }

    /// Looks for the containers of what begins to run.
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
                    // Most often it has just ended.
                    Err(error) if !told && all == *running.borrow() => {
                        told = true;
                        tracing::warn!(%instance, %error, "what an instance uses cannot be measured");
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

    /// Reads all counters, every five seconds by the wall clock.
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
            // By the clock as it is now; a timer may be a little early.
            let number = (now_ms() + MEASURED_EVERY_MS / 2) / MEASURED_EVERY_MS;
            if let Ok(read) = read.await {
                self.ledger().take(number, Instant::now(), read);
            }
        }
    }

    /// An instance ended without being told to.
    pub(crate) fn ended(&self, instance: InstanceId, app: &AppId, kind: EndKind) {
        self.ledger().failed(instance, app, kind == EndKind::OutOfMemory, now_ms());
    }

    /// What instances used, some at a time.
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

/// Where an instance's containers are counted, and what of them is not. They share a network: it is counted once.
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
