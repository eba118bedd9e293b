//! Node identity and orphaned containers.

use crate::support::*;
use cluster::OrphanReason::{Forgotten, NodeGone, NodeLost};
use cluster::scheduling::explain;
use cluster::*;
use model::protocol::{Observation, ObservedState};

fn name(text: &str) -> NodeId {
    NodeId::new(text)
}

/// Returns the description of node `before`, renamed to `now`.
fn renamed_node(before: &str, now: &str) -> NodeDescription {
    NodeDescription { id: name(now), ..node(before, &[("rack", "a")]) }
}

fn unassigned_container(instance: InstanceId, created_by: &str, agent: Option<u64>) -> UnassignedContainer {
    UnassignedContainer {
        instance,
        app: "/web".to_owned(),
        node: created_by.to_owned(),
        agent,
        running: true,
        footprint: None,
    }
}

fn report_unassigned(cluster: &mut Cluster, on: &str, unknown: &[UnassignedContainer]) -> Result<Applied, Rejected> {
    cluster.submit(Command::ReportUnassigned { node: name(on), unassigned: unknown.to_vec() })
}

fn orphans(cluster: &Cluster, on: &str) -> Vec<(InstanceId, OrphanReason, bool)> {
    let node = cluster.state.node(&name(on)).expect("a known node");
    node.orphans.iter().map(|(id, it)| (*id, it.reason, it.pending_removal)).collect()
}

#[test]
fn renamed_node_keeps_its_instances_and_volumes() {
    let mut cluster = Cluster::with_nodes(1);
    let volume = PersistentVolume { container_path: "data".to_owned(), size_mib: 100, mode: VolumeMode::Rw };
    let mut db = app("/db", 1);
    db.run.volumes = vec![Volume::Persistent(volume)];
    db.policy.upgrade = UpgradeStrategy { min_health_ppm: 0, max_over_ppm: 0 };
    cluster.put(app("/web", 2)).unwrap();
    cluster.put(db).unwrap();
    cluster.settle();
    let before = cluster.state.node(&name("n1")).unwrap().clone();
    let ports: Vec<_> = cluster.state.instances().map(|it| (it.id, it.ports.clone(), it.reservation)).collect();
    for lost in [false, true] {
        let (from, to) = if lost { ("moved", "n1") } else { ("n1", "moved") };
        if lost {
            cluster.submit(Command::MarkLost { node: name(from) }).unwrap();
        }
        let applied = cluster.submit(Command::Register { node: renamed_node("n1", to) }).unwrap();
        assert!(matches!(&applied.events[..],
            [Event::NodeRemoved { node }, Event::NodeChanged { node: now }] if *node == name(from) && *now.id() == name(to)));
        assert!(cluster.state.node(&name(from)).is_none() && cluster.state.n_nodes() == 1);
        let after = cluster.state.node(&name(to)).unwrap();
        assert_eq!((&after.used, &after.ports, &after.instances), (&before.used, &before.ports, &before.instances));
        assert_eq!(after.reservations, before.reservations);
        assert!(cluster.state.instances().all(|it| it.node == name(to)));
        assert!(cluster.state.reservations().all(|it| it.node == name(to)));
        let now: Vec<_> = cluster.state.instances().map(|it| (it.id, it.ports.clone(), it.reservation)).collect();
        assert_eq!(now, ports, "nothing was stopped or launched");
        assert_eq!(after.field("hostname"), Some(to));
    }
    // It keeps working under its new name.
    cluster.put(app("/web", 3)).unwrap();
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "3 new healthy");
    let again = cluster.submit(Command::Register { node: renamed_node("n1", "n1") });
    assert_eq!(again, Err(Rejected::NoChange));
}

#[test]
fn removing_a_node_revokes_its_agent() {
    for format_version in [1, cluster::state::format_version::FORMAT_VERSION] {
        let mut cluster = Cluster::with_nodes(2);
        let _ = cluster.submit(Command::RaiseFormatVersion { format_version });
        let agent = node("n1", &[]).agent;
        cluster.submit(Command::MarkLost { node: name("n1") }).unwrap();
        assert!(!cluster.state.is_revoked(agent, 0), "a lost node may return");
        let entry = cluster.submit(Command::RemoveNode { node: name("n1") }).unwrap().index;
        let is_revoked = [0, entry - 1, entry].map(|since| cluster.state.is_revoked(agent, since));
        assert_eq!(
            is_revoked,
            if format_version == 1 { [false; 3] } else { [true, true, false] },
            "level {format_version}"
        );
        let anew = cluster.submit(Command::Revoke { agent }).unwrap().index;
        assert!(cluster.state.is_revoked(agent, entry) && !cluster.state.is_revoked(agent, anew));
    }
}

