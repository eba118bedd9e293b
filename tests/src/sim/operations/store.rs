//! The snapshot store, and the agents' work on backups and verifications.
//!
//! Like the agents of earlier releases, these do not notice a write during a snapshot. Only its claims protect it.

use super::delays::Delays;
use super::disks::Disks;
use super::project::DB;
use crate::mutants::{self, Mutant};
use crate::sim::world::World;
use cluster::backups::{progress, take_request};
use cluster::{
    DataSnapshot, InstanceId, Operation, OperationId, OperationKind, State, Timestamp, Verification,
    VerificationOutcome,
};
use model::operation::{VerificationRequest, Work};
use model::protocol::{DataState, TakeSnapshotRequest};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub struct Store {
    /// The backups, by the times that name them.
    pub backups: BTreeMap<Timestamp, Backup>,
    /// The requests that an agent rejected in the last tick, each with the work that it was busy with.
    pub collisions: Vec<[OperationId; 2]>,
    /// The requests that are on their way to agents.
    sent: Vec<Job>,
    running: Vec<Job>,
}

#[derive(Debug)]
pub struct Backup {
    /// Its volume changed while it was being read.
    pub is_torn: bool,
    /// A listing has shown it as complete.
    pub was_offered: bool,
    /// How many writes of its timeline had been acknowledged when it began.
    pub n_acknowledged: usize,
    snapshot: DataSnapshot,
    state: DataState,
}

#[derive(Debug)]
struct Job {
    operation: OperationId,
    kind: OperationKind,
    request: Request,
    host: usize,
    /// The agent process that got the request.
    incarnation: u64,
    /// When it arrives, and then when it ends.
    due: u64,
    paused: Vec<InstanceId>,
}

#[derive(Debug)]
enum Request {
    Take(Box<TakeSnapshotRequest>),
    Verify(Box<VerificationRequest>),
}

impl Store {
    pub(super) fn paused(&self) -> BTreeSet<InstanceId> {
        self.running.iter().flat_map(|job| &job.paused).copied().collect()
    }

    /// Returns what an agent lists.
    pub(super) fn listing(&self) -> Vec<(DataSnapshot, DataState)> {
        self.backups.values().map(|backup| (backup.snapshot.clone(), backup.state.clone())).collect()
    }

    /// Returns the database's backups as a server lists them, oldest first.
    pub(super) fn offered(&mut self, state: &State) -> Vec<(DataSnapshot, DataState)> {
        let own = self.backups.values_mut().filter(|backup| backup.snapshot.app == *DB);
        let listed = own.filter_map(|backup| {
            let (mut snapshot, mut listed) = (backup.snapshot.clone(), backup.state.clone());
            let is_shown = mutants::is_injected(Mutant::ListsVoidBackups)
                || progress::reconcile(state, &mut snapshot, &mut listed);
            backup.was_offered |= is_shown && listed == DataState::Kept;
            is_shown.then_some((snapshot, listed))
        });
        listed.collect()
    }

    pub(super) fn intact(&mut self, state: &State) -> Vec<DataSnapshot> {
        let listed = self.offered(state).into_iter();
        listed.filter(|(_, listed)| *listed == DataState::Kept).map(|(snapshot, _)| snapshot).collect()
    }

    /// Sends the request of a backup or verification. It is lost if the agent is not connected.
    pub(super) fn send(&mut self, world: &mut World, state: &State, operation: &Operation) {
        let request = match &operation.work {
            Work::Backup(backup) => {
                let take = backup.source.as_ref().and_then(|source| take_request(state, &backup.request, source));
                take.map(Box::new).map(Request::Take)
            }
            Work::Verification(request) => Some(Request::Verify(request.clone())),
            _ => None,
        };
        let host = operation.agent_node().and_then(|node| world.connected_host(node));
        if let Some((request, host)) = request.zip(host) {
            let (incarnation, due) = (world.nodes[host].incarnation, world.now + world.rng.below(400));
            let (operation, kind) = (operation.id, operation.kind);
            self.sent.push(Job { operation, kind, request, host, incarnation, due, paused: Vec::new() });
        }
    }

