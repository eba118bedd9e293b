//! The planner: compares desired with observed state and produces the next steps.
//!
//! The leader keeps an [`WorkQueue`] of changed apps, and [`plan`] processes them one by one. [`rollout::decide`] chooses
//! what to launch and stop, and [`place`](crate::scheduling::place::place) chooses where. Unchanged apps are not visited, so
//! planning cost does not grow with the cluster. The queue is soft state: a new leader simply starts with every app in
//! it.

use crate::command::Step;
use crate::event::Event;
use crate::scheduling::explain;
use crate::scheduling::launch_hold::LaunchHold;
use crate::scheduling::move_benefit;
use crate::scheduling::place::{self, Placement, PlannedCapacity};
use crate::scheduling::pull_first::Hold;
use crate::scheduling::replacement_throttle::{HealthTallies, PAUSE_MS, ReplacementThrottle};
use crate::scheduling::rollout::{self, Decision};
use crate::state::State;
use crate::state::format_version::PLACEMENT_FAILURES;
use model::{
    App, AppId, ClusterTime, Deployment, DeploymentId, Environment, InstanceId, LockId, NodeId, PathId, Retention,
    StopReason,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum steps per plan, so that applying one takes only milliseconds. The rest go in the next plan.
pub const MAX_STEPS: usize = 5_000;

/// A plan's encoded size may exceed this by at most one step. It is three quarters of the command size limit.
pub const MAX_BYTES: usize = 768 * 1024;

const NODE_NAME_BYTES: usize = 253;

/// Maximum placement failures explained per plan, since each one evaluates every node.
const PLACEMENT_FAILURES_MAX: usize = 20;

/// Delay before checking that a planned expiry took effect.
const EXPIRE_RETRY_MS: u64 = 1_000;

/// Interval at which a restored cluster checks whether its agents have reported.
const RESTORE_CHECK_MS: u64 = 250;

/// The apps to plan, and the timers that trigger planning.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WorkQueue {
    due: BTreeSet<AppId>,
    /// When to revisit each app. The earliest time suffices, because a visit covers the whole app.
    timers: Timers<AppId>,
    /// Apps that lack capacity. They are revisited when capacity may have been freed.
    waiting: BTreeSet<AppId>,
    /// Apps that wait for another app to start or stop. They are revisited when an instance changes.
    awaiting_start: BTreeSet<AppId>,
    /// Deployment progress deadlines.
    deadlines: Timers<DeploymentId>,
    /// Cordon expiries.
    cordons: Timers<NodeId>,
    /// Lock expiries.
    locks: Timers<LockId>,
    /// Environment expiries, notices and suspensions.
    environments: Timers<PathId>,
    /// Retained volume expiries.
    volumes: Timers<InstanceId>,
    /// When to check again whether a restore can finish. Nothing else is planned until then.
    restore_check: Option<ClusterTime>,
    /// Throttles replacements when many instances fail at once.
    throttle: ReplacementThrottle,
}

/// The earliest deadline for each key.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Timers<T: Ord> {
    queue: BTreeSet<(ClusterTime, T)>,
    times: BTreeMap<T, ClusterTime>,
}

/// The next steps to execute. Empty if there is no work.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// The steps, in order.
    pub steps: Vec<Step>,
    /// The apps with steps. Pass them to [`WorkQueue::requeue_at`] whether or not the steps succeed.
    pub apps: Vec<AppId>,
}

impl<T: Ord> Default for Timers<T> {
    fn default() -> Self {
        Self { queue: BTreeSet::new(), times: BTreeMap::new() }
    }
}

impl<T: Ord + Clone> Timers<T> {
    fn set(&mut self, at: ClusterTime, what: T) {
        if self.times.get(&what).is_none_or(|it| at < *it) {
            self.drop(&what);
            self.times.insert(what.clone(), at);
            self.queue.insert((at, what));
        }
    }

    fn drop(&mut self, what: &T) {
        if let Some((what, at)) = self.times.remove_entry(what) {
            self.queue.remove(&(at, what));
        }
    }

    fn next(&self) -> Option<ClusterTime> {
        self.queue.first().map(|(at, _)| *at)
    }

    /// Removes and returns a key that is due.
    fn take(&mut self, now: ClusterTime) -> Option<T> {
        self.next().filter(|it| *it <= now)?;
        let (_, what) = self.queue.pop_first()?;
        self.times.remove(&what);
        Some(what)
    }
}

