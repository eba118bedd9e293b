//! The agent's event loop: feeds events to the pure [`Agent`] state machine and performs its outputs.

mod restart;

use crate::blocking_pool::{BlockingPool, WorkerFailed};
use crate::clock::Clock;
use crate::consul::SyncRequest;
use crate::data::Data;
use crate::diagnostics::{DiagnosticsStore, ExitedInstance};
use crate::dirs::Dirs;
use crate::docker::{Docker, Error as DockerError, StartListener, redactor_for};
use crate::gateway::Publisher;
use crate::metrics::Metrics;
use crate::outcomes::databases::{self, Databases};
use crate::probe::Prober;
use crate::state::{Error as StateError, StateWriter};
use crate::stats::{Meter, Running};
use agent_core::{
    Agent, Container, HttpGet, Input, ListedContainer, MountedVolumes, Note, OperationResult, Output, Probe,
    ProbeOutcome,
};
use futures::{StreamExt, TryFutureExt};
use model::catalog::Owner;
use model::protocol::{AdoptableOrphan, FromAgent, PullRequest, PullResult};
use model::{ClusterId, InstanceId, NodeId};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

/// Delay before saving changed state, so that a deployment's changes are written together.
const SAVE_DELAY: Duration = Duration::from_millis(200);

/// Maximum events handled before their outputs are performed.
const BATCH: usize = 256;

/// Maximum concurrent probes. Time in the queue does not count toward a probe's timeout.
const MAX_PROBES: usize = 64;

/// How often the loop signals liveness and checks its blocking pools.
const LIVENESS_INTERVAL: Duration = Duration::from_secs(1);

/// How often the agent checks that the volumes of its running instances exist.
const VOLUME_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// How long shutdown waits for the final save.
const FINAL_SAVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Delay before resubscribing to Docker events.
const RESUBSCRIBE_DELAY: Duration = Duration::from_millis(500);

/// An event for the loop.
#[derive(Debug)]
pub(crate) enum Event {
    /// An input for the state machine.
    Input(Input),
    /// A server accepted the agent.
    Connected {
        /// The cluster that the agent now belongs to.
        cluster: ClusterId,
        /// Sends messages to that server. Dropping it closes the connection.
        outbox: mpsc::UnboundedSender<FromAgent>,
    },
    /// The result of saving the assignments.
    Saved(Result<Result<(), StateError>, WorkerFailed>),
    /// The result of a scan for sandboxes.
    Sandboxes {
        /// The instances that have sandboxes.
        found: Vec<InstanceId>,
        /// The instances that had containers before the scan.
        containers: BTreeSet<InstanceId>,
    },
    /// The leader asks for images ahead of a start.
    Pull(PullRequest),
    /// A query for the details of orphaned containers.
    OrphanQuery(oneshot::Sender<Vec<AdoptableOrphan>>),
}

/// The loop's liveness signal. An agent whose loop is stalled cannot act on its assignments.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Liveness {
    /// The newest assignment generation received.
    pub(crate) generation: u64,
    /// The time of the last iteration.
    pub(crate) at: Instant,
}

impl Liveness {
    /// Returns a signal for the current time.
    pub(crate) fn of(agent: &Agent) -> Self {
        Self { generation: agent.generation(), at: Instant::now() }
    }
}

