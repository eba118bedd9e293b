//! The workload that overlaps operations of every kind on one project, and models the project's data.
//!
//! The servers, the agents' state machines and the decisions of the leader's tasks are real.
//!
//! | Module | Contents |
//! |---|---|
//! | [`seeds`] | what a seed selects: any operations under all faults, or one pair |
//! | [`project`] | the apps |
//! | `script`, `operator`, `requests` | which operations begin when, and what makes each kind begin |
//! | `delays` | the slow disks and containers that make operations overlap |
//! | [`disks`], [`store`] | the contents of volumes and backups |
//! | `tasks` | the I/O of the leader's tasks |

mod delays;
pub mod disks;
mod operator;
pub mod project;
mod requests;
mod script;
pub mod seeds;
pub mod store;
mod tasks;

use super::agent_io::AgentIo;
use super::canaries::Profile;
use super::leader::Requester;
use super::machine::AppliedEntry;
use super::world::{Event, Recovery, World};
use crate::check::{Checks, SimEvent};
use crate::mutants;
use cluster::testing::conflicts::{self, Pair};
use cluster::{Command, InstanceId, OperationKind, Principal, State};
use delays::Delays;
use disks::Disks;
use model::operation::Claim;
use model::{PROTOCOL_REVISION, PROTOCOL_REVISION_KEY};
use operator::Operator;
use seeds::Focus;
use std::collections::BTreeSet;
use store::Store;
use tasks::Tasks;

/// How often containers write, and the leader's tasks and the operator act.
pub(super) const TICK_MS: u64 = 200;

/// The operations that met in some runs.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    /// The pairs that the table was asked about.
    pub decided: BTreeSet<Pair>,
    /// The pairs whose records had conflicting claims, whether or not the table was asked.
    pub overlapped: BTreeSet<Pair>,
    /// What each kind claimed.
    pub claims: BTreeSet<(OperationKind, Claim)>,
}

pub(super) struct Driver {
    /// The state after the last committed entry.
    state: State,
    pub(super) disks: Disks,
    store: Store,
    delays: Delays,
    operator: Operator,
    tasks: Tasks,
    coverage: Coverage,
}

impl Coverage {
    pub fn add(&mut self, other: &Self) {
        self.decided.extend(&other.decided);
        self.overlapped.extend(&other.overlapped);
        self.claims.extend(other.claims.iter().cloned());
    }

    fn record(&mut self, taken: &AppliedEntry) {
        let (holders, newcomers): (Vec<_>, Vec<_>) =
            taken.after.active_operations().partition(|operation| taken.before.operation(operation.id).is_some());
        for newcomer in newcomers {
            for claim in &*newcomer.claims {
                self.claims.insert((newcomer.kind, claim.clone()));
                let met = holders.iter().filter(|holder| holder.claims.iter().any(|held| held.conflicts_with(claim)));
                self.overlapped.extend(met.map(|holder| (holder.kind, newcomer.kind)));
            }
        }
    }
}

impl Driver {
    /// Returns whether a request to Docker takes longer.
    pub(super) fn delays_request(&self, request: &AgentIo) -> bool {
        self.delays.holds_request(&self.state, request)
    }

    /// Returns whether a container that started at this time fails its health checks.
    pub(super) fn is_unhealthy(&self, instance: InstanceId, started_at: u64) -> bool {
        self.delays.is_unhealthy(&self.state, instance, started_at)
    }

    pub(super) fn starves_canary(&self) -> bool {
        self.delays.holds(OperationKind::Canary)
    }
}

impl World {
    /// Runs this workload until the cluster has converged.
    pub(super) fn run_operations(&mut self, focus: Focus) -> Coverage {
        conflicts::take_met();
        conflicts::override_cell(focus.unguarded());
        for node in &mut self.nodes {
            node.description.versions.insert(PROTOCOL_REVISION_KEY.to_owned(), PROTOCOL_REVISION.to_string());
        }
        let operator = Operator::new(focus.pair(), &mut self.rng);
        self.log(format_args!("{focus:?}: {operator:?}"));
        self.operations = Some(Box::new(Driver {
            state: State::new(),
            disks: Disks::default(),
            store: Store::default(),
            delays: Delays::default(),
            operator,
            tasks: Tasks::default(),
            coverage: Coverage::default(),
        }));
        self.checks = Checks::for_operations();
        self.judge_canaries(project::WEB.clone(), Profile::Steady, 1_000);
        self.after(TICK_MS, Event::Operations);
        while !self.faults_stopped && self.checks.violation().is_none() && self.step() {}
        self.options.storm_ms = self.now;
        self.run();
        conflicts::override_cell(None);
        let driver = self.operations.take().expect("the driver is in place between events");
        Coverage { decided: conflicts::take_met(), ..driver.coverage }
    }

