//! The instance index does not depend on history, and keeps a decision's cost independent of the app's size.

use super::*;
use crate::plan;
use crate::testing::histories::{self, SeededRng};
use crate::{
    AppSpec, ClusterId, Command, Entry, Expect, NodeDescription, PortRange, Principal, Readiness, Resources, Settings,
    State, Timestamp, WorkQueue, work,
};
use model::protocol::{Observation, ObservedState};

/// A cluster and its leader's work queue.
struct Cluster {
    state: State,
    agenda: WorkQueue,
    index: u64,
    now: u64,
}

impl Cluster {
    fn new(settings: Settings) -> Self {
        let mut cluster = Self { state: State::new(), agenda: WorkQueue::default(), index: 0, now: 1_000 };
        cluster.apply(Command::Bootstrap { cluster: ClusterId(1) });
        cluster.apply(Command::Configure { settings });
        cluster
    }

    fn apply(&mut self, command: Command) {
        self.index += 1;
        let (time, moment) = (Timestamp(self.now), ClusterTime(self.now));
        let entry = Entry { index: self.index, time, moment, principal: Principal::Leader, command };
        if let Ok(applied) = self.state.apply(entry) {
            self.agenda.on_events(&self.state, &applied.events);
        }
    }

    /// Plans and applies until nothing is left to do.
    fn settle(&mut self) {
        loop {
            let steps = plan(&self.state, &mut self.agenda, ClusterTime(self.now)).steps;
            if steps.is_empty() {
                return;
            }
            self.apply(Command::Execute { steps });
        }
    }

    /// Reports an instance's state as its agent would.
    fn report(&mut self, instance: InstanceId, seen: ObservedState) {
        let record = self.state.instance(instance).expect("the instance exists").clone();
        let checks_version = self.state.assignment(&record).policy;
        let observations =
            vec![Observation { instance, checks_version, trial: None, seen, evidence: None, volume_missing: false }];
        self.apply(Command::Report { node: record.node.clone(), observations, destroyed: Vec::new() });
        self.settle();
    }

    fn instances(&self) -> Vec<InstanceId> {
        self.state.instances().map(|it| it.id).collect()
    }
}

/// Returns `rosters` pruned as far as `other`, so that the two can be compared.
fn pruned_like(rosters: &InstanceIndexes, other: &InstanceIndexes) -> InstanceIndexes {
    let limit = |rosters: &InstanceIndexes, app: &AppId, kind: &Kind| {
        let members = rosters.kinds(app).find(|it| it.0 == kind);
        members.and_then(|it| it.1.pruned_until)
    };
    let mut aged = rosters.clone();
    let apps: Vec<AppId> = aged.0.keys().cloned().collect();
    for app in apps {
        let roster = aged.0.get_mut(&app).expect("the app exists");
        for (kind, members) in Arc::make_mut(&mut roster.0) {
            let latest = limit(rosters, &app, kind).max(limit(other, &app, kind));
            if let Some(latest) = latest {
                members.prune(latest);
            }
        }
    }
    aged
}

#[test]
fn incremental_index_matches_rebuilt_index() {
    let mut most_kinds = 0;
    for seed in 0..60 {
        let mut dice = SeededRng(seed);
        let mut cluster =
            Cluster::new(Settings { min_live_ms: 2_000, launch_timeout_ms: 15_000, ..Settings::default() });
        for _ in 0..150 {
            cluster.now += [0, 0, dice.roll(2_500)][dice.roll(3)] as u64;
            let command = histories::next(&cluster.state, &mut dice);
            cluster.apply(command);
            let kept = &cluster.state.lookups.instance_indexes;
            let fresh = InstanceIndexes::of(&cluster.state.apps, &cluster.state.instances, &cluster.state.nodes);
            assert_eq!(pruned_like(kept, &fresh), pruned_like(&fresh, kept), "seed {seed}, entry {}", cluster.index);
            most_kinds = most_kinds.max(kept.0.values().map(|it| it.0.len()).max().unwrap_or(0));
            let steps = plan(&cluster.state, &mut cluster.agenda, ClusterTime(cluster.now)).steps;
            cluster.apply(Command::Execute { steps });
        }
    }
    assert!(most_kinds >= 6, "too little coverage: at most {most_kinds} kinds");
}