/// Runs the state machine and performs its I/O.
pub(crate) struct Driver {
    pub(crate) agent: Agent,
    pub(crate) node: NodeId,
    pub(crate) identity: u64,
    pub(crate) clock: Clock,
    pub(crate) docker: Docker,
    pub(crate) data: Data,
    pub(crate) dirs: Dirs,
    /// The failure diagnostics store.
    pub(crate) diagnostics: DiagnosticsStore,
    pub(crate) prober: Prober,
    pub(crate) metrics: Metrics,
    pub(crate) state_store: StateWriter,
    pub(crate) events: mpsc::UnboundedSender<Event>,
    pub(crate) inbox: mpsc::UnboundedReceiver<Event>,
    pub(crate) cluster: watch::Sender<Option<ClusterId>>,
    pub(crate) consul_requests: watch::Sender<Option<SyncRequest>>,
    pub(crate) gateway: Publisher,
    pub(crate) outbox: Option<mpsc::UnboundedSender<FromAgent>>,
    pub(crate) starts: HashMap<InstanceId, CancellationToken>,
    pub(crate) probes: Arc<Semaphore>,
    pub(crate) liveness: watch::Sender<Liveness>,
    /// The running instances, for the resource meter.
    pub(crate) running: watch::Sender<Running>,
    /// The backing services, for their probe.
    pub(crate) databases: watch::Sender<Databases>,
    pub(crate) meter: Meter,
    /// The pool for short disk operations.
    pub(crate) disk_pool: BlockingPool,
    /// The pool for unpacking and writing large files.
    pub(crate) file_pool: BlockingPool,
    /// The pool for saving assignments.
    pub(crate) save_pool: BlockingPool,
    pub(crate) is_saving: bool,
    pub(crate) is_stalled: bool,
}

impl Driver {
    /// Creates the semaphore that limits concurrent probes.
    pub(crate) fn probe_semaphore() -> Arc<Semaphore> {
        Arc::new(Semaphore::new(MAX_PROBES))
    }

    /// Runs until `shutdown`. Containers keep running afterwards.
    pub(crate) async fn run(mut self, shutdown: CancellationToken, announces_restart: bool) {
        let mut keep_at: Option<Instant> = None;
        let mut pulse = interval(LIVENESS_INTERVAL);
        pulse.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut volume_checks = interval(VOLUME_CHECK_INTERVAL);
        volume_checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        self.agent.handle(Input::Tick, self.clock.now());
        loop {
            self.gateway.publish(&self.agent, &self.docker);
            keep_at = self.perform_all(keep_at);
            self.liveness.send_replace(Liveness::of(&self.agent));
            let wake_at = self.agent.wake_at().map(|it| Instant::from_std(self.clock.instant(it)));
            tokio::select! {
                () = shutdown.cancelled() => break,
                event = self.inbox.recv() => {
                    let Some(event) = event else { break };
                    self.handle_event(event);
                    for _ in 1..BATCH {
                        let Ok(event) = self.inbox.try_recv() else { break };
                        self.handle_event(event);
                    }
                }
                () = sleep_until_some(wake_at) => self.agent.handle(Input::Tick, self.clock.now()),
                _ = pulse.tick() => {
                    self.check_pools();
                    self.publish_running();
                    self.data.make_room(|| self.agent.assigned_resources());
                    self.data.update_archivers(&self.docker, &self.metrics, self.agent.running_specs());
                }
                // Checks must not pile up behind a hung disk.
                _ = volume_checks.tick(), if !self.is_stalled => self.check_volumes(),
                () = sleep_until_some(keep_at.filter(|_| !self.is_saving)) => {
                    keep_at = None;
                    self.save_state();
                }
            }
        }
        let (keeper, saved) = (self.state_store.clone(), self.agent.saved());
        let kept = timeout(FINAL_SAVE_TIMEOUT, self.save_pool.run(move || keeper.save(&saved))).await;
        if let Ok(kept) = kept {
            log_save_result(kept);
        } else {
            tracing::warn!("the disk is unresponsive; the latest assignments may not be saved");
        }
        if announces_restart && self.agent.cluster().is_some() {
            restart::announce(self.outbox.take(), &mut self.inbox).await;
        }
    }

    /// Notifies the state machine when disk work stalls or recovers.
    fn check_pools(&mut self) {
        let reason = [&self.save_pool, &self.disk_pool, &self.file_pool].iter().find_map(|it| it.stall_reason());
        // Keep the first reason: each change would add a Raft log entry.
        if reason.is_some() != self.is_stalled {
            self.is_stalled = reason.is_some();
            self.agent.handle(Input::DependencyStatus { reason }, self.clock.now());
        }
    }

