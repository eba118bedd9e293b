//! Scenarios for the problems of nodes.

use super::{Recipe, Scenario};
use crate::Kind;
use cluster::{Command, InstanceId, NodeCondition, NodeId, UnassignedContainer};
use control::OpenBreaker;

pub(super) const RECIPES: &[Recipe] = &[
    (Kind::NoNodes, |cluster| *cluster = Scenario::with_nodes(0)),
    (Kind::ManyNodesSilent, open_breaker),
    (Kind::NodeSilent, open_breaker),
    (Kind::NodeLost, |cluster| cluster.lose(&NodeId::new("n3"))),
    (Kind::DockerUnavailable, |cluster| degrade(cluster, [Some(NodeCondition::DOCKER_AWAY), None, None])),
    (Kind::DiskPressure, |cluster| degrade(cluster, [Some("Docker's disk is 97% full"), None, None])),
    (Kind::NodeDegraded, |cluster| degrade(cluster, [Some("its data directory hangs"), None, None])),
    (Kind::ConsulUnavailable, |cluster| degrade(cluster, [None, Some("connection refused"), None])),
    (Kind::NodeClockWrong, |cluster| degrade(cluster, [None, None, Some("its clock is 9 s ahead")])),
    (Kind::DockerSettings, |cluster| cluster.register(1, &[("docker-mtu-exceeds", "1460")])),
    (Kind::DockerSnap, |cluster| cluster.register(1, &[("docker-package", "snap")])),
    (Kind::StoreReadOnly, |cluster| cluster.register(1, &[("snapshot-store", "read-only")])),
    (Kind::Orphans, |cluster| {
        let instance = InstanceId::derive(cluster.state.cluster(), 1, 7);
        let (app, node) = ("/gone".to_owned(), "n1".to_owned());
        let orphan = UnassignedContainer { instance, app, node, agent: Some(1), running: true, footprint: None };
        cluster.submit(Command::ReportUnassigned { node: NodeId::new("n1"), unassigned: vec![orphan] });
    }),
    (Kind::CapacityLow, |cluster| fill(cluster, 7600)),
    (Kind::NoSpareCapacity, |cluster| fill(cluster, 5000)),
];

fn open_breaker(cluster: &mut Scenario) {
    let unresponsive = ["n1", "n2"].map(NodeId::new).into();
    cluster.seen.breaker = Some(OpenBreaker { unresponsive, since: cluster.state.time() });
}

fn degrade(cluster: &mut Scenario, reasons: [Option<&str>; 3]) {
    let [reason, consul_error, clock] = reasons.map(|reason| reason.map(str::to_owned));
    cluster.submit(Command::Degrade { node: NodeId::new("n1"), reason, consul_error, clock });
}

fn fill(cluster: &mut Scenario, mib_per_node: u64) {
    let mut spec = Scenario::spec("/shop/large", 3);
    spec.run.resources.memory_bytes = mib_per_node << 20;
    cluster.run(spec, &[]);
}
