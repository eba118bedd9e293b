//! What makes an operation of each kind begin: a user's request, a fault, or a change in the traffic.

use super::delays::Delays;
use super::disks::Disks;
use super::project::{DB, GROUP, PASSWORD, Project, WEB, primary_volume};
use super::store::Store;
use crate::sim::EPOCH;
use crate::sim::rng::Rng;
use crate::sim::world::World;
use cluster::state::replicas::is_up;
use cluster::testing::conflicts::Pair;
use cluster::{
    App, AppId, AppSpec, Ciphertext, Command, CordonOptions, Expect, ImportOptions, ImportSource, InstanceId, NodeId,
    OperationKind as Kind, PathId, ReplicationPhase, Scaling, SleepChange, State, Timestamp, VolumeChange,
    volume_moves,
};
use model::operation::{BackupRequest, OperationChange, VerificationRequest};
use std::collections::BTreeSet;

/// One attempt to begin an operation.
pub(super) struct Attempt<'a> {
    pub(super) world: &'a mut World,
    pub(super) state: &'a State,
    pub(super) delays: &'a mut Delays,
    pub(super) disks: &'a Disks,
    pub(super) store: &'a mut Store,
    pub(super) project: &'a mut Project,
    /// The hosts that attempts have powered off.
    pub(super) off: &'a mut Vec<usize>,
    /// The run's only pair, if it has one.
    pub(super) pair: Option<Pair>,
    /// Makes the same choices in each attempt at one operation.
    pub(super) variant: Rng,
    /// The time since the first attempt.
    pub(super) waited_ms: u64,
}

pub(super) fn change_operation(change: OperationChange) -> Command {
    Command::ChangeOperation { change: Box::new(change) }
}

pub(super) const fn change_volumes(change: VolumeChange) -> Command {
    Command::ChangeVolumes { change }
}

