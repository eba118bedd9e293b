//! Restoring from a backup: how agents react, and how the cluster treats the containers of an agent that sends no
//! inventory, as those of earlier releases do. `recovery` has the tests with inventories.

use crate::support::*;
use agent_core::{
    Agent, Container, ContainerOrigin, Input, ListedContainer, ListedState, OperationResult, Output, SavedState,
    Settings,
};
use cluster::dry_run::adoption::{AdoptionPreview, dry_run};
use cluster::restored::first_entry;
use cluster::*;
use model::protocol::{Assignment, ObservedState};
use std::collections::BTreeSet;

/// The wall-clock time of the restore: 2 January 2026.
const NOW: Timestamp = Timestamp(1_767_312_000_000);

/// An agent whose operations complete immediately.
struct Node {
    agent: Agent,
    running: BTreeSet<InstanceId>,
    /// Instances that it stopped or removed.
    ended: BTreeSet<InstanceId>,
    /// Apps that are registered in Consul.
    registered: BTreeSet<AppId>,
    unassigned: Vec<UnassignedContainer>,
}

impl Node {
    fn new() -> Self {
        let agent = node("n1", &[]).agent;
        let settings = Settings { node: NodeId::new("n1"), agent, address: "n1".to_owned(), consul: true, drain_ms: 0 };
        let agent = Agent::new(settings, SavedState::default());
        let (running, ended, registered, unassigned) = Default::default();
        let mut node = Self { agent, running, ended, registered, unassigned };
        node.feed(Input::Connected { cluster: ClusterId(1) });
        node
    }

    fn feed(&mut self, input: Input) {
        let mut inputs = vec![input];
        while let Some(input) = inputs.pop() {
            self.agent.handle(input, NOW);
            for output in self.agent.drain() {
                let (instance, container) = match output {
                    Output::List { epoch } => {
                        let maker = ContainerOrigin {
                            app: "/x".to_owned(),
                            node: "n1".to_owned(),
                            ..ContainerOrigin::default()
                        };
                        let listing = ListedState::Running { ip: None, ipv6: None };
                        let listed = |it: &InstanceId| ListedContainer {
                            instance: *it,
                            listing: listing.clone(),
                            origin: maker.clone(),
                        };
                        let containers = self.running.iter().map(listed).collect();
                        inputs.push(Input::ContainersListed { epoch, containers });
                        continue;
                    }
                    Output::Inspect { instance, epoch } => {
                        inputs.push(Input::Inspected { instance, epoch, container: Ok(self.container(instance)) });
                        continue;
                    }
                    Output::Publish { desired, revision, .. } => {
                        let apps = self
                            .agent
                            .running()
                            .filter(|it| desired.services.keys().any(|id| id.contains(&it.0.to_string())));
                        self.registered = apps.map(|it| it.1.app).collect();
                        inputs.push(Input::Published { revision });
                        continue;
                    }
                    Output::Orphans { unassigned, .. } => {
                        self.unassigned = unassigned;
                        continue;
                    }
                    Output::Start { assignment } => {
                        self.running.insert(assignment.instance);
                        (assignment.instance, Container::Running { ip: None, ipv6: None })
                    }
                    Output::Stop { instance, .. } | Output::Remove { instance } => {
                        self.ended.insert(instance);
                        self.running.remove(&instance);
                        (instance, Container::Absent)
                    }
                    _ => continue,
                };
                inputs.push(Input::Completed { instance, result: OperationResult::Succeeded(container) });
            }
        }
    }

    fn container(&self, instance: InstanceId) -> Container {
        if self.running.contains(&instance) { Container::Running { ip: None, ipv6: None } } else { Container::Absent }
    }

    /// Connects to a leader that has this state.
    fn connect(&mut self, state: &State) {
        self.feed(Input::Restored { gaps: state.gaps().to_vec() });
        self.feed(Input::Connected { cluster: state.cluster() });
        self.assign(state, true);
    }

    fn assign(&mut self, state: &State, complete: bool) {
        let assignments: Vec<Assignment> = state.instances().map(|it| state.assignment(it)).collect();
        let (generation, forget, destroy) = (state.index(), Vec::new(), Vec::new());
        self.feed(Input::Assigned { generation, assignments, forget, destroy, complete });
    }
}