    /// Starts a check that the volumes of the running instances exist.
    fn check_volumes(&self) {
        let mounted = self.agent.mounted_volumes();
        if mounted.is_empty() {
            return;
        }
        let (pool, dirs, events) = (self.disk_pool.clone(), self.dirs.clone(), self.events.clone());
        let check = move || {
            for MountedVolumes { instance, reservation, container_paths } in mounted {
                let is_missing = dirs.is_any_volume_missing(reservation, &container_paths);
                let _ = events.send(Event::Input(Input::VolumesChecked { instance, is_missing }));
            }
        };
        tokio::spawn(async move { pool.run(check).await });
    }

    fn publish_running(&self) {
        self.databases.send_modify(|probed| {
            *probed = databases::select(probed, self.agent.running_specs(), self.gateway.state.borrow().instances());
        });
        let running: Running = self.agent.running().collect();
        self.running.send_if_modified(|it| {
            let has_changed = *it != running;
            *it = running;
            has_changed
        });
    }

    fn handle_event(&mut self, event: Event) {
        let input = match event {
            Event::Input(input) => input,
            Event::Connected { cluster, outbox } => {
                self.outbox = Some(outbox);
                Input::Connected { cluster }
            }
            Event::Saved(kept) => {
                self.is_saving = false;
                return log_save_result(kept);
            }
            Event::Sandboxes { found, containers } => return self.sweep(found, &containers),
            Event::Pull(request) => return self.pull_ahead(request),
            // The caller may have disconnected.
            Event::OrphanQuery(response) => return drop(response.send(self.agent.adoptable_orphans())),
        };
        match &input {
            Input::Disconnected => self.outbox = None,
            Input::ContainersListed { containers, .. } => self.scan_sandboxes(containers),
            Input::Completed { instance, result } => {
                let started = self.starts.remove(instance).is_some();
                if started && matches!(result, OperationResult::Succeeded(Container::Running { .. })) {
                    tracing::info!(%instance, "running");
                }
            }
            _ => {}
        }
        self.agent.handle(input, self.clock.now());
    }

    /// Pulls images and responds on the current connection. The leader asks again if that is gone by then.
    fn pull_ahead(&self, request: PullRequest) {
        let Some(outbox) = self.outbox.as_ref().map(mpsc::UnboundedSender::downgrade) else { return };
        let docker = self.docker.clone();
        tokio::spawn(async move {
            let PullRequest { app, run, images, login } = request;
            let error = docker.ensure_images(&images, login.as_ref()).await.err();
            if let Some(outbox) = outbox.upgrade() {
                let _ = outbox.send(FromAgent::Pulled(PullResult { app, run, error }));
            }
        });
    }

    /// Starts a scan for sandboxes.
    fn scan_sandboxes(&self, containers: &[ListedContainer]) {
        let containers = containers.iter().map(|it| it.instance).collect();
        let (pool, dirs, events) = (self.disk_pool.clone(), self.dirs.clone(), self.events.clone());
        tokio::spawn(async move {
            if let Ok(found) = pool.run(move || dirs.with_sandboxes()).await {
                let _ = events.send(Event::Sandboxes { found, containers });
            }
        });
    }

    /// Removes the sandboxes of instances that no longer exist. Any sandbox created since the scan belongs to a known
    /// instance.
    fn sweep(&self, found: Vec<InstanceId>, containers: &BTreeSet<InstanceId>) {
        let known: BTreeSet<InstanceId> = self.agent.instances().collect();
        let is_dead = |it: &InstanceId| !containers.contains(it) && !known.contains(it) && !it.is_verification();
        let dead: Vec<InstanceId> = found.into_iter().filter(is_dead).collect();
        if dead.is_empty() {
            return;
        }
        let (pool, dirs) = (self.disk_pool.clone(), self.dirs.clone());
        let remove = move || {
            for instance in dead {
                if let Err(error) = dirs.remove_sandboxes(instance) {
                    tracing::warn!(%instance, %error, "cannot remove stale instance directories");
                }
            }
        };
        tokio::spawn(async move { pool.run(remove).await });
    }