impl Attempt<'_> {
    pub(super) fn begin(mut self, kind: Kind) -> Option<Command> {
        let (state, force) = (self.state, self.variant.chance(200));
        let db = state.app(&DB)?;
        match kind {
            Kind::Deploy => self.deploy(force),
            Kind::Canary | Kind::Release => {
                // Each takes a while to begin, and another request would be refused.
                let is_requested = self.waited_ms >= 1_000 && state.app(&WEB)?.deployment.is_some();
                (!is_requested).then(|| put(self.project.web(&mut self.world.rng), force))
            }
            Kind::Rotation => {
                let sealed = Ciphertext::new(self.world.rng.any().to_be_bytes().to_vec());
                Some(Command::SetSecret { path: PASSWORD.clone(), sealed, restart: false, force })
            }
            Kind::Import => {
                let backup = self.store.intact(state).pop();
                let source = backup.map(|backup| ImportSource { requested: backup.id(), taken: backup.taken });
                let options = ImportOptions { volume: None, force };
                Some(change_volumes(VolumeChange::Import { app: DB.clone(), source, options }))
            }
            Kind::Restore => {
                if db.running_import().is_none_or(|import| !import.is_automatic || self.off.is_empty()) {
                    self.delays.fails_probes = true;
                    self.power_off_primary();
                }
                None
            }
            Kind::Move => {
                let source = self.pick(state.volumes_of(db))?;
                let best = volume_moves::choose_target(state, source, None, state.moment()).ok();
                let to = best.or_else(|| self.pick(state.nodes()).map(|node| node.id().clone()))?;
                Some(change_volumes(VolumeChange::Move { volume: source.id, to }))
            }
            Kind::Snapshot | Kind::Dump => self.back_up(db, kind),
            Kind::Verification => {
                let (snapshot, node) = (self.store.intact(state).pop()?.id(), primary_volume(state)?.node.clone());
                let request = VerificationRequest { app: DB.clone(), snapshot, node, at: self.time() };
                Some(change_operation(OperationChange::BeginVerification(request)))
            }
            Kind::Switchover => {
                let roles = db.replication.as_ref()?;
                if self.variant.chance(500) && is_up(state, db, roles.primary) {
                    Some(switch_over(self.pick(roles.synchronous.iter().copied())?, false))
                } else {
                    self.drain(&primary_volume(state)?.node)
                }
            }
            Kind::Failover => self.fail_over(db),
            Kind::Sleep => {
                self.delays.is_idle = true;
                // The leader may have decided this just before another operation began.
                let change = SleepChange::Sleep { environments: [GROUP.clone()].into(), apps: BTreeSet::new() };
                (self.waited_ms > 3_000).then_some(Command::ChangeSleep { change })
            }
            Kind::Wake => {
                self.delays.is_idle = false;
                None
            }
            Kind::Drain => {
                let busy = state.agent_operations().find_map(|operation| operation.agent_node());
                self.drain(busy.or(primary_volume(state).map(|volume| &volume.node))?)
            }
            Kind::Start => {
                let volume = primary_volume(state)?.id;
                let mounts = |id: InstanceId| id == volume;
                let victim = self.pick(state.instances().filter(|instance| {
                    instance.reservation.into_iter().chain(instance.shared.values().copied()).any(mounts)
                }))?;
                Some(Command::Kill { instances: vec![victim.id], scale: false, force: true, wipe: false })
            }
            // It has a schedule.
            Kind::Job => None,
        }
    }

    fn deploy(&mut self, force: bool) -> Option<Command> {
        let state = self.state;
        Some(match self.variant.below(if self.pair.is_some() { 1 } else { 8 }) {
            1 => {
                Command::ScaleApps { apps: vec![Scaling { app: DB.clone(), instances: 0, expect: Expect::Any }], force }
            }
            2 | 3 => {
                Command::RestartApp { app: self.pick(state.apps().filter(|app| !app.is_job()))?.id.clone(), force }
            }
            4 => self.project.deploy(&mut self.world.rng),
            _ => put(self.project.database(&mut self.world.rng), force),
        })
    }

    fn back_up(&mut self, db: &App, kind: Kind) -> Option<Command> {
        let is_of_web = self.pair.map_or_else(|| self.variant.chance(200), |(_, newcomer)| newcomer == Kind::Drain);
        let (app, volume): (&AppId, _) = if kind == Kind::Dump && is_of_web && self.delays.holds(kind) {
            (&WEB, None)
        } else if db.backup_kind() == kind {
            (&DB, Some(primary_volume(self.state)?.data_id()))
        } else {
            self.project.dumps = kind == Kind::Dump;
            let spec = AppSpec { policy: self.project.database(&mut self.world.rng).policy, ..db.current.spec.clone() };
            return Some(put(spec, false));
        };
        let (name, at) = (PathId::from(app), self.time());
        let request = BackupRequest { app: app.clone(), name, at, volume, instance: None, keep: u32::MAX, due: None };
        Some(change_operation(OperationChange::BeginBackup(request)))
    }

    fn fail_over(&mut self, db: &App) -> Option<Command> {
        let (roles, disks) = (db.replication.as_ref()?, self.disks);
        let (is_impatient, cuts_power) = (self.variant.chance(500), self.variant.chance(500));
        let is_promoting = roles.phase == ReplicationPhase::Promoting && roles.promotion.is_some();
        if is_promoting || !is_up(self.state, db, roles.primary) {
            let to = self.pick(roles.standbys.iter().copied().filter(|standby| disks.contents(*standby).is_some()))?;
            return (is_impatient || self.waited_ms > 15_000).then(|| switch_over(to, is_promoting));
        }
        if !roles.synchronous.is_empty() {
            self.delays.refusing = Some(roles.primary);
            if cuts_power {
                self.power_off_primary();
            }
        }
        None
    }

    fn power_off_primary(&mut self) {
        let node = primary_volume(self.state).filter(|volume| !volume.unused).map(|volume| &volume.node);
        if let Some(host) = node.and_then(|node| self.world.connected_host(node)) {
            self.world.power_off(host);
            self.off.push(host);
        }
    }

    fn drain(&mut self, node: &NodeId) -> Option<Command> {
        let for_ms = Some(self.world.rng.range(5_000, 15_000));
        let options = Some(CordonOptions { drains: true, for_ms, ..CordonOptions::default() });
        self.state.node(node)?.cordon.is_none().then(|| Command::Cordon { node: node.clone(), options })
    }

    /// Returns a time that differs from those of the leader's requests.
    fn time(&self) -> Timestamp {
        Timestamp(EPOCH + self.world.now - 1)
    }

    fn pick<T: Copy>(&mut self, items: impl Iterator<Item = T>) -> Option<T> {
        let items: Vec<T> = items.collect();
        items.get(self.world.rng.below(items.len() as u64) as usize).copied()
    }
}

fn put(spec: AppSpec, force: bool) -> Command {
    Command::PutApps { apps: vec![(spec, Expect::Any)], force }
}

fn switch_over(to: InstanceId, force: bool) -> Command {
    change_volumes(VolumeChange::Switchover { app: DB.clone(), to, force })
}