#[test]
fn node_name_is_exclusive_and_new_agent_id_is_a_new_node() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    let n_before = cluster.state.instances_on(cluster.state.node(&name("n1")).unwrap()).count();
    let rebuilt = NodeDescription { agent: 4_711, ..node("n1", &[("rack", "a")]) };
    let taken = Rejected::NameTaken { node: name("n1") };
    assert_eq!(cluster.submit(Command::Register { node: rebuilt.clone() }), Err(taken.clone()));
    assert_eq!(
        cluster.submit(Command::Register { node: renamed_node("n2", "n1") }),
        Err(taken.clone()),
        "a known node cannot take it either"
    );
    cluster.submit(Command::MarkLost { node: name("n1") }).unwrap();
    cluster.submit(Command::Register { node: rebuilt }).unwrap();
    let new = cluster.state.node(&name("n1")).unwrap();
    assert_eq!((new.description.agent, new.is_lost()), (4_711, false));
    let lost = cluster.state.nodes().find(|it| it.is_lost()).expect("the lost one is kept");
    assert!(lost.id().as_str().starts_with("n1."), "{}", lost.id());
    assert!(cluster.state.instances_on(lost).count() >= n_before, "it keeps its instances");
    // The old agent is rejected under its former name, and returns under a new one.
    let old = node("n1", &[("rack", "a")]);
    assert_eq!(cluster.submit(Command::Register { node: old.clone() }), Err(taken));
    cluster.submit(Command::Register { node: NodeDescription { id: name("n3"), ..old.clone() } }).unwrap();
    assert_eq!(cluster.state.n_nodes(), 3);
    assert_eq!(cluster.state.node(&name("n3")).unwrap().description.agent, old.agent);
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "2 new healthy");
}

#[test]
fn unassigned_container_is_an_orphan_with_a_reason() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.put(app("/web", 3)).unwrap();
    cluster.settle();
    let agent = |it: &str| Some(node(it, &[]).agent);
    let nobody = |n: u32| InstanceId::derive(ClusterId(1), 900, n);
    let covered = cluster.wanted("/web")[0];
    let all = [
        unassigned_container(covered, "n1", agent("n1")),
        unassigned_container(nobody(1), "an-old-name", agent("n1")),
        unassigned_container(nobody(2), "n2", agent("n2")),
        unassigned_container(nobody(3), "gone", Some(4_711)),
        unassigned_container(nobody(4), "n1", None),
        unassigned_container(nobody(5), "gone", None),
        unassigned_container(nobody(6), "n2", None),
    ];
    let applied = report_unassigned(&mut cluster, "n1", &all).unwrap();
    assert_eq!(applied.events, [Event::OrphansChanged { node: name("n1") }]);
    let expect = [(1, Forgotten), (3, NodeGone), (4, Forgotten), (5, NodeGone)];
    let expect: Vec<_> = expect.iter().map(|(n, reason)| (nobody(*n), *reason, false)).collect();
    assert_eq!(orphans(&cluster, "n1"), expect);
    assert_eq!(
        report_unassigned(&mut cluster, "n1", &all),
        Err(Rejected::NoChange),
        "an identical report changes nothing"
    );
    let since = cluster.state.node(&name("n1")).unwrap().orphans[&nobody(1)].since;

    // Another node on the same Docker daemon reports its own containers, unless it is lost or removed.
    cluster.submit(Command::MarkLost { node: name("n2") }).unwrap();
    report_unassigned(&mut cluster, "n1", &all).unwrap();
    assert!(orphans(&cluster, "n1").contains(&(nobody(2), NodeLost, false)));
    cluster.submit(Command::RemoveNode { node: name("n2") }).unwrap();
    report_unassigned(&mut cluster, "n1", &all).unwrap();
    assert!(orphans(&cluster, "n1").contains(&(nobody(2), NodeGone, false)));
    assert_eq!(cluster.state.node(&name("n1")).unwrap().orphans[&nobody(1)].since, since, "the discovery time is kept");
    report_unassigned(&mut cluster, "n1", &[]).unwrap();
    assert_eq!(orphans(&cluster, "n1"), []);
}

