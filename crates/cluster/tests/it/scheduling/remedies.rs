//! Placement suggestions. Each is applied to check that it places the missing instances.

use crate::support::{Cluster, MIB, app, constrained, port, upgrade};
use cluster::dry_run::remedy::{self, Fix, Remedy};
use cluster::scheduling::place;
use cluster::*;

fn of(cluster: &Cluster, name: &str) -> Vec<Remedy> {
    remedy::of(&cluster.state, cluster.app(name), Moment(cluster.now))
}

fn large(name: &str, instances: u32, mib: u64) -> AppSpec {
    let mut spec = app(name, instances);
    spec.run.resources.memory_bytes = mib * MIB;
    spec
}

/// Applies each suggestion to a fresh cluster and asserts that all instances run. Returns the suggestions.
#[track_caller]
fn applied(mut make: impl FnMut() -> Cluster, name: &str) -> Vec<Vec<Fix>> {
    let n = of(&make(), name).len();
    let all = (0..n).map(|n| {
        let mut cluster = make();
        let Remedy { fixes, spec } = of(&cluster, name).swap_remove(n);
        let wanted = spec.instances as usize;
        cluster.ask(Command::PutApps { apps: vec![(spec, Expect::Any)], force: true }).unwrap();
        cluster.settle();
        let serving = cluster.picture(name);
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
    assert_eq!(applied(make, "/web"), [[Fix::Memory(8_192 * MIB, 16_384 * MIB)]]);
    let closest = remedy::closest(&make().state, make().app("/web"), Moment(2_000)).unwrap();
    let lacks: Vec<String> = closest.lacks.iter().map(place::Hurdle::shortfall).collect();
    assert_eq!(lacks, ["8192 MiB of memory"]);

    let three = || {
        let mut cluster = Cluster::with_nodes(2);
        cluster.put(large("/web", 3, 16_384)).unwrap();
        cluster
    };
    assert_eq!(applied(three, "/web"), [[Fix::Memory(4_096 * MIB, 16_384 * MIB)]], "two of them on one node");
}

#[test]
fn suggests_fewer_instances_when_some_run() {
    let make = || {
        let mut cluster = Cluster::with_nodes(2);
        cluster.put(large("/web", 3, 6_000)).unwrap();
        cluster.settle();
        cluster
    };
    let found = applied(make, "/web");
    assert!(found.contains(&vec![Fix::Instances(2, 3)]), "{found:?}");
    // Running instances keep their capacity, so shrinking them needs an update that may stop some first.
    let make = || {
        let mut cluster = Cluster::with_nodes(2);
        cluster.put(upgrade(large("/web", 3, 6_000), 33, 0)).unwrap();
        cluster.settle();
        cluster
    };
    let found = applied(make, "/web");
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
    assert_eq!(applied(gpu, "/web"), [[Fix::Constraint(constraint("gpu", Operator::Is, Some("yes")))]]);

    let unique = || {
        let mut cluster = Cluster::with_nodes(2);
        cluster.put(constrained(app("/web", 3), &[("hostname", Operator::Unique, None)])).unwrap();
        cluster.settle();
        cluster
    };
    let found = applied(unique, "/web");
    assert_eq!(found, [[Fix::Instances(2, 3)], [Fix::Constraint(constraint("hostname", Operator::Unique, None))]]);

    let fixed = || {
        let mut cluster = Cluster::with_nodes(1);
        for name in ["/first", "/web"] {
            let mut spec = app(name, 1);
            spec.run.ports = vec![port(WantedHostPort::Fixed(8_080))];
            cluster.put(spec).unwrap();
        }
        cluster.settle();
        cluster
    };
    assert_eq!(applied(fixed, "/web"), [[Fix::Port(8_080)]]);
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
    let [fixes] = &applied(make, "/web")[..] else { panic!("expected exactly one suggestion") };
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
    assert_eq!(of(&alone, "/web"), []);
    assert_eq!(remedy::closest(&alone.state, alone.app("/web"), Moment(2_000)), None);
    let mut lost = Cluster::with_nodes(1);
    lost.ask(Command::Lose { node: NodeId::new("n1") }).unwrap();
    lost.put(app("/web", 1)).unwrap();
    assert_eq!(of(&lost, "/web"), []);
    let mut tiny = Cluster::with_nodes(1);
    tiny.put(large("/web", 1, 1_000_000)).unwrap();
    assert_eq!(of(&tiny, "/web"), [], "the reduction would be too large");
    let mut well = Cluster::with_nodes(1);
    well.put(app("/web", 1)).unwrap();
    well.settle();
    assert_eq!(of(&well, "/web"), [], "no instances are missing");
}
