//! The leader's tasks: their real decisions, with simulated I/O in place of the shells in `background`.

use super::delays::{Delays, Part};
use super::disks::{Disk, Disks};
use super::project::{DB, WEB};
use super::requests::{change_operation, change_volumes};
use super::store::Store;
use crate::mutants::{self, Mutant};
use crate::sim::EPOCH;
use crate::sim::world::World;
use cluster::backups::progress::{self, AgentStatus, Step};
use cluster::backups::{self, Listing, Observation};
use cluster::idleness::{Idleness, UsageReports};
use cluster::replication::{Monitor, Outcome};
use cluster::volume_moves::{self, Action, Attempts, Pass};
use cluster::{
    App, ClusterTime, Command, ImportSource, Operation, OperationId, OperationKind, SleepChange, State, Timestamp,
    VolumeChange, node_loss,
};
use model::operation::{OperationChange, VerificationRequest};
use std::collections::BTreeSet;

/// What the leader remembers during its term.
#[derive(Default)]
pub(super) struct Tasks {
    /// The server and its term.
    term: Option<(u64, u64)>,
    monitor: Monitor,
    idleness: Idleness,
    sent: BTreeSet<OperationId>,
    move_generation: u64,
    attempts: Attempts,
    /// The pass of a move that is in progress: what it has read, and when it ends.
    pass: Option<(Option<Disk>, u64)>,
}

/// One round of all tasks.
struct Round<'a> {
    memory: &'a mut Tasks,
    world: &'a mut World,
    delays: &'a Delays,
    disks: &'a mut Disks,
    store: &'a mut Store,
    /// The leader's own state, which may be stale.
    state: &'a State,
    db: &'a App,
    now: ClusterTime,
}

impl Tasks {
    /// Returns the commands that the leader submits.
    pub(super) fn tick(
        &mut self,
        world: &mut World,
        leader: Option<u64>,
        delays: &Delays,
        disks: &mut Disks,
        store: &mut Store,
    ) -> Vec<Command> {
        let Some(server) = leader.map(|id| &world.servers[&id]) else { return Vec::new() };
        let term = leader.zip(server.process.as_ref().map(|process| process.member.status().term));
        if term != self.term {
            *self = Self { term, ..Self::default() };
        }
        let (Some(state), Some(now)) = (server.state().cloned(), server.moment(world.now)) else { return Vec::new() };
        let Some(db) = state.live_app(&DB) else { return Vec::new() };
        let mut round = Round { memory: self, world, delays, disks, store, state: &state, db, now };
        let mut volume_changes = vec![round.replicate(), round.move_volume()];
        let (mut commands, mut changes) = (Vec::new(), Vec::new());
        if round.world.now.is_multiple_of(3 * super::TICK_MS) {
            commands = round.sleep_and_wake();
            volume_changes.push(round.restore());
            changes.extend(round.follow_schedule());
            changes.extend(state.agent_operations().filter_map(|operation| round.advance(operation)));
            changes.extend(state.void_backups().filter_map(|operation| round.discard(operation)));
        }
        commands.extend(volume_changes.into_iter().flatten().map(change_volumes));
        commands.extend(changes.into_iter().map(change_operation));
        commands
    }
}