#[test]
fn orphan_is_stopped_only_on_request() {
    let mut cluster = Cluster::with_nodes(2);
    let nobody = |n: u32| InstanceId::derive(ClusterId(1), 900, n);
    let agent = Some(node("n1", &[]).agent);
    let all = [unassigned_container(nobody(1), "n1", agent), unassigned_container(nobody(2), "n1", agent)];
    report_unassigned(&mut cluster, "n1", &all).unwrap();
    let orders = |cluster: &Cluster| -> Vec<_> {
        let node = cluster.state.node(&name("n1")).unwrap();
        cluster.state.orphan_removals(node).map(|it| (it.instance, it.stop, it.spec.is_some())).collect()
    };
    assert_eq!(orders(&cluster), []);
    let unknown = Command::RemoveOrphans { instances: vec![nobody(1), nobody(3)] };
    assert_eq!(cluster.submit(unknown), Err(Rejected::NoOrphan { instance: nobody(3) }));
    assert_eq!(orders(&cluster), [], "the request is atomic");
    cluster.submit(Command::RemoveOrphans { instances: vec![nobody(1)] }).unwrap();
    assert_eq!(orders(&cluster), [(nobody(1), true, false)]);
    // A new report before its removal keeps the stop request.
    report_unassigned(&mut cluster, "n1", &[UnassignedContainer { running: false, ..all[0].clone() }, all[1].clone()])
        .unwrap();
    assert_eq!(orders(&cluster), [(nobody(1), true, false)]);
    let removed = vec![Observation {
        instance: nobody(1),
        checks_version: Timestamp(0),
        trial: None,
        seen: ObservedState::Removed,
        evidence: None,
        volume_missing: false,
    }];
    let report = |node: &str| Command::Report { node: name(node), observations: removed.clone(), destroyed: vec![] };
    assert_eq!(cluster.submit(report("n2")), Err(Rejected::NoChange), "only its own agent can confirm the removal");
    let applied = cluster.submit(report("n1")).unwrap();
    assert_eq!(applied.events, [Event::OrphansChanged { node: name("n1") }]);
    assert_eq!(orphans(&cluster, "n1").iter().map(|it| it.0).collect::<Vec<_>>(), [nobody(2)]);
}

#[test]
fn limits_orphan_count_and_label_text() {
    let mut cluster = Cluster::with_nodes(1);
    let text = "é\u{1b}[2J".repeat(1_000);
    let many: Vec<UnassignedContainer> = (0..2_000)
        .map(|n| UnassignedContainer {
            app: text.clone(),
            node: text.clone(),
            ..unassigned_container(InstanceId::derive(ClusterId(1), 900, n), "n1", Some(1))
        })
        .collect();
    report_unassigned(&mut cluster, "n1", &many).unwrap();
    let node = cluster.state.node(&name("n1")).unwrap();
    assert_eq!(node.orphans.len(), cluster::apply::MAX_ORPHANS);
    let orphan = node.orphans.values().next().unwrap();
    assert!(orphan.app.len() <= 253 && !orphan.app.contains('\u{1b}') && orphan.created_by.len() <= 253);
}

#[test]
fn lost_node_registrations_go_stale_once_instances_are_replaced() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(constrained(app("/fixed", 1), &[("hostname", Operator::Like, Some("n1"))])).unwrap();
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    let entry = |state: &State, node: &str, app: &str| {
        let node = state.node(&name(node)).unwrap();
        let instance = state.instances_on(node).find(|it| it.app == id(app)).unwrap();
        let agent = model::catalog::format_agent_id(node.description.agent);
        let all = [
            ("ekiden-cluster", state.cluster().to_string()),
            ("ekiden-agent", agent),
            ("ekiden-app", app.to_owned()),
            ("ekiden-instance", instance.id.to_string()),
        ];
        all.map(|(name, value)| (name.to_owned(), value)).into_iter().collect::<std::collections::BTreeMap<_, _>>()
    };
    let (lost, kept) = (entry(&cluster.state, "n1", "/web"), entry(&cluster.state, "n2", "/web"));
    let awaited = entry(&cluster.state, "n1", "/fixed");
    let is_left = cluster::liveness::stale_registrations::is_stale;
    assert!(!is_left(&cluster.state, &lost), "its agent can delete it");
    cluster.submit(Command::MarkLost { node: name("n1") }).unwrap();
    assert!(!cluster::liveness::stale_registrations::is_replaced(&cluster.state, &lost), "only one of two is healthy");
    let left = cluster::liveness::stale_registrations::lost_node_counts;
    let before = left(&cluster.state);
    cluster.settle();
    assert_eq!(left(&cluster.state), [(name("n1"), 1, 0)]);
    assert_ne!(before, left(&cluster.state), "the change triggers another Consul cleanup");
    assert!(
        is_left(&cluster.state, &lost) && cluster::liveness::stale_registrations::is_replaced(&cluster.state, &lost)
    );
    assert!(!is_left(&cluster.state, &awaited), "it cannot be replaced");
    assert!(!is_left(&cluster.state, &kept));
    cluster.submit(Command::RemoveNode { node: name("n1") }).unwrap();
    assert!(is_left(&cluster.state, &lost), "even after the node is removed");
    let of_others = [("ekiden-cluster".to_owned(), "0000000000ff".to_owned())];
    assert!(!is_left(&cluster.state, &lost.into_iter().chain(of_others).collect()), "it belongs to another cluster");
}

