//! The agent state machine. It consumes inputs and the current time and produces outputs.

mod assignments;
mod disconnected;
mod gateway;
mod inventory;
mod reconcile;
mod results;
mod volume_checks;
mod volume_deletes;

pub use gateway::GatewayAccess;
pub use volume_checks::MountedVolumes;

use super::daemon_status::DaemonStatus;
use super::readiness::ReadinessProber;
use super::reporter::Reporter;
use super::tracked_instance::TrackedInstance;
use super::{ContainerAction, HealthChecker, Input, Output, SavedInstance, SavedState};
use model::catalog::{DesiredServices, GoneWriters, Writer};
use model::protocol::{AdoptableOrphan, Assignment, VolumeUse};
use model::{AppId, ClusterId, Gap, InstanceId, NodeId, Plaintext, Timestamp, UnassignedContainer};
use std::collections::{BTreeMap, BTreeSet};
use volume_deletes::PendingVolumeDelete;

/// Maximum time to wait for Consul deregistration before stopping a container.
const DEREGISTER_TIMEOUT_MS: u64 = 1_000;

/// Number of removed instances to remember, in case their containers appear late.
const MAX_GONE: usize = 256;

/// An agent's identity and configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The name of its node.
    pub node: NodeId,
    /// The persistent identity from its data directory, independent of the node name.
    pub agent: u64,
    /// The host name or address at which the node's ports are reachable.
    pub address: String,
    /// Whether a Consul agent is configured.
    pub consul: bool,
    /// Milliseconds between deregistration and the stop signal, so that clients that just resolved the instance still
    /// get a response.
    pub drain_ms: u64,
}

/// Instance counts by state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Starting.
    pub staging: u64,
    /// Running.
    pub running: u64,
    /// Running and able to receive traffic.
    pub serving: u64,
    /// To be stopped and removed.
    pub stopping: u64,
    /// Exited. The containers stay until the cluster requests their removal.
    pub ended: u64,
    /// Containers with the cluster's labels but no assignment.
    pub quarantined: u64,
}

/// A running instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunningInstance {
    pub app: AppId,
    /// Requested CPU in millicores, or 0 if it is stopping.
    pub cpu_milli: u64,
    /// It was started before this agent process.
    pub adopted: bool,
}

/// The agent state machine. It performs no I/O.
///
/// The owner passes inputs to [`Agent::handle`], executes the outputs from [`Agent::drain`] and feeds the results back.
/// It must call again no later than [`Agent::wake_at`].
#[derive(Clone, Debug)]
pub struct Agent {
    settings: Settings,
    cluster: Option<ClusterId>,
    generation: u64,
    connected: bool,
    /// A server has said that the node was removed, and none has accepted the agent since.
    is_revoked: bool,
    /// When the agent lost contact with the scheduler. `None` while connected.
    disconnected_since: Option<Timestamp>,
    /// History that the cluster lost in a restore.
    gaps: Vec<Gap>,
    /// Orders operations and observations, so that a stale observation never overrides a newer operation.
    epoch: u64,
    instances: BTreeMap<InstanceId, TrackedInstance>,
    gone: BTreeMap<InstanceId, Assignment>,
    /// Listed containers that have no assignment.
    quarantined: BTreeMap<InstanceId, UnassignedContainer>,
    /// A full assignment set has arrived since this process started, so anything missing from it is an orphan.
    has_synced: bool,
    /// A full assignment set has arrived on this connection.
    complete: bool,
    /// The orphans last reported on this connection, and when.
    orphans_reported: Option<(Vec<UnassignedContainer>, Timestamp)>,
    /// Other agents of the cluster with registrations at this node's Consul agent.
    writers: BTreeSet<Writer>,
    writers_reported: Option<(BTreeSet<Writer>, Timestamp)>,
    /// The writers that have left the cluster.
    gone_writers: GoneWriters,
    /// The latest use of each persistent volume.
    volumes: BTreeMap<InstanceId, VolumeUse>,
    /// Reservations whose volumes must be destroyed.
    pending_deletes: BTreeMap<InstanceId, PendingVolumeDelete>,
    daemon: DaemonStatus,
    reporter: Reporter,
    /// Why a dependency other than Docker is unavailable.
    dependency_error: Option<String>,
    /// Why Consul cannot be updated.
    discovery_error: Option<String>,
    /// The last reported reasons why new instances cannot start and cannot be registered.
    degraded: [Option<String>; 2],
    revision: u64,
    registrations: Option<DesiredServices>,
    registrations_stale: bool,
    /// Publish the registrations even if unchanged, because they now have a trusted generation.
    republish: bool,
    dirty: BTreeSet<InstanceId>,
    outputs: Vec<Output>,
}

