//! Random operators who remove nodes, import data and restore the cluster, while hosts fail and a client writes.
//!
//! | Check | Rule |
//! |---|---|
//! | `data` | The database serves all acknowledged rows, or other data that the operator asked for. |
//! | `one writer` | It runs on two hosts only after a forced import, and never on two that are reachable. |
//! | `restore` | An instance that served before a restore keeps running and keeps its route. |
//! | `advice` | The suggested remedy works, and keeps all rows whose volume is on a reachable host. |
//! | `unknown` | Whichever stores fail, the advice is the best backup or says that it could not check. |

use super::hosts::{Bug, Rows, World, database, stateless};
use crate::support::{id, image};
use cluster::recovery::{self, BackupSearch, Loss, Remedy};
use cluster::*;
use model::protocol::{DataResponse, DataState};
use proptest::prelude::Rng as _;
use proptest::test_runner::{RngAlgorithm, TestRng};

const DB: &str = "/db";
const WEB: &str = "/web";
const RUNS: u8 = 100;
const ACTIONS: usize = 30;

/// The name of the check that failed, and what it saw.
type Violation = (&'static str, String);

#[derive(Clone, Copy, Debug)]
enum Action {
    BackUpCluster,
    Snapshot,
    Import,
    Restart,
    Update,
    Crash,
    CutOff,
    Heal,
    RemoveNode,
    Restore,
    StopOrStart,
    FollowAdvice,
    Wait,
}

/// The actions to choose from. The important ones occur twice.
const CHOICES: [Action; 16] = {
    use Action::*;
    [
        BackUpCluster,
        BackUpCluster,
        Snapshot,
        Import,
        Restart,
        Update,
        Crash,
        CutOff,
        Heal,
        RemoveNode,
        Restore,
        Restore,
        StopOrStart,
        FollowAdvice,
        FollowAdvice,
        Wait,
    ]
};

/// Each bug, with the check that finds it and the first actions of the runs that expose it.
const BUGS: [(Bug, &str, &[Action]); 6] = {
    use Action::*;
    [
        (Bug::ForgetsLostVolumes, "data", &[CutOff, RemoveNode, Wait, Wait]),
        (Bug::ForcesImports, "one writer", &[Snapshot, CutOff, Import]),
        (Bug::HidesSurvivors, "restore", &[Update, Restore]),
        (Bug::PublishesEarly, "restore", &[Update, Restore]),
        (Bug::HidesVolumes, "advice", &[Snapshot, Import, Wait, Wait, StopOrStart, Restore, FollowAdvice]),
        (Bug::IgnoresStoreErrors, "unknown", &[Snapshot, CutOff, FollowAdvice]),
    ]
};

struct Run {
    world: World,
    rng: TestRng,
    /// The acknowledged rows, and the host and volume that have them.
    rows: Rows,
    place: Option<(usize, InstanceId)>,
    /// Other data that the operator has asked for.
    requested: Vec<Rows>,
    backups: Vec<State>,
    log: Vec<String>,
}

impl Run {
    fn new(seed: u8, bug: Option<Bug>) -> Self {
        let mut world = World::new(3);
        world.bug = bug;
        world.cluster.put(database(DB)).unwrap();
        world.cluster.put(stateless(WEB, 2)).unwrap();
        world.settle();
        let (rng, backups) = (TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]), vec![world.cluster.state.clone()]);
        Self { world, rng, rows: Vec::new(), place: None, requested: Vec::new(), backups, log: Vec::new() }
    }

    fn below(&mut self, n: usize) -> usize {
        self.rng.next_u32() as usize % n
    }

    fn act(&mut self, action: Action) -> Result<(), Violation> {
        let cut_off =
            self.world.hosts.iter().position(|it| !it.is_reachable).filter(|_| matches!(action, Action::RemoveNode));
        let host = cut_off.unwrap_or_else(|| self.below(self.world.hosts.len()));
        self.log.push(format!("{action:?} on host {host}, data at {:?}", self.place));
        let state = &self.world.cluster.state;
        match action {
            Action::BackUpCluster => self.backups.push(state.clone()),
            Action::Snapshot => drop(self.world.snapshot(DB)),
            Action::Import => self.import(host)?,
            Action::Restart => drop(self.world.cluster.submit(Command::RestartApp { app: id(DB), force: true })),
            Action::Update => {
                let spec = image(stateless(WEB, host as u32 + 1), &format!("web:{}", self.log.len()));
                let _ = self.world.cluster.submit(Command::PutApps { apps: vec![(spec, Expect::Any)], force: true });
            }
            Action::Crash => self.world.crash_containers(host),
            Action::CutOff if self.world.hosts.iter().all(|it| it.is_reachable) => self.world.cut_off(host),
            Action::Heal => self.world.hosts.iter_mut().for_each(|it| it.is_reachable = true),
            Action::RemoveNode if !self.world.hosts[host].is_reachable => {
                self.world.crash_containers(host);
                let _ = self.world.remove_node(host);
            }
            Action::Restore => self.restore()?,
            Action::StopOrStart => {
                let instances = u32::from(state.app(&id(DB)).unwrap().current.spec.instances == 0);
                let apps = vec![Scaling { app: id(DB), instances, expect: Expect::Any }];
                let _ = self.world.cluster.submit(Command::ScaleApps { apps, force: true });
            }
            Action::FollowAdvice => self.follow_advice()?,
            _ => {}
        }
        // Some actions interrupt the work of the previous one.
        let seconds = [0, 1, 2, 12][self.below(4)];
        self.run(seconds)
    }

    /// Imports a snapshot. With the node cordoned, the data moves to another host.
    fn import(&mut self, host: usize) -> Result<(), Violation> {
        let Some((snapshot, rows)) = self.world.snapshots.last().cloned() else { return Ok(()) };
        let node = self.world.hosts[host].name.clone();
        let options = Some(CordonOptions { drains: false, reason: String::new(), for_ms: None });
        let _ = self.world.cluster.submit(Command::Cordon { node: node.clone(), options });
        let state = &self.world.cluster.state;
        let mut writers =
            state.instances().filter(|it| it.app == id(DB) && it.is_desired() && state.is_unreachable(it));
        let writer = writers.next().map(|it| it.id);
        drop(writers);
        let force = self.below(3) == 0;
        if self.world.import(DB, Some(&snapshot), force).is_ok() {
            if let Some(writer) = writer.filter(|_| !force) {
                return Err(("one writer", format!("an import was accepted while {writer} may be running")));
            }
            self.requested.push(rows);
        }
        let _ = self.world.cluster.submit(Command::Cordon { node, options: None });
        Ok(())
    }

    fn restore(&mut self) -> Result<(), Violation> {
        self.run(25)?;
        let state = &self.world.cluster.state;
        let is_quiet = state.active_deployments().next().is_none() && self.world.hosts.iter().all(|it| it.is_reachable);
        let serving = [DB, WEB].map(|app| self.world.routed(app));
        let chosen = self.below(self.backups.len());
        self.log.push(format!("restores backup {chosen}"));
        self.world.restore(self.backups[chosen].clone());
        // Backups of another history would not be restored again.
        self.backups.truncate(chosen + 1);
        // An import that was in progress in the backup is repeated at the operator's request.
        let import = self.backups[chosen].app(&id(DB)).unwrap().running_import().and_then(|it| it.source.as_ref());
        let source = self.world.snapshots.iter().find(|it| import.is_some_and(|source| source.taken == it.0.taken));
        self.requested.extend(source.filter(|_| !is_quiet).map(|it| it.1.clone()));
        for _ in 0..20 {
            self.run(1)?;
            for (app, before) in [DB, WEB].iter().zip(&serving).filter(|_| is_quiet) {
                let now = self.world.routed(app);
                if let Some(lost) = before.iter().find(|it| !now.contains(it)) {
                    return Err(("restore", format!("{lost:?} of {app} no longer serves")));
                }
            }
        }
        Ok(())
    }

    fn follow_advice(&mut self) -> Result<(), Violation> {
        let state = self.world.cluster.state.clone();
        let app = state.app(&id(DB)).unwrap();
        let Some(loss) = recovery::losses(&state, app).into_iter().next().filter(|_| !state.is_restoring()) else {
            return Ok(());
        };
        let remedy = recovery::remedy(&state, app, loss);
        self.log.push(format!("{loss:?}: {remedy:?}"));
        let (result, data) = match remedy {
            Remedy::RestoreVolume => {
                let rows = self.world.hosts.iter().find_map(|it| it.disk.get(&loss.volume())).cloned();
                (self.world.restore_volume(loss.volume(), DB), rows)
            }
            Remedy::AdoptOrphan(_) => (self.world.adopt(DB), None),
            _ => {
                let usable: Vec<DataSnapshot> = self.world.snapshots.iter().map(|it| it.0.clone()).collect();
                self.check_searches(&state, loss, &usable)?;
                let Some(backup) = recovery::last_good_backup(&state, app, loss, &usable) else { return Ok(()) };
                let rows = self.world.snapshots.iter().find(|it| it.0 == *backup).map(|it| it.1.clone());
                (self.world.import(DB, Some(backup), true), rows)
            }
        };
        result.map_err(|rejected| ("advice", format!("{remedy:?} was rejected: {rejected}")))?;
        let is_known = |host: usize| state.node(&self.world.hosts[host].name).is_some_and(|it| !it.is_lost());
        let has_survived = self.place.is_some_and(|(host, _)| is_known(host)) && self.requested.is_empty();
        if remedy == Remedy::RestoreVolume && has_survived && data.as_ref().is_some_and(|it| *it != self.rows) {
            return Err(("advice", format!("it restores {data:?}, although {:?} survives", self.rows)));
        }
        self.requested.extend(data);
        Ok(())
    }

    /// Searches for the backups in `stored`, with each node disconnected, failing, missing the newest one or working.
    fn check_searches(&self, state: &State, loss: Loss<'_>, stored: &[DataSnapshot]) -> Result<(), Violation> {
        let app = state.app(&id(DB)).unwrap();
        let best = recovery::last_good_backup(state, app, loss, stored);
        let listed = || stored.iter().rev().map(|snapshot| DataResponse::Snapshot(snapshot.clone(), DataState::Kept));
        for faults in 0..1_u32 << (2 * self.world.hosts.len()) {
            let mut search = BackupSearch::default();
            for (n, host) in self.world.hosts.iter().enumerate() {
                let reason = "timeout".to_owned();
                let responses = match (faults >> (2 * n)) & 3 {
                    0 => continue,
                    1 if self.world.bug == Some(Bug::IgnoresStoreErrors) => Ok(Vec::new()),
                    1 => Err(reason),
                    2 => Ok(listed().skip(1).chain([DataResponse::Incomplete { reason }]).collect()),
                    _ => Ok(listed().collect()),
                };
                search.record(&host.name, responses);
            }
            let found = recovery::last_good_backup(state, app, loss, &search.usable);
            let taken = |snapshot: &DataSnapshot| snapshot.taken;
            if found.map(taken) != best.map(taken) && search.unread(state, app, loss.node(), found).is_none() {
                return Err(("unknown", format!("it is sure of {found:?}, although the store has {best:?}")));
            }
        }
        Ok(())
    }

    /// Runs the cluster, and writes a row each second.
    fn run(&mut self, seconds: u64) -> Result<(), Violation> {
        for _ in 0..seconds {
            self.world.run(1);
            let reachable = self.world.hosts.iter().filter(|it| it.is_reachable).flat_map(|it| &it.containers);
            let is_managed = |instance| self.world.cluster.state.instance(instance).is_some_and(|it| it.is_desired());
            let writers =
                reachable.filter(|(instance, it)| it.app == id(DB) && it.is_running && is_managed(**instance));
            if writers.count() > 1 || self.world.routed(DB).len() > 1 {
                return Err(("one writer", "two instances accept writes".to_owned()));
            }
            let Some(served) = self.world.read(DB) else { continue };
            if served != self.rows && !self.requested.contains(&served) {
                return Err(("data", format!("it serves {served:?} instead of {:?}", self.rows)));
            }
            if self.world.cluster.app(DB).running_import().is_none() && self.place != self.world.served_volume(DB) {
                self.requested.clear();
            }
            self.world.write(DB, self.rng.next_u64() % 1000);
            (self.rows, self.place) = (self.world.read(DB).unwrap(), self.world.served_volume(DB));
        }
        Ok(())
    }
}

