//! A cluster with real agents, whose containers and volumes are in memory. Every operation completes immediately.

use crate::storage::sharing::current_node;
use crate::support::{Cluster, id, node};
use agent_core::{
    Agent, Container, ContainerOrigin, Exit, Input, ListedContainer, ListedState, OperationResult, Output,
    ProbeOutcome, SaveDiagnosticsResult, SavedState, Settings,
};
use cluster::restored::first_entry;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::*;
use model::gateway::Table;
use model::protocol::{Assignment, Inventory};
use std::collections::{BTreeMap, BTreeSet};

/// The content of a volume or a snapshot.
pub(super) type Rows = Vec<u64>;

/// A bug that the checks must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Bug {
    /// Removing a node makes its apps forget that they had data.
    ForgetsLostVolumes,
    /// An import never asks for `force`.
    ForcesImports,
    /// Agents do not report the instances that are newer than the backup.
    HidesSurvivors,
    /// Agents do not report which volumes they have.
    HidesVolumes,
    /// Gateways get the restored state's routing table immediately.
    PublishesEarly,
    /// A store that cannot be listed counts as empty.
    IgnoresStoreErrors,
}

/// A container on a [`Host`].
#[derive(Clone, Debug)]
pub(super) struct TestContainer {
    pub(super) app: AppId,
    pub(super) volume: Option<InstanceId>,
    pub(super) is_running: bool,
}

pub(super) struct Host {
    pub(super) name: NodeId,
    agent: Agent,
    pub(super) containers: BTreeMap<InstanceId, TestContainer>,
    pub(super) disk: BTreeMap<InstanceId, Rows>,
    /// It can reach the servers.
    pub(super) is_reachable: bool,
    /// What its connection has been sent, while it has one.
    sent: Option<BTreeSet<InstanceId>>,
}

pub(super) struct World {
    pub(super) cluster: Cluster,
    pub(super) hosts: Vec<Host>,
    pub(super) snapshots: Vec<(DataSnapshot, Rows)>,
    /// The gateways' routing table.
    pub(super) table: Table,
    pub(super) bug: Option<Bug>,
    /// The agents register as able to mount shared volumes. They do not pull images, so no app may be updated.
    pub(super) shares_volumes: bool,
    /// The agents' monotonic clock.
    clock: Timestamp,
    n_restores: u64,
}

impl World {
    /// Returns a cluster with the hosts `n1`, `n2`, ….
    pub(super) fn new(n_hosts: usize) -> Self {
        let mut cluster = Cluster::with_nodes(0);
        cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
        let (hosts, snapshots, table) = Default::default();
        let mut world = Self {
            cluster,
            hosts,
            snapshots,
            table,
            bug: None,
            shares_volumes: false,
            clock: Timestamp(1),
            n_restores: 0,
        };
        (0..n_hosts).for_each(|_| world.add_host());
        world.run(1);
        world
    }

    pub(super) fn add_host(&mut self) {
        let description = node(&format!("n{}", self.hosts.len() + 1), &[]);
        let (name, address) = (description.id, description.address);
        let settings = Settings { node: name.clone(), agent: description.agent, address, consul: false, drain_ms: 0 };
        let (agent, containers, disk) = (Agent::new(settings, SavedState::default()), BTreeMap::new(), BTreeMap::new());
        self.hosts.push(Host { name, agent, containers, disk, is_reachable: true, sent: None });
    }

