//! Compares what is wanted with what is, and says what to do next.
//!
//! The leader keeps an [`Agenda`] of the apps that something happened to; [`plan`] works through it, app by app:
//! [`rollout::decide`] says how many and which, [`place`](crate::scheduling::place::place) says where. Nothing that did not change
//! is looked at, so the cost of a plan does not grow with the cluster. The agenda is soft: a new leader starts with
//! every app on it, and there is nothing else to recover.

use crate::command::Step;
use crate::event::Event;
use crate::scheduling::explain;
use crate::scheduling::gain;
use crate::scheduling::place::{self, Placed, Room};
use crate::scheduling::relief::{PAUSE_MS, Relief, Wards};
use crate::scheduling::rollout::{self, Decision};
use crate::state::State;
use crate::state::level::DECLINES;
use model::{
    App, AppId, Deployment, DeploymentId, Environment, InstanceId, LockId, Moment, NodeId, PathId, StopReason,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A plan has no more steps than this, so that applying one takes some milliseconds; the rest follows in the next plan.
pub const MAX_STEPS: usize = 5_000;

/// In the log a plan has at most so many bytes, and one step: three quarters of what members take for one command.
pub const MAX_BYTES: usize = 768 * 1024;

/// The longest name of a node.
const NODE_NAME_BYTES: usize = 253;

/// A plan says of no more apps why they find no place: every node is asked for each.
const DECLINES_MAX: usize = 20;

/// A deployment whose expiry was planned is looked at again after so long.
const EXPIRE_AGAIN_MS: u64 = 1_000;

/// Which apps to look at, and when.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Agenda {
    due: BTreeSet<AppId>,
    /// When to look at an app if nothing happens till then. The earliest time is enough: who looks, looks at all of it.
    timers: Timers<AppId>,
    /// Apps that miss room: looked at again when there may be more.
    waiting: BTreeSet<AppId>,
    /// When to look whether a deployment has made progress.
    deadlines: Timers<DeploymentId>,
    /// When a closed node opens by itself.
    cordons: Timers<NodeId>,
    /// When a lock's time is over.
    locks: Timers<LockId>,
    /// When an environment's time is over.
    environments: Timers<PathId>,
    /// When a retained volume expires.
    volumes: Timers<InstanceId>,
    /// Who was replaced lately while many failed at once.
    relief: Relief,
}

/// The earliest time at which each of some is to be looked at.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Timers<T: Ord> {
    queue: BTreeSet<(Moment, T)>,
    times: BTreeMap<T, Moment>,
}

/// What to do next. Empty when nothing is left to do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// The steps, in order.
    pub steps: Vec<Step>,
    /// The apps that have steps: have them looked at again by [`Agenda::look_again`], whatever becomes of the steps.
    pub apps: Vec<AppId>,
}

impl<T: Ord> Default for Timers<T> {
    fn default() -> Self {
        Self { queue: BTreeSet::new(), times: BTreeMap::new() }
    }
}

impl<T: Ord + Clone> Timers<T> {
    fn set(&mut self, at: Moment, what: T) {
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

    fn next(&self) -> Option<Moment> {
        self.queue.first().map(|(at, _)| *at)
    }

    /// One whose time has come.
    fn take(&mut self, now: Moment) -> Option<T> {
        self.next().filter(|it| *it <= now)?;
        let (_, what) = self.queue.pop_first()?;
        self.times.remove(&what);
        Some(what)
    }
}

impl<T: Ord + Clone> FromIterator<(Moment, T)> for Timers<T> {
    fn from_iter<I: IntoIterator<Item = (Moment, T)>>(all: I) -> Self {
        let mut timers = Self::default();
        for (at, what) in all {
            timers.set(at, what);
        }
        timers
    }
}

impl Agenda {
    /// Every app: where a new leader starts.
    pub fn everything(state: &State) -> Self {
        let deadlines = state.active_deployments().filter_map(|it| Some((it.due()?, it.id)));
        let locks = state.locks.values().filter_map(|it| Some((it.until?, it.id)));
        let environments = state.environments().filter_map(|it| Some((it.due()?, it.path.clone())));
        let cordons = state.nodes().filter_map(|it| Some((it.cordon.as_ref()?.until?, it.id().clone())));
        Self {
            due: state.apps().map(|it| it.id.clone()).collect(),
            cordons: cordons.collect(),
            deadlines: deadlines.collect(),
            locks: locks.collect(),
            environments: environments.collect(),
            volumes: state.reservations().filter_map(|it| Some((it.retention()?.until, it.id))).collect(),
            ..Self::default()
        }
    }