impl Agent {
    /// Creates an agent from its saved state.
    pub fn new(settings: Settings, saved: SavedState) -> Self {
        let known = |it: SavedInstance| (it.assignment.instance, TrackedInstance::restored(it));
        Self {
            settings,
            cluster: saved.cluster,
            generation: saved.generation,
            connected: false,
            is_revoked: false,
            disconnected_since: None,
            gaps: Vec::new(),
            epoch: 0,
            instances: saved.instances.into_iter().map(known).collect(),
            gone: saved.gone.into_iter().map(|it| (it.instance, it)).collect(),
            quarantined: BTreeMap::new(),
            has_synced: false,
            complete: false,
            orphans_reported: None,
            writers: BTreeSet::new(),
            writers_reported: None,
            gone_writers: GoneWriters::default(),
            volumes: saved.volumes,
            pending_deletes: BTreeMap::new(),
            daemon: DaemonStatus::default(),
            reporter: Reporter::default(),
            dependency_error: None,
            discovery_error: None,
            degraded: [None, None],
            revision: 0,
            registrations: None,
            registrations_stale: true,
            republish: false,
            dirty: BTreeSet::new(),
            outputs: Vec::new(),
        }
    }

    /// Returns the state to persist.
    pub fn saved(&self) -> SavedState {
        SavedState {
            cluster: self.cluster,
            generation: self.generation,
            instances: self.instances.values().map(TrackedInstance::saved).collect(),
            gone: self.gone.values().cloned().collect(),
            volumes: self.volumes.clone(),
        }
    }

    /// Returns the newest assignment generation accepted.
    pub const fn generation(&self) -> u64 {
        self.generation
    }

    /// Returns the cluster that the agent belongs to, if any.
    pub const fn cluster(&self) -> Option<ClusterId> {
        self.cluster
    }

    /// Handles an input. `now` must come from a monotonic clock.
    pub fn handle(&mut self, input: Input, now: Timestamp) {
        match input {
            Input::Restored { gaps } => self.gaps = gaps,
            Input::Connected { cluster } => self.connect(cluster),
            Input::Revoked => self.is_revoked = true,
            Input::Disconnected => {
                self.connected = false;
                self.complete = false;
                self.reporter.disconnected();
            }
            Input::Assigned { generation, assignments, forget, destroy, complete } => {
                if self.assign(generation, assignments, &forget, complete, now) {
                    self.queue_volume_deletes(&destroy);
                }
            }
            Input::Reported { sequence } => self.on_report_committed(sequence),
            Input::ContainersListed { epoch, containers } => self.on_list(epoch, containers, now),
            Input::ListFailed { message } => self.daemon.list_failed(&message, now),
            Input::Hint { instance } => self.on_hint(instance),
            Input::Died { instance, exit } => self.on_exit(instance, exit, now),
            Input::Inspected { instance, epoch, container } => self.on_inspection(instance, epoch, container, now),
            Input::Progress { instance, message } => self.on_progress(instance, message),
            Input::NetworkStarted { instance, ip } => self.on_network_started(instance, ip),
            Input::Drained { instance } => self.on_drained(instance, now),
            Input::DockerSlow => self.daemon.on_slow_call(now),
            Input::DiskUsage { used, max } => self.daemon.on_disk_usage(used, max),
            Input::Completed { instance, result } => self.on_operation_result(instance, result, now),
            Input::DiagnosticsSaved { instance, result } => self.on_diagnostics_saved(instance, result, now),
            Input::Probed { instance, check, outcome } => self.on_probe(instance, check, outcome, now),
            Input::ReadinessProbed { instance, answer } => self.on_readiness_probe(instance, answer, now),
            Input::Destroyed { reservation, result } => self.on_volumes_destroyed(reservation, result, now),
            Input::Published { revision } => {
                self.discovery_error = None;
                self.on_published(Some(revision), now);
            }
            Input::PublishFailed { reason } => {
                self.discovery_error = Some(reason);
                self.on_published(None, now);
            }
            Input::ConsulWriters { writers } => self.writers = writers,
            Input::WritersGone { gone } => self.set_gone_writers(gone),
            Input::DependencyStatus { reason } => self.dependency_error = reason,
            Input::VolumesChecked { instance, is_missing } => self.on_volumes_checked(instance, is_missing),
            Input::Tick => self.dirty.extend(self.instances.keys()),
        }
        self.reconcile(now);
    }

