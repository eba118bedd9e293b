//! The agent's state for one instance.

use super::drain::Drain;
use super::readiness::ReadinessProber;
use super::{
    Container, ContainerAction, DesiredState, HealthChecker, SavedDiagnostics, SavedInstance, classify_exit, next,
};
use model::protocol::limit_observation;
use model::protocol::{AdoptableOrphan, Assignment, Observation, ObservedState};
use model::{
    AppSpec, CheckResult, Health, HealthCheck, HealthCheckFailure, InstanceId, Readiness, ReadinessCheck, STABLE_MS,
    Termination, TerminationKind, Timestamp, Version,
};

/// Delay before retrying a failed operation. Doubles up to [`RETRY_MAX_MS`].
const RETRY_MS: u64 = 500;

/// Maximum restart backoff for an instance that keeps exiting while the agent is disconnected.
const LOCAL_RESTART_MAX_MS: u64 = 300_000;

const RETRY_MAX_MS: u64 = 30_000;

/// The exit code that the Docker daemon assigns at startup to containers that died while it was down.
const FOUND_DEAD: i64 = 255;

/// The agent's state for one instance.
#[derive(Clone, Debug)]
pub(super) struct TrackedInstance {
    pub(super) assignment: Assignment,
    /// A scheduler has assigned it since this process started. An instance known only from disk may have been replaced,
    /// so it is not started.
    pub(super) confirmed: bool,
    /// It is no longer assigned and is left untouched.
    pub(super) orphan: bool,
    /// It is an orphan because the cluster was restored from a backup that lacks it.
    pub(super) missing_from_backup: bool,
    /// The container's state, or `None` if unknown.
    pub(super) container: Option<Container>,
    /// The operation in progress.
    pub(super) busy: Option<ContainerAction>,
    /// The start in progress was cancelled.
    pub(super) start_cancelled: bool,
    /// Observations from earlier epochs are stale.
    pub(super) epoch: u64,
    /// An inspection is in progress.
    pub(super) inspecting: bool,
    /// Inspect again after the current inspection or operation.
    pub(super) reinspect: bool,
    /// Consecutive failed operations.
    pub(super) tries: u32,
    /// The earliest time for the next operation.
    pub(super) retry_at: Timestamp,
    /// A status message on the current step.
    pub(super) message: String,
    /// Its health checks, while it runs.
    pub(super) checks: Option<HealthChecker>,
    /// The version of the health checks in effect.
    pub(super) checks_version: Version,
    /// The health checks in effect.
    pub(super) active_checks: Vec<HealthCheck>,
    /// New health checks that it has not passed yet.
    pub(super) trial: Option<Trial>,
    /// The readiness check's result.
    pub(super) readiness: Readiness,
    /// The readiness check, while the instance is running and not ready.
    pub(super) readiness_probe: Option<ReadinessProber>,
    /// The probes of its routed ports, until they accept connections.
    pub(super) port_wait: Option<HealthChecker>,
    /// Results from before an agent restart.
    pub(super) restored: Vec<CheckResult>,
    /// It was already running when this process first observed it.
    pub(super) adopted: bool,
    /// Its checks began when its container was already running, so the servers may know of a later success.
    pub(super) has_resumed_checks: bool,
    /// The agent saw it running.
    pub(super) ran: bool,
    /// The agent stopped its container.
    pub(super) stopping: bool,
    /// How it exited.
    pub(super) ended: Option<Termination>,
    /// The last response to a failing health check before it exited.
    pub(super) last_response: Option<HealthCheckFailure>,
    /// The cluster has committed its exit.
    pub(super) is_exit_committed: bool,
    /// It was restarted while disconnected, and the agent has not reconnected since.
    pub(super) local_restart: Option<LocalRestart>,
    /// Set once its diagnostics are saved or abandoned.
    pub(super) diagnostics: Option<SavedDiagnostics>,
    /// Attempts that saved only part of the diagnostics.
    pub(super) n_partial_saves: u32,
    /// It may be registered in Consul.
    pub(super) advertised: bool,
    /// Its deregistration from Consul, which precedes the stop.
    pub(super) deregistration: Option<Deregistration>,
    /// The wait for its requests, which also precedes the stop.
    pub(super) drain: Option<Drain>,
    /// A pod's IP address while its start is in progress.
    pub(super) starting_ip: Option<String>,
    /// The stop in progress.
    pub(super) stop: Option<PendingStop>,
    /// The last check found that the directory of one of its volumes no longer exists.
    pub(super) volume_missing: bool,
}

