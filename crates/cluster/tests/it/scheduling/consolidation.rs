//! Consolidation plans, checked by carrying them out.

use crate::support::*;
use cluster::dry_run::consolidation::{Blocker, CORDON_REASON, Consolidation, Options, Postponed, consolidate};
use cluster::gateway::GatewayInfo;
use cluster::price::Money;
use cluster::scheduling::explain;
use cluster::testing::histories::SeededRng;
use cluster::*;
use std::collections::{BTreeMap, BTreeSet};

fn try_plan(cluster: &Cluster, options: &Options) -> Result<Consolidation, Postponed> {
    consolidate(&cluster.state, options, ClusterTime(cluster.now))
}

fn plan_of(cluster: &Cluster) -> Consolidation {
    try_plan(cluster, &Options::default()).unwrap()
}

fn freed(plan: &Consolidation) -> Vec<NodeId> {
    plan.freed.iter().map(|it| it.0.clone()).collect()
}

fn sized(name: &str, n: u32, cpu_milli: u64, memory_mib: u64) -> AppSpec {
    let mut spec = app(name, n);
    spec.run.resources = Resources { cpu_milli, memory_bytes: memory_mib * MIB, disk_bytes: 0 };
    spec
}

fn on_node(spec: AppSpec, node: &str) -> AppSpec {
    constrained(spec, &[("hostname", Operator::Cluster, Some(node))])
}

fn running(n_nodes: usize, apps: impl IntoIterator<Item = AppSpec>) -> Cluster {
    let mut cluster = Cluster::with_nodes(n_nodes);
    for spec in apps {
        cluster.put(spec).unwrap();
    }
    cluster.settle();
    cluster
}

fn cordon(cluster: &mut Cluster, node: &NodeId, drains: bool) {
    let options = Some(CordonOptions { drains, reason: CORDON_REASON.to_owned(), for_ms: None });
    cluster.submit(Command::Cordon { node: node.clone(), options }).unwrap();
}

fn is_waiting(cluster: &Cluster) -> bool {
    !explain::waiting(&cluster.state, ClusterTime(cluster.now)).is_empty()
}

/// Frees nodes on a copy of the cluster, then loses each remaining node. Returns whether nothing is left waiting.
fn can_free(cluster: &Cluster, nodes: &[NodeId]) -> bool {
    let mut copy = Cluster::with_new_leader(cluster.state.clone());
    for node in nodes {
        cordon(&mut copy, node, false);
    }
    for node in nodes {
        cordon(&mut copy, node, true);
        copy.settle();
        if !copy.state.node(node).unwrap().instances.is_empty() || is_waiting(&copy) {
            return false;
        }
    }
    copy.state.nodes().filter(|it| it.is_schedulable()).all(|node| {
        let mut after_loss = Cluster::with_new_leader(copy.state.clone());
        after_loss.submit(Command::MarkLost { node: node.id().clone() }).unwrap();
        !is_waiting(&after_loss)
    })
}

/// Returns the size of the largest set of nodes that can be freed, by trying every set with more than `known` nodes.
fn optimum(cluster: &Cluster, known: usize) -> usize {
    let nodes: Vec<_> = cluster.state.nodes().collect();
    let demand = nodes.iter().fold(Resources::default(), |sum, it| sum.plus(&it.used));
    let is_feasible = |set: &u32| {
        let (free, keep): (Vec<usize>, Vec<usize>) = (0..nodes.len()).partition(|it| set & (1 << it) != 0);
        let sizes = || keep.iter().map(|it| nodes[*it].description.capacity);
        let total = sizes().fold(Resources::default(), |sum, it| sum.plus(&it));
        // The first two conditions only save time.
        keep.len() >= 2
            && sizes().all(|lost| total.minus(&lost).covers(&demand))
            && can_free(cluster, &free.iter().map(|it| nodes[*it].id().clone()).collect::<Vec<_>>())
    };
    let mut sets: Vec<u32> = (0..1_u32 << nodes.len()).filter(|it| it.count_ones() as usize > known).collect();
    sets.sort_by_key(|it| it.count_zeros());
    sets.into_iter().find(is_feasible).map_or(known, |it| it.count_ones() as usize)
}