impl Round<'_> {
    fn replicate(&mut self) -> Option<VolumeChange> {
        let (generation, monitor) = (self.db.replication.as_ref()?.generation, &mut self.memory.monitor);
        for probe in monitor.probes(self.state, self.db, self.now) {
            let volume = probe.volume;
            let outcome = if self.world.connected_host(&probe.node).is_some() && !self.delays.fails_probes {
                self.disks.probe(probe, self.world.now)
            } else {
                Outcome::Unreachable("no response".to_owned())
            };
            monitor.record(self.db, volume, outcome, self.now);
        }
        let step = monitor.next_step(self.state, self.db, self.now)?;
        Some(VolumeChange::StepReplication { app: DB.clone(), generation, step })
    }

    fn move_volume(&mut self) -> Option<VolumeChange> {
        let (current, memory) = (self.db.running_move()?, &mut *self.memory);
        let generation = current.generation;
        if std::mem::replace(&mut memory.move_generation, generation) != generation {
            (memory.attempts, memory.pass) = (Attempts::default(), None);
        }
        match volume_moves::next_action(self.state, self.db, &memory.attempts, self.now)? {
            Action::Submit(step) => return Some(VolumeChange::StepMove { app: DB.clone(), generation, step }),
            Action::Wait(_) => (memory.attempts.passes, memory.pass) = (Vec::new(), None),
            Action::Copy { from, to, is_final } => {
                let Some(host) = self.world.connected_host(&from).and(self.world.connected_host(&to)) else {
                    memory.attempts.was_interrupted |= memory.pass.take().is_some();
                    return None;
                };
                let now = self.world.now;
                memory
                    .pass
                    .get_or_insert_with(|| (self.disks.read(current.source), now + self.world.rng.range(200, 1_000)));
                let is_held =
                    self.delays.holds_part(OperationKind::Move, if is_final { Part::Last } else { Part::First });
                let (copy, _) = memory.pass.take_if(|(_, ends_at)| *ends_at <= now && !is_held)?;
                if let Some(copy) = copy.filter(|_| !(is_final && mutants::is_injected(Mutant::SkipsLastCopy))) {
                    self.disks.receive(host, current.target, copy);
                    self.world.nodes[host].engine.volumes.insert(current.target);
                }
                memory.attempts.passes.push(Pass { changed_bytes: 1, duration_ms: 1_000 });
            }
        }
        None
    }

    fn restore(&mut self) -> Option<VolumeChange> {
        let volume = node_loss::due_volume(self.state, self.db, self.now).filter(|_| self.is_current())?;
        let intact = self.store.intact(self.state);
        let backup = node_loss::last_verified(self.db, volume, &intact)?;
        let source = ImportSource { requested: backup.id(), taken: backup.taken };
        Some(VolumeChange::ReplaceLost { volume: volume.id, source })
    }

    fn sleep_and_wake(&mut self) -> Vec<Command> {
        let mut reports = UsageReports::default();
        reports.usage.external.extend((!self.delays.is_idle).then(|| WEB.clone()));
        let mut commands = self.memory.idleness.evaluate(self.state, &reports, self.now);
        let apps = self.state.woken_by(&reports.usage);
        if !apps.is_empty() {
            commands.push(Command::ChangeSleep { change: SleepChange::Wake { apps } });
        }
        commands
    }

    fn follow_schedule(&mut self) -> Option<OperationChange> {
        if self.world.faults_stopped || !self.is_current() {
            return None;
        }
        let listing = Listing { snapshots: self.store.offered(self.state), ..Listing::default() };
        let connected = self.state.nodes().filter(|node| self.world.connected_host(node.id()).is_some());
        let stores = connected.map(|node| (node.id().clone(), listing.clone())).collect();
        let (seen, at) = (Observation { stores, ..Observation::default() }, Timestamp(EPOCH + self.world.now));
        let report = backups::assess(self.state, self.db, &seen, at)?;
        if let Some((_, take)) = &report.take {
            return Some(OperationChange::BeginBackup(take.into()));
        }
        let start = report.verification.start?;
        let request = VerificationRequest { app: DB.clone(), snapshot: start.snapshot, node: start.node, at };
        Some(OperationChange::BeginVerification(request))
    }

    fn advance(&mut self, operation: &Operation) -> Option<OperationChange> {
        let (id, status) = (operation.id, self.status(operation));
        match progress::next_step(self.state, operation, &status, self.memory.sent.contains(&id), self.now)? {
            Step::Send => {
                self.memory.sent.insert(id);
                self.store.send(self.world, self.state, operation);
                None
            }
            Step::Evict if mutants::is_injected(Mutant::NeverFinishesBackups) => None,
            Step::Evict => Some(OperationChange::Finish { id, failure: None }),
            Step::Submit(change) => Some(change),
        }
    }

    fn discard(&mut self, operation: &Operation) -> Option<OperationChange> {
        match self.status(operation) {
            AgentStatus::Unreachable | AgentStatus::Working => return None,
            AgentStatus::Unknown if self.now.since_ms(operation.since) < progress::DELIVERY_MS => return None,
            _ => {}
        }
        self.store.backups.remove(&operation.backup()?.request.at);
        Some(OperationChange::Discarded(operation.id))
    }

    fn status(&self, operation: &Operation) -> AgentStatus {
        let host = operation.agent_node().and_then(|node| self.world.connected_host(node));
        host.map_or(AgentStatus::Unreachable, |_| AgentStatus::of(operation, &self.store.listing()))
    }

    /// Returns whether a linearizable read would return the leader's state.
    fn is_current(&self) -> bool {
        self.state.index() >= self.world.stats.entries
    }
}