    pub(super) fn tick(&mut self, world: &mut World, state: &State, delays: &Delays, disks: &mut Disks) {
        self.collisions.clear();
        for job in std::mem::take(&mut self.running) {
            if !job.has_agent(world) {
                self.abandon(&job);
            } else if world.now < job.due || delays.holds(job.kind) {
                self.running.push(job);
            } else {
                self.finish(world, disks, &job);
            }
        }
        for job in self.sent.extract_if(.., |job| job.due <= world.now).collect::<Vec<_>>() {
            if job.has_agent(world) {
                self.start(world, disks, job);
            }
        }
        // A user may list the backups at any time.
        self.offered(state);
    }

    fn start(&mut self, world: &mut World, disks: &mut Disks, mut job: Job) {
        let busy = self.running.iter().find(|other| other.host == job.host && other.request.excludes(&job.request));
        if let Some(other) = busy {
            self.collisions.push([job.operation, other.operation]);
            return;
        }
        match &job.request {
            Request::Take(take) => {
                let contents = take.reservation.and_then(|volume| disks.contents(volume)).unwrap_or_default();
                let n_acknowledged = disks.acknowledged.get(&contents.timeline).map_or(0, Vec::len);
                if let Some(volume) = take.reservation.filter(|_| take.dump.is_none()) {
                    let running = world.running_containers().map(|(_, container)| container.instance);
                    job.paused = running.filter(|instance| disks.is_mounted_by(volume, *instance)).collect();
                }
                let (snapshot, state) = (take.snapshot(), DataState::Making);
                self.backups
                    .insert(take.at, Backup { is_torn: false, was_offered: false, n_acknowledged, snapshot, state });
                disks.archives.insert(take.at, contents);
            }
            Request::Verify(request) => {
                let Some(snapshot) = self.snapshot_of(request) else { return };
                snapshot.verification_attempt = Some(Box::new(verification(request, VerificationOutcome::Running)));
            }
        }
        world.log(format_args!("n{} starts on operation {}, and pauses {:?}", job.host, job.operation, job.paused));
        job.due = world.now + world.rng.range(400, 2_500);
        self.running.push(job);
    }

    fn finish(&mut self, world: &mut World, disks: &Disks, job: &Job) {
        world.log(format_args!("n{} is done with operation {}", job.host, job.operation));
        match &job.request {
            Request::Take(take) => {
                let Some(backup) = self.backups.get_mut(&take.at) else { return };
                let contents = take.reservation.and_then(|volume| disks.contents(volume));
                // A dump reads in one transaction, for which it needs its instance.
                let has_source = if take.dump.is_some() {
                    world.running_containers().any(|(_, container)| Some(container.instance) == take.instance)
                } else {
                    backup.is_torn = contents.as_ref() != disks.archives.get(&take.at);
                    contents.is_some()
                };
                backup.state = if has_source { DataState::Kept } else { DataState::Failed("no source".to_owned()) };
            }
            Request::Verify(request) => {
                let Some(snapshot) = self.snapshot_of(request) else { return };
                snapshot.verification = Some(Box::new(verification(request, VerificationOutcome::Passed)));
                snapshot.verification_attempt = None;
            }
        }
    }

    /// Forgets the work of an agent that has stopped.
    fn abandon(&mut self, job: &Job) {
        match &job.request {
            Request::Take(take) => drop(self.backups.remove(&take.at)),
            Request::Verify(request) => {
                let Some(snapshot) = self.snapshot_of(request) else { return };
                snapshot.verification_attempt = None;
            }
        }
    }

    fn snapshot_of(&mut self, request: &VerificationRequest) -> Option<&mut DataSnapshot> {
        Some(&mut self.backups.get_mut(&request.snapshot.taken?)?.snapshot)
    }
}

impl Job {
    fn has_agent(&self, world: &World) -> bool {
        let host = &world.nodes[self.host];
        host.agent.is_some() && host.incarnation == self.incarnation
    }
}

impl Request {
    /// An agent runs one verification at a time, and one backup of each app.
    fn excludes(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Take(own), Self::Take(other)) => own.app == other.app,
            (Self::Verify(_), Self::Verify(_)) => true,
            _ => false,
        }
    }
}

fn verification(request: &VerificationRequest, outcome: VerificationOutcome) -> Verification {
    Verification { started: request.at, duration_ms: 0, node: request.node.clone(), outcome }
}
