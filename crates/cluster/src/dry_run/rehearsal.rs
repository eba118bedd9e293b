//! What would become of a change: the real commands, plans and placements, on a copy of the state, with agents that do
//! at once as they are told, and instances that serve as soon as they run.

use crate::command::{Applied, Command, Entry, Principal, Rejected, Step};
use crate::event::Event;
use crate::scheduling::plan::{Agenda, plan};
use crate::state::State;
use imbl::OrdMap;
use model::protocol::{Observation, Seen};
use model::{AppId, End, EndKind, Goal, Health, Instance, InstanceId, Moment, NodeId, Readiness, StopReason};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// More steps are not played: to place as many instances takes a second.
const STEPS_MAX: usize = 50_000;

/// A copy of a cluster in which a change is tried.
#[derive(Clone, Debug)]
pub struct Rehearsal {
    /// How it is by now.
    pub state: State,
    agenda: Agenda,
    now: Moment,
    /// The apps that it is about, with what happened to them: all others stay as they are.
    apps: BTreeMap<AppId, Tally>,
    /// What ran before it began.
    before: OrdMap<InstanceId, Arc<Instance>>,
}

/// What has happened to an app.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// So many instances were launched, by node.
    pub launched: BTreeMap<NodeId, u32>,
    /// So many were launched at once, at most.
    pub at_once: u32,
    /// Those that were told to end.
    pub stopped: BTreeSet<InstanceId>,
}

impl Rehearsal {
    /// A copy of this cluster, as of `now`.
    pub fn of(state: &State, now: Moment) -> Self {
        let now = now.max(state.moment());
        Self {
            state: state.clone(),
            agenda: Agenda::default(),
            now,
            apps: BTreeMap::new(),
            before: state.instances.clone(),
        }
    }

    /// By the cluster's own time.
    pub const fn now(&self) -> Moment {
        self.now
    }

    /// Has the agents of an app's instances obey, although no deployment is about it.
    pub fn follow(&mut self, app: AppId) {
        self.apps.entry(app).or_default();
    }

    /// What has happened to an app.
    pub fn tally(&self, app: &AppId) -> Tally {
        self.apps.get(app).cloned().unwrap_or_default()
    }

    /// Applies a command, as if it were asked for now.
    ///
    /// # Errors
    /// The cluster's refusal.
    pub fn ask(&mut self, principal: Principal, command: Command) -> Result<Applied, Rejected> {
        let (index, time) = (self.state.index() + 1, self.state.time().plus_ms(1));
        let applied = self.state.apply(Entry { index, time, moment: self.now, principal, command })?;
        let mut launched: BTreeMap<&AppId, u32> = BTreeMap::new();
        for event in &applied.events {
            match event {
                Event::DeploymentStarted { deployment } => {
                    for app in deployment.changes.keys() {
                        self.apps.entry(app.clone()).or_default();
                    }
                }
                Event::InstanceLaunched { instance } => {
                    let Some(tally) = self.apps.get_mut(&instance.app) else { continue };
                    *tally.launched.entry(instance.node.clone()).or_default() += 1;
                    let n = launched.entry(&instance.app).or_default();
                    *n += 1;
                    tally.at_once = tally.at_once.max(*n);
                }
                Event::InstanceStopping { instance } => {
                    let Some(tally) = self.apps.get_mut(&instance.app) else { continue };
                    tally.stopped.insert(instance.id);
                }
                _ => {}
            }
        }
        self.agenda.note(&self.state, &applied.events);
        // That an environment ends or sleeps some day is no part of it.
        self.agenda.forget_expiries();
        Ok(applied)
    }

    /// Goes on until nothing more happens by itself; whether it would go on after so many plans. Where something waits
    /// for its time to come, that time has come; but not that of a deployment without progress, which nothing would help.
    pub fn run(&mut self, plans_max: usize) -> bool {
        let mut n_steps = 0;
        for _ in 0..plans_max {
            let mut steps = plan(&self.state, &mut self.agenda, self.now).steps;
            // What jobs do another day changes nothing of this.
            let is_later = |it: &Step| matches!(it, Step::Tick { .. } | Step::Stop { reason: StopReason::Overdue, .. });
            steps.retain(|it| !is_later(it));
            if steps.iter().any(|it| matches!(it, Step::Expire { .. })) {
                return false;
            }
            n_steps += steps.len();
            if n_steps > STEPS_MAX {
                return true;
            }
            let planned = !steps.is_empty() && self.ask(Principal::Leader, Command::Execute { steps }).is_ok();
            if self.obey() || planned {
                continue;
            }
            match self.agenda.next_wake() {
                Some(wake) => self.now = self.now.max(wake),
                None if self.agenda.is_due(self.now) => {}
                None => return false,
            }
        }
        true
    }

    /// An app's instances are gone, whatever became of them.
    pub fn clear(&mut self, app: &AppId) {
        let gone = self.state.app(app).map(|it| it.instances.iter().copied().collect::<Vec<_>>()).unwrap_or_default();
        self.report(gone.into_iter().map(|it| (it, Seen::Removed)).collect());
    }

    /// Agents do as they are told; whether there was anything to do.
    fn obey(&mut self) -> bool {
        let apps = self.apps.keys().filter_map(|it| self.state.app(it));
        let instances = apps.flat_map(|it| self.state.instances_of(it));
        let news = instances.filter_map(|it| Some((it.id, self.news_of(it)?))).collect();
        self.report(news)
    }

    /// What an agent sees of an instance, where that is new.
    fn news_of(&self, instance: &Instance) -> Option<Seen> {
        if instance.goal != Goal::Run || instance.has_ended() {
            return Some(Seen::Removed);
        }
        let app = self.state.app(&instance.app)?;
        if instance.is_running() && app.is_job() && !self.before.contains_key(&instance.id) {
            return Some(Seen::Ended(End { kind: EndKind::Finished, exit_code: Some(0), message: String::new() }));
        }
        let followed = app.followed_by(instance)?;
        if instance.is_running() && instance.judged_by == followed.configured {
            return None;
        }
        let health = if followed.spec.policy.health_checks.is_empty() { Health::Unknown } else { Health::Healthy };
        let readiness = Readiness { ready: true, response: None };
        Some(Seen::Running { ip: None, health, checks: Vec::new(), readiness })
    }

    fn report(&mut self, seen: Vec<(InstanceId, Seen)>) -> bool {
        let mut by_node: BTreeMap<NodeId, Vec<Observation>> = BTreeMap::new();
        for (id, seen) in seen {
            let Some(instance) = self.state.instance(id).filter(|it| !self.state.is_unreachable(it)) else { continue };
            let judged_by = self.state.assignment(instance).policy;
            let observation = Observation { instance: id, judged_by, trial: None, seen, evidence: None };
            by_node.entry(instance.node.clone()).or_default().push(observation);
        }
        let mut any = false;
        for (node, observations) in by_node {
            let agent = Principal::Agent(node.clone());
            any |= self.ask(agent, Command::Report { node, observations, destroyed: Vec::new() }).is_ok();
        }
        any
    }
}