#[test]
fn decisions_are_the_same_from_a_snapshot() {
    for seed in 100..130 {
        let mut dice = SeededRng(seed);
        let mut cluster = Cluster::new(Settings { min_live_ms: 2_000, ..Settings::default() });
        for _ in 0..150 {
            cluster.now += [0, 0, dice.roll(2_500)][dice.roll(3)] as u64;
            let command = histories::next(&cluster.state, &mut dice);
            cluster.apply(command);
            let restored = cluster.state.clone().indexed();
            let now = ClusterTime(cluster.now);
            for app in cluster.state.apps() {
                let decided = crate::scheduling::rollout::decide(&cluster.state, app, now);
                assert_eq!(decided, crate::scheduling::rollout::decide(&restored, app, now), "seed {seed}, {}", app.id);
            }
            let mut agenda = cluster.agenda.clone();
            let steps = plan(&cluster.state, &mut cluster.agenda, now).steps;
            assert_eq!(steps, plan(&restored, &mut agenda, now).steps, "seed {seed}, entry {}", cluster.index);
            cluster.apply(Command::Execute { steps });
        }
    }
}

fn node(n: usize) -> NodeDescription {
    NodeDescription {
        id: NodeId::new(&format!("n{n}")),
        agent: n as u64,
        address: "10.0.0.1".to_owned(),
        capacity: Resources { cpu_milli: 1 << 40, memory_bytes: 1 << 50, disk_bytes: 0 },
        ports: PortRange { first: 1_024, last: 60_000 },
        attributes: [("rack".to_owned(), format!("r{}", n % 4))].into(),
        versions: std::collections::BTreeMap::new(),
        grants: crate::Grants::default(),
    }
}

fn running() -> ObservedState {
    let readiness = Readiness { ready: true, response: None, closed_port: None };
    ObservedState::Running { ip: None, health: Health::Healthy, checks: Vec::new(), readiness }
}

/// Measures, for an app of `n` instances, the work to add one instance, to handle one report, and to remove the whole
/// app.
fn work_of(n: u32, constraints: &[crate::Constraint]) -> [u64; 3] {
    let mut cluster = Cluster::new(Settings { min_live_ms: 1_000, ..Settings::default() });
    for n in 0..8 {
        cluster.apply(Command::Register { node: node(n) });
    }
    let mut spec = AppSpec { instances: n, ..histories::fresh(&AppId::parse("/a").expect("a valid id")) };
    spec.policy.constraints = constraints.to_vec();
    let put = |spec: &AppSpec| Command::PutApps { apps: vec![(spec.clone(), Expect::Any)], force: false };
    cluster.apply(put(&spec));
    cluster.settle();
    let there = cluster.instances();
    assert_eq!(there.len(), n as usize);
    // Measure the last report of the deployment.
    let (last, others) = there.split_last().expect("an instance exists");
    for it in others {
        cluster.report(*it, running());
    }
    cluster.now += 500;
    let report = work::measure(|| cluster.report(*last, running()));
    cluster.now += 2_000;
    cluster.settle();
    assert_eq!(cluster.state.n_active_deployments(), 0, "the deployment has finished");
    spec.instances += 1;
    let one_more = work::measure(|| {
        cluster.apply(put(&spec));
        cluster.settle();
    });
    assert_eq!(cluster.state.n_instances(), n as usize + 1);
    let removal = work::measure(|| {
        cluster.apply(Command::RemoveApp { app: spec.id.clone(), force: true });
        cluster.settle();
        cluster.instances().into_iter().for_each(|it| cluster.report(it, ObservedState::Removed));
    });
    assert_eq!((cluster.state.n_instances(), cluster.state.n_apps()), (0, 0));
    [one_more, report, removal]
}

#[test]
fn work_per_launch_and_report_is_independent_of_app_size() {
    let constraint = |field: &str, operator, value: Option<&str>| crate::Constraint {
        field: field.to_owned(),
        operator,
        value: value.map(str::to_owned),
    };
    for constraints in [
        vec![],
        vec![constraint("rack", crate::Operator::GroupBy, None)],
        vec![constraint("hostname", crate::Operator::MaxPer, Some("1000000"))],
        vec![constraint("rack", crate::Operator::Like, Some("r[01]"))],
    ] {
        let (once, twice) = (work_of(400, &constraints), work_of(800, &constraints));
        let [one_more, report, removal] = [0, 1, 2].map(|it| (once[it], twice[it]));
        assert!(one_more.1 <= one_more.0 + one_more.0 / 10, "one more: {one_more:?}, {constraints:?}");
        assert!(report.1 <= report.0 + report.0 / 10, "a report: {report:?}, {constraints:?}");
        assert!(removal.1 <= 2 * removal.0 + removal.0 / 10, "removing the app: {removal:?}, {constraints:?}");
        assert!(one_more.0 > 0 && report.0 > 0, "no work was counted");
    }
}