    /// Saves the assignments in the background.
    fn save_state(&mut self) {
        self.is_saving = true;
        let (keeper, saved, events) = (self.state_store.clone(), self.agent.saved(), self.events.clone());
        let keeping = self.save_pool.clone();
        tokio::spawn(async move {
            let kept = keeping.run(move || keeper.save(&saved)).await;
            let _ = events.send(Event::Saved(kept));
        });
    }

    fn perform_all(&mut self, mut keep_at: Option<Instant>) -> Option<Instant> {
        let outputs = self.agent.drain();
        if !outputs.is_empty() {
            self.metrics.instances(self.agent.counts());
            self.metrics.connected(self.outbox.is_some());
        }
        let cluster = self.agent.cluster();
        self.cluster.send_if_modified(|it| std::mem::replace(it, cluster) != cluster);
        for output in outputs {
            if output == Output::Save {
                keep_at.get_or_insert_with(|| Instant::now() + SAVE_DELAY);
            } else {
                self.perform(output, cluster);
            }
        }
        keep_at
    }

    fn perform(&mut self, output: Output, cluster: Option<ClusterId>) {
        let docker = self.docker.clone();
        // The state machine requests no operations before it knows its cluster.
        let Some(cluster) = cluster else { return };
        match output {
            Output::List { epoch } => {
                let data = self.data.clone();
                self.spawn(async move {
                    match data.stop_interrupted(&docker).and_then(|()| docker.list(cluster)).await {
                        Ok(containers) => Input::ContainersListed { epoch, containers },
                        Err(error) => Input::ListFailed { message: error.to_string() },
                    }
                });
            }
            Output::Inspect { instance, epoch } => {
                let data = self.data.clone();
                self.spawn(async move {
                    let container = data.stop_interrupted(&docker).and_then(|()| docker.inspect(instance)).await;
                    Input::Inspected { instance, epoch, container: container.map_err(|it: DockerError| it.to_string()) }
                });
            }
            Output::Start { assignment } => {
                let instance = assignment.instance;
                tracing::info!(%instance, app = %assignment.app, "starting");
                self.data.make_room(|| self.agent.assigned_resources());
                let abandoned = CancellationToken::new();
                self.starts.insert(instance, abandoned.clone());
                let data = self.data.clone();
                let events = self.events.clone();
                let progress = move |message| {
                    let _ = events.send(Event::Input(Input::Progress { instance, message }));
                };
                let events = self.events.clone();
                let slow = move || {
                    let _ = events.send(Event::Input(Input::DockerSlow));
                };
                let events = self.events.clone();
                let network = move |ip| {
                    let _ = events.send(Event::Input(Input::NetworkStarted { instance, ip }));
                };
                self.spawn(async move {
                    let listener = StartListener {
                        progress: Box::new(progress),
                        slow: Box::new(slow),
                        network: Box::new(network),
                    };
                    let result = Box::pin(data.start(&docker, cluster, &assignment, listener, abandoned)).await;
                    Input::Completed { instance, result }
                });
            }
            Output::CancelStart { instance } => {
                if let Some(start) = self.starts.get(&instance) {
                    start.cancel();
                }
            }
            Output::Stop { instance, grace_ms } => {
                tracing::info!(%instance, grace_ms, "stopping");
                self.spawn(async move {
                    let result = docker.stop(instance, grace_ms).await;
                    Input::Completed { instance, result }
                });
            }
            Output::Kill { instance } => {
                tracing::info!(%instance, "killing before the grace period ends");
                tokio::spawn(async move {
                    if let Err(error) = docker.kill(instance).await {
                        tracing::warn!(%instance, %error, "cannot kill the instance; it will stop when its grace period ends");
                    }
                });
            }
            Output::SaveDiagnostics { instance, app, version, health } => {
                let archive = self.diagnostics.clone();
                self.spawn(async move {
                    let result = archive.save(&docker, ExitedInstance { instance, app, version, health }).await;
                    Input::DiagnosticsSaved { instance, result }
                });
            }
            Output::Remove { instance } => self.spawn(async move {
                let result = docker.remove(instance).await;
                Input::Completed { instance, result }
            }),
            Output::Probe { instance, check, mut probe, timeout_ms } => {
                if let Probe::Http { get: HttpGet { host, port, .. }, .. } | Probe::Tcp { host, port, .. } = &mut probe
                {
                    docker.aim_probe(instance, host, *port);
                }
                let (turns, metrics, caller) = (Arc::clone(&self.probes), self.metrics.clone(), self.prober.clone());
                let deadline = Duration::from_millis(timeout_ms);
                let secrets = self.agent.secrets_of(instance).filter(|_| matches!(probe, Probe::Command { .. }));
                let redactor = secrets.as_deref().map(redactor_for);
                self.spawn(async move {
                    let begun = Instant::now();
                    let outcome = match turns.acquire().await {
                        Ok(_turn) => caller.probe(&docker, instance, &probe, deadline, redactor.as_ref()).await,
                        Err(_) => ProbeOutcome::Ignored,
                    };
                    let outcome =
                        if docker.was_paused_since(instance, begun) { ProbeOutcome::Ignored } else { outcome };
                    metrics.probe(&outcome);
                    Input::Probed { instance, check, outcome }
                });
            }
            Output::ProbeReadiness { instance, mut get, timeout_ms, host_network } => {
                docker.aim_probe(instance, &mut get.host, get.port);
                let (turns, caller) = (Arc::clone(&self.probes), self.prober.clone());
                self.spawn(async move {
                    let answer = match turns.acquire().await {
                        Ok(_turn) => {
                            let sharer = host_network.then_some((&docker, instance));
                            caller.ready(&get, Duration::from_millis(timeout_ms), sharer).await
                        }
                        Err(error) => Err(error.to_string()),
                    };
                    Input::ReadinessProbed { instance, answer }
                });
            }
            Output::Destroy { reservation } => {
                tracing::info!(%reservation, "destroying volumes");
                let (dirs, pool) = (self.dirs.clone(), self.disk_pool.clone());
                self.spawn(async move {
                    let result = destroy(&docker, dirs, &pool, reservation).await;
                    Input::Destroyed { reservation, result }
                });
            }
            Output::Report { sequence, observations, destroyed } => {
                self.metrics.report();
                self.send(FromAgent::Report { sequence, observations, destroyed });
            }
            Output::Orphans { unassigned, mut inventory } => {
                if let Some(inventory) = &mut inventory {
                    limit_survivors(inventory);
                }
                self.send(FromAgent::Unassigned { unassigned, inventory });
            }
            Output::Writers { writers } => self.send(FromAgent::Writers { writers }),
            Output::Degraded { reason, discovery_error } => {
                if let Some(reason) = &reason {
                    tracing::warn!(reason, "this node is not accepting new instances");
                }
                self.send(FromAgent::Degraded { reason, consul_error: discovery_error });
            }
            Output::Publish { revision, generation, desired } => {
                let owner = Owner { cluster, node: self.node.clone(), agent: self.identity };
                self.consul_requests.send_replace(Some(SyncRequest { revision, generation, owner, desired }));
            }
            Output::Reconnect { reason } => {
                tracing::warn!(reason, "reconnecting");
                self.outbox = None;
            }
            Output::Note(note) => {
                if let Note::Exited { instance, app, end } = &note {
                    self.meter.record_exit(*instance, app, end.kind);
                }
                log_note(&note);
            }
            Output::Save => {}
        }
    }

