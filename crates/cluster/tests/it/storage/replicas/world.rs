//! Three nodes with a replicated service: the real state machine, planner and monitor, around modelled databases.
//!
//! Clients write to every server that accepts writes, whatever the gateways say. Each tick checks that the primary and
//! every synchronous standby have the acknowledged commits.

use crate::storage::volumes::database;
use crate::support::*;
use cluster::replication::{Monitor, Outcome, Probe};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::state::replicas::running_instance;
use cluster::testing::database::{Bug, Database};
use cluster::*;
use model::protocol::{ObservedState, PullResult, ReplicaStart};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const DB: &str = "/db";
pub(super) const NODES: [&str; 3] = ["n1", "n2", "n3"];
const TICK_MS: u64 = 200;
const HEARTBEAT_TIMEOUT_MS: u64 = 5_000;

/// Stands for the leader in [`World::cuts`].
pub(super) const LEADER: usize = NODES.len();

#[derive(Clone, Debug, Default)]
pub(super) struct Host {
    pub(super) is_off: bool,
    pub(super) is_frozen: bool,
    /// The most commits that its standby receives per tick, if it is slow.
    pub(super) bandwidth: Option<usize>,
    /// The instances whose containers run.
    containers: BTreeSet<InstanceId>,
    /// The primary's volume in its gateway's table.
    route: Option<InstanceId>,
    heard_at: u64,
}

enum Message {
    Probe { term: u64, probe: Probe },
    Outcome { term: u64, volume: InstanceId, outcome: Outcome },
    Step { generation: u64, step: ReplicationStep },
}

pub(super) struct World {
    pub(super) cluster: Cluster,
    pub(super) rng: fastrand::Rng,
    pub(super) hosts: [Host; 3],
    /// The packets that are dropped, by sender and receiver.
    pub(super) cuts: BTreeSet<(usize, usize)>,
    /// Some messages arrive many seconds late.
    pub(super) has_delays: bool,
    /// The acknowledged commits, with their positions.
    pub(super) acknowledged: Vec<(usize, u64)>,
    pub(super) violation: Option<String>,
    pub(super) databases: BTreeMap<InstanceId, (usize, Database)>,
    bug: Option<Bug>,
    monitor: Monitor,
    term: u64,
    messages: Vec<(u64, Message)>,
    n_commits: u64,
}

/// The service with `n` replicas.
pub(super) fn replicated(n: u32) -> AppSpec {
    let mut spec = image(plain(), "replica");
    spec.instances = n;
    spec.policy.add_labels([("EKIDEN_REPLICA_COMMAND", "replica"), ("EKIDEN_REPLACE_AFTER", "30")]);
    spec
}

/// The service without replicas.
pub(super) fn plain() -> AppSpec {
    let mut spec = database(1);
    spec.policy.add_labels([("EKIDEN_BACKING_SERVICE", "postgres:17")]);
    spec
}

impl World {
    /// Returns a world in which `spec` runs.
    pub(super) fn new(seed: u64, spec: AppSpec, bug: Option<Bug>) -> Self {
        let mut cluster = Cluster::with_nodes(0);
        cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
        let mut world = Self {
            cluster,
            rng: fastrand::Rng::with_seed(seed),
            hosts: Default::default(),
            cuts: BTreeSet::new(),
            has_delays: false,
            acknowledged: Vec::new(),
            violation: None,
            databases: BTreeMap::new(),
            bug,
            monitor: Monitor::default(),
            term: 0,
            messages: Vec::new(),
            n_commits: 0,
        };
        world.tick();
        world.cluster.put(spec).unwrap();
        world.settle();
        world
    }

    pub(super) fn roles(&self) -> &Replication {
        self.cluster.app(DB).replication.as_ref().expect("the service has roles")
    }

    pub(super) fn host_of(&self, volume: InstanceId) -> usize {
        let node = &self.cluster.state.reservation(volume).expect("a known volume").node;
        NODES.iter().position(|name| *name == node.as_str()).unwrap()
    }

    pub(super) fn cut_power(&mut self, host: usize) {
        (self.hosts[host].is_off, self.hosts[host].containers) = (true, BTreeSet::new());
        self.databases.values_mut().filter(|(on, _)| *on == host).for_each(|(_, database)| database.cut_power());
    }

    /// Elects another leader. The messages of the former one still arrive.
    pub(super) fn change_leader(&mut self) {
        (self.term, self.monitor) = (self.term + 1, Monitor::default());
        self.cluster.work_queue = WorkQueue::everything(&self.cluster.state);
    }

    pub(super) fn heal(&mut self) {
        self.cuts.clear();
        for host in &mut self.hosts {
            (host.is_off, host.is_frozen, host.bandwidth) = (false, false, None);
        }
    }

    pub(super) fn run(&mut self, ms: u64) {
        (0..ms / TICK_MS).for_each(|_| self.tick());
    }