/// New health checks on trial. They take effect only after passing for the minimum healthy time, so a misconfigured
/// check does not take instances out of service.
#[derive(Clone, Debug)]
pub(super) struct Trial {
    pub(super) checks: HealthChecker,
    /// Since when all checks have been passing.
    since: Option<Timestamp>,
}

/// A restart performed while disconnected.
#[derive(Clone, Debug)]
pub(super) struct LocalRestart {
    /// Number of consecutive restarts.
    n: u32,
    /// Time of the latest restart.
    at: Timestamp,
    /// The exit that preceded it.
    end: Termination,
}

/// A container stop in progress.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingStop {
    began_at: Timestamp,
    /// The grace period before SIGKILL, as sent to Docker.
    grace_ms: u64,
    /// When to send SIGKILL, if the grace period was shortened after the stop began.
    pub(super) kill_at: Option<Timestamp>,
}

/// A pending Consul deregistration.
#[derive(Clone, Copy, Debug)]
pub(super) struct Deregistration {
    /// The first revision of the desired registrations that omits the instance.
    pub(super) revision: u64,
    /// That revision has been applied.
    pub(super) confirmed: bool,
    /// The deadline for stopping the container.
    pub(super) until: Timestamp,
}

impl TrackedInstance {
    /// Creates the state for a newly assigned instance.
    pub(super) fn new(assignment: Assignment, container: Option<Container>) -> Self {
        Self {
            checks_version: assignment.policy,
            active_checks: assignment.spec.as_ref().map(|it| it.policy.health_checks.clone()).unwrap_or_default(),
            trial: None,
            assignment,
            confirmed: true,
            orphan: false,
            missing_from_backup: false,
            container,
            busy: None,
            start_cancelled: false,
            epoch: 0,
            inspecting: false,
            reinspect: false,
            tries: 0,
            retry_at: Timestamp(0),
            message: String::new(),
            checks: None,
            readiness: Readiness::default(),
            readiness_probe: None,
            port_wait: None,
            restored: Vec::new(),
            adopted: false,
            has_resumed_checks: false,
            ran: false,
            stopping: false,
            ended: None,
            last_response: None,
            is_exit_committed: false,
            local_restart: None,
            diagnostics: None,
            n_partial_saves: 0,
            advertised: false,
            deregistration: None,
            drain: None,
            starting_ip: None,
            stop: None,
            volume_missing: false,
        }
    }

    /// Restores the state saved before an agent restart.
    pub(super) fn restored(saved: SavedInstance) -> Self {
        let mut known = Self::new(saved.assignment, None);
        known.confirmed = false;
        known.restored = saved.checks;
        known.ran = saved.ran;
        known.ended = saved.ended;
        known.is_exit_committed = saved.is_over;
        known.readiness = saved.readiness;
        known.diagnostics = saved.kept;
        if let Some((by, checks)) = saved.judged {
            (known.checks_version, known.active_checks) = (by, checks);
        }
        known
    }

    /// Returns the state to persist.
    pub(super) fn saved(&self) -> SavedInstance {
        let earlier = self.earlier_end().filter(|_| !self.is_running());
        SavedInstance {
            assignment: self.assignment.clone(),
            checks: self.checks.as_ref().map_or_else(|| self.restored.clone(), HealthChecker::results),
            ran: self.ran || earlier.is_some(),
            ended: self.ended.clone().or(earlier),
            is_over: self.is_exit_committed,
            readiness: self.readiness.clone(),
            kept: self.diagnostics.clone(),
            judged: Some((self.checks_version, self.active_checks.clone())),
        }
    }

