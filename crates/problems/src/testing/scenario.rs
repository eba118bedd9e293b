//! A cluster without I/O: the real state machine and planner, and observations that a test sets.

use crate::{List, Observations, Observed, Tracker, problems};
use cluster::{Command, Entry, Principal, State, WorkQueue, plan};
use model::protocol::{Observation, ObservedState, VolumeUsage};
use model::{
    App, AppId, AppSpec, CheckPort, ClusterId, ClusterTime, Condition, FORMAT_VERSION, Goal, Health, HealthKind,
    InstanceId, NodeDescription, NodeId, PersistentVolume, Readiness, Resources, Settings, Timestamp, UpgradeStrategy,
    Volume, VolumeMode,
};
use wire::v2::Number;
use wire::v3;

/// The wall-clock time at cluster time 0: 2026-11-21T00:00:00.000Z.
const START: Timestamp = Timestamp(1_795_219_200_000);

/// The arguments of [`problems()`].
#[derive(Clone, Debug)]
pub struct Scenario {
    pub state: State,
    pub seen: Observations,
    pub now: ClusterTime,
}

impl Scenario {
    /// Returns one server, the nodes `n1` to `n3`, and `/shop/web` with two healthy instances.
    pub fn healthy() -> Self {
        let mut cluster = Self::with_nodes(3);
        cluster.put(Self::spec("/shop/web", 2));
        cluster.settle();
        cluster
    }