    /// Lets the agents and the leader work for some seconds.
    pub(super) fn run(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.clock = self.clock.plus_ms(1_000);
            self.cluster.wait(1_000);
            self.publish();
            for n in 0..self.hosts.len() {
                self.synchronize(n);
                self.publish();
            }
        }
    }

    /// Runs long enough for a restore to finish and for every instance to start.
    pub(super) fn settle(&mut self) {
        self.run(20);
    }

    /// Replaces the control plane with one that is restored from `backup`.
    pub(super) fn restore(&mut self, backup: State) {
        self.n_restores += 1;
        let (now, entry) = (self.cluster.now, first_entry(Timestamp(self.n_restores * 1_000_000)));
        self.cluster = Cluster::with_new_leader(backup.restored(entry, Member::default()));
        // The wall clock has kept running.
        self.cluster.skew_ms = (now + self.n_restores * 10_000_000 - self.cluster.now.min(now)).cast_signed();
        (0..self.hosts.len()).for_each(|n| self.disconnect(n));
    }

    /// Destroys all hosts, and rebuilds the cluster on new ones.
    pub(super) fn rebuild(&mut self, n_hosts: usize, purpose: cluster::rebuilt::Purpose) {
        self.hosts.clear();
        self.restore(self.cluster.state.clone());
        let (state, skew_ms) = (self.cluster.state.clone(), self.cluster.skew_ms);
        self.cluster = Cluster::with_new_leader(state.rebuilt(ClusterId(100 + self.n_restores), purpose));
        self.cluster.skew_ms = skew_ms;
        (0..n_hosts).for_each(|_| self.add_host());
        self.settle();
    }

    /// Cuts a host off. Its containers keep running.
    pub(super) fn cut_off(&mut self, n: usize) {
        self.hosts[n].is_reachable = false;
        self.disconnect(n);
        self.synchronize(n);
    }

    /// Makes a host's containers exit.
    pub(super) fn crash_containers(&mut self, n: usize) {
        let running = self.hosts[n].containers.iter().filter(|it| it.1.is_running);
        for instance in running.map(|it| *it.0).collect::<Vec<_>>() {
            self.hosts[n].containers.get_mut(&instance).unwrap().is_running = false;
            self.feed(n, Input::Died { instance, exit: Exit { code: Some(1), ..Exit::default() } });
        }
    }

    /// Tells a host's agent that its node was removed.
    pub(super) fn revoke(&mut self, n: usize) {
        self.feed(n, Input::Revoked);
    }

    pub(super) fn remove_node(&mut self, n: usize) -> Result<Applied, Rejected> {
        let removed = self.cluster.submit(Command::RemoveNode { node: self.hosts[n].name.clone() });
        if self.bug == Some(Bug::ForgetsLostVolumes) {
            let mut json = serde_json::to_value(&self.cluster.state).unwrap();
            for app in json["apps"].as_object_mut().unwrap().values_mut() {
                app.as_object_mut().unwrap().remove("missing");
            }
            self.cluster.state = serde_json::from_value::<State>(json).unwrap().indexed();
            self.cluster.work_queue = WorkQueue::everything(&self.cluster.state);
        }
        removed
    }

    /// Imports a snapshot, or empty volumes.
    pub(super) fn import(
        &mut self,
        app: &str,
        snapshot: Option<&DataSnapshot>,
        force: bool,
    ) -> Result<Applied, Rejected> {
        let source = snapshot.map(|it| ImportSource { requested: it.id(), taken: it.taken });
        let options = ImportOptions { volume: None, force: force || self.bug == Some(Bug::ForcesImports) };
        self.cluster.submit(Command::ChangeVolumes { change: VolumeChange::Import { app: id(app), source, options } })
    }

    pub(super) fn restore_volume(&mut self, volume: InstanceId, app: &str) -> Result<Applied, Rejected> {
        let change = VolumeChange::Restore { volumes: vec![volume], app: id(app), replace: Vec::new(), force: false };
        self.cluster.submit(Command::ChangeVolumes { change })
    }

    /// Returns the running instances to which gateways send an app's requests, each with its host.
    pub(super) fn routed(&self, app: &str) -> Vec<(usize, InstanceId)> {
        let endpoints = self.table.services.get(&id(app)).into_iter().flat_map(|it| &it.endpoints);
        let host_of = |instance: InstanceId| {
            let runs =
                |host: &Host| host.is_reachable && host.containers.get(&instance).is_some_and(|it| it.is_running);
            Some((self.hosts.iter().position(runs)?, instance))
        };
        endpoints.filter_map(|it| host_of(it.instance)).collect()
    }

    /// Returns the volume that a request to an app reaches, and its host.
    pub(super) fn served_volume(&self, app: &str) -> Option<(usize, InstanceId)> {
        let (host, instance) = *self.routed(app).first()?;
        Some((host, self.hosts[host].containers[&instance].volume?))
    }

    /// Returns the data that a request to an app sees.
    pub(super) fn read(&self, app: &str) -> Option<Rows> {
        self.served_volume(app).map(|(host, volume)| self.hosts[host].disk[&volume].clone())
    }

    /// Writes a row, if the app serves.
    pub(super) fn write(&mut self, app: &str, row: u64) {
        if let Some((host, volume)) = self.served_volume(app) {
            self.hosts[host].disk.get_mut(&volume).unwrap().push(row);
        }
    }

    /// Takes a snapshot of an app, if it serves.
    pub(super) fn snapshot(&mut self, app: &str) -> Option<DataSnapshot> {
        let (_, volume) = self.served_volume(app)?;
        let origin = SnapshotOrigin { volume: Some(volume), ..SnapshotOrigin::default() };
        let snapshot = serde_json::json!({
            "name": app, "taken": self.snapshots.len() + 1, "app": app, "volumes": [], "bytes": 1, "kept_bytes": 1,
            "origin": origin,
        });
        let snapshot: DataSnapshot = serde_json::from_value(snapshot).unwrap();
        self.snapshots.push((snapshot.clone(), self.read(app)?));
        Some(snapshot)
    }

    /// Returns the running containers of all hosts.
    pub(super) fn running(&self) -> BTreeSet<InstanceId> {
        let all = self.hosts.iter().flat_map(|it| &it.containers);
        all.filter(|it| it.1.is_running).map(|it| *it.0).collect()
    }

    fn publish(&mut self) {
        if !self.cluster.state.is_restoring() || self.bug == Some(Bug::PublishesEarly) {
            self.table = routing_table::derive(&self.cluster.state);
        }
    }

    fn disconnect(&mut self, n: usize) {
        self.hosts[n].sent = None;
        self.feed(n, Input::Disconnected);
    }

    /// Does what a server's session and its failure detector do for one host.
    fn synchronize(&mut self, n: usize) {
        let name = self.hosts[n].name.clone();
        if !self.hosts[n].is_reachable {
            let _ = self.cluster.submit(Command::MarkLost { node: name });
            return;
        }
        let complete = self.hosts[n].sent.is_none();
        if complete {
            let node = if self.shares_volumes { current_node(name.as_str()) } else { node(name.as_str(), &[]) };
            let _ = self.cluster.submit(Command::Register { node });
            self.hosts[n].sent = Some(BTreeSet::new());
            self.feed(n, Input::Restored { gaps: self.cluster.state.gaps().to_vec() });
            self.feed(n, Input::Connected { cluster: self.cluster.state.cluster() });
        }
        let state = &self.cluster.state;
        let node = state.node(&name).unwrap();
        let own = state.instances_on(node).map(|it| state.assignment(it));
        let assignments: Vec<Assignment> = own.chain(state.orphan_removals(node)).collect();
        let assigned: BTreeSet<InstanceId> = assignments.iter().map(|it| it.instance).collect();
        let before = self.hosts[n].sent.replace(assigned.clone()).unwrap_or_default();
        let (forget, destroy) =
            (before.difference(&assigned).copied().collect(), state.pending_volume_deletes(node).collect());
        self.feed(n, Input::Assigned { generation: state.index(), assignments, forget, destroy, complete });
        for mounted in self.hosts[n].agent.mounted_volumes() {
            let is_missing = !self.hosts[n].disk.contains_key(&mounted.reservation);
            self.feed(n, Input::VolumesChecked { instance: mounted.instance, is_missing });
        }
        self.feed(n, Input::Tick);
    }

    fn feed(&mut self, n: usize, input: Input) {
        let mut inputs = vec![input];
        while let Some(input) = inputs.pop() {
            self.hosts[n].agent.handle(input, self.clock);
            for output in self.hosts[n].agent.drain() {
                inputs.extend(self.perform(n, output));
            }
        }
    }

    fn perform(&mut self, n: usize, output: Output) -> Option<Input> {
        let host = &mut self.hosts[n];
        let done =
            |instance, container| Some(Input::Completed { instance, result: OperationResult::Succeeded(container) });
        match output {
            Output::List { epoch } => Some(Input::ContainersListed { epoch, containers: host.list() }),
            Output::Inspect { instance, epoch } => {
                Some(Input::Inspected { instance, epoch, container: Ok(host.inspect(instance)) })
            }
            Output::Start { assignment } => {
                let result = host.start(&assignment, &self.snapshots);
                Some(Input::Completed { instance: assignment.instance, result })
            }
            Output::Stop { instance, .. } => {
                host.containers.entry(instance).and_modify(|it| it.is_running = false);
                done(instance, host.inspect(instance))
            }
            Output::SaveDiagnostics { instance, .. } => {
                Some(Input::DiagnosticsSaved { instance, result: SaveDiagnosticsResult::Gone })
            }
            Output::Remove { instance } => {
                host.containers.remove(&instance);
                done(instance, Container::Absent)
            }
            Output::Probe { instance, check, .. } => {
                Some(Input::Probed { instance, check, outcome: ProbeOutcome::Success })
            }
            Output::Destroy { reservation } => {
                host.disk.remove(&reservation);
                Some(Input::Destroyed { reservation, result: Ok(()) })
            }
            Output::Report { sequence, observations, destroyed } => {
                let _ = self.cluster.submit(Command::Report { node: host.name.clone(), observations, destroyed });
                Some(Input::Reported { sequence })
            }
            Output::Orphans { unassigned, inventory } => {
                self.report_orphans(n, unassigned, inventory);
                None
            }
            _ => None,
        }
    }

    fn report_orphans(
        &mut self,
        n: usize,
        unassigned: Vec<UnassignedContainer>,
        mut inventory: Option<Box<Inventory>>,
    ) {
        match (self.bug, &mut inventory) {
            (Some(Bug::HidesSurvivors), Some(inventory)) => inventory.survivors.clear(),
            (Some(Bug::HidesVolumes), Some(inventory)) => inventory.volumes.clear(),
            _ => {}
        }
        let (state, node) = (&self.cluster.state, self.hosts[n].name.clone());
        let command = if state.needs_inventory(state.node(&node).unwrap(), inventory.as_deref()) {
            Command::ReportInventory { node, unassigned, inventory }
        } else {
            Command::ReportUnassigned { node, unassigned }
        };
        let _ = self.cluster.submit(command);
    }

    /// Adopts the running orphans of an app, as `ekiden node orphan adopt` does.
    pub(super) fn adopt(&mut self, app: &str) -> Result<Applied, Rejected> {
        let reachable = self.hosts.iter().filter(|it| it.is_reachable);
        let orphans =
            reachable.flat_map(|host| host.agent.adoptable_orphans().into_iter().map(|it| (host.name.clone(), it)));
        let adoptions = Adoption::by_app(orphans).remove(&id(app)).unwrap_or_default();
        self.cluster.submit(Command::AdoptOrphans { app: id(app), adoptions })
    }
}