    fn send(&mut self, letter: FromAgent) {
        if self.outbox.as_ref().is_some_and(|it| it.send(letter).is_err()) {
            self.outbox = None;
        }
    }

    fn spawn(&self, work: impl Future<Output = Input> + Send + 'static) {
        let events = self.events.clone();
        tokio::spawn(async move {
            let input = work.await;
            let _ = events.send(Event::Input(input));
        });
    }
}

/// Drops the survivors that do not fit in one log entry. They stay orphans, which a user can adopt.
fn limit_survivors(inventory: &mut model::protocol::Inventory) {
    const BYTES_MAX: usize = 640 << 10;
    // Apps with data come first, and large files must not displace other apps.
    inventory.survivors.sort_by_key(|it| {
        let files = it.assignment.spec.iter().flat_map(|spec| spec.run.files.values());
        (it.assignment.reservation.is_none(), files.map(model::MountedFile::size).sum::<usize>())
    });
    let mut bytes = 0;
    inventory.survivors.retain(|survivor| {
        bytes += rmp_serde::to_vec_named(survivor).map_or(BYTES_MAX, |it| it.len());
        bytes < BYTES_MAX
    });
}

/// Destroys a reservation's volumes, unless any container, even an orphan, mounts them.
async fn destroy(docker: &Docker, dirs: Dirs, pool: &BlockingPool, reservation: InstanceId) -> Result<(), String> {
    let users = docker.with_reservation(reservation).await.map_err(|it| format!("cannot list containers: {it}"))?;
    if !users.is_empty() {
        return Err(format!("the containers of {} still mount them", users.join(", ")));
    }
    docker.discard_seeds(reservation).await.map_err(|it| it.to_string())?;
    let done = pool.run(move || dirs.destroy_volumes(reservation)).await;
    done.map_err(|it| it.to_string())?.map_err(|it| it.to_string())
}

