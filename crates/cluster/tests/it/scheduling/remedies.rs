//! What would help an app that waits: each suggestion is applied, and places what was missing.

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

/// Applies each suggestion to a copy of the cluster: all that is wanted comes to run. Returns what was suggested.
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
fn what_is_too_large_is_suggested_as_large_as_it_fits() {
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
fn where_some_run_fewer_may_do() {
    let make = || {
        let mut cluster = Cluster::with_nodes(2);
        cluster.put(large("/web", 3, 6_000)).unwrap();
        cluster.settle();
        cluster
    };
    let found = applied(make, "/web");
    assert!(found.contains(&vec![Fix::Instances(2, 3)]), "{found:?}");
    // What runs holds its room until others serve: only an update that may end some first can make them smaller.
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
fn rules_and_ports_that_are_in_the_way_are_named() {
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
fn what_lacks_several_things_is_given_up_in_all_of_them() {
    let make = || {
        let mut cluster = Cluster::with_nodes(1);
        let mut spec = constrained(large("/web", 1, 10_000), &[("gpu", Operator::Is, Some("yes"))]);
        spec.run.resources.cpu_milli = 6_000;
        cluster.put(spec).unwrap();
        cluster
    };
    let [fixes] = &applied(make, "/web")[..] else { panic!("one way alone leads there") };
    assert!(
        fixes.contains(&Fix::Cpus(4_000, 6_000)) && fixes.contains(&Fix::Memory(8_192 * MIB, 10_000 * MIB)),
        "{fixes:?}"
    );
    assert_eq!(fixes.len(), 3);
}

#[test]
fn where_no_definition_would_help_none_is_suggested() {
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
    assert_eq!(of(&tiny, "/web"), [], "what runs in so little of it is another app");
    let mut well = Cluster::with_nodes(1);
    well.put(app("/web", 1)).unwrap();
    well.settle();
    assert_eq!(of(&well, "/web"), [], "it misses nothing");
}