/// Runs the `first` actions, and then `n_random` others.
fn simulate(seed: u8, bug: Option<Bug>, first: &[Action], n_random: usize) -> Result<(), (Violation, Vec<String>)> {
    let mut run = Run::new(seed, bug);
    let random: Vec<Action> = (0..n_random).map(|_| CHOICES[run.below(CHOICES.len())]).collect();
    let result = run.run(1).and_then(|()| first.iter().chain(&random).try_for_each(|action| run.act(*action)));
    result.map_err(|violation| (violation, run.log))
}

#[test]
fn invariants_hold() {
    let failure = |seed: u8| {
        let first = BUGS.get(usize::from(seed) % (2 * BUGS.len())).map_or(&[][..], |it| it.2);
        simulate(seed, None, first, ACTIONS).err().map(|it| format!("seed {seed}: {it:#?}"))
    };
    let failures: Vec<String> = (0..RUNS).filter_map(failure).collect();
    assert!(failures.is_empty(), "{} runs failed:\n{}", failures.len(), failures.join("\n"));
}

#[test]
fn checks_find_every_injected_bug() {
    for (bug, check, actions) in BUGS {
        let finds = |seed| simulate(seed, Some(bug), actions, 0).is_err_and(|((name, _), _)| name == check);
        assert!((0..RUNS).any(finds), "the check `{check}` does not find {bug:?}");
    }
}