impl<T: Ord + Clone> FromIterator<(ClusterTime, T)> for Timers<T> {
    fn from_iter<I: IntoIterator<Item = (ClusterTime, T)>>(all: I) -> Self {
        let mut timers = Self::default();
        for (at, what) in all {
            timers.set(at, what);
        }
        timers
    }
}

impl WorkQueue {
    /// Returns a queue with every app and timer, for a new leader.
    pub fn everything(state: &State) -> Self {
        let deadlines = state.active_deployments().filter_map(|it| Some((it.due()?, it.id)));
        let locks = state.locks.values().filter_map(|it| Some((it.until?, it.id)));
        let environments = state.environments().filter_map(|it| Some((state.environment_due(it)?, it.path.clone())));
        let cordons = state.nodes().filter_map(|it| Some((it.cordon.as_ref()?.until?, it.id().clone())));
        Self {
            due: state.apps().map(|it| it.id.clone()).collect(),
            restore_check: state.is_restoring().then_some(state.moment()),
            cordons: cordons.collect(),
            deadlines: deadlines.collect(),
            locks: locks.collect(),
            environments: environments.collect(),
            volumes: state.reservations().filter_map(|it| Some((it.retention()?.expiry()?, it.id))).collect(),
            ..Self::default()
        }
    }

    /// Queues an app.
    pub fn add(&mut self, app: AppId) {
        self.due.insert(app);
    }

    /// Drops the timers that end environments and expire retained volumes.
    pub(crate) fn forget_expiries(&mut self) {
        self.environments = Timers::default();
        self.volumes = Timers::default();
    }

    /// Queues an app for time `at`.
    pub fn requeue_at(&mut self, app: AppId, at: ClusterTime) {
        self.timers.set(at, app);
    }

    /// Returns the number of timers: at most one per app, active deployment, lock, environment, cordon and retained
    /// volume.
    pub fn n_timers(&self) -> usize {
        let others = self.cordons.queue.len() + self.environments.queue.len() + self.volumes.queue.len();
        self.timers.queue.len() + self.deadlines.queue.len() + self.locks.queue.len() + others
    }

    /// Queues the work that these events cause. `state` is the state after them.
    pub fn on_events(&mut self, state: &State, events: &[Event]) {
        self.add_colocated_apps(state, events);
        for event in events {
            if matches!(
                event,
                Event::InstanceChanged { .. } | Event::DeploymentSettled { .. } | Event::SleepChanged { .. }
            ) {
                self.due.append(&mut self.awaiting_start);
            }
            match event {
                Event::AppPut { version, .. } => self.add(version.spec.id.clone()),
                Event::DeploymentStarted { deployment } => {
                    self.due.extend(deployment.changes.keys().cloned());
                    self.set_deadline(deployment);
                    for predecessor in deployment.predecessors.iter().filter_map(|it| state.deployment(*it)) {
                        self.set_deadline(predecessor);
                    }
                    // A change resumes an environment and restarts its idle timer.
                    for app in deployment.changes.keys() {
                        self.schedule_environment(state.environment_of(&PathId::from(app)));
                    }
                }
                Event::DeploymentEnded { deployment } => {
                    self.deadlines.drop(&deployment.id);
                    // Apps that were being removed with an environment may have been restored.
                    for app in deployment.changes.keys() {
                        let environment = state.environment_of(&PathId::from(app));
                        self.schedule_environment(environment.filter(|it| !it.is_live(state.moment())));
                    }
                    self.due.extend(deployment.changes.keys().cloned());
                }
                Event::DeploymentStepped { deployment }
                | Event::DeploymentPaused { deployment }
                | Event::DeploymentResumed { deployment } => {
                    self.set_deadline(deployment);
                    let turn = deployment.changes.iter().filter(|(_, it)| it.step == deployment.step);
                    self.due.extend(turn.map(|(app, _)| app.clone()));
                }
                Event::CanaryChanged { deployment, app, .. } => {
                    self.set_deadline(deployment);
                    self.add(app.clone());
                }
                Event::InstanceLaunched { instance }
                | Event::InstanceStopping { instance }
                | Event::InstanceChanged { instance }
                | Event::InstanceReady { instance }
                | Event::InstanceReassigned { instance }
                | Event::HealthChanged { instance, .. } => self.add(instance.app.clone()),
                Event::InstanceRemoved { instance } => {
                    self.add(instance.app.clone());
                    self.due.append(&mut self.waiting);
                }
                Event::BackoffReset { app }
                | Event::PullRequested { app, .. }
                | Event::PullEnded { app }
                | Event::AppAutoscaled { app, .. }
                | Event::SleepChanged { app, .. }
                | Event::SettingsDropped { app, .. }
                | Event::ReplicationChanged { app }
                | Event::PrimaryChanged { app, .. }
                | Event::RunChanged { app, .. }
                | Event::DeploymentSettled { app, .. } => {
                    self.add(app.clone());
                }
                Event::OperationChanged { operation } => self.on_operation_changed(state, operation),
                Event::NodeChanged { node } => self.on_node_changed(state, node.id()),
                Event::ReservationChanged { reservation } => {
                    match reservation.retention().and_then(Retention::expiry) {
                        Some(until) => self.volumes.set(until, reservation.id),
                        None => self.volumes.drop(&reservation.id),
                    }
                    self.add(reservation.app.clone());
                    self.due.append(&mut self.waiting);
                }
                Event::NodeRemoved { .. } | Event::NodeTrustChanged { .. } | Event::OrphansChanged { .. } => {
                    self.due.append(&mut self.waiting);
                }
                Event::LockTaken { lock } => {
                    if let Some(until) = lock.until {
                        self.locks.set(until, lock.id);
                    }
                }
                Event::LockEnded { lock, .. } => self.locks.drop(&lock.id),
                Event::EnvironmentPut { environment } | Event::EnvironmentEnding { environment } => {
                    self.schedule_environment(Some(environment));
                }
                Event::EnvironmentEnded { environment } => self.environments.drop(&environment.path),
                Event::AppRemoved { .. }
                | Event::PlacementFailed { .. }
                | Event::MemberAdded { .. }
                | Event::MemberRemoved { .. }
                | Event::TokenAdded { .. }
                | Event::TokenRevoked { .. }
                | Event::SecretSet { .. }
                | Event::SecretRemoved { .. }
                | Event::RunPolicyChanged { .. }
                | Event::ReleaseAdded { .. }
                | Event::PerfReportAdded { .. }
                | Event::GroupChanged { .. }
                | Event::InstanceExec { .. } => {}
            }
        }
    }

