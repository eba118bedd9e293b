//! A test cluster without Raft, disk or Docker. Entries apply immediately, and agents act only when the test tells them
//! to.

use cluster::*;
use model::protocol::{Observation, ObservedState};
use std::collections::BTreeMap;

/// A mebibyte.
pub(crate) const MIB: u64 = 1 << 20;

/// Asserts that `entry` changed only the index and the time. Every test checks this for each rejected or repeated
/// command.
fn assert_unchanged(mut before: State, after: &State, entry: Entry) {
    let Entry { index, time, moment, command, .. } = entry;
    let empty_plan = Command::Execute { steps: Vec::new() };
    before.apply(Entry { index, time, moment, principal: Principal::Leader, command: empty_plan }).unwrap_err();
    assert!(before == *after, "the command was not undone: {command:?}");
}

/// A cluster and its leader's work queue.
pub(crate) struct Cluster {
    pub(crate) state: State,
    pub(crate) work_queue: WorkQueue,
    pub(crate) now: u64,
    /// The wall clock's offset from `now`.
    pub(crate) skew_ms: i64,
    index: u64,
}

impl Cluster {
    /// Returns a cluster of nodes `n1`, `n2`, … with 4 cores and 8 GiB each, alternating between racks `a` and `b`.
    pub(crate) fn with_nodes(n: usize) -> Self {
        let mut cluster =
            Self { state: State::new(), work_queue: WorkQueue::default(), now: 1_000, skew_ms: 0, index: 0 };
        cluster.submit(Command::Bootstrap { cluster: ClusterId(1) }).unwrap();
        cluster.submit(Command::Configure { settings: settings() }).unwrap();
        for n in 1..=n {
            let rack = if n % 2 == 1 { "a" } else { "b" };
            cluster.register(&format!("n{n}"), &[("rack", rack)]).unwrap();
        }
        cluster
    }

    /// Returns a cluster with this state and a new leader.
    pub(crate) fn with_new_leader(state: State) -> Self {
        let (work_queue, now, index) = (WorkQueue::everything(&state), state.moment().0, state.index());
        let mut cluster = Self { state, work_queue, now, skew_ms: 0, index };
        cluster.plan();
        cluster
    }

    /// Simulates a new leader that takes over at `now`.
    pub(crate) fn at(mut self, now: u64) -> Self {
        self.now = now;
        self.work_queue = WorkQueue::everything(&self.state);
        self.plan();
        self
    }

    /// Applies a command and then runs the planner.
    pub(crate) fn submit(&mut self, command: Command) -> Result<Applied, Rejected> {
        let applied = self.apply(command);
        self.plan();
        applied
    }

    /// Applies a command as a user and then runs the planner.
    pub(crate) fn submit_as(&mut self, name: &str, command: Command) -> Result<Applied, Rejected> {
        let principal = Principal::named("10.0.0.1", name);
        let applied = self.apply_as(principal, command);
        self.plan();
        applied
    }

    /// Applies a command without planning.
    pub(crate) fn apply(&mut self, command: Command) -> Result<Applied, Rejected> {
        self.apply_as(Principal::Leader, command)
    }

    pub(crate) fn apply_as(&mut self, principal: Principal, command: Command) -> Result<Applied, Rejected> {
        self.index += 1;
        self.now += 1;
        let time = Timestamp(self.now.saturating_add_signed(self.skew_ms));
        let entry = Entry { index: self.index, time, moment: ClusterTime(self.now), principal, command };
        let before = self.state.clone();
        let result = self.state.apply(entry.clone());
        if result.as_ref().map_or(true, |applied| applied.repeated) {
            assert_unchanged(before, &self.state, entry);
        }
        let applied = result?;
        self.work_queue.on_events(&self.state, &applied.events);
        Ok(applied)
    }

    /// Plans and applies until nothing is left to do.
    pub(crate) fn plan(&mut self) {
        for _ in 0..1_000 {
            let steps = plan(&self.state, &mut self.work_queue, ClusterTime(self.now)).steps;
            if steps.is_empty() {
                return;
            }
            self.apply(Command::Execute { steps }).expect("a fresh plan applies");
        }
        panic!("planning does not converge");
    }

    pub(crate) fn register(&mut self, name: &str, attributes: &[(&str, &str)]) -> Result<Applied, Rejected> {
        self.submit(Command::Register { node: node(name, attributes) })
    }

    pub(crate) fn put(&mut self, spec: AppSpec) -> Result<Applied, Rejected> {
        self.submit(Command::PutApps { apps: vec![(spec, Expect::Any)], force: false })
    }

    /// Advances the clock and runs the planner.
    pub(crate) fn wait(&mut self, ms: u64) {
        self.now += ms;
        self.plan();
    }

    /// Lets all reachable agents act once: staged instances start with this health, and stopping ones are removed.
    pub(crate) fn run_agents(&mut self, health: Health) {
        for instance in self.state.instances().cloned().collect::<Vec<_>>() {
            if self.state.is_unreachable(&instance) {
                continue;
            }
            let seen = match (&instance.goal, &instance.condition) {
                (Goal::Stop(_), _) => ObservedState::Removed,
                (Goal::Run, Condition::Staging) => {
                    ObservedState::Running { ip: None, health, checks: Vec::new(), readiness: Readiness::default() }
                }
                _ => continue,
            };
            self.report(instance.id, seen);
        }
    }

    /// Reports that the containers of all stopping instances on reachable nodes are gone.
    pub(crate) fn remove_stopped(&mut self) {
        let stopping = self.state.instances().filter(|it| it.goal != Goal::Run && !self.state.is_unreachable(it));
        for instance in stopping.map(|it| it.id).collect::<Vec<_>>() {
            self.report(instance, ObservedState::Removed);
        }
    }