impl Host {
    fn list(&self) -> Vec<ListedContainer> {
        let listed = |(instance, container): (&InstanceId, &TestContainer)| ListedContainer {
            instance: *instance,
            listing: if container.is_running {
                ListedState::Running { ip: None, ipv6: None }
            } else {
                ListedState::Exited
            },
            origin: ContainerOrigin {
                app: container.app.to_string(),
                node: self.name.to_string(),
                ..Default::default()
            },
        };
        self.containers.iter().map(listed).collect()
    }

    fn inspect(&self, instance: InstanceId) -> Container {
        match self.containers.get(&instance) {
            Some(container) if container.is_running => Container::Running { ip: None, ipv6: None },
            Some(_) => Container::Exited(Exit { code: Some(1), ..Exit::default() }),
            None => Container::Absent,
        }
    }

    fn start(&mut self, assignment: &Assignment, snapshots: &[(DataSnapshot, Rows)]) -> OperationResult {
        if let Some(volume) = assignment.reservation.filter(|it| !self.disk.contains_key(it)) {
            if assignment.has_data {
                let message = format!("volume {volume} {VOLUME_DISAPPEARED}: /volumes/{volume} is missing");
                return OperationResult::Rejected { message, container: Container::Absent };
            }
            let name = assignment.spec.as_ref().and_then(|it| it.policy.settings.data_snapshot.text());
            let rows = snapshots.iter().find(|it| Some(&*it.0.id().to_string()) == name).map(|it| it.1.clone());
            self.disk.insert(volume, rows.unwrap_or_default());
        }
        for mount in assignment.shared.values() {
            self.disk.entry(mount.reservation).or_default();
        }
        let container = TestContainer { app: assignment.app.clone(), volume: assignment.reservation, is_running: true };
        self.containers.insert(assignment.instance, container);
        OperationResult::Succeeded(Container::Running { ip: None, ipv6: None })
    }
}

/// Returns an app without health checks.
pub(super) fn stateless(name: &str, n: u32) -> AppSpec {
    let mut spec = crate::support::app(name, n);
    spec.policy.health_checks.clear();
    spec
}

/// Returns an app with one instance and a volume.
pub(super) fn database(name: &str) -> AppSpec {
    let mut spec = crate::storage::volumes::database(1);
    spec.id = id(name);
    spec.policy.health_checks.clear();
    spec.policy.upgrade.min_health_ppm = 0;
    spec
}

/// Returns three hosts that run `/db` with the rows 1 and 2, and a snapshot of row 1.
pub(super) fn with_rows() -> (World, DataSnapshot) {
    let mut world = World::new(3);
    world.cluster.put(database("/db")).unwrap();
    world.settle();
    world.write("/db", 1);
    let snapshot = world.snapshot("/db").unwrap();
    world.write("/db", 2);
    (world, snapshot)
}
