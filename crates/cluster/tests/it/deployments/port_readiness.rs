//! An instance with a route and no checks serves only once its port accepts connections.

use crate::support::*;
use cluster::scheduling::explain;
use cluster::*;
use model::protocol::ObservedState;

fn routed() -> AppSpec {
    let mut spec = testing::app("/web", 2);
    let labels = [("EKIDEN_INGRESS_0_HOST", "web.example"), ("EKIDEN_INGRESS_0_PORT_INDEX", "1")];
    spec.policy.add_labels(labels.map(|(name, value)| (name.to_owned(), value.to_owned())));
    spec
}

fn cluster_at(format_version: u32) -> Cluster {
    let mut cluster = Cluster::with_nodes(1);
    cluster.submit(Command::RaiseFormatVersion { format_version }).unwrap();
    cluster
}

fn awaited(cluster: &Cluster, instance: InstanceId) -> Vec<usize> {
    let attachment = cluster.state.assignment(cluster.state.instance(instance).unwrap()).gateway;
    attachment.into_iter().flat_map(|it| it.awaited_ports).collect()
}

fn report(cluster: &mut Cluster, instance: InstanceId, closed_port: Option<&str>) {
    let readiness = Readiness { closed_port: closed_port.map(str::to_owned), ..Readiness::default() };
    cluster
        .report(instance, ObservedState::Running { ip: None, health: Health::Unknown, checks: Vec::new(), readiness });
}

fn endpoints(cluster: &Cluster) -> Vec<InstanceId> {
    routing_table::endpoints(&cluster.state, cluster.app("/web")).iter().map(|it| it.instance).collect()
}

#[test]
fn only_new_instances_with_a_route_and_no_checks_wait() {
    let mut checked = routed();
    checked.policy.health_checks = app("/web", 1).policy.health_checks.clone();
    for (format_version, spec, expect) in
        [(12, routed(), vec![1]), (11, routed(), vec![]), (12, checked, vec![]), (12, testing::app("/web", 1), vec![])]
    {
        let mut cluster = cluster_at(format_version);
        cluster.put(spec).unwrap();
        assert_eq!(awaited(&cluster, cluster.wanted("/web")[0]), expect);
    }
}

#[test]
fn an_instance_from_before_the_upgrade_keeps_its_route() {
    let mut cluster = cluster_at(11);
    cluster.put(routed()).unwrap();
    let instance = cluster.wanted("/web")[0];
    report(&mut cluster, instance, None);
    cluster.submit(Command::RaiseFormatVersion { format_version: 12 }).unwrap();
    assert_eq!((awaited(&cluster, instance), endpoints(&cluster)), (vec![], vec![instance]));
}

#[test]
fn the_old_instance_serves_until_the_new_port_has_been_open_long_enough() {
    let mut cluster = cluster_at(12);
    cluster.put(routed()).unwrap();
    let old = cluster.wanted("/web")[0];
    report(&mut cluster, old, None);
    let mut next = image(routed(), "web:2");
    next.policy.add_labels([("EKIDEN_MIN_LIVE", "5")]);
    cluster.put(next).unwrap();
    let new = cluster.wanted("/web")[1];
    report(&mut cluster, new, Some("nothing listens"));
    cluster.wait(300_000);
    assert_eq!((cluster.wanted("/web"), endpoints(&cluster)), (vec![old, new], vec![old]));
    let sentences = explain::sentences(&cluster.state, cluster.app("/web"), ClusterTime(cluster.now));
    assert!(sentences.iter().any(|it| it.ends_with("is not ready: nothing listens")), "{sentences:?}");

    report(&mut cluster, new, None);
    assert_eq!(endpoints(&cluster), [old, new]);
    cluster.wait(5_000);
    assert_eq!(endpoints(&cluster), [new]);
    // An agent that lost its records waits again, which must not take the route away.
    report(&mut cluster, new, Some("not probed yet"));
    cluster.settle();
    assert_eq!((endpoints(&cluster), cluster.is_deploying()), (vec![new], false));
}
