//! Cordoning and draining nodes.

use crate::support::*;
use cluster::dry_run::evacuation::{DrainPreview, UnmovableReason, preview_drain};
use cluster::dry_run::suggestion::Fix;
use cluster::scheduling::explain;
use cluster::*;
use model::protocol::ObservedState;
use std::collections::BTreeMap;

fn cordon_node(cluster: &mut Cluster, node: &str, drains: bool, for_ms: Option<u64>) {
    let options = Some(CordonOptions { drains, reason: "kernel update".to_owned(), for_ms });
    cluster.submit_as("anna", Command::Cordon { node: NodeId::new(node), options }).unwrap();
}

fn uncordon_node(cluster: &mut Cluster, node: &str) -> Result<Applied, Rejected> {
    cluster.submit(Command::Cordon { node: NodeId::new(node), options: None })
}

fn drain_dry_run(cluster: &Cluster, node: &str) -> DrainPreview {
    let before = cluster.state.clone();
    let seen = preview_drain(&cluster.state, &NodeId::new(node), ClusterTime(cluster.now)).unwrap();
    assert_eq!(cluster.state, before, "the dry run changes nothing");
    seen
}

/// Counts an app's desired instances per node.
fn instances_per_node(cluster: &Cluster, app: &str) -> BTreeMap<String, u32> {
    let mut places = BTreeMap::new();
    for it in cluster.wanted(app) {
        *places.entry(cluster.state.instance(it).unwrap().node.to_string()).or_default() += 1;
    }
    places
}

/// Completes one pending agent action. Returns false if there is none.
fn one_step(cluster: &mut Cluster) -> bool {
    let todo = cluster.state.instances().find(|it| it.goal != Goal::Run || it.condition == Condition::Staging).cloned();
    let Some(todo) = todo else { return false };
    let running = ObservedState::Running {
        ip: None,
        health: Health::Healthy,
        checks: Vec::new(),
        readiness: Readiness::default(),
    };
    cluster.report(todo.id, if todo.goal == Goal::Run { running } else { ObservedState::Removed });
    true
}

#[test]
fn drain_moves_instances_within_upgrade_limits() {
    // Columns: minimum health and over-capacity in percent, then the minimum healthy and maximum total of 8 instances.
    for (min_health, max_over, floor, most) in
        [(100, 100, 8, 16), (100, 0, 8, 9), (50, 25, 8, 10), (50, 0, 4, 8), (0, 0, 0, 8), (0, 100, 8, 16)]
    {
        let mut cluster = Cluster::with_nodes(4);
        cluster.put(upgrade(app("/web", 8), min_health, max_over)).unwrap();
        cluster.settle();
        assert_eq!(instances_per_node(&cluster, "/web")["n1"], 2);
        let seen = drain_dry_run(&cluster, "n1");
        assert_eq!(seen.stays, [], "{min_health} {max_over}");

        let before = instances_per_node(&cluster, "/web");
        cordon_node(&mut cluster, "n1", true, None);
        loop {
            let all: Vec<_> = cluster.state.instances().collect();
            let serving = all.iter().filter(|it| it.is_desired() && it.health == Health::Healthy).count();
            assert!(serving >= floor && all.len() <= most, "{min_health} {max_over}: {}", cluster.summary("/web"));
            if !one_step(&mut cluster) {
                break;
            }
        }
        let after = instances_per_node(&cluster, "/web");
        assert_eq!((after.get("n1"), after.values().sum::<u32>()), (None, 8), "{min_health} {max_over}");
        let came = after.iter().map(|(node, n)| (NodeId::new(node), n - before.get(node).copied().unwrap_or(0)));
        let came: BTreeMap<NodeId, u32> = came.filter(|(_, n)| *n > 0).collect();
        if floor == 8 {
            assert_eq!(seen.moves[&id("/web")], came, "they move where the dry run predicted");
        }
        assert!(!cluster.is_deploying() && drain_dry_run(&cluster, "n1") == DrainPreview::default());
    }
}