/// Returns an app without health checks.
fn plain(name: &str, n: u32) -> AppSpec {
    let mut spec = app(name, n);
    spec.policy.health_checks.clear();
    spec
}

#[test]
fn agent_follows_restored_cluster_and_keeps_unknown_containers() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(plain("/a", 1)).unwrap();
    cluster.put(plain("/b", 1)).unwrap();
    let mut node = Node::new();
    node.assign(&cluster.state, true);
    cluster.settle();
    let backup = cluster.state.clone();

    // After the backup, one app is added, one is scaled up, and one instance is replaced.
    cluster.put(plain("/c", 1)).unwrap();
    cluster.put(plain("/b", 2)).unwrap();
    node.assign(&cluster.state, false);
    cluster.settle();
    let first = cluster.wanted("/a")[0];
    cluster.submit(Command::Kill { instances: vec![first], scale: false, force: true, wipe: false }).unwrap();
    for _ in 0..3 {
        node.assign(&cluster.state, false);
        cluster.run_agents(Health::Healthy);
    }
    assert_eq!(std::mem::take(&mut node.ended), BTreeSet::from([first]));
    let runs = node.running.clone();
    assert_eq!(runs.len(), 4);
    let unsaved: BTreeSet<InstanceId> = runs.iter().copied().filter(|it| backup.instance(*it).is_none()).collect();
    assert_eq!(unsaved.len(), 3);

    let member = Member { link: "n1:4800".to_owned(), http: "n1:8080".to_owned(), disk: 7 };
    let restored = backup.clone().restored(first_entry(NOW), member);
    node.connect(&restored);
    assert_eq!(node.agent.generation(), restored.index(), "it accepts the assignments");
    assert_eq!((&node.running, &node.ended), (&runs, &BTreeSet::new()), "it stops and starts nothing");
    let reported: BTreeSet<InstanceId> = node.unassigned.iter().map(|it| it.instance).collect();
    assert_eq!(reported, unsaved);
    assert_eq!(node.registered, BTreeSet::from(["/a", "/b", "/c"].map(id)), "all apps stay registered");

    // The cluster records why each container is an orphan.
    let mut cluster = Cluster::with_new_leader(restored);
    let unassigned = node.unassigned.clone();
    cluster.submit(Command::ReportInventory { node: NodeId::new("n1"), unassigned, inventory: None }).unwrap();
    let orphans = &cluster.state.node(&NodeId::new("n1")).unwrap().orphans;
    assert!(orphans.values().all(|it| it.reason == OrphanReason::Unsaved) && orphans.len() == 3, "{orphans:?}");
    // A missing instance is replaced once its orphan is gone, with an ID that was never used.
    let end = Termination { kind: TerminationKind::Vanished, exit_code: None, message: String::new() };
    cluster.report(first, ObservedState::Ended(end));
    cluster.wait(60_000);
    cluster.settle();
    assert_eq!(cluster.wanted("/a"), [], "no replacement starts beside the orphan");
    let others = node.unassigned.iter().filter(|it| it.app != "/a").cloned().collect();
    cluster.submit(Command::ReportUnassigned { node: NodeId::new("n1"), unassigned: others }).unwrap();
    cluster.settle();
    let new = cluster.wanted("/a");
    assert!(new.len() == 1 && !runs.contains(&new[0]) && new[0] > *runs.last().unwrap(), "{new:?}");
    node.assign(&cluster.state, false);
    assert_eq!(node.ended, BTreeSet::new());

    // An orphan stops only on an explicit request.
    let one = *unsaved.first().unwrap();
    cluster.submit(Command::RemoveOrphans { instances: vec![one] }).unwrap();
    let record = cluster.state.node(&NodeId::new("n1")).unwrap();
    let assignments = cluster.state.orphan_removals(record).collect();
    let (generation, forget, destroy) = (cluster.state.index(), Vec::new(), Vec::new());
    node.feed(Input::Assigned { generation, assignments, forget, destroy, complete: false });
    assert_eq!(node.ended, BTreeSet::from([one]));

    // A leftover server with the old state is ignored.
    node.connect(&backup);
    assert!(node.agent.generation() > backup.index());
}