    /// Applies an updated assignment. A shorter grace period also applies to a stop in progress.
    pub(super) fn update_assignment(&mut self, assignment: Assignment) {
        let before = std::mem::replace(&mut self.assignment, assignment);
        // An assignment that removes an orphan does not name its volumes.
        self.assignment.reservation = self.assignment.reservation.or(before.reservation);
        if self.assignment.shared.is_empty() {
            self.assignment.shared = before.shared;
        }
        // Secrets are sent only once, and a restart while disconnected needs them.
        if self.assignment.secrets.is_empty() && !self.assignment.stop {
            self.assignment.secrets = before.secrets;
        }
        if let Some(stop) = self.stop.as_mut().filter(|_| self.busy == Some(ContainerAction::Stop))
            && self.assignment.kill_grace_ms < stop.grace_ms
        {
            stop.grace_ms = self.assignment.kill_grace_ms;
            stop.kill_at = Some(stop.began_at.plus_ms(stop.grace_ms));
        }
    }

    /// Records that Docker was asked to stop the container.
    pub(super) fn mark_stopping(&mut self, now: Timestamp) {
        self.stopping = true;
        self.stop = Some(PendingStop { began_at: now, grace_ms: self.assignment.kill_grace_ms, kill_at: None });
    }

    /// Returns when its drain allows the stop signal, if it is draining.
    pub(super) fn drain_ends_at(&self) -> Option<Timestamp> {
        self.drain.filter(|_| self.is_running()).map(|it| it.stop_at(self.assignment.gateway.as_deref()))
    }

    /// Returns when to cut short the stop in progress, if at all.
    pub(super) fn kill_at(&self) -> Option<Timestamp> {
        self.stop.filter(|_| self.busy == Some(ContainerAction::Stop))?.kill_at
    }

    pub(super) const fn id(&self) -> InstanceId {
        self.assignment.instance
    }

    /// Returns the desired state.
    pub(super) const fn desired(&self) -> DesiredState {
        if self.assignment.stop {
            DesiredState::Stop
        } else {
            DesiredState::Run { has_run: self.ended.is_some() || self.ran || self.assignment.started }
        }
    }

    /// Returns the next action, ignoring retry delays.
    pub(super) fn next(&self) -> ContainerAction {
        let ran = self.ran || self.assignment.started || matches!(self.container, Some(Container::Exited(_)));
        let kept = self.diagnostics.is_some() || !ran;
        match next(self.desired(), self.container.as_ref(), kept) {
            ContainerAction::Start if self.orphan || !(self.confirmed || self.local_restart.is_some()) => {
                ContainerAction::Nothing
            }
            next => next,
        }
    }

    pub(super) const fn is_running(&self) -> bool {
        matches!(self.container, Some(Container::Running { .. }))
    }

    /// Returns the combined result of its health checks.
    pub(super) fn health(&self) -> Health {
        self.checks.as_ref().map_or(Health::Unknown, HealthChecker::health)
    }

    /// Returns the assigned health check definitions.
    fn check_specs(&self) -> &[HealthCheck] {
        self.assignment.spec.as_ref().map_or(&[], |it| &it.policy.health_checks)
    }

    /// Returns whether it may be registered for discovery. An orphan may not, since its replacement does not expect it
    /// to serve too. The exception is an orphan missing from a backup, which was never replaced.
    pub(super) const fn is_discoverable(&self) -> bool {
        (!self.orphan || self.missing_from_backup) && !self.assignment.stop
    }

    /// Returns whether it may receive traffic.
    pub(super) fn is_serving(&self) -> bool {
        self.is_running() && self.is_discoverable() && self.port_wait.is_none() && self.passes_checks()
    }

    /// Returns whether its health checks, if any, allow it to receive traffic.
    fn passes_checks(&self) -> bool {
        let below_threshold = || self.checks.as_ref().is_some_and(HealthChecker::is_below_threshold);
        self.active_checks.is_empty() || self.health() == Health::Healthy || below_threshold()
    }

