//! The dry-run engine. It runs the real commands, planner and placement on a copy of the state, with agents that
//! respond instantly and instances that are healthy as soon as they run.

use crate::command::{Applied, Command, Entry, Principal, Rejected, Step};
use crate::event::Event;
use crate::replication::expected_step;
use crate::scheduling::plan::{WorkQueue, plan};
use crate::state::State;
use imbl::OrdMap;
use model::protocol::{Observation, ObservedState, PullResult};
use model::{
    App, AppId, ClusterTime, Goal, Health, Instance, InstanceId, NodeId, Readiness, StopReason, Termination,
    TerminationKind, VolumeChange,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum steps per dry run. Placing this many instances takes about a second.
const STEPS_MAX: usize = 50_000;

/// A copy of the cluster on which to try a change.
#[derive(Clone, Debug)]
pub struct DryRun {
    /// The simulated state.
    pub state: State,
    queue: WorkQueue,
    now: ClusterTime,
    /// The simulated apps and their tallies. Other apps' instances do not change.
    apps: BTreeMap<AppId, Tally>,
    /// The deployments that it has started.
    deployments: BTreeSet<model::DeploymentId>,
    /// The instances that existed at the start.
    before: OrdMap<InstanceId, Arc<Instance>>,
}

/// The launches and stops of one app.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// The number of launches by node.
    pub launched: BTreeMap<NodeId, u32>,
    /// The maximum number launched concurrently.
    pub max_concurrent: u32,
    /// The instances that were stopped.
    pub stopped: BTreeSet<InstanceId>,
}

impl DryRun {
    /// Copies the state, starting at `now`.
    pub fn of(state: &State, now: ClusterTime) -> Self {
        let now = now.max(state.moment());
        let mut copy = state.clone();
        copy.skip_backups();
        Self {
            state: copy,
            queue: WorkQueue::default(),
            now,
            apps: BTreeMap::new(),
            deployments: BTreeSet::new(),
            before: state.instances.clone(),
        }
    }

    /// Returns the simulated cluster time.
    pub const fn now(&self) -> ClusterTime {
        self.now
    }

    /// Simulates an app's agents even if no deployment changes it.
    pub fn track(&mut self, app: AppId) {
        self.apps.entry(app).or_default();
    }

    /// Returns an app's launches and stops.
    pub fn tally(&self, app: &AppId) -> Tally {
        self.apps.get(app).cloned().unwrap_or_default()
    }

    /// Applies a command.
    ///
    /// # Errors
    ///
    /// Fails if the cluster rejects it.
    pub fn submit(&mut self, principal: Principal, command: Command) -> Result<Applied, Rejected> {
        let (index, time) = (self.state.index() + 1, self.state.time().plus_ms(1));
        let applied = self.state.apply(Entry { index, time, moment: self.now, principal, command })?;
        let mut launched: BTreeMap<&AppId, u32> = BTreeMap::new();
        for event in &applied.events {
            match event {
                Event::DeploymentStarted { deployment } => {
                    self.deployments.insert(deployment.id);
                    for app in deployment.changes.keys() {
                        self.apps.entry(app.clone()).or_default();
                    }
                }
                Event::InstanceLaunched { instance } => {
                    let Some(tally) = self.apps.get_mut(&instance.app) else { continue };
                    *tally.launched.entry(instance.node.clone()).or_default() += 1;
                    let n = launched.entry(&instance.app).or_default();
                    *n += 1;
                    tally.max_concurrent = tally.max_concurrent.max(*n);
                }
                Event::InstanceStopping { instance } => {
                    let Some(tally) = self.apps.get_mut(&instance.app) else { continue };
                    tally.stopped.insert(instance.id);
                }
                _ => {}
            }
        }
        self.queue.on_events(&self.state, &applied.events);
        // Future expiries and suspensions are not part of the change.
        self.queue.forget_expiries();
        for event in &applied.events {
            if let Event::PullRequested { app, node } = event {
                self.complete_pull(app, node);
            }
        }
        Ok(applied)
    }

    /// Runs until nothing is left to do, skipping ahead to timers, and stops at a deployment's progress deadline.
    /// Returns `true` if it hit a limit first.
    pub fn run(&mut self, plans_max: usize) -> bool {
        let mut n_steps = 0;
        for _ in 0..plans_max {
            let mut steps = plan(&self.state, &mut self.queue, self.now).steps;
            // Future job runs are not part of the change.
            let is_later = |it: &Step| matches!(it, Step::Tick { .. } | Step::Stop { reason: StopReason::Overdue, .. });
            steps.retain(|it| !is_later(it));
            // An earlier deployment that only waits out `min_healthy_time` succeeds when it expires.
            let can_fail = |id| self.state.deployment(id).is_none_or(|it| it.observes_until.is_none());
            if steps.iter().any(|it| matches!(it, Step::Expire { deployment, .. } if can_fail(*deployment))) {
                return false;
            }
            n_steps += steps.len();
            if n_steps > STEPS_MAX {
                return true;
            }
            let planned = !steps.is_empty() && self.submit(Principal::Leader, Command::Execute { steps }).is_ok();
            if self.simulate_agents() || self.simulate_replicas() || planned || self.simulate_canaries() {
                continue;
            }
            match self.queue.next_wake() {
                Some(wake) => self.now = self.now.max(wake),
                None if self.queue.is_due(self.now) => {}
                None => return false,
            }
        }
        true
    }