    /// Queues the apps that may wait for a volume of an app in these events.
    fn add_colocated_apps(&mut self, state: &State, events: &[Event]) {
        let mut added: BTreeSet<&AppId> = BTreeSet::new();
        for event in events {
            let app = match event {
                Event::InstanceLaunched { instance }
                | Event::InstanceChanged { instance }
                | Event::InstanceReady { instance }
                | Event::HealthChanged { instance, .. } => &instance.app,
                Event::BackoffReset { app } => app,
                Event::AppPut { version, .. } => &version.spec.id,
                _ => continue,
            };
            if !added.contains(app) {
                added.extend(state.colocated_apps(app).into_keys());
            }
        }
        self.due.extend(added.into_iter().cloned());
    }

    /// Whether there is something to plan at `now`.
    pub fn is_due(&self, now: ClusterTime) -> bool {
        !self.due.is_empty() || self.next_wake().is_some_and(|it| it <= now)
    }

    /// Returns the time of the next timer.
    pub fn next_wake(&self) -> Option<ClusterTime> {
        let all = [self.timers.next(), self.deadlines.next(), self.locks.next(), self.cordons.next()];
        all.into_iter().chain([self.environments.next(), self.volumes.next(), self.restore_check]).flatten().min()
    }

    /// Returns whether any timer or deployment deadline is pending.
    pub fn has_timers(&self, state: &State) -> bool {
        self.timers.next().is_some()
            || self.locks.next().is_some()
            || self.cordons.next().is_some()
            || self.environments.next().is_some()
            || self.volumes.next().is_some()
            || state.active_deployments().any(|it| it.due().is_some())
    }

    /// Plans the failure of deployments past their progress deadline.
    fn expire_deployments(&mut self, state: &State, now: ClusterTime, steps: &mut Steps) {
        while steps.has_capacity()
            && let Some(id) = self.deadlines.take(now)
        {
            let Some(deployment) = state.deployment(id) else { continue };
            let Some(due) = state.fails_at(deployment) else { continue };
            if due > now {
                self.deadlines.set(due, id);
                continue;
            }
            steps.push(Step::Expire { deployment: id, reason: explain::overdue(state, deployment, now) });
            // Check again in case the step is lost.
            self.deadlines.set(now.plus_ms(EXPIRE_RETRY_MS), id);
        }
    }