/// Returns an orphan on `n1` that uses `cpu_milli` and port 80.
fn orphan_with_resources(cpu_milli: u64) -> UnassignedContainer {
    let resources = Resources { cpu_milli, ..Resources::default() };
    let footprint = Some(Footprint { resources, ports: vec![(80, Protocol::Tcp)] });
    UnassignedContainer { footprint, ..unassigned_container(InstanceId::derive(ClusterId(1), 9_000, 0), "n1", None) }
}

/// Returns an app with one instance that needs one core and port 80.
fn at_port_80() -> AppSpec {
    let mut spec = app("/web", 1);
    spec.run.resources.cpu_milli = 1_000;
    spec.run.ports = vec![port(HostPortSpec::Fixed(80))];
    spec
}

fn why_it_waits(cluster: &Cluster) -> String {
    explain::app(&cluster.state, cluster.app("/web"), ClusterTime(cluster.now))
        .expect("the app is waiting")
        .nodes
        .remove(0)
        .2
}

#[test]
fn running_orphan_keeps_its_resources() {
    let by_port = format!("host port 80 is held by orphan {} (ekiden orphan list)", orphan_with_resources(0).instance);
    for (cpu_milli, why) in [
        (100, by_port.as_str()),
        (3_500, "needs 1.000 cpus, 0.500 are free, and orphans use 3.500 (ekiden orphan list)"),
        (u64::MAX, "needs 1.000 cpus, 0.000 are free, and orphans use 4.000 (ekiden orphan list)"),
    ] {
        let mut cluster = Cluster::with_nodes(1);
        report_unassigned(&mut cluster, "n1", &[orphan_with_resources(cpu_milli)]).unwrap();
        cluster.put(at_port_80()).unwrap();
        assert_eq!(why_it_waits(&cluster), why);

        report_unassigned(
            &mut cluster,
            "n1",
            &[UnassignedContainer { running: false, ..orphan_with_resources(cpu_milli) }],
        )
        .unwrap();
        assert_eq!(cluster.wanted("/web").len(), 1, "the waiting app launches immediately");
        assert_eq!(cluster.state.node(&name("n1")).unwrap().used, at_port_80().run.resources);
    }
}

#[test]
fn port_assigned_before_orphan_was_found_is_not_reassigned() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(at_port_80()).unwrap();
    let hasty = cluster.wanted("/web")[0];
    report_unassigned(&mut cluster, "n1", &[orphan_with_resources(100)]).unwrap();
    cluster.report(hasty, ObservedState::Removed);
    cluster.wait(60_000);
    assert!(why_it_waits(&cluster).starts_with("host port 80 is held by orphan"));
}

#[test]
fn stopping_orphan_holds_its_port_until_removed() {
    let mut cluster = Cluster::with_nodes(1);
    let instance = orphan_with_resources(100).instance;
    report_unassigned(&mut cluster, "n1", &[orphan_with_resources(100)]).unwrap();
    cluster.put(at_port_80()).unwrap();
    cluster.submit(Command::RemoveOrphans { instances: vec![instance] }).unwrap();
    assert_eq!(
        report_unassigned(&mut cluster, "n1", &[]),
        Err(Rejected::NoChange),
        "its agent no longer lists it as an orphan"
    );
    assert_eq!(cluster.wanted("/web"), []);

    let seen = Observation {
        instance,
        checks_version: Version::default(),
        trial: None,
        seen: ObservedState::Removed,
        evidence: None,
        volume_missing: false,
    };
    cluster.submit(Command::Report { node: name("n1"), observations: vec![seen], destroyed: Vec::new() }).unwrap();
    assert_eq!(cluster.wanted("/web").len(), 1);
}

#[test]
fn stopping_orphans_count_toward_the_limit() {
    let mut cluster = Cluster::with_nodes(1);
    let ending = orphan_with_resources(100).instance;
    report_unassigned(&mut cluster, "n1", &[orphan_with_resources(100)]).unwrap();
    cluster.submit(Command::RemoveOrphans { instances: vec![ending] }).unwrap();
    let many: Vec<_> =
        (0..2_000).map(|n| unassigned_container(InstanceId::derive(ClusterId(1), 8_000, n), "n1", None)).collect();
    report_unassigned(&mut cluster, "n1", &many).unwrap();
    let known = orphans(&cluster, "n1");
    assert_eq!(known.len(), cluster::apply::MAX_ORPHANS);
    assert!(known.contains(&(ending, Forgotten, true)));
}