async fn sleep_until_some(when: Option<Instant>) {
    match when {
        Some(when) => sleep_until(when).await,
        None => std::future::pending().await,
    }
}

fn log_save_result(kept: Result<Result<(), StateError>, WorkerFailed>) {
    let error = match kept {
        Ok(Ok(())) => return,
        Ok(Err(error)) => error.to_string(),
        Err(error) => error.to_string(),
    };
    tracing::warn!(error, "cannot save assignments; they would be lost in a restart with no server available");
}

fn log_note(note: &Note) {
    match note {
        Note::Quarantined(instance) => {
            tracing::warn!(%instance, "found an orphaned container that the cluster does not know; leaving it alone (see `ekiden \
                     orphan list`)");
        }
        Note::Outdated { generation, known } => {
            tracing::error!(generation, known, "ignoring a control plane with older state (restored from a backup?)");
        }
        Note::Stuck { instance, message } => {
            tracing::warn!(%instance, reason = message, "cannot stop or remove the container; retrying");
        }
        Note::DiagnosticsNotSaved { instance, message } => {
            tracing::warn!(%instance, reason = message, "could not save all failure diagnostics");
        }
        Note::NotDestroyed { reservation, message } => {
            tracing::warn!(%reservation, reason = message, "cannot destroy volumes; retrying");
        }
        Note::RestartedLocally { instance, app } => {
            tracing::warn!(%instance, %app, "restarted locally: no server is available to replace the instance");
        }
        Note::Exited { instance, end, .. } => {
            tracing::info!(%instance, kind = ?end.kind, reason = end.message, "ended");
        }
    }
}

/// Forwards Docker events to the loop, resubscribing as needed.
pub(crate) async fn watch_docker(
    docker: Docker,
    mut cluster: watch::Receiver<Option<ClusterId>>,
    events: mpsc::UnboundedSender<Event>,
) {
    loop {
        let served = *cluster.borrow_and_update();
        let Some(served) = served else {
            if cluster.changed().await.is_err() {
                return;
            }
            continue;
        };
        if let Ok(mut hints) = docker.events(served).await {
            while let Some(input) = hints.next().await {
                if events.send(Event::Input(input)).is_err() {
                    return;
                }
            }
        }
        sleep(RESUBSCRIBE_DELAY).await;
    }
}