    /// Runs until `is_done`, for at most three minutes. Returns the time that it took.
    pub(super) fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) -> Option<u64> {
        (1..900)
            .find(|_| {
                self.tick();
                is_done(self)
            })
            .map(|ticks| ticks * TICK_MS)
    }

    /// Returns whether the service runs as desired and its last commit was acknowledged.
    pub(super) fn is_settled(&self) -> bool {
        let app = self.cluster.app(DB);
        let runs = |instance: &&InstanceId| self.hosts.iter().any(|host| host.containers.contains(instance));
        let wanted = self.cluster.wanted(DB);
        let is_whole = [wanted.len(), wanted.iter().filter(runs).count()] == [app.desired_count() as usize; 2]
            && app.replication.as_ref().is_none_or(|roles| roles.is_complete(app.desired_count()));
        let is_writing = self.acknowledged.last().is_some_and(|(_, id)| id + 2 >= self.n_commits);
        is_whole && !self.cluster.is_deploying() && (is_writing || !app.is_replicated())
    }

    #[track_caller]
    pub(super) fn settle(&mut self) {
        let is_settled = self.run_until(Self::is_settled).is_some();
        assert!(
            is_settled || self.bug.is_some(),
            "{}: {:#?}",
            self.cluster.summary(DB),
            self.cluster.app(DB).replication
        );
        assert!(self.violation.is_none() || self.bug.is_some(), "{:?}", self.violation);
    }

    fn tick(&mut self) {
        self.cluster.wait(TICK_MS);
        (0..NODES.len()).for_each(|host| self.run_agent(host));
        self.run_leader();
        let now = self.cluster.now;
        for (_, message) in self.messages.extract_if(.., |(at, _)| *at <= now).collect::<Vec<_>>() {
            self.deliver(message);
        }
        let volumes: Vec<InstanceId> = self.databases.keys().copied().filter(|volume| self.runs(*volume)).collect();
        let n_checked = self.acknowledged.len().saturating_sub(1);
        for volume in volumes {
            self.run_database(volume);
        }
        self.check(n_checked);
    }

    fn is_awake(&self, host: usize) -> bool {
        host == LEADER || !(self.hosts[host].is_off || self.hosts[host].is_frozen)
    }

    /// A TCP connection needs both directions.
    fn is_connected(&self, a: usize, b: usize) -> bool {
        self.is_awake(a) && self.is_awake(b) && !self.cuts.contains(&(a, b)) && !self.cuts.contains(&(b, a))
    }

    fn runs(&self, volume: InstanceId) -> bool {
        let (host, holder) =
            (self.databases[&volume].0, self.cluster.state.reservation(volume).and_then(|volume| volume.holder));
        self.is_awake(host) && holder.is_some_and(|holder| self.hosts[host].containers.contains(&holder))
    }

    fn run_agent(&mut self, host: usize) {
        let (name, now) = (NodeId::new(NODES[host]), self.cluster.now);
        let is_lost = self.cluster.state.node(&name).map(|node| node.is_lost());
        if !self.is_connected(host, LEADER) {
            if is_lost == Some(false) && now - self.hosts[host].heard_at >= HEARTBEAT_TIMEOUT_MS {
                self.cluster.submit(Command::MarkLost { node: name }).unwrap();
            }
            return;
        }
        self.hosts[host].heard_at = now;
        if is_lost != Some(false) {
            let mut node = node(NODES[host], &[]);
            node.versions.insert(PROTOCOL_REVISION_KEY.to_owned(), PROTOCOL_REVISION.to_string());
            self.cluster.submit(Command::Register { node }).unwrap();
        }
        let state = &self.cluster.state;
        let Some(app) = state.app(&id(DB)) else { return };
        self.hosts[host].route = app.replication.as_ref().map(|roles| roles.primary);
        let own: Vec<_> = state.instances_of(app).filter(|instance| instance.node == name).cloned().collect();
        let is_pulling = app.target_pulls().is_some_and(|pulls| pulls.contains_key(&name))
            && !app.has_image_on(&name, state.moment());
        if let Some(request) = state.pull_request(&id(DB)).filter(|_| is_pulling) {
            let result = PullResult { app: request.app, run: request.run, error: None };
            let _ = self.cluster.submit(Command::ReportPull { node: name, result });
        }
        for instance in own {
            if self.rng.bool() {
                self.run_instance(host, &instance);
            }
        }
    }

    fn run_instance(&mut self, host: usize, instance: &Instance) {
        let volume = instance.reservation.expect("a resident instance");
        let (_, database) = self.databases.entry(volume).or_insert_with(|| (host, Database::new(self.bug)));
        let containers = &mut self.hosts[host].containers;
        let seen = if instance.goal != Goal::Run {
            database.stop();
            containers.remove(&instance.id);
            ObservedState::Removed
        } else if instance.condition == Condition::Staging {
            if self.cluster.state.assignment(instance).replica != Some(ReplicaStart::Member) {
                database.wal.get_or_insert_default();
            }
            containers.insert(instance.id);
            ObservedState::Running {
                ip: None,
                health: Health::Healthy,
                checks: Vec::new(),
                readiness: Readiness::default(),
            }
        } else if instance.is_running() && !containers.contains(&instance.id) {
            ObservedState::Ended(Termination {
                kind: TerminationKind::Vanished,
                exit_code: Some(255),
                message: String::new(),
            })
        } else {
            return;
        };
        self.cluster.report(instance.id, seen);
    }

    fn run_leader(&mut self) {
        let (state, now, term) = (&self.cluster.state, ClusterTime(self.cluster.now), self.term);
        let Some(app) = state.live_app(&id(DB)) else { return };
        let Some(roles) = app.replication.clone() else { return };
        let probes = self.monitor.probes(state, app, now);
        let step = self.monitor.next_step(state, app, now);
        let is_lost = state
            .reservation(roles.primary)
            .and_then(|volume| state.node(&volume.node))
            .is_some_and(|node| node.is_lost());
        let reckless = roles.standbys.iter().find(|standby| running_instance(state, **standby).is_some());
        if let Some(to) = reckless.copied().filter(|_| is_lost && self.bug == Some(Bug::PromotesAnyStandby)) {
            let _ = self
                .cluster
                .submit(Command::ChangeVolumes { change: VolumeChange::Switchover { app: id(DB), to, force: true } });
        }
        for probe in probes {
            self.send(Message::Probe { term, probe });
        }
        if let Some(step) = step {
            self.send(Message::Step { generation: roles.generation, step });
        }
    }

    fn send(&mut self, message: Message) {
        let is_late = self.has_delays && self.rng.u8(..8) == 0;
        let delay_ms = if is_late { self.rng.u64(..12_000) } else { self.rng.u64(..300) };
        self.messages.push((self.cluster.now + delay_ms, message));
    }

    fn deliver(&mut self, message: Message) {
        let now = self.cluster.now;
        match message {
            Message::Probe { term, probe: Probe { volume, instance, role, .. } } => {
                let host = self.databases[&volume].0;
                // A request may arrive although no response gets back.
                let arrives = self.is_awake(host) && !self.cuts.contains(&(LEADER, host));
                let mut outcome = Outcome::Failed("no such container".to_owned());
                if let Some((_, database)) = self
                    .databases
                    .get_mut(&volume)
                    .filter(|_| arrives && self.hosts[host].containers.contains(&instance))
                {
                    if let Some(role) = role {
                        database.store_role(role);
                    }
                    outcome = Outcome::Report(Box::new(database.report(now)));
                }
                if !self.is_connected(host, LEADER) {
                    outcome = Outcome::Unreachable("not connected".to_owned());
                }
                self.send(Message::Outcome { term, volume, outcome });
            }
            Message::Outcome { term, volume, outcome } => {
                if let Some(app) = self.cluster.state.app(&id(DB)).filter(|_| term == self.term) {
                    self.monitor.record(app, volume, outcome, ClusterTime(now));
                }
            }
            Message::Step { generation, step } => {
                let change = VolumeChange::StepReplication { app: id(DB), generation, step };
                if self.cluster.submit(Command::ChangeVolumes { change }).is_ok() {
                    self.check(0);
                }
            }
        }
    }

    fn run_database(&mut self, volume: InstanceId) {
        let (host, mut database) = self.databases.remove(&volume).expect("a known volume");
        if self.rng.bool() {
            self.acknowledged.extend(database.converge());
        }
        let source = self.hosts[host].route.filter(|source| self.databases.contains_key(source) && self.runs(*source));
        if let Some(source) = source.filter(|source| self.is_connected(host, self.databases[source].0)) {
            let (_, primary) = self.databases.get_mut(&source).expect("a known volume");
            database.stream_from(primary, self.hosts[host].bandwidth.unwrap_or(usize::MAX), self.cluster.now);
        }
        if database.is_writable() && self.has_clients(volume) {
            self.n_commits += 1;
            database.commit(self.n_commits);
        }
        self.acknowledged.extend(database.acknowledge());
        self.databases.insert(volume, (host, database));
    }

    /// Clients find a primary once it has been recorded as serving, and keep writing to it for as long as they can.
    fn has_clients(&self, volume: InstanceId) -> bool {
        let roles = self.cluster.state.app(&id(DB)).and_then(|app| app.replication.as_deref());
        roles.is_some_and(|roles| roles.primary != volume || roles.phase != ReplicationPhase::Promoting)
    }

    /// Checks the acknowledged commits from the `first` on.
    fn check(&mut self, first: usize) {
        let roles = self.cluster.state.app(&id(DB)).and_then(|app| app.replication.as_deref());
        let Some(roles) = roles.filter(|roles| roles.phase != ReplicationPhase::Unconfirmed) else { return };
        for volume in roles.synchronous.iter().chain([&roles.primary]) {
            let wal = self.databases.get(volume).and_then(|(_, database)| database.wal.as_deref()).unwrap_or_default();
            if let Some((_, id)) =
                self.acknowledged[first..].iter().find(|(position, id)| wal.get(*position) != Some(id))
            {
                self.violation.get_or_insert_with(|| {
                    format!("at {} ms, {volume} lacks commit {id}: {roles:?}", self.cluster.now)
                });
            }
        }
    }
}