    /// Plans the release of expired locks.
    fn expire_locks(&mut self, state: &State, now: ClusterTime, steps: &mut Steps) {
        while steps.has_capacity()
            && let Some(id) = self.locks.take(now)
        {
            let Some(until) = state.locks.get(&id).and_then(|it| it.until) else { continue };
            if until <= now {
                steps.push(Step::Unlock { lock: id });
            }
            // Check again in case the lock was extended or the step is lost.
            self.locks.set(until.max(now.plus_ms(EXPIRE_RETRY_MS)), id);
        }
    }

    /// Plans the expiries, notices and suspensions of environments that are due.
    fn expire_environments(&mut self, state: &State, now: ClusterTime, steps: &mut Steps) {
        while steps.has_capacity()
            && let Some(path) = self.environments.take(now)
        {
            let Some(environment) = state.environment(&path) else { continue };
            let Some(due) = state.environment_due(environment) else { continue };
            if due <= now {
                // Removing its last app cleans up the rest.
                if !environment.is_live(now) && state.is_being_removed(environment) {
                    continue;
                }
                steps.push(Step::EndEnvironment { path: path.clone() });
            }
            // Check again in case it was postponed or the step is lost.
            self.environments.set(due.max(now.plus_ms(EXPIRE_RETRY_MS)), path);
        }
    }

    fn schedule_environment(&mut self, environment: Option<&Arc<Environment>>) {
        if let Some((environment, due)) = environment.and_then(|it| Some((it, it.due()?))) {
            self.environments.set(due, environment.path.clone());
        }
    }

    /// Plans the destruction of retained volumes that have expired.
    fn expire_volumes(&mut self, state: &State, now: ClusterTime, steps: &mut Steps) {
        while steps.has_capacity()
            && let Some(volume) = self.volumes.take(now)
        {
            let Some(until) = state.reservation(volume).and_then(|it| it.retention()?.expiry()) else { continue };
            if until <= now {
                steps.push(Step::ExpireVolume { volume });
            }
            // Check again in case the step is lost.
            self.volumes.set(until.max(now.plus_ms(EXPIRE_RETRY_MS)), volume);
        }
    }

    /// Plans the removal of expired cordons.
    fn expire_cordons(&mut self, state: &State, now: ClusterTime, steps: &mut Steps) {
        while steps.has_capacity()
            && let Some(node) = self.cordons.take(now)
        {
            let Some(until) = state.node(&node).and_then(|it| it.cordon.as_ref()?.until) else { continue };
            if until <= now {
                steps.push(Step::Uncordon { node: node.clone() });
            }
            // Check again in case the cordon was extended or the step is lost.
            self.cordons.set(until.max(now.plus_ms(EXPIRE_RETRY_MS)), node);
        }
    }

    /// Removes the stops whose replacements cannot start yet from a decision, and revisits the app when they may.
    fn hold_stops(&mut self, state: &State, app: &App, decision: &mut Decision, now: ClusterTime) -> Hold {
        let hold = Hold::of(state, app, decision, now);
        if !hold.instances.is_empty() {
            hold.apply_to(decision);
            self.waiting.insert(app.id.clone());
            for at in hold.wake_at(app, now).into_iter().chain(state.next_cooldown_end(now)) {
                self.requeue_at(app.id.clone(), at);
            }
        }
        hold
    }

    /// Plans the steps that only a canary has: its weight, and replacements for instances of the old version.
    fn plan_canary(
        &mut self,
        state: &State,
        room: &mut PlannedCapacity,
        app: &App,
        decision: &Decision,
        now: ClusterTime,
        steps: &mut Steps,
    ) {
        if decision.shifts_canary {
            steps.push(Step::ShiftCanary { app: app.id.clone() });
        }
        let Some(canary) = state.running_canary(app).filter(|_| decision.launch_old > 0) else { return };
        let old = rollout::canary::app_at_old_version(app, canary);
        let n = decision.launch_old.min(steps.launches_left(&old));
        let placed = place::place(state, room, &old, n, now);
        if placed.len() < n as usize {
            self.waiting.insert(app.id.clone());
            if let Some(at) = state.next_cooldown_end(now) {
                self.requeue_at(app.id.clone(), at);
            }
        }
        for Placement { node, ports, reservation } in placed {
            steps.push(Step::Launch { app: app.id.clone(), version: canary.baseline, node, ports, reservation });
        }
    }