#[test]
fn unmovable_instances_stay_with_reason_and_suggestions() {
    let mut cluster = Cluster::with_nodes(2);
    let volume = PersistentVolume { container_path: "data".to_owned(), size_mib: 100, mode: VolumeMode::Rw };
    let mut db = constrained(app("/db", 1), &[("hostname", Operator::Like, Some("n1"))]);
    db.run.volumes = vec![Volume::Persistent(volume)];
    db.policy.upgrade = UpgradeStrategy { min_health_ppm: 0, max_over_ppm: 0 };
    // Without over-capacity, an instance stops only if its replacement can be placed.
    let large = |name: &str, over: u32| {
        let mut spec = upgrade(app(name, 2), 50, over);
        spec.run.resources.memory_bytes = 1_000 * MIB;
        constrained(spec, &[("hostname", Operator::MaxPer, Some("1"))])
    };
    let _ = cluster.put(db);
    cluster.put(large("/large", 0)).unwrap();
    cluster.put(large("/larger", 50)).unwrap();
    cluster.put(app("/small", 2)).unwrap();
    cluster.settle();
    let seen = drain_dry_run(&cluster, "n1");
    let stays: Vec<_> = seen.stays.iter().map(|it| (it.app.as_str(), it.n)).collect();
    assert_eq!(stays, [("/db", 1), ("/large", 1), ("/larger", 1)]);
    assert_eq!(seen.stays[0].why, UnmovableReason::Volume);
    for stay in &seen.stays[1..] {
        let UnmovableReason::NoCapacity(refused, suggestions) = &stay.why else { panic!("{stay:?}") };
        assert_eq!(refused.n_declining, 2, "{refused:?}");
        assert!(suggestions.iter().any(|it| matches!(it.fixes[..], [Fix::Constraint(_)])), "{suggestions:?}");
    }

    cordon_node(&mut cluster, "n1", true, None);
    cluster.settle();
    for app in ["/db", "/large", "/larger"] {
        assert_eq!(instances_per_node(&cluster, app)["n1"], 1, "{app}");
    }
    assert_eq!(instances_per_node(&cluster, "/small"), BTreeMap::from([("n2".to_owned(), 2)]));
    assert_eq!(drain_dry_run(&cluster, "n1").stays.len(), 3, "the dry run also works during a drain");
    // Add capacity.
    cluster.register("n3", &[("rack", "a")]).unwrap();
    cluster.settle();
    assert_eq!(instances_per_node(&cluster, "/large").get("n1"), None);
    assert_eq!(cluster.summary("/large"), "2 new healthy");
}

#[test]
fn cordoned_node_keeps_instances_accepts_none_and_expires() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    cordon_node(&mut cluster, "n1", false, Some(60_000));
    cluster.put(app("/web", 6)).unwrap();
    cluster.settle();
    assert_eq!(instances_per_node(&cluster, "/web"), BTreeMap::from([("n1".to_owned(), 1), ("n2".to_owned(), 5)]));
    // The cordon survives a reconnect.
    cluster.submit(Command::MarkLost { node: NodeId::new("n1") }).unwrap();
    cluster.register("n1", &[("rack", "a")]).unwrap();
    cluster.put(app("/web", 7)).unwrap();
    cluster.settle();
    assert!(instances_per_node(&cluster, "/web").get("n1").is_none_or(|it| *it <= 1));
    let cordon = cluster.state.node(&NodeId::new("n1")).unwrap().cordon.clone().unwrap();
    assert_eq!(cordon.describe(), "is cordoned by anna: kernel update");
    let mut large = app("/large", 1);
    large.run.resources.memory_bytes = 8_100 * MIB;
    cluster.put(large).unwrap();
    let waiting = explain::app(&cluster.state, cluster.app("/large"), ClusterTime(cluster.now)).unwrap();
    assert!(waiting.nodes.iter().any(|it| it.2 == "the node is cordoned by anna: kernel update"), "{waiting:?}");

    cluster.wait(60_000);
    assert_eq!(cluster.state.node(&NodeId::new("n1")).unwrap().cordon, None);
    assert_eq!(uncordon_node(&mut cluster, "n1"), Err(Rejected::NoChange));
    assert!(matches!(uncordon_node(&mut cluster, "n9"), Err(Rejected::NoNode { .. })));
}

#[test]
fn drain_can_be_cancelled_and_does_not_block_deployments() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 4)).unwrap();
    cluster.settle();
    cordon_node(&mut cluster, "n1", true, None);
    uncordon_node(&mut cluster, "n1").unwrap();
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "4 new healthy");
    assert!(instances_per_node(&cluster, "/web")["n1"] > 0, "instances without a replacement stay");

    cordon_node(&mut cluster, "n1", true, None);
    cluster.put(image(app("/web", 4), "web:2")).unwrap();
    cluster.settle();
    assert_eq!((cluster.summary("/web"), cluster.is_deploying()), ("4 new healthy".to_owned(), false));
    assert_eq!(instances_per_node(&cluster, "/web"), BTreeMap::from([("n2".to_owned(), 4)]));
    // Instances stay on the last node, and a deployment still finishes.
    cordon_node(&mut cluster, "n2", true, None);
    cluster.submit(Command::ScaleApps { apps: Vec::new(), force: false }).ok();
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "4 new healthy");
}