#[test]
fn restore_pauses_deployments_and_removes_old_servers() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    cluster
        .submit(Command::AddMembers {
            members: [1, 2, 3].map(|it| (it, Member { disk: it, ..Member::default() })).into(),
        })
        .unwrap();
    let deployment = cluster.put(image(app("/web", 2), "web:2")).unwrap().deployment.unwrap();
    let before: Vec<InstanceId> =
        cluster.state.instances().filter(|it| it.condition == Condition::Running).map(|it| it.id).collect();
    assert_eq!(before.len(), 2);

    let backup = cluster.state.clone();
    assert_eq!(backup.restoring_member(), 4);
    let again = |from: &State, now: u64| from.clone().restored(first_entry(Timestamp(now)), Member::default());
    let mut restored = Cluster::with_new_leader(again(&backup, NOW.0));
    restored.wait(3_600_000);
    restored.settle();
    assert!(restored.state.deployment(deployment).unwrap().paused.is_some());
    assert!(before.iter().all(|it| restored.state.instance(*it).is_some_and(|it| it.is_desired())));
    let state = &restored.state;
    assert_eq!(state.members().keys().copied().collect::<Vec<_>>(), [4]);
    assert!([1, 2, 3].iter().all(|it| state.is_former_member(*it)) && state.next_member() == Some(5));

    // A second restore of the same backup starts after every index of the first.
    assert!(again(&backup, NOW.0 + 60_000).index() > state.index());
    // A restore of the restored cluster has both gaps.
    assert_eq!(again(state, NOW.0 + 60_000).gaps().len(), 2);
}

/// A restored cluster and its only node.
struct RestoredCluster {
    cluster: Cluster,
    node: Node,
}

impl RestoredCluster {
    /// Restores `backup`. The node runs the newer containers and reports them.
    fn restoring(backup: State, node: Node) -> Self {
        let restored = backup.restored(first_entry(NOW), Member::default());
        let mut after = Self { cluster: Cluster::with_new_leader(restored), node };
        after.node.connect(&after.cluster.state);
        for gone in after.cluster.state.instances().map(|it| it.id).collect::<Vec<_>>() {
            if !after.node.running.contains(&gone) {
                after.cluster.report(gone, ObservedState::Removed);
            }
        }
        after.report_orphans();
        after.cluster.wait(20_000);
        after
    }

    fn report_orphans(&mut self) {
        let (node, unassigned) = (NodeId::new("n1"), std::mem::take(&mut self.node.unassigned));
        self.cluster.submit(Command::ReportInventory { node, unassigned, inventory: None }).unwrap();
    }

    /// Runs a dry run, then adopts an app's orphans.
    fn adopt(&mut self, app: &str) -> Result<AdoptionPreview, Rejected> {
        self.adopt_those(app, |_| true)
    }

    fn adopt_those(&mut self, app: &str, are: impl Fn(InstanceId) -> bool) -> Result<AdoptionPreview, Rejected> {
        let remembered = self.node.agent.adoptable_orphans().into_iter().filter(|it| are(it.seen.instance));
        let remembered = remembered.map(|it| (NodeId::new("n1"), it));
        let all = Adoption::by_app(remembered).remove(&id(app)).unwrap_or_default();
        let outlook = dry_run(&self.cluster.state, &id(app), all.clone(), self.cluster.state.moment())?;
        self.cluster.submit(Command::AdoptOrphans { app: id(app), adoptions: all })?;
        Ok(outlook)
    }

    /// Lets the agent act until the cluster converges.
    fn settle(&mut self) {
        for _ in 0..8 {
            self.cluster.wait(5_000);
            self.node.assign(&self.cluster.state, false);
            self.cluster.run_agents(Health::Healthy);
        }
    }
}

