//! Placement suggestions. Each is applied to check that it places the missing instances.

use crate::support::{Cluster, MIB, app, constrained, port, upgrade};
use cluster::dry_run::suggestion::{self, Fix, Suggestion};
use cluster::scheduling::place;
use cluster::*;

fn suggestions_for(cluster: &Cluster, name: &str) -> Vec<Suggestion> {
    suggestion::of(&cluster.state, cluster.app(name), ClusterTime(cluster.now))
}

fn large(name: &str, instances: u32, mib: u64) -> AppSpec {
    let mut spec = app(name, instances);
    spec.run.resources.memory_bytes = mib * MIB;
    spec
}

/// Applies each suggestion to a fresh cluster and asserts that all instances run. Returns the suggestions.
#[track_caller]
fn apply_each(mut make: impl FnMut() -> Cluster, name: &str) -> Vec<Vec<Fix>> {
    let n = suggestions_for(&make(), name).len();
    let all = (0..n).map(|n| {
        let mut cluster = make();
        let Suggestion { fixes, spec } = suggestions_for(&cluster, name).swap_remove(n);
        let wanted = spec.instances as usize;
        cluster.submit(Command::PutApps { apps: vec![(spec, Expect::Any)], force: true }).unwrap();
        cluster.settle();
        let serving = cluster.summary(name);
        assert_eq!(serving, format!("{wanted} new healthy"), "with {fixes:?}");
        fixes
    });
    all.collect()
}

#[test]
fn suggests_largest_size_that_fits() {
    // Nodes have 8 GiB.
    let make = || {
        let mut cluster = Cluster::with_nodes(2);
        cluster.put(large("/other", 1, 3_000)).unwrap();
        cluster.put(large("/web", 1, 16_384)).unwrap();
        cluster.settle();
        cluster
    };
    assert_eq!(apply_each(make, "/web"), [[Fix::Memory(8_192 * MIB, 16_384 * MIB)]]);
    let closest = suggestion::closest(&make().state, make().app("/web"), ClusterTime(2_000)).unwrap();
    let lacks: Vec<String> = closest.failed_filters.iter().map(place::PlacementFilter::shortfall).collect();
    assert_eq!(lacks, ["8192 MiB of memory"]);

    let three = || {
        let mut cluster = Cluster::with_nodes(2);
        cluster.put(large("/web", 3, 16_384)).unwrap();
        cluster
    };
    assert_eq!(apply_each(three, "/web"), [[Fix::Memory(4_096 * MIB, 16_384 * MIB)]], "two of them on one node");
}

#[test]
fn suggests_fewer_instances_when_some_run() {
    let make = || {
        let mut cluster = Cluster::with_nodes(2);
        cluster.put(large("/web", 3, 6_000)).unwrap();
        cluster.settle();
        cluster
    };
    let found = apply_each(make, "/web");
    assert!(found.contains(&vec![Fix::Instances(2, 3)]), "{found:?}");
    // Running instances keep their capacity, so shrinking them needs an update that may stop some first.
    let make = || {
        let mut cluster = Cluster::with_nodes(2);
        cluster.put(upgrade(large("/web", 3, 6_000), 33, 0)).unwrap();
        cluster.settle();
        cluster
    };
    let found = apply_each(make, "/web");
    assert!(found.contains(&vec![Fix::Memory(4_096 * MIB, 6_000 * MIB)]), "{found:?}");
}

#[test]
fn suggests_removing_blocking_constraints_and_ports() {
    let gpu = || {
        let mut cluster = Cluster::with_nodes(2);
        cluster.put(constrained(app("/web", 1), &[("gpu", Operator::Is, Some("yes"))])).unwrap();
        cluster
    };
    let constraint = |field: &str, operator, value: Option<&str>| Constraint {
        field: field.into(),
        operator,
        value: value.map(Into::into),
    };
    assert_eq!(apply_each(gpu, "/web"), [[Fix::Constraint(constraint("gpu", Operator::Is, Some("yes")))]]);

    let unique = || {
        let mut cluster = Cluster::with_nodes(2);
        cluster.put(constrained(app("/web", 3), &[("hostname", Operator::Unique, None)])).unwrap();
        cluster.settle();
        cluster
    };
    let found = apply_each(unique, "/web");
    assert_eq!(found, [[Fix::Instances(2, 3)], [Fix::Constraint(constraint("hostname", Operator::Unique, None))]]);

    let fixed = || {
        let mut cluster = Cluster::with_nodes(1);
        for name in ["/first", "/web"] {
            let mut spec = app(name, 1);
            spec.run.ports = vec![port(HostPortSpec::Fixed(8_080))];
            cluster.put(spec).unwrap();
        }
        cluster.settle();
        cluster
    };
    assert_eq!(apply_each(fixed, "/web"), [[Fix::Port(8_080)]]);
}

#[test]
fn combines_fixes_for_several_shortfalls() {
    let make = || {
        let mut cluster = Cluster::with_nodes(1);
        let mut spec = constrained(large("/web", 1, 10_000), &[("gpu", Operator::Is, Some("yes"))]);
        spec.run.resources.cpu_milli = 6_000;
        cluster.put(spec).unwrap();
        cluster
    };
    let [fixes] = &apply_each(make, "/web")[..] else { panic!("expected exactly one suggestion") };
    assert!(
        fixes.contains(&Fix::Cpus(4_000, 6_000)) && fixes.contains(&Fix::Memory(8_192 * MIB, 10_000 * MIB)),
        "{fixes:?}"
    );
    assert_eq!(fixes.len(), 3);
}

#[test]
fn suggests_nothing_when_no_change_helps() {
    let mut alone = Cluster::with_nodes(0);
    alone.put(app("/web", 1)).unwrap();
    assert_eq!(suggestions_for(&alone, "/web"), []);
    assert_eq!(suggestion::closest(&alone.state, alone.app("/web"), ClusterTime(2_000)), None);
    let mut lost = Cluster::with_nodes(1);
    lost.submit(Command::MarkLost { node: NodeId::new("n1") }).unwrap();
    lost.put(app("/web", 1)).unwrap();
    assert_eq!(suggestions_for(&lost, "/web"), []);
    let mut tiny = Cluster::with_nodes(1);
    tiny.put(large("/web", 1, 1_000_000)).unwrap();
    assert_eq!(suggestions_for(&tiny, "/web"), [], "the reduction would be too large");
    let mut well = Cluster::with_nodes(1);
    well.put(app("/web", 1)).unwrap();
    well.settle();
    assert_eq!(suggestions_for(&well, "/web"), [], "no instances are missing");
}