    /// Remembers to revisit an app whose launches wait.
    fn note_hold(&mut self, app: AppId, hold: &LaunchHold) {
        if matches!(hold, LaunchHold::NotStarted(_) | LaunchHold::NotAwake(_)) {
            self.awaiting_start.insert(app);
        } else {
            self.waiting.insert(app);
        }
    }

    fn set_deadline(&mut self, deployment: &Deployment) {
        if let Some(due) = deployment.due() {
            self.deadlines.set(due, deployment.id);
        }
    }

    /// Queues the apps whose launches or stops may have waited for an operation, or with it.
    fn on_operation_changed(&mut self, state: &State, operation: &model::Operation) {
        if operation.has_waited || operation.kind.is_backup() {
            self.due.extend(operation.subjects().filter_map(|subject| subject.app().cloned()));
            if let Some(deployment) = operation.deployment().and_then(|id| state.deployment(id)) {
                self.due.extend(deployment.changes.keys().cloned());
                self.set_deadline(deployment);
            }
        }
    }

    fn on_node_changed(&mut self, state: &State, node: &NodeId) {
        self.due.append(&mut self.waiting);
        if let Some(node) = state.node(node) {
            if let Some(until) = node.cordon.as_ref().and_then(|it| it.until) {
                self.cordons.set(until, node.id().clone());
            }
            self.due.extend(state.instances_on(node).map(|it| it.app.clone()));
        }
    }

    fn next(&mut self, now: ClusterTime) -> Option<AppId> {
        while let Some(app) = self.timers.take(now) {
            self.due.insert(app);
        }
        self.due.pop_first()
    }
}

/// The steps of a plan, bounded to fit in one log entry.
#[derive(Default)]
struct Steps {
    all: Vec<Step>,
    bytes: usize,
}

impl Steps {
    fn push(&mut self, step: Step) {
        self.bytes += step.bytes_max();
        self.all.push(step);
    }

    fn has_capacity(&self) -> bool {
        self.all.len() < MAX_STEPS && self.bytes < MAX_BYTES
    }

    /// Returns how many launches still fit, each with a matching stop. Always at least one.
    fn launches_left(&self, app: &App) -> u32 {
        let n_ports = app.target_version().map_or(0, |it| it.n_host_ports());
        let texts = NODE_NAME_BYTES + app.id.as_str().len() + n_ports * Step::PORT_BYTES;
        let each = Step::FRAME_BYTES + Step::STOP_BYTES + texts;
        let left = (MAX_STEPS.saturating_sub(self.all.len())).min(MAX_BYTES.saturating_sub(self.bytes) / each);
        left.max(1) as u32
    }
}

