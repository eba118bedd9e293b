//! The contents of volumes. Every running container that mounts one writes to it, whatever the cluster believes.

use super::delays::{Delays, Part};
use super::project::{DB, MIGRATION, primary_volume};
use crate::sim::network::Host;
use crate::sim::world::World;
use cluster::replication::{Outcome, Probe};
use cluster::testing::database::Database;
use cluster::{Event, InstanceId, OperationKind, PromotionCause, ReplicationPhase, State, Timestamp};
use model::protocol::{Assignment, ReplicaStart};
use std::collections::{BTreeMap, BTreeSet};

/// How long a job works.
const JOB_MS: u64 = 1_000;

/// A migration fails if it has found no database after this long.
const CONNECT_MS: u64 = 15_000;

/// Identifies a history of writes. Copies and standbys continue it; an import or a forced promotion begins another.
pub type Timeline = u64;

/// The data in a volume or backup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contents {
    pub timeline: Timeline,
    /// The IDs of its writes, oldest first.
    pub writes: Vec<u64>,
}

#[derive(Debug, Default)]
pub struct Disks {
    /// The acknowledged writes, each with its position.
    pub acknowledged: BTreeMap<Timeline, Vec<(usize, u64)>>,
    /// The write that each instance of the release command made.
    pub migrations: BTreeMap<InstanceId, u64>,
    /// The running containers of the database, with their volumes.
    pub servers: BTreeMap<InstanceId, InstanceId>,
    /// The time since a write was last acknowledged.
    pub silent_ms: u64,
    /// The data of the backups, by the times that name them.
    pub archives: BTreeMap<Timestamp, Contents>,
    volumes: BTreeMap<InstanceId, Disk>,
    assignments: BTreeMap<InstanceId, Assignment>,
    /// The primary's volume in the table of each host's gateway.
    routes: BTreeMap<usize, InstanceId>,
    last_id: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Disk {
    host: usize,
    timeline: Timeline,
    database: Database,
}

impl Disks {
    pub fn contents(&self, volume: InstanceId) -> Option<Contents> {
        let disk = self.volumes.get(&volume)?;
        Some(Contents { timeline: disk.timeline, writes: disk.database.wal.clone()? })
    }

    /// Creates the volumes of a new container unless they exist, and loads its snapshot.
    pub(in crate::sim) fn mount(&mut self, host: usize, assignment: &Assignment) {
        for volume in assignment.mounted_reservations() {
            let timeline = self.next_id();
            let disk =
                self.volumes.entry(volume).or_insert_with(|| Disk { host, timeline, database: Database::default() });
            if assignment.replica != Some(ReplicaStart::Member) {
                let taken = assignment.spec.as_ref().and_then(|spec| spec.policy.settings.data_snapshot.get()?.taken);
                let archive = taken.and_then(|taken| self.archives.get(&taken));
                disk.database.wal.get_or_insert_with(|| archive.cloned().unwrap_or_default().writes);
            }
        }
        self.assignments.insert(assignment.instance, assignment.clone());
    }

    pub(in crate::sim) fn destroy(&mut self, volume: InstanceId) {
        self.volumes.remove(&volume);
    }

    pub(super) fn is_mounted_by(&self, volume: InstanceId, instance: InstanceId) -> bool {
        self.assignments[&instance].mounted_reservations().any(|mounted| mounted == volume)
    }

    /// Reads a volume's files for a move.
    pub(super) fn read(&self, volume: InstanceId) -> Option<Disk> {
        self.volumes.get(&volume).cloned()
    }

    pub(super) fn receive(&mut self, host: usize, volume: InstanceId, mut copy: Disk) {
        copy.database.stop();
        self.volumes.insert(volume, Disk { host, ..copy });
    }

    pub(super) fn probe(&mut self, probe: Probe, now: u64) -> Outcome {
        let Some(disk) = self.volumes.get_mut(&probe.volume).filter(|_| self.servers.contains_key(&probe.instance))
        else {
            return Outcome::Failed("no such container".to_owned());
        };
        if let Some(role) = probe.role {
            disk.database.store_role(role);
        }
        Outcome::Report(Box::new(disk.database.report(now)))
    }

    pub(super) fn follow(&mut self, state: &State, event: &Event) {
        if matches!(event, Event::PrimaryChanged { cause: PromotionCause::Forced, .. }) {
            let timeline = self.next_id();
            if let Some(disk) = primary_volume(state).and_then(|volume| self.volumes.get_mut(&volume.id)) {
                disk.timeline = timeline;
            }
        }
    }