/// Returns 5 to 8 nodes of mixed shapes and prices, with apps of mixed sizes and constraints that survive a node loss.
fn generated(rng: &mut SeededRng) -> Cluster {
    let mut below = |n| rng.roll(n) as u64;
    loop {
        let mut cluster = Cluster::with_nodes(0);
        for n in 0..5 + below(4) {
            let (cores, gib) = [(2, 4), (2, 8), (4, 4), (4, 8), (4, 16), (8, 16)][below(6) as usize];
            let (rack, price) = (["a", "b"][n as usize % 2], format!("0.{:03}", cores * 20 + gib * 3 + below(20)));
            let mut node = node(&format!("n{n}"), &[("rack", rack), ("price_per_hour", &price)]);
            (node.capacity.cpu_milli, node.capacity.memory_bytes) = (cores * 1_000, gib * 1_024 * MIB);
            node.ports.last = 31_100;
            cluster.submit(Command::Register { node }).unwrap();
        }
        for n in 0..3 + below(4) {
            let (instances, cpu, memory) = (1 + below(3), 100 * (1 + below(15)), 256 * (1 + below(12)));
            let spec = sized(&format!("/app-{n}"), instances as u32, cpu, memory);
            let constraint = match below(8) {
                0 => Some(("hostname", Operator::Unique, None)),
                1 => Some(("rack", Operator::Is, Some("a"))),
                2 => Some(("hostname", Operator::MaxPer, Some("2"))),
                _ => None,
            };
            cluster.put(constrained(spec, constraint.as_slice())).unwrap();
        }
        cluster.settle();
        if !is_waiting(&cluster) && can_free(&cluster, &[]) {
            return cluster;
        }
    }
}

#[test]
fn frees_within_one_node_of_the_optimum() {
    let mut rng = SeededRng(1);
    let (mut by_gap, mut n_freed) = (BTreeMap::<usize, u32>::new(), 0);
    for n in 0..100 {
        let cluster = generated(&mut rng);
        let nodes = freed(&plan_of(&cluster));
        assert!(can_free(&cluster, &nodes), "cluster {n}: freeing {nodes:?} leaves instances waiting");
        *by_gap.entry(optimum(&cluster, nodes.len()) - nodes.len()).or_default() += 1;
        n_freed += nodes.len();
    }
    assert!(by_gap.range(..=1).map(|it| it.1).sum::<u32>() >= 95, "{by_gap:?}");
    assert!(n_freed >= 200, "the clusters are too full to test the search");
}

#[test]
fn large_cluster_keeps_room_for_constrained_apps() {
    let unique = constrained(sized("/unique", 20, 100, 64), &[("hostname", Operator::Unique, None)]);
    let rack = constrained(sized("/rack", 2, 100, 64), &[("rack", Operator::Is, Some("a"))]);
    let cluster = running(40, [unique, rack, sized("/web", 30, 500, 64)]);
    let plan = plan_of(&cluster);
    assert_eq!((plan.freed.len(), plan.kept.len()), (19, 21));
    assert!(can_free(&cluster, &freed(&plan)));
}

#[test]
fn full_pool_does_not_end_the_search_of_other_pools() {
    let mut cluster = running(0, []);
    for n in 0..26 {
        let pool = if n < 22 { "a" } else { "b" };
        cluster
            .register(&format!("{pool}{n}"), &[("pool", pool), ("price_per_hour", if n < 22 { "2" } else { "1" })])
            .unwrap();
    }
    cluster.put(constrained(sized("/a", 42, 2_000, 64), &[("pool", Operator::Is, Some("a"))])).unwrap();
    cluster.settle();
    let plan = plan_of(&cluster);
    assert_eq!(freed(&plan), ["b22", "b23", "b24", "b25"].map(NodeId::new));
    assert!(plan.kept.len() == 22 && plan.kept.values().all(|it| matches!(it, Blocker::Failover(..))), "{plan:?}");
}

#[test]
fn frees_the_most_expensive_nodes_and_leaves_room_for_a_loss() {
    let mut cluster = running(0, []);
    for (name, price) in [("n1", "0.1"), ("n2", "0.3"), ("n3", "0.1"), ("n4", "0.1"), ("n5", "0.2")] {
        cluster.register(name, &[("price_per_hour", price)]).unwrap();
    }
    cluster.put(sized("/web", 5, 1_000, 64)).unwrap();
    cluster.settle();
    let plan = plan_of(&cluster);
    assert_eq!(freed(&plan), ["n2", "n5"].map(NodeId::new), "five cores fit on two nodes, and one more may fail");
    assert_eq!(plan.monthly_saving(&cluster.state), Some(Money(365_000_000)));
    assert!(plan.kept.values().all(|it| matches!(it, Blocker::Failover(_, it) if it.lacks_capacity)), "{plan:?}");
    assert_eq!(plan_of(&running(3, [])).kept.into_values().collect::<Vec<_>>(), vec![Blocker::TooFewNodes; 2]);
}