/// Plans the next steps for the queued apps.
pub fn plan(state: &State, agenda: &mut WorkQueue, now: ClusterTime) -> Plan {
    if state.is_restoring() {
        *agenda = WorkQueue { restore_check: Some(now.plus_ms(RESTORE_CHECK_MS)), ..WorkQueue::default() };
        let steps = state.can_finish_restore(now).then_some(Step::FinishRestore).into_iter().collect();
        return Plan { steps, apps: Vec::new() };
    }
    if agenda.restore_check.is_some() {
        *agenda = WorkQueue::everything(state);
    }
    let (mut steps, mut apps) = (Steps::default(), Vec::new());
    agenda.expire_deployments(state, now, &mut steps);
    agenda.expire_locks(state, now, &mut steps);
    agenda.expire_cordons(state, now, &mut steps);
    agenda.expire_environments(state, now, &mut steps);
    agenda.expire_volumes(state, now, &mut steps);
    let (mut has_placed, mut n_declined) = (false, 0);
    let (mut room, mut wards) = (PlannedCapacity::of(state), HealthTallies::default());
    // The apps that must run where this plan creates a volume. The next plan knows that node.
    let mut followers: BTreeSet<&AppId> = BTreeSet::new();
    while steps.has_capacity()
        && let Some(id) = agenda.next(now)
    {
        let Some(app) = state.app(&id) else { continue };
        if followers.contains(&id) {
            apps.push(id);
            continue;
        }
        let mut decision = rollout::decide(state, app, now);
        if let Some(hold) = &decision.hold {
            agenda.note_hold(id.clone(), hold);
        }
        if state.awaits_dependents(app) {
            decision.stop.retain(|it| it.1 != StopReason::Surplus);
            agenda.waiting.insert(id.clone());
            agenda.awaiting_start.insert(id.clone());
        }
        // A rolling update has its own limits.
        if !app.is_rolling_out() {
            let held = agenda.throttle.throttle(state, &mut wards, &decision.stop, now);
            if !held.is_empty() {
                decision.stop.retain(|it| !held.contains(&it.0));
                decision.launch = decision.launch.saturating_sub(held.len() as u32);
                agenda.requeue_at(id.clone(), now.plus_ms(PAUSE_MS));
            }
        }
        let hold = agenda.hold_stops(state, app, &mut decision, now);
        let Decision { launch, settle, progress, wake_at, .. } = decision;
        let (n_steps, version) = (steps.all.len(), app.target_version().unwrap_or(&app.current).version);
        for request in hold.requests(app, now) {
            if steps.has_capacity() {
                steps.push(request);
            }
        }
        let mut stops =
            decision.stop.iter().map(|(instance, reason)| Step::Stop { instance: *instance, reason: *reason });
        while steps.has_capacity()
            && let Some(stop) = stops.next()
        {
            steps.push(stop);
        }
        if stops.next().is_some() {
            apps.push(id.clone());
            agenda.due.insert(id);
            break;
        }
        agenda.plan_canary(state, &mut room, app, &decision, now, &mut steps);
        let budget = steps.launches_left(app);
        let (launch, stay) = if decision.marked_to_move.is_empty() {
            (launch, Vec::new())
        } else {
            move_benefit::evaluate_moves(state, &room, app, &decision, now)
        };
        for instance in stay {
            steps.push(Step::CancelMove { instance });
        }
        let placed = if launch > 0 { place::place(state, &mut room, app, launch.min(budget), now) } else { Vec::new() };
        let replaced = decision.replaced(placed.len() as u32);
        for instance in replaced {
            steps.push(Step::Stop { instance: *instance, reason: StopReason::Lost });
        }
        if !decision.moves.is_empty() {
            // Only check that they fit. The replacements launch after these have stopped.
            let places = place::place(state, &mut room.clone(), app, decision.moves.len() as u32, now).len();
            if places < decision.moves.len() {
                agenda.waiting.insert(id.clone());
            }
            for instance in decision.moves.iter().take(places) {
                steps.push(Step::Stop { instance: *instance, reason: StopReason::Drained });
            }
        }
        if placed.len() < launch.min(budget) as usize {
            agenda.waiting.insert(id.clone());
            if let Some(at) = state.next_cooldown_end(now) {
                agenda.requeue_at(id.clone(), at);
            }
            if placed.is_empty() && !app.status_history.declined && state.supports(PLACEMENT_FAILURES) {
                // This plan's own placements may be the cause, so let the next plan explain it.
                if has_placed || n_declined >= PLACEMENT_FAILURES_MAX {
                    apps.push(id.clone());
                } else if let Some(reason) = explain::placement_failure(state, app, now) {
                    n_declined += 1;
                    steps.push(Step::Decline { app: id.clone(), version, reason });
                }
            }
        } else if launch > budget {
            agenda.due.insert(id.clone());
        }
        has_placed |= !placed.is_empty();
        if !placed.is_empty() && state.active_volumes(app).next().is_none() && state.colocated_volumes(&id).is_empty() {
            followers.extend(state.colocated_apps(&id).into_keys());
        }
        for Placement { node, ports, reservation } in placed {
            steps.push(Step::Launch { app: id.clone(), version, node, ports, reservation });
        }
        if let Some(at) = decision.tick {
            steps.push(Step::Tick { app: id.clone(), at });
        }
        for instance in decision.switch_checks {
            if !steps.has_capacity() {
                agenda.due.insert(id.clone());
                break;
            }
            steps.push(Step::Follow { instance, version });
        }
        // A paused deployment records no progress. It is reevaluated when it resumes.
        let deployment = app.deployment.and_then(|it| state.deployment(it)).filter(|it| it.paused.is_none());
        if let Some(deployment) = deployment {
            if let Some(progress) = progress {
                steps.push(Step::Progress { deployment: deployment.id, app: id.clone(), progress });
            }
            // An inherited change may finish before its step in this deployment begins.
            if settle && deployment.is_in_current_step(&id) {
                steps.push(Step::Settle { deployment: deployment.id, app: id.clone() });
            }
        }
        if let Some(wake_at) = wake_at {
            agenda.requeue_at(id.clone(), wake_at);
        }
        if steps.all.len() > n_steps {
            apps.push(id);
        }
        if launch > budget {
            break;
        }
    }
    Plan { steps: steps.all, apps }
}