    pub fn with_nodes(n_nodes: u64) -> Self {
        let mut cluster = Self { state: State::new(), seen: Observations::default(), now: ClusterTime(1) };
        cluster.submit(Command::Bootstrap { cluster: ClusterId(1) });
        cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION });
        cluster.submit(Command::Configure { settings: Settings { min_live_ms: 0, ..Settings::default() } });
        (1..=n_nodes).for_each(|number| cluster.register(number, &[]));
        cluster.observe_servers(1, |_| {});
        cluster
    }

    /// Returns an app with one port and a health check.
    pub fn spec(id: &str, instances: u32) -> AppSpec {
        let mut spec = AppSpec { instances, ..model::testing::app(id, 1) };
        spec.policy.health_checks.push(model::testing::health_check(HealthKind::Tcp { port: CheckPort::Index(0) }));
        spec
    }

    /// Returns an app with one instance and a volume of 100 MiB.
    pub fn resident(id: &str) -> AppSpec {
        let mut spec = Self::spec(id, 1);
        let volume = PersistentVolume { container_path: "data".to_owned(), size_mib: 100, mode: VolumeMode::Rw };
        spec.run.volumes.push(Volume::Persistent(volume));
        spec.policy.upgrade = UpgradeStrategy { min_health_ppm: 0, max_over_ppm: 0 };
        spec.policy.unreachable = model::Unreachable::Disabled;
        spec
    }

    /// Returns the list as it is once every condition has held long enough.
    pub fn list(&self) -> List {
        self.track(&mut Tracker::without_holds())
    }

    pub fn track(&self, tracker: &mut Tracker) -> List {
        tracker.update(&self.state, &problems(&self.state, &self.seen, self.now), self.now)
    }

    pub fn app(&self, id: &str) -> &App {
        self.state.app(&AppId::parse(id).expect("a valid ID")).expect("the app exists")
    }

    /// Returns an app's newest instance, and its node.
    pub fn instance(&self, app: &str) -> (InstanceId, NodeId) {
        let instance = self.state.instances_of(self.app(app)).last().expect("the app has an instance");
        (instance.id, instance.node.clone())
    }

    /// Applies a command that must be accepted, and runs the planner.
    pub fn submit(&mut self, command: Command) {
        self.apply(command);
        self.plan();
    }

    pub fn put(&mut self, spec: AppSpec) {
        self.submit(Command::PutApps { apps: vec![(spec, cluster::Expect::Any)], force: true });
    }

    /// Deploys an app with these labels, and lets it start.
    pub fn run(&mut self, mut spec: AppSpec, labels: &[(&str, &str)]) {
        spec.policy.add_labels(labels.iter().copied());
        self.put(spec);
        self.settle();
    }

    /// Starts a deployment that changes an app's image.
    pub fn update(&mut self, app: &str) -> model::DeploymentId {
        let mut spec = self.app(app).current.spec.clone();
        spec.run.image.push('1');
        self.put(spec);
        self.app(app).deployment.expect("the deployment is active")
    }

    /// Makes an app's newest instance exit with code 1.
    pub fn crash(&mut self, app: &str) {
        let (kind, message) = (model::TerminationKind::Failed, "exit code 1".to_owned());
        self.report(
            self.instance(app).0,
            ObservedState::Ended(model::Termination { kind, exit_code: Some(1), message }),
        );
    }

    /// Registers node `nNUMBER` with that agent ID, the address `10.0.0.NUMBER`, 4 cores and 8 GiB.
    pub fn register(&mut self, number: u64, versions: &[(&str, &str)]) {
        let node = NodeDescription {
            id: NodeId::new(&format!("n{number}")),
            address: format!("10.0.0.{number}"),
            capacity: Resources { cpu_milli: 4000, memory_bytes: 8 << 30, disk_bytes: 100 << 30 },
            versions: versions.iter().map(|&(name, version)| (name.to_owned(), version.to_owned())).collect(),
            ..model::testing::node(number)
        };
        self.submit(Command::Register { node });
        self.pass_probes(number);
    }

    pub fn lose(&mut self, node: &NodeId) {
        self.submit(Command::MarkLost { node: node.clone() });
    }

    /// Lets time pass. The observations of servers and volumes stay fresh.
    pub fn wait_s(&mut self, seconds: u64) {
        self.now = self.now.plus_ms(seconds * 1000);
        let servers = self.seen.servers.iter_mut().map(|observed| &mut observed.at);
        for at in servers.chain(self.seen.volume_usage.values_mut().map(|observed| &mut observed.at)) {
            *at = self.now;
        }
        self.plan();
    }

    pub fn report(&mut self, instance: InstanceId, seen: ObservedState) {
        let known = self.state.instance(instance).expect("the instance exists");
        let (node, checks_version) = (known.node.clone(), self.state.assignment(known).policy);
        let report = Observation { instance, checks_version, trial: None, seen, evidence: None, volume_missing: false };
        self.submit(Command::Report { node, observations: vec![report], destroyed: Vec::new() });
    }

    pub fn report_health(&mut self, instance: InstanceId, health: Health) {
        let readiness = Readiness::default();
        self.report(instance, ObservedState::Running { ip: None, health, checks: Vec::new(), readiness });
    }

    /// Lets an agent start or remove one instance. Returns false if there is nothing to do.
    pub fn step(&mut self) -> bool {
        let next = self.state.instances().filter(|instance| !self.state.is_unreachable(instance)).find(|instance| {
            self.state.assignment(instance).stop
                || (instance.goal == Goal::Run && instance.condition == Condition::Staging)
        });
        match next.map(|instance| (instance.id, instance.goal)) {
            Some((id, Goal::Run)) => self.report_health(id, Health::Healthy),
            Some((id, Goal::Stop(_))) => self.report(id, ObservedState::Removed),
            None => return false,
        }
        true
    }

    /// Lets the agents finish their work, and measure their volumes as empty.
    pub fn settle(&mut self) {
        assert!((0..1000).any(|_| !self.step()), "the cluster does not converge");
        self.observe_volumes(0, 50 << 30);
    }

    /// Sets the usage of every volume, and the free space on disks of 100 GiB.
    pub fn observe_volumes(&mut self, used_bytes: u64, disk_free_bytes: u64) {
        for node in self.state.nodes().filter(|node| !node.reservations.is_empty()) {
            let used_bytes = node.reservations.iter().map(|volume| (*volume, used_bytes)).collect();
            let usage = VolumeUsage { used_bytes, disk_bytes: 100 << 30, disk_free_bytes };
            self.seen.volume_usage.insert(node.id().clone(), Observed::new(self.now, usage));
        }
    }

    /// Observes healthy servers on the first nodes' hosts, and lets `change` alter the last one.
    pub fn observe_servers(&mut self, n_servers: u64, change: impl FnOnce(&mut v3::Member)) {
        let server = |id: u64| v3::Member {
            address: format!("10.0.0.{id}:8080"),
            id: Some(id),
            status: if id == 1 { "leading" } else { "following" }.to_owned(),
            reason: None,
            state: Some(v3::MemberState {
                id,
                role: "voter".to_owned(),
                version: "1.0.0".to_owned(),
                data_dir: "/var/lib/ekiden".to_owned(),
                disk_free: Some(Number(20_000.0)),
                disk_size: Some(Number(40_000.0)),
                ..v3::MemberState::default()
            }),
        };
        let mut servers: Vec<_> = (1..=n_servers).map(server).collect();
        change(servers.last_mut().expect("at least one server"));
        self.seen.servers = Some(Observed::new(self.now, servers));
    }

    fn apply(&mut self, command: Command) {
        self.now = self.now.plus_ms(1);
        let (index, time) = (self.state.index() + 1, START.plus_ms(self.now.0));
        let entry = Entry { index, time, moment: self.now, principal: Principal::Leader, command };
        self.state.apply(entry).unwrap_or_else(|rejected| panic!("entry {index} was rejected: {rejected}"));
    }

    fn plan(&mut self) {
        for _ in 0..1000 {
            let steps = plan(&self.state, &mut WorkQueue::everything(&self.state), self.now).steps;
            if steps.is_empty() {
                return;
            }
            self.apply(Command::Execute { steps });
        }
        panic!("planning does not converge");
    }
}