    /// Puts one app on it.
    pub fn add(&mut self, app: AppId) {
        self.due.insert(app);
    }

    /// Drops the timers that end environments and expire retained volumes.
    pub(crate) fn forget_expiries(&mut self) {
        self.environments = Timers::default();
        self.volumes = Timers::default();
    }

    /// Puts one app on it for later.
    pub fn look_again(&mut self, app: AppId, at: Moment) {
        self.timers.set(at, app);
    }

    /// How many times it keeps, at which to look at something: no more than there are apps, deployments under way, locks,
    /// environments, closed nodes and retained volumes.
    pub fn n_timers(&self) -> usize {
        let others = self.cordons.queue.len() + self.environments.queue.len() + self.volumes.queue.len();
        self.timers.queue.len() + self.deadlines.queue.len() + self.locks.queue.len() + others
    }

    /// Puts on it what these events touch. `state` is the state after them.
    pub fn note(&mut self, state: &State, events: &[Event]) {
        for event in events {
            match event {
                Event::AppPut { version, .. } => self.add(version.spec.id.clone()),
                Event::DeploymentStarted { deployment } => {
                    self.due.extend(deployment.changes.keys().cloned());
                    self.set_deadline(deployment);
                    for predecessor in deployment.predecessors.iter().filter_map(|it| state.deployment(*it)) {
                        self.set_deadline(predecessor);
                    }
                    // What is changed wakes, and sleeps again by itself.
                    for app in deployment.changes.keys() {
                        self.look_at_environment(state.environment_of(&PathId::from(app)));
                    }
                }
                Event::DeploymentEnded { deployment } => {
                    self.deadlines.drop(&deployment.id);
                    // What was on its way out with an environment may have come back.
                    for app in deployment.changes.keys() {
                        let environment = state.environment_of(&PathId::from(app));
                        self.look_at_environment(environment.filter(|it| !it.holds(state.moment())));
                    }
                    self.due.extend(deployment.changes.keys().cloned());
                }
                Event::DeploymentStepped { deployment }
                | Event::DeploymentPaused { deployment }
                | Event::DeploymentContinued { deployment } => {
                    self.set_deadline(deployment);
                    let turn = deployment.changes.iter().filter(|(_, it)| it.step == deployment.step);
                    self.due.extend(turn.map(|(app, _)| app.clone()));
                }
                Event::InstanceLaunched { instance }
                | Event::InstanceStopping { instance }
                | Event::InstanceChanged { instance }
                | Event::InstanceReady { instance }
                | Event::InstanceTold { instance }
                | Event::HealthChanged { instance, .. } => self.add(instance.app.clone()),
                Event::InstanceRemoved { instance } => {
                    self.add(instance.app.clone());
                    self.due.append(&mut self.waiting);
                }
                Event::BackoffReset { app } | Event::RunChanged { app, .. } | Event::DeploymentSettled { app, .. } => {
                    self.add(app.clone());
                }
                Event::NodeChanged { node } => self.note_node(state, node.id()),
                Event::ReservationChanged { reservation } => {
                    match reservation.retention() {
                        Some(retention) => self.volumes.set(retention.until, reservation.id),
                        None => self.volumes.drop(&reservation.id),
                    }
                    self.add(reservation.app.clone());
                    self.due.append(&mut self.waiting);
                }
                Event::NodeRemoved { .. } | Event::NodeJudged { .. } | Event::OrphansChanged { .. } => {
                    self.due.append(&mut self.waiting);
                }
                Event::LockTaken { lock } => {
                    if let Some(until) = lock.until {
                        self.locks.set(until, lock.id);
                    }
                }
                Event::LockEnded { lock, .. } => self.locks.drop(&lock.id),
                Event::EnvironmentPut { environment } | Event::EnvironmentEnding { environment } => {
                    self.look_at_environment(Some(environment));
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
                | Event::InstanceEntered { .. } => {}
            }
        }
    }

    /// Whether there is something to plan at `now`.
    pub fn is_due(&self, now: Moment) -> bool {
        !self.due.is_empty() || self.next_wake().is_some_and(|it| it <= now)
    }

    /// When to look again if nothing happens.
    pub fn next_wake(&self) -> Option<Moment> {
        let all = [self.timers.next(), self.deadlines.next(), self.locks.next(), self.cordons.next()];
        all.into_iter().chain([self.environments.next(), self.volumes.next()]).flatten().min()
    }

    /// Whether something waits for its time to come.
    pub fn awaits_time(&self, state: &State) -> bool {
        self.timers.next().is_some()
            || self.locks.next().is_some()
            || self.cordons.next().is_some()
            || self.environments.next().is_some()
            || self.volumes.next().is_some()
            || state.active_deployments().any(|it| it.due().is_some())
    }

    /// The deployments that have made no progress until their deadlines.
    fn expired(&mut self, state: &State, now: Moment, steps: &mut Steps) {
        while steps.have_room()
            && let Some(id) = self.deadlines.take(now)
        {
            let Some(deployment) = state.deployment(id) else { continue };
            let Some(due) = state.fails_at(deployment) else { continue };
            if due > now {
                self.deadlines.set(due, id);
                continue;
            }
            steps.push(Step::Expire { deployment: id, reason: explain::overdue(state, deployment, now) });
            // Whatever becomes of the step: one that was lost is made again.
            self.deadlines.set(now.plus_ms(EXPIRE_AGAIN_MS), id);
        }
    }

    /// The locks whose time is over.
    fn unlocked(&mut self, state: &State, now: Moment, steps: &mut Steps) {
        while steps.have_room()
            && let Some(id) = self.locks.take(now)
        {
            let Some(until) = state.locks.get(&id).and_then(|it| it.until) else { continue };
            if until <= now {
                steps.push(Step::Unlock { lock: id });
            }
            // It was extended; or the step may be lost, and is made again.
            self.locks.set(until.max(now.plus_ms(EXPIRE_AGAIN_MS)), id);
        }
    }

    /// The environments whose time has come: to end, to have that announced, or to sleep.
    fn over(&mut self, state: &State, now: Moment, steps: &mut Steps) {
        while steps.have_room()
            && let Some(path) = self.environments.take(now)
        {
            let Some(environment) = state.environment(&path) else { continue };
            let Some(due) = environment.due() else { continue };
            if due <= now {
                // The last app takes the rest with it.
                if !environment.holds(now) && state.is_leaving(environment) {
                    continue;
                }
                steps.push(Step::EndEnvironment { path: path.clone() });
            }
            // It was put off; or the step may be lost, and is made again.
            self.environments.set(due.max(now.plus_ms(EXPIRE_AGAIN_MS)), path);
        }
    }

    fn look_at_environment(&mut self, environment: Option<&Arc<Environment>>) {
        if let Some((environment, due)) = environment.and_then(|it| Some((it, it.due()?))) {
            self.environments.set(due, environment.path.clone());
        }
    }

    /// Plans the destruction of retained volumes that have expired.
    fn expire_volumes(&mut self, state: &State, now: Moment, steps: &mut Steps) {
        while steps.have_room()
            && let Some(volume) = self.volumes.take(now)
        {
            let Some(retention) = state.reservation(volume).and_then(|it| it.retention()) else { continue };
            if retention.until <= now {
                steps.push(Step::ExpireVolume { volume });
            }
            // Check again in case the step is lost.
            self.volumes.set(retention.until.max(now.plus_ms(EXPIRE_AGAIN_MS)), volume);
        }
    }

    /// The closed nodes whose time is over.
    fn uncordoned(&mut self, state: &State, now: Moment, steps: &mut Steps) {
        while steps.have_room()
            && let Some(node) = self.cordons.take(now)
        {
            let Some(until) = state.node(&node).and_then(|it| it.cordon.as_ref()?.until) else { continue };
            if until <= now {
                steps.push(Step::Uncordon { node: node.clone() });
            }
            // It was closed for longer; or the step may be lost, and is made again.
            self.cordons.set(until.max(now.plus_ms(EXPIRE_AGAIN_MS)), node);
        }
    }

    fn set_deadline(&mut self, deployment: &Deployment) {
        if let Some(due) = deployment.due() {
            self.deadlines.set(due, deployment.id);
        }
    }

    fn note_node(&mut self, state: &State, node: &NodeId) {
        self.due.append(&mut self.waiting);
        if let Some(node) = state.node(node) {
            if let Some(until) = node.cordon.as_ref().and_then(|it| it.until) {
                self.cordons.set(until, node.id().clone());
            }
            self.due.extend(state.instances_on(node).map(|it| it.app.clone()));
        }
    }

    fn next(&mut self, now: Moment) -> Option<AppId> {
        while let Some(app) = self.timers.take(now) {
            self.due.insert(app);
        }
        self.due.pop_first()
    }
}

/// The steps of a plan, as many as one entry of the log may have.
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