    /// Reports all of an app's instances as removed.
    pub fn clear(&mut self, app: &AppId) {
        let gone = self.state.app(app).map(|it| it.instances.iter().copied().collect::<Vec<_>>()).unwrap_or_default();
        self.report(gone.into_iter().map(|it| (it, ObservedState::Removed)).collect());
    }

    fn complete_pull(&mut self, app: &AppId, node: &NodeId) {
        let Some(request) = self.state.pull_request(app) else { return };
        let result = PullResult { app: request.app, run: request.run, error: None };
        // A result that changes nothing is rejected.
        let _ = self.submit(Principal::Agent(node.clone()), Command::ReportPull { node: node.clone(), result });
    }

    /// Simulates the agents. Returns whether anything changed.
    fn simulate_agents(&mut self) -> bool {
        let apps = self.apps.keys().filter_map(|it| self.state.app(it));
        // Skip the kinds that are at rest, so that moving one instance of a large app is cheap.
        let kinds = apps.flat_map(|app| {
            self.state.kinds(&app.id).filter(|(_, _, one)| app.is_job() || self.next_observation(one).is_some())
        });
        let mut ids: Vec<InstanceId> = kinds.flat_map(|(_, members, _)| members.ids()).copied().collect();
        ids.sort_unstable();
        let instances = ids.into_iter().filter_map(|it| self.state.instance(it));
        let news = instances.filter_map(|it| Some((it.id, self.next_observation(it)?))).collect();
        self.report(news)
    }

    /// Takes the next step for each replicated service, whose standbys catch up at once. Returns whether there was one.
    fn simulate_replicas(&mut self) -> bool {
        let next = |app: &Arc<App>| {
            let (generation, step) = (app.replication.as_ref()?.generation, expected_step(&self.state, app)?);
            Some(VolumeChange::StepReplication { app: app.id.clone(), generation, step })
        };
        let changes: Vec<VolumeChange> = self.apps.keys().filter_map(|id| next(self.state.live_app(id)?)).collect();
        let mut any = false;
        for change in changes {
            any |= self.submit(Principal::Leader, Command::ChangeVolumes { change }).is_ok();
        }
        any
    }

    /// Lets each observed canary of the simulated deployments continue with its next step. Returns whether there was one.
    fn simulate_canaries(&mut self) -> bool {
        let observed = self.state.observed_canaries().filter(|it| self.deployments.contains(&it.deployment));
        let deployments: BTreeSet<_> = observed.map(|it| it.deployment).collect();
        let mut any = false;
        for deployment in deployments {
            any |= self.submit(Principal::Leader, Command::PromoteCanaries { deployment, one_step: true }).is_ok();
        }
        any
    }

    /// Returns the next state that an agent would report for an instance, if any.
    fn next_observation(&self, instance: &Instance) -> Option<ObservedState> {
        if instance.goal != Goal::Run || instance.has_ended() {
            return Some(ObservedState::Removed);
        }
        let app = self.state.app(&instance.app)?;
        if instance.is_running() && app.is_job() && !self.before.contains_key(&instance.id) {
            return Some(ObservedState::Ended(Termination {
                kind: TerminationKind::Finished,
                exit_code: Some(0),
                message: String::new(),
            }));
        }
        let followed = app.policy_version(instance)?;
        if instance.is_running() && instance.checks_version == followed.configured {
            return None;
        }
        let health = if followed.spec.policy.health_checks.is_empty() { Health::Unknown } else { Health::Healthy };
        let readiness = Readiness { ready: true, response: None, closed_port: None };
        Some(ObservedState::Running { ip: None, health, checks: Vec::new(), readiness })
    }

    fn report(&mut self, seen: Vec<(InstanceId, ObservedState)>) -> bool {
        let mut by_node: BTreeMap<NodeId, Vec<Observation>> = BTreeMap::new();
        for (id, seen) in seen {
            let Some(instance) = self.state.instance(id).filter(|it| !self.state.is_unreachable(it)) else { continue };
            let checks_version = self.state.assignment(instance).policy;
            let observation =
                Observation { instance: id, checks_version, trial: None, seen, evidence: None, volume_missing: false };
            by_node.entry(instance.node.clone()).or_default().push(observation);
        }
        let mut any = false;
        for (node, observations) in by_node {
            let agent = Principal::Agent(node.clone());
            any |= self.submit(agent, Command::Report { node, observations, destroyed: Vec::new() }).is_ok();
        }
        any
    }
}