    /// Returns whether only a single failed probe keeps it from receiving traffic.
    pub(super) fn missed_one(&self) -> bool {
        let missed = || self.checks.as_ref().is_some_and(HealthChecker::missed_one);
        self.is_running() && self.is_discoverable() && missed()
    }

    /// Returns the state to report, or `None` if it is unknown or the instance is just about to start.
    pub(super) fn seen(&self) -> Option<ObservedState> {
        if self.orphan || self.is_health_in_doubt() { None } else { self.current_state() }
    }

    /// Returns whether it may be healthy although the saved results, which can be old or lost, do not show that. An
    /// update would stop it immediately if it were reported like that.
    fn is_health_in_doubt(&self) -> bool {
        self.has_resumed_checks
            && (self.assignment.started || !self.confirmed)
            && self.checks.as_ref().is_some_and(HealthChecker::awaits_probe)
    }

    fn current_state(&self) -> Option<ObservedState> {
        let container = self.container.as_ref();
        if self.assignment.stop && matches!(container, Some(Container::Absent)) && self.busy.is_none() {
            return Some(ObservedState::Removed);
        }
        if let Some(end) = &self.ended {
            return Some(ObservedState::Ended(end.clone()));
        }
        match container {
            Some(Container::Running { ip, .. }) => Some(ObservedState::Running {
                ip: ip.clone(),
                health: self.health(),
                checks: self.checks.as_ref().map(HealthChecker::results).unwrap_or_default(),
                readiness: self.readiness.clone(),
            }),
            Some(Container::Exited(_)) => None,
            _ if self.ran || self.assignment.started || self.assignment.stop || self.message.is_empty() => None,
            _ => Some(ObservedState::Staging { message: self.message.clone() }),
        }
    }

    /// Builds the observation for this state.
    pub(super) fn to_observation(&self, seen: ObservedState) -> Observation {
        let trial = self.trial.as_ref().and_then(|it| it.checks.cause());
        let evidence = self.diagnostics.as_ref().and_then(|it| it.evidence.clone());
        // An orphan is reported for its adoption, which servers store in any format version.
        let volume_missing = self.volume_missing && self.is_running() && !self.orphan;
        Observation { instance: self.id(), checks_version: self.checks_version, trial, seen, evidence, volume_missing }
    }

    /// Returns the data needed to adopt it, if it is a running orphan.
    pub(super) fn adoptable(&self) -> Option<AdoptableOrphan> {
        self.to_orphan().filter(|_| self.is_running())
    }

    /// Returns the data needed to adopt it, if it is newer than the cluster's backup and has run. One that has exited
    /// still tells which definition and volume its app had last.
    pub(super) fn survivor(&self) -> Option<AdoptableOrphan> {
        let has_run = self.is_running() || (self.ran && self.ended.is_some());
        self.to_orphan().filter(|_| self.missing_from_backup && has_run)
    }

    fn to_orphan(&self) -> Option<AdoptableOrphan> {
        let is_orphan = self.orphan && self.assignment.spec.is_some();
        let mut seen = self.to_observation(self.current_state().filter(|_| is_orphan)?);
        limit_observation(&mut seen);
        Some(AdoptableOrphan { assignment: self.assignment.clone(), seen })
    }

    /// Returns the readiness check's definition while it still has to run.
    fn readiness_spec(&self) -> Option<&ReadinessCheck> {
        let spec = self.assignment.spec.as_ref().filter(|_| self.is_running() && !self.readiness.ready)?;
        spec.policy.readiness_checks.first()
    }

    /// Starts, keeps or stops the readiness check and the wait for ports to match the assignment.
    pub(super) fn update_readiness_probe(&mut self, now: Timestamp) {
        self.update_port_wait(now);
        let same = |it: &ReadinessProber| self.readiness_spec() == Some(it.spec());
        if !self.readiness_probe.as_ref().is_some_and(same) {
            self.readiness_probe = self.readiness_spec().map(|it| ReadinessProber::new(it, now));
        }
        if self.assignment.gateway.as_ref().is_some_and(|it| it.is_waking) {
            self.checks.iter_mut().chain(&mut self.port_wait).for_each(HealthChecker::probe_eagerly);
            self.readiness_probe.iter_mut().for_each(ReadinessProber::probe_eagerly);
        }
    }