    /// Returns the outputs produced since the last call, in order.
    pub fn drain(&mut self) -> Vec<Output> {
        std::mem::take(&mut self.outputs)
    }

    /// Returns when the next [`Input::Tick`] is due.
    pub fn wake_at(&self) -> Option<Timestamp> {
        self.cluster?;
        let kills = self.instances.values().filter_map(TrackedInstance::kill_at);
        let idle = self.instances.values().filter(|it| it.busy.is_none());
        let instances = idle.filter_map(|it| {
            let probe = it.checks.as_ref().filter(|_| it.assignment.spec.is_some()).and_then(HealthChecker::wake_at);
            let step = (it.next() != ContainerAction::Nothing).then(|| {
                let waits = it.deregistration.map(|it| it.until).into_iter().chain(it.drain_ends_at());
                waits.fold(it.retry_at, Timestamp::max)
            });
            let question = it.readiness_probe.as_ref().map(ReadinessProber::wake_at);
            let trial = it.trial_wakes_at().filter(|_| it.assignment.spec.is_some());
            let ports = it.port_wait.as_ref().filter(|_| it.assignment.spec.is_some()).and_then(HealthChecker::wake_at);
            probe.into_iter().chain(ports).chain(question).chain(trial).chain(step).min()
        });
        let pending_removal =
            self.pending_deletes.values().filter(|it| self.daemon.listed && !it.busy).map(|it| it.retry_at);
        instances
            .chain(kills)
            .chain(pending_removal)
            .chain(self.local_restart_at())
            .chain(self.daemon.wake_at())
            .chain(self.reporter.wake_at())
            .min()
    }

    /// Returns all tracked instances.
    pub fn instances(&self) -> impl Iterator<Item = InstanceId> {
        self.instances.keys().copied()
    }

    /// Returns the values of an instance's secrets, or `None` if this process has not received them.
    pub fn secrets_of(&self, instance: InstanceId) -> Option<Vec<&Plaintext>> {
        let assignment = &self.instances.get(&instance)?.assignment;
        assignment.spec.as_ref()?.run.secrets.keys().map(|name| assignment.secrets.get(name)).collect()
    }

    /// Returns the saved assignments of running orphans.
    pub fn adoptable_orphans(&self) -> Vec<AdoptableOrphan> {
        self.instances.values().filter_map(TrackedInstance::adoptable).collect()
    }

    /// Returns the running instances.
    pub fn running(&self) -> impl Iterator<Item = (InstanceId, RunningInstance)> {
        self.instances.values().filter(|it| it.is_running()).map(|it| {
            let cpu_milli = it.assignment.spec.as_ref().map_or(0, |it| it.run.resources.cpu_milli);
            (it.id(), RunningInstance { app: it.assignment.app.clone(), cpu_milli, adopted: it.adopted })
        })
    }

    /// Returns the definitions of the instances that run and are not stopping.
    pub fn running_specs(&self) -> impl Iterator<Item = (InstanceId, &model::AppSpec)> {
        let running = self.instances.values().filter(|instance| instance.is_running());
        running.filter_map(|instance| Some((instance.id(), instance.assignment.spec.as_deref()?)))
    }

    /// Returns the resources of the instances that run or are about to.
    pub fn assigned_resources(&self) -> model::Resources {
        let specs = self.instances.values().filter_map(|instance| instance.assignment.spec.as_ref());
        specs.fold(model::Resources::default(), |sum, spec| sum.plus(&spec.run.resources))
    }

    /// Counts instances by state.
    pub fn counts(&self) -> Counts {
        let mut counts = Counts { quarantined: self.quarantined.len() as u64, ..Counts::default() };
        for known in self.instances.values() {
            counts.quarantined += u64::from(known.orphan);
            counts.serving += u64::from(known.is_serving());
            let count = match (&known.ended, known.assignment.stop) {
                (_, true) => &mut counts.stopping,
                (Some(_), false) => &mut counts.ended,
                (None, false) if known.is_running() => &mut counts.running,
                (None, false) => &mut counts.staging,
            };
            *count += 1;
        }
        counts
    }
}