#[test]
fn adopts_orphans_without_restarting_them() {
    let mut cluster = Cluster::with_nodes(1);
    for spec in [plain("/scaled", 1), plain("/updated", 1), plain("/same", 1)] {
        cluster.put(spec).unwrap();
    }
    let mut node = Node::new();
    node.assign(&cluster.state, true);
    cluster.settle();
    let backup = cluster.state.clone();
    let mut new = plain("/new", 2);
    new.run.ports[0].host_port = HostPortSpec::Any;
    for spec in [new, plain("/scaled", 3), image(plain("/updated", 1), "web:2")] {
        cluster.put(spec).unwrap();
    }
    for _ in 0..6 {
        node.assign(&cluster.state, false);
        cluster.run_agents(Health::Healthy);
    }
    let lost = cluster;
    node.ended.clear();
    let runs = node.running.clone();
    assert_eq!(runs.len(), 7);

    let mut after = RestoredCluster::restoring(backup, node);
    let outlook = |recreates_app, instances, stopped| AdoptionPreview { recreates_app, instances, started: 0, stopped };
    let [first, second] = lost.wanted("/new")[..] else { panic!("expected two instances") };
    assert_eq!(after.adopt_those("/new", |it| it == second), Ok(outlook(true, 1, 0)));
    assert_eq!(
        after.adopt_those("/new", |it| it == first),
        Ok(outlook(false, 2, 0)),
        "they can be adopted one at a time"
    );
    assert_eq!(after.adopt("/scaled"), Ok(outlook(false, 3, 0)));
    assert_eq!(after.adopt("/updated"), Ok(outlook(false, 1, 0)));
    assert_eq!(after.adopt("/same"), Err(Rejected::NoChange), "it has no orphans");
    after.settle();
    assert!(after.node.ended.is_disjoint(&runs), "none of them was stopped");
    assert_eq!(after.node.running, runs, "nothing else is running");
    for app in ["/new", "/scaled", "/updated", "/same"] {
        assert_eq!(after.cluster.wanted(app), lost.wanted(app), "{app}");
        let (now, then) = (&after.cluster.app(app).current.spec, &lost.app(app).current.spec);
        assert_eq!(now, then);
    }
    assert!(!after.cluster.is_deploying());
    let (now, then) = [&after.cluster, &lost].map(|it| it.state.node(&NodeId::new("n1")).unwrap().clone()).into();
    assert!(now.orphans.is_empty());
    assert_eq!((&now.used, &now.ports), (&then.used, &then.ports), "their resources are accounted for");

    // The adopted app behaves like any other.
    after.cluster.put(plain("/new", 1)).unwrap();
    after.settle();
    assert_eq!(after.cluster.summary("/new"), "1 new running");
    assert_eq!(after.node.ended.intersection(&runs).count(), 1);
}

#[test]
fn unadoptable_orphan_keeps_running_with_a_reason() {
    let mut cluster = Cluster::with_nodes(1);
    cluster
        .submit(Command::SetSecret {
            path: PathId::parse("/word").unwrap(),
            sealed: Ciphertext::new(vec![1]),
            restart: false,
            force: false,
        })
        .unwrap();
    let backup = Cluster::with_nodes(1).state;
    let mut secret = plain("/secret", 1);
    secret.run.secrets = [("word".to_owned(), PathId::parse("/word").unwrap())].into();
    cluster.put(secret).unwrap();
    cluster.put(plain("/group/app", 1)).unwrap();
    let mut node = Node::new();
    node.assign(&cluster.state, true);
    let runs = node.running.clone();

    let mut after = RestoredCluster::restoring(backup, node);
    assert!(matches!(after.adopt("/secret"), Err(Rejected::SecretMissing { .. })));
    after.cluster.put(plain("/group", 1)).unwrap();
    assert!(matches!(after.adopt("/group/app"), Err(Rejected::Nested { .. })));
    let pending_removal = *runs.first().unwrap();
    after.cluster.submit(Command::RemoveOrphans { instances: vec![pending_removal] }).unwrap();
    assert!(
        matches!(after.adopt("/secret"), Err(Rejected::Unadoptable { instance, .. }) if instance == pending_removal)
    );
    assert_eq!(after.node.running, runs);
    assert!(after.cluster.state.live_app(&id("/secret")).is_none());
}

#[test]
fn new_instances_avoid_ports_of_orphans() {
    let mut lost = Cluster::with_nodes(1);
    let backup = lost.state.clone();
    lost.put(plain("/unsaved", 3)).unwrap();
    let mut node = Node::new();
    node.assign(&lost.state, true);

    let mut after = RestoredCluster::restoring(backup, node);
    after.cluster.put(plain("/later", 2)).unwrap();
    let ports = |it: &Cluster| it.state.instances().flat_map(|it| it.ports.clone()).collect::<BTreeSet<_>>();
    assert_eq!(ports(&lost), BTreeSet::from([31_000, 31_001, 31_002]));
    assert_eq!(ports(&after.cluster), BTreeSet::from([31_003, 31_004]));
}