    /// Applies new check definitions. A healthy instance keeps its old checks until it passes the new ones.
    pub(super) fn redefine_checks(&mut self, now: Timestamp) {
        self.update_readiness_probe(now);
        let specs = self.check_specs().to_vec();
        let Some(checks) = self.checks.as_ref() else { return };
        let asks_more = !checks.has_same_probes(&specs) && !specs.is_empty() && self.passes_checks();
        let first = self.trial.as_ref().map_or_else(|| checks.next_number(), |it| it.checks.next_number());
        if !asks_more {
            if !checks.has_specs(&specs) || self.trial.is_some() {
                self.activate_checks(checks.redefined(&specs, first, now));
            }
        } else if self.trial.as_ref().is_none_or(|it| !it.checks.has_specs(&specs)) {
            self.trial = Some(Trial { checks: checks.redefined(&specs, first, now), since: None });
        }
    }

    /// Puts the trial checks into effect if they have passed for long enough. Returns whether it did.
    pub(super) fn passes_trial(&mut self, now: Timestamp) -> bool {
        let live_ms = self.assignment.min_live_ms;
        let Some(trial) = self.trial.as_mut() else { return false };
        if trial.checks.health() != Health::Healthy {
            trial.since = None;
            return false;
        }
        let passes = trial.since.get_or_insert(now).plus_ms(live_ms) <= now;
        if passes {
            let checks = trial.checks.clone();
            self.activate_checks(checks);
        }
        passes
    }

    /// Returns when [`TrackedInstance::passes_trial`] may change or the next trial probe is due.
    pub(super) fn trial_wakes_at(&self) -> Option<Timestamp> {
        let trial = self.trial.as_ref()?;
        let passes_at = trial.since.map(|it| it.plus_ms(self.assignment.min_live_ms));
        trial.checks.wake_at().into_iter().chain(passes_at).min()
    }

    fn activate_checks(&mut self, checks: HealthChecker) {
        self.active_checks = checks.specs();
        self.checks_version = self.assignment.policy;
        self.checks = Some(checks);
        self.trial = None;
    }

    /// Records the container's state. Returns the exit if it is new.
    pub(super) fn observe(&mut self, container: Container, now: Timestamp) -> Option<Termination> {
        let mut end = None;
        match &container {
            Container::Running { .. } if self.checks.is_none() => {
                let spread =
                    self.id().to_string().bytes().fold(0u64, |sum, it| sum.wrapping_mul(31).wrapping_add(it.into()));
                let remembered = std::mem::take(&mut self.restored);
                if !self.ran {
                    self.active_checks = self.check_specs().to_vec();
                    self.checks_version = self.assignment.policy;
                }
                self.checks = Some(HealthChecker::new(&self.active_checks, now, &remembered, spread));
                self.has_resumed_checks = self.container.is_none();
                if self.is_health_in_doubt() {
                    self.checks.iter_mut().for_each(HealthChecker::probe_eagerly);
                }
                self.ran = true;
                // Diagnostics must be saved again after this run.
                (self.last_response, self.diagnostics) = (None, None);
                self.tries = 0;
                self.message.clear();
            }
            Container::Exited(exit) => {
                // A host crash also kills the agent, so the next agent process sees the exit on its first observation.
                let is_first_look = self.container.is_none() && self.tries == 0 && !self.stopping;
                let is_cut_short = is_first_look && exit.code == Some(FOUND_DEAD) && !exit.others_running;
                let how = || if is_cut_short { host_crash_exit() } else { classify_exit(exit, self.stopping) };
                end = self.ended.is_none().then(how);
                self.ran = true;
            }
            Container::Absent if self.expects_container() => {
                let message = "its container was removed outside Ekiden".to_owned();
                end = Some(Termination { kind: TerminationKind::Vanished, exit_code: None, message });
            }
            Container::Running { .. } | Container::Created | Container::Absent => {}
        }
        if !matches!(container, Container::Running { .. }) {
            if let Some(checks) = self.checks.take() {
                self.last_response = checks.last_response();
            }
            self.trial = None;
        }
        self.container = Some(container);
        if self.assignment.stop {
            self.update_readiness_probe(now);
        } else {
            self.redefine_checks(now);
        }
        if let Some(end) = &end {
            self.ended = Some(end.clone());
        }
        end
    }