#[test]
fn reports_what_keeps_each_node() {
    let volume = PersistentVolume { container_path: "data".to_owned(), size_mib: 100, mode: VolumeMode::Rw };
    let host = HostVolume { container_path: "/data".to_owned(), host_path: "/srv".to_owned(), mode: VolumeMode::Rw };
    let (mut db, mut files) = (upgrade(app("/db", 1), 0, 0), app("/files", 1));
    (db.run.volumes, files.run.volumes) = (vec![Volume::Persistent(volume)], vec![Volume::Host(host)]);
    let apps = [db, files, app("/locked", 1), upgrade(app("/single", 1), 0, 0), app("/pinned", 1)];
    let mut cluster = running(10, apps.into_iter().zip(1..).map(|(spec, n)| on_node(spec, &format!("n{n}"))));
    let lock = Command::Lock { path: PathId::from(&id("/locked")), options: LockOptions::default() };
    cluster.submit_as("ops", lock).unwrap();
    let server = Member { link: "n6:4800".to_owned(), http: "n6:8080".to_owned(), disk: 0 };
    cluster.submit(Command::AddMembers { members: BTreeMap::from([(3, server)]) }).unwrap();
    let info = GatewayInfo { http_port: Some(80), ..GatewayInfo::default() };
    cluster.submit(Command::RegisterGateway { agent: node("n7", &[]).agent, info }).unwrap();
    cluster.submit(Command::Cordon { node: NodeId::new("n8"), options: Some(CordonOptions::default()) }).unwrap();

    let plan =
        try_plan(&cluster, &Options { keep: BTreeSet::from([NodeId::new("n9")]), ..Options::default() }).unwrap();
    assert_eq!(freed(&plan), [NodeId::new("n10")], "apps that can never fail over do not keep other nodes");
    let mut kept: Vec<Blocker> = plan.kept.into_values().collect();
    assert!(matches!(kept.remove(4), Blocker::Placement(it) if it.app == id("/pinned") && !it.lacks_capacity));
    let expected = [
        Blocker::Volume(id("/db")),
        Blocker::HostPath(id("/files"), "/srv".to_owned()),
        Blocker::Locked(id("/locked")),
        Blocker::Downtime(id("/single")),
        Blocker::Server(3),
        Blocker::Edge,
        Blocker::Unavailable,
        Blocker::Requested,
    ];
    assert_eq!(kept, expected);
}

#[test]
fn plan_stays_the_same_while_it_is_applied() {
    let mut cluster = running(6, [sized("/web", 8, 500, 64), upgrade(sized("/api", 6, 200, 64), 100, 0)]);
    let plan = plan_of(&cluster);
    let nodes = freed(&plan);
    assert_eq!(nodes.len(), 3);
    assert!(plan.freed.iter().flat_map(|it| it.1.values()).flatten().all(|(to, _)| !nodes.contains(to)));
    for node in &nodes {
        cordon(&mut cluster, node, false);
    }
    for (n, node) in nodes.iter().enumerate() {
        assert_eq!(plan_of(&cluster).freed[n..], plan.freed[n..]);
        cordon(&mut cluster, node, true);
        // The user may return in the middle of a drain, and after a leader change.
        cluster = Cluster::with_new_leader(cluster.state.clone());
        let resumed = freed(&plan_of(&cluster));
        assert_eq!(BTreeSet::from_iter(resumed), BTreeSet::from_iter(nodes.clone()));
        cluster.settle();
    }
    assert!(nodes.iter().all(|it| cluster.state.node(it).unwrap().instances.is_empty()) && !is_waiting(&cluster));
}

#[test]
fn cordoned_node_is_kept_when_demand_grows() {
    let mut cluster = running(4, [sized("/web", 4, 1_000, 64)]);
    for node in &freed(&plan_of(&cluster)) {
        cordon(&mut cluster, node, false);
    }
    cluster.put(sized("/web", 6, 1_000, 64)).unwrap();
    cluster.settle();
    let plan = try_plan(&cluster, &Options { only_marked: true, ..Options::default() }).unwrap();
    assert_eq!(freed(&plan), [NodeId::new("n1")]);
    assert!(matches!(plan.kept[&NodeId::new("n2")], Blocker::Failover(..)), "{plan:?}");
    assert_eq!(plan.kept[&NodeId::new("n3")], Blocker::Requested);
}

#[test]
fn waits_until_demand_is_known() {
    let mut cluster = running(3, []);
    cluster.put(constrained(app("/web", 3), &[("hostname", Operator::Unique, None)])).unwrap();
    assert!(matches!(try_plan(&cluster, &Options::default()), Err(Postponed::Deployment(_))));
    cluster.settle();
    let options = Some(CordonOptions { drains: true, ..CordonOptions::default() });
    cluster.submit(Command::Cordon { node: NodeId::new("n1"), options }).unwrap();
    assert_eq!(try_plan(&cluster, &Options::default()), Err(Postponed::Moving(NodeId::new("n1"))));
    cluster.submit(Command::MarkLost { node: NodeId::new("n1") }).unwrap();
    assert_eq!(try_plan(&cluster, &Options::default()), Err(Postponed::Waiting(id("/web"))));
}