    pub(super) fn tick_operations(&mut self) {
        self.after(TICK_MS, Event::Operations);
        let Some(mut driver) = self.operations.take() else { return };
        let Driver { state, disks, store, delays, operator, tasks, .. } = &mut *driver;
        disks.tick(self, state, delays, &store.paused());
        store.tick(self, state, delays, disks);
        self.observe(&SimEvent::Data { state, taken: None, disks, store });
        let leader = self.acting_leader();
        let decisions = tasks.tick(self, leader, delays, disks, store);
        let request = operator.tick(self, state, delays, disks, store);
        let is_done = operator.is_done();
        self.operations = Some(driver);

        if let Some(leader) = leader {
            for command in decisions {
                // A few arrive late, like those of a deposed leader.
                let is_late = !self.faults_stopped && self.options.n_members > 1 && self.rng.chance(100);
                let ms = if is_late { self.rng.below(8_000) } else { 0 };
                self.after(ms, Event::Decision(Box::new(command)));
            }
            match request {
                Some(command) if command.is_user_command() => self.submit_as_operator(leader, &command),
                Some(command) => self.submit_decision(&command),
                None => {}
            }
        }
        if is_done && !self.faults_stopped {
            self.undo(Recovery::Everything);
        }
    }

    /// Submits a command of one of the leader's tasks.
    pub(super) fn submit_decision(&mut self, command: &Command) {
        let Some(leader) = self.acting_leader() else { return };
        mutants::enter(leader);
        self.submit(leader, &Principal::Leader, command, Requester::Internal);
        self.drain(leader);
    }

    /// Follows an entry that has just been committed.
    pub(super) fn follow_operations(&mut self, taken: &AppliedEntry) {
        let Some(mut driver) = self.operations.take() else { return };
        let Driver { state, disks, store, operator, coverage, .. } = &mut *driver;
        state.clone_from(&taken.after);
        coverage.record(taken);
        operator.follow(taken);
        for event in taken.result.iter().flat_map(|applied| &applied.events) {
            disks.follow(state, event);
            let cluster::Event::OperationChanged { operation } = event else { continue };
            let (id, title, outcome) = (operation.id, operation.title(), operation.outcome());
            self.log(format_args!("operation {id}, {title}: {outcome:?}, waits for {:?}", operation.waiting_for));
            // The server that submitted it sends the request.
            if operation.is_running() && !operation.has_waited {
                store.send(self, state, operation);
            }
        }
        self.observe(&SimEvent::Data { state, taken: Some(taken), disks, store });
        self.operations = Some(driver);
    }

    fn acting_leader(&self) -> Option<u64> {
        self.leader().filter(|leader| self.servers[leader].paused_until <= self.now)
    }

    /// Returns the host of a node, if the leader has a working connection to its agent.
    fn connected_host(&self, node: &cluster::NodeId) -> Option<usize> {
        let host = self.nodes.iter().find(|host| host.description.id == *node && host.agent.is_some() && host.welcome);
        let link = self.links.get(&host?.link?)?;
        (link.stuck == [false; 2] && self.leader() == link.to.or(Some(link.member))).then_some(link.node)
    }

    /// Returns the running containers with their hosts.
    fn running_containers(&self) -> impl Iterator<Item = (usize, &super::docker::Container)> {
        let hosts = self.nodes.iter().enumerate();
        let all = hosts.flat_map(|(n, host)| host.engine.containers.values().map(move |container| (n, container)));
        all.filter(|(_, container)| container.phase == super::docker::Phase::Running)
    }
}
