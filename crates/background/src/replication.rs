//! Watches replicated services and changes their roles: the I/O shell around [`cluster::replication`].

use crate::runner::{RunsOn, Task};
use cluster::replication::{Monitor, Outcome};
use cluster::{App, AppId, Command, InstanceId, Principal, State, VolumeChange};
use control::{ControlPlane, Freshness};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// How often the services are checked for timeouts and changes of the state.
const TICK: Duration = Duration::from_millis(50);

/// How often the apps are searched for replicated services.
const SEARCH_INTERVAL: Duration = Duration::from_millis(500);

/// The pause after a step has failed.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// The leader's observations of each replicated service. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Monitors(Arc<Mutex<BTreeMap<AppId, Monitor>>>);

impl Monitors {
    /// Returns a copy of a service's observations, which are empty on other servers than the leader.
    pub fn of(&self, service: &AppId) -> Monitor {
        self.lock().get(service).cloned().unwrap_or_default()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<AppId, Monitor>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A probe or a step that has ended.
enum Finished {
    Probe { service: AppId, volume: InstanceId, outcome: Outcome },
    Step { service: AppId },
}

/// Sends probes and submits steps concurrently, so that an unreachable node delays no other service.
pub struct ReplicationTask {
    control: Arc<dyn ControlPlane>,
    monitors: Monitors,
    running: JoinSet<Finished>,
    /// The services with a step in flight.
    stepping: BTreeSet<AppId>,
}

impl Task for ReplicationTask {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    const INTERVAL: Duration = TICK;

    async fn run(&mut self) {
        let Ok(state) = self.control.view(Freshness::Local).await else { return };
        let services: Vec<AppId> =
            state.apps().filter(|app| app.replication.is_some()).map(|app| app.id.clone()).collect();
        drop(state);
        self.monitors.lock().retain(|id, _| services.binary_search(id).is_ok());
        let (until, pause) =
            (Instant::now() + SEARCH_INTERVAL, if services.is_empty() { SEARCH_INTERVAL } else { TICK });
        while Instant::now() < until {
            let finished = tokio::select! {
                Some(Ok(finished)) = self.running.join_next() => Some(finished),
                () = sleep(pause) => None,
            };
            let Ok(state) = self.control.view(Freshness::Local).await else { return };
            if let Some(finished) = finished {
                self.finish(&state, finished);
            }
            for app in services.iter().filter_map(|id| state.live_app(id)) {
                self.advance(&state, app);
            }
        }
    }

    fn reset(&mut self) {
        self.running = JoinSet::new();
        self.stepping.clear();
        self.monitors.lock().clear();
    }
}

impl ReplicationTask {
    pub fn new(control: Arc<dyn ControlPlane>, monitors: Monitors) -> Self {
        Self { control, monitors, running: JoinSet::new(), stepping: BTreeSet::new() }
    }

    fn finish(&mut self, state: &State, finished: Finished) {
        match finished {
            Finished::Step { service } => drop(self.stepping.remove(&service)),
            Finished::Probe { service, volume, outcome } => {
                if let (Some(app), Some(monitor)) = (state.app(&service), self.monitors.lock().get_mut(&service)) {
                    monitor.record(app, volume, outcome, self.control.moment());
                }
            }
        }
    }

    fn advance(&mut self, state: &State, app: &App) {
        let (now, mut monitors) = (self.control.moment(), self.monitors.lock());
        let monitor = monitors.entry(app.id.clone()).or_default();
        for probe in monitor.probes(state, app, now) {
            let (control, service) = (Arc::clone(&self.control), app.id.clone());
            self.running.spawn(async move {
                let outcome = control.probe_replica(&service, &probe).await;
                tracing::debug!(%service, node = %probe.node, ?outcome, "probed a replica");
                Finished::Probe { service, volume: probe.volume, outcome }
            });
        }
        let Some(replication) = app.replication.as_ref().filter(|_| !self.stepping.contains(&app.id)) else { return };
        let Some(step) = monitor.next_step(state, app, now) else { return };
        let (control, service) = (Arc::clone(&self.control), app.id.clone());
        let change = VolumeChange::StepReplication { app: service.clone(), generation: replication.generation, step };
        self.stepping.insert(service.clone());
        self.running.spawn(async move {
            match control.submit(Principal::Leader, Command::ChangeVolumes { change }).await {
                Ok(_) => tracing::info!(%service, ?step, "changed the roles of a service's replicas"),
                Err(error) => {
                    tracing::debug!(%service, ?step, %error, "cannot change the roles of a service's replicas");
                    sleep(RETRY_DELAY).await;
                }
            }
            Finished::Step { service }
        });
    }
}