    /// Lets each running container do its work.
    pub(super) fn tick(&mut self, world: &mut World, state: &State, delays: &Delays, paused: &BTreeSet<InstanceId>) {
        self.silent_ms += super::TICK_MS;
        self.find_servers(world);
        let running = world.running_containers().filter(|(_, container)| !paused.contains(&container.instance));
        let running: Vec<_> =
            running.map(|(host, container)| (host, container.instance, container.started_at)).collect();
        // A write that a client made through the database's name.
        let mut routed_write = None;
        for (_, instance, _) in &running {
            let assignment = &self.assignments[instance];
            let Some(volume) = assignment.mounted_reservations().next() else { continue };
            let Some(mut disk) = self.volumes.remove(&volume) else { continue };
            let writes = if assignment.replica.is_some() {
                self.run_replica(world, state, delays, volume, &mut disk)
            } else {
                let (id, wal) = (self.next_id(), disk.database.wal.get_or_insert_default());
                wal.push(id);
                vec![(wal.len() - 1, id)]
            };
            let is_routed = primary_volume(state).is_some_and(|primary| primary.holder == Some(*instance));
            if let Some((_, id)) = writes.last().filter(|_| is_routed) {
                (routed_write, self.silent_ms) = (Some(*id), 0);
            }
            self.acknowledged.entry(disk.timeline).or_default().extend(writes);
            self.volumes.insert(volume, disk);
        }
        for (host, instance, started_at) in running {
            if let Some(code) = self.run_job(delays, instance, world.now - started_at, routed_write) {
                world.nodes[host].engine.exit_container(&instance.to_string(), code, false);
                world.died(host, instance, code, false);
            }
        }
    }

    fn find_servers(&mut self, world: &World) {
        let running =
            world.running_containers().filter_map(|(_, container)| Some((container.instance, container.volume?)));
        for (instance, volume) in std::mem::replace(&mut self.servers, running.collect()) {
            if let Some(disk) = self.volumes.get_mut(&volume).filter(|_| !self.servers.contains_key(&instance)) {
                disk.database.stop();
            }
        }
    }

    /// Returns the writes that the replica acknowledges.
    fn run_replica(
        &mut self,
        world: &World,
        state: &State,
        delays: &Delays,
        volume: InstanceId,
        disk: &mut Disk,
    ) -> Vec<(usize, u64)> {
        let roles = state.app(&DB).and_then(|app| app.replication.as_deref());
        if let Some(roles) = roles.filter(|_| world.connected_host(&world.nodes[disk.host].id()).is_some()) {
            self.routes.insert(disk.host, roles.primary);
        }
        let own = roles.filter(|roles| roles.primary == volume);
        let is_slow = own.is_some_and(|roles| roles.system.is_some() && delays.holds_role(roles.phase));
        let mut writes = if is_slow { Vec::new() } else { disk.database.converge() };
        disk.database.is_refusing = delays.refusing == Some(volume);

        let source = self.routes.get(&disk.host).filter(|source| self.servers.values().any(|other| other == *source));
        if let Some(primary) = source.and_then(|source| self.volumes.get_mut(source)) {
            let (here, there) = (Host::Node(disk.host), Host::Node(primary.host));
            if disk.database.wal.is_none() {
                disk.timeline = primary.timeline;
            }
            if !world.network.is_cut(here, there) && !world.network.is_cut(there, here) {
                disk.database.stream_from(&mut primary.database, usize::MAX, world.now);
            }
        }
        // Clients find a primary once it is recorded as serving, and then write to it for as long as they can.
        if disk.database.is_writable() && own.is_none_or(|roles| roles.phase != ReplicationPhase::Promoting) {
            disk.database.commit(self.next_id());
        }
        writes.extend(disk.database.acknowledge());
        writes
    }

    /// Returns the exit code of a job that ends now.
    fn run_job(&mut self, delays: &Delays, instance: InstanceId, age_ms: u64, write: Option<u64>) -> Option<i64> {
        let spec = self.assignments[&instance].spec.as_ref().filter(|spec| spec.policy.is_job() && age_ms >= JOB_MS)?;
        if spec.id != *MIGRATION {
            return (!delays.holds(OperationKind::Job)).then_some(0);
        }
        if delays.holds_part(OperationKind::Release, Part::First) {
            return None;
        }
        let Some(write) = write else { return (age_ms >= CONNECT_MS).then_some(1) };
        self.migrations.insert(instance, write);
        Some(0)
    }

    const fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }
}