    fn have_room(&self) -> bool {
        self.all.len() < MAX_STEPS && self.bytes < MAX_BYTES
    }

    /// How many instances of the app may be placed, each perhaps with another one to end for it: one at least.
    fn launches_left(&self, app: &App) -> u32 {
        let n_ports = app.aim().map_or(0, |it| it.n_host_ports());
        let texts = NODE_NAME_BYTES + app.id.as_str().len() + n_ports * Step::PORT_BYTES;
        let each = Step::FRAME_BYTES + Step::STOP_BYTES + texts;
        let left = (MAX_STEPS.saturating_sub(self.all.len())).min(MAX_BYTES.saturating_sub(self.bytes) / each);
        left.max(1) as u32
    }
}

/// The next steps for the apps on the agenda, as of `now`.
pub fn plan(state: &State, agenda: &mut Agenda, now: Moment) -> Plan {
    let (mut steps, mut apps) = (Steps::default(), Vec::new());
    agenda.expired(state, now, &mut steps);
    agenda.unlocked(state, now, &mut steps);
    agenda.uncordoned(state, now, &mut steps);
    agenda.over(state, now, &mut steps);
    agenda.expire_volumes(state, now, &mut steps);
    let (mut has_placed, mut n_declined) = (false, 0);
    let (mut room, mut wards) = (Room::of(state), Wards::default());
    while steps.have_room()
        && let Some(id) = agenda.next(now)
    {
        let Some(app) = state.app(&id) else { continue };
        let mut decision = rollout::decide(state, app, now);
        // An update says itself how many go at a time.
        if !app.is_turning() {
            let held = agenda.relief.hold(state, &mut wards, &decision.stop, now);
            if !held.is_empty() {
                decision.stop.retain(|it| !held.contains(&it.0));
                decision.launch = decision.launch.saturating_sub(held.len() as u32);
                agenda.look_again(id.clone(), now.plus_ms(PAUSE_MS));
            }
        }
        let Decision { launch, settle, closeness, wake, .. } = decision;
        let (n_steps, version) = (steps.all.len(), app.aim().unwrap_or(&app.current).version);
        let mut stops =
            decision.stop.iter().map(|(instance, reason)| Step::Stop { instance: *instance, reason: *reason });
        while steps.have_room()
            && let Some(stop) = stops.next()
        {
            steps.push(stop);
        }
        if stops.next().is_some() {
            apps.push(id.clone());
            agenda.due.insert(id);
            break;
        }
        let budget = steps.launches_left(app);
        let (launch, stay) = if decision.told.is_empty() {
            (launch, Vec::new())
        } else {
            gain::weigh(state, &room, app, &decision, now)
        };
        for instance in stay {
            steps.push(Step::Stay { instance });
        }
        let placed = if launch > 0 { place::place(state, &mut room, app, launch.min(budget), now) } else { Vec::new() };
        let replaced = decision.replaced(placed.len() as u32);
        for instance in replaced {
            steps.push(Step::Stop { instance: *instance, reason: StopReason::Lost });
        }
        if !decision.moves.is_empty() {
            // Tried only: the successors are launched when these have gone.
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
            if let Some(at) = state.next_trial(now) {
                agenda.look_again(id.clone(), at);
            }
            if placed.is_empty() && !app.standing.declined && state.level() >= DECLINES {
                // What this plan has placed may be why: the next one sees it.
                if has_placed || n_declined >= DECLINES_MAX {
                    apps.push(id.clone());
                } else if let Some(reason) = explain::declined(state, app, now) {
                    n_declined += 1;
                    steps.push(Step::Decline { app: id.clone(), version, reason });
                }
            }
        } else if launch > budget {
            agenda.due.insert(id.clone());
        }
        has_placed |= !placed.is_empty();
        for Placed { node, ports, reservation } in placed {
            steps.push(Step::Launch { app: id.clone(), version, node, ports, reservation });
        }
        if let Some(at) = decision.tick {
            steps.push(Step::Tick { app: id.clone(), at });
        }
        for instance in decision.follow {
            if !steps.have_room() {
                agenda.due.insert(id.clone());
                break;
            }
            steps.push(Step::Follow { instance, version });
        }
        // One that is paused takes note of nothing: how far it is is looked at again when it goes on.
        let deployment = app.deployment.and_then(|it| state.deployment(it)).filter(|it| it.paused.is_none());
        if let Some(deployment) = deployment {
            if let Some(closeness) = closeness {
                steps.push(Step::Progress { deployment: deployment.id, app: id.clone(), closeness });
            }
            // What another deployment had begun may be done before its turn in this one has come.
            if settle && deployment.is_turn_of(&id) {
                steps.push(Step::Settle { deployment: deployment.id, app: id.clone() });
            }
        }
        if let Some(wake) = wake {
            agenda.look_again(id.clone(), wake);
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