    /// Returns whether it has exited, should be running and can be restarted unchanged. A missing container rules that
    /// out: it was removed externally, or the data directory was copied from another host and the volumes are not here.
    pub(super) fn can_restart_locally(&self) -> bool {
        let was_tried = self.local_restart.is_some();
        let is_kept = match &self.container {
            Some(Container::Absent) => was_tried,
            Some(Container::Exited(exit)) => !exit.others_running && self.diagnostics.is_some(),
            _ => false,
        };
        let has_secrets = |it: &AppSpec| {
            it.run.secrets.is_empty() || it.run.secrets.keys().all(|it| self.assignment.secrets.contains_key(it))
        };
        // An instance that never ran may be misconfigured. Leave that to the scheduler.
        let never = |it: &Termination| {
            matches!((it.kind, it.exit_code), (TerminationKind::NotStarted, _) | (TerminationKind::Vanished, None))
        };
        let has_run = self.ended.as_ref().is_some_and(|it| !never(it));
        let is_wanted = !self.assignment.stop && !self.orphan && !self.is_exit_committed;
        // Never rerun a job without being told to.
        let spec = self.assignment.spec.as_deref().filter(|it| !it.policy.is_job());
        is_wanted && has_run && self.busy.is_none() && is_kept && spec.is_some_and(has_secrets)
    }

    /// Schedules a restart, with exponential backoff if it keeps exiting soon after starting.
    pub(super) fn restart_locally(&mut self, now: Timestamp) {
        let Some(end) = self.ended.take() else { return };
        let before = self.local_restart.take().filter(|it| now.since_ms(it.at) < STABLE_MS);
        let n = before.map_or(0, |it| it.n);
        let pause = if n == 0 { 0 } else { (RETRY_MS << n.min(10)).min(LOCAL_RESTART_MAX_MS) };
        self.retry_at = now.plus_ms(pause);
        self.local_restart = Some(LocalRestart { n: n + 1, at: self.retry_at, end });
        (self.ran, self.stopping, self.assignment.started) = (false, false, false);
    }

    /// Returns the exit before a local restart, if any. This is the exit to report, because it shows that the instance
    /// ran and wrote to its volumes.
    pub(super) fn earlier_end(&self) -> Option<Termination> {
        self.local_restart.as_ref().map(|it| it.end.clone())
    }

    /// Handles a reconnect: a locally restarted instance that is not running counts as exited, for the cluster to
    /// replace.
    pub(super) fn on_reconnect(&mut self) {
        if let Some(again) = self.local_restart.take()
            && !self.is_running()
        {
            (self.ended, self.ran) = (Some(again.end), true);
        }
    }

    /// Returns whether its container is expected to exist.
    const fn expects_container(&self) -> bool {
        !self.assignment.stop && self.ended.is_none() && (self.ran || self.assignment.started)
    }

    /// Schedules a retry after a failed operation.
    pub(super) fn back_off(&mut self, now: Timestamp) {
        self.retry_at = now.plus_ms(RETRY_MS.saturating_mul(1 << self.tries.min(10)).min(RETRY_MAX_MS));
        self.tries = self.tries.saturating_add(1);
    }
}

/// Returns the exit of an instance whose host went down.
fn host_crash_exit() -> Termination {
    let message = format!("found dead at agent startup, possibly after a power failure (exit code {FOUND_DEAD})");
    Termination { kind: TerminationKind::Vanished, exit_code: Some(FOUND_DEAD), message }
}