    /// Runs the agents until nothing changes.
    pub(crate) fn settle(&mut self) {
        for _ in 0..100 {
            let before = self.index;
            self.run_agents(Health::Healthy);
            if self.index == before {
                return;
            }
        }
        panic!("the cluster does not converge");
    }

    /// Reports an instance's state under its assigned health checks.
    pub(crate) fn report(&mut self, instance: InstanceId, seen: ObservedState) {
        let checks_version = self.state.assignment(self.state.instance(instance).expect("a known instance")).policy;
        self.report_with_checks(checks_version, instance, seen);
    }

    /// Reports an instance's state under the health checks of version `judged_by`.
    pub(crate) fn report_with_checks(&mut self, checks_version: Version, instance: InstanceId, seen: ObservedState) {
        let node = self.state.instance(instance).expect("a known instance").node.clone();
        let observations =
            vec![Observation { instance, checks_version, trial: None, seen, evidence: None, volume_missing: false }];
        let _ = self.submit(Command::Report { node, observations, destroyed: Vec::new() });
    }

    /// Reports that an instance exited with code 1.
    pub(crate) fn crash(&mut self, instance: InstanceId) {
        let end = Termination { kind: TerminationKind::Failed, exit_code: Some(1), message: "exit code 1".to_owned() };
        self.report(instance, ObservedState::Ended(end));
    }

    /// Returns an app's desired instances, oldest first.
    pub(crate) fn wanted(&self, app: &str) -> Vec<InstanceId> {
        let Some(app) = self.state.app(&id(app)) else { return Vec::new() };
        self.state.instances_of(app).filter(|it| it.is_desired()).map(|it| it.id).collect()
    }

    /// Summarizes an app's instances by version and state, such as `2 new healthy`.
    pub(crate) fn summary(&self, app: &str) -> String {
        let Some(app) = self.state.app(&id(app)) else { return "gone".to_owned() };
        let mut groups: BTreeMap<String, u32> = BTreeMap::new();
        for it in self.state.instances_of(app) {
            let age = if app.is_current(it) { "new" } else { "old" };
            let condition = match (&it.goal, &it.condition) {
                (Goal::Stop(_), _) => "stopping",
                (_, Condition::Staging) => "staging",
                (_, Condition::Running) if it.health == Health::Healthy => "healthy",
                (_, Condition::Running) => "running",
                (_, Condition::Ended(_)) => "ended",
            };
            *groups.entry(format!("{age} {condition}")).or_default() += 1;
        }
        let groups: Vec<_> = groups.into_iter().map(|(what, n)| format!("{n} {what}")).collect();
        groups.join(", ")
    }

    /// Returns an app that must exist.
    pub(crate) fn app(&self, app: &str) -> &App {
        self.state.app(&id(app)).expect("the app exists")
    }

    /// Returns whether a deployment is in progress.
    pub(crate) fn is_deploying(&self) -> bool {
        self.state.deployments().any(|it| it.is_active())
    }
}

/// Returns settings without a minimum healthy time, which has its own test module.
pub(crate) fn settings() -> Settings {
    Settings { min_live_ms: 0, ..Settings::default() }
}

pub(crate) fn id(text: &str) -> AppId {
    AppId::parse(text).expect("a valid id")
}

pub(crate) fn node(name: &str, attributes: &[(&str, &str)]) -> NodeDescription {
    NodeDescription {
        id: NodeId::new(name),
        agent: name.bytes().fold(7, |sum, it| (sum * 31 + u64::from(it)) % 0xffff_fffb),
        address: name.to_owned(),
        capacity: Resources { cpu_milli: 4_000, memory_bytes: 8_192 * MIB, disk_bytes: 100_000 * MIB },
        ports: PortRange { first: 31_000, last: 31_009 },
        attributes: attributes.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect(),
        versions: BTreeMap::new(),
        grants: cluster::Grants::default(),
    }
}

/// Returns an app of `n` small instances with one dynamic port and one health check.
pub(crate) fn app(name: &str, n: u32) -> AppSpec {
    let mut spec = testing::app(name, 1);
    spec.instances = n;
    spec.policy.health_checks.push(testing::health_check(HealthKind::Tcp { port: CheckPort::Index(0) }));
    (spec.policy.backoff_factor_ppm, spec.policy.backoff_max_ms) = (2_000_000, 10_000);
    spec
}

pub(crate) fn port(host_port: HostPortSpec) -> PortSpec {
    PortSpec { host_port, ..testing::port() }
}

/// Sets the image.
pub(crate) fn image(mut spec: AppSpec, image: &str) -> AppSpec {
    image.clone_into(&mut spec.run.image);
    spec
}

/// Sets the upgrade strategy, in percent.
pub(crate) fn upgrade(mut spec: AppSpec, min_health: u32, max_over: u32) -> AppSpec {
    spec.policy.upgrade = UpgradeStrategy { min_health_ppm: min_health * 10_000, max_over_ppm: max_over * 10_000 };
    spec
}

/// Sets the constraints.
pub(crate) fn constrained(mut spec: AppSpec, constraints: &[(&str, Operator, Option<&str>)]) -> AppSpec {
    let constraint = |(field, operator, value): &(&str, Operator, Option<&str>)| Constraint {
        field: (*field).to_owned(),
        operator: *operator,
        value: value.map(str::to_owned),
    };
    spec.policy.constraints = constraints.iter().map(constraint).collect();
    spec
}
