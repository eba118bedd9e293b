//! When an edge leaves DNS, and when it returns.

use crate::support::Cluster;
use cluster::edge_dns::EdgeTracker;
use cluster::gateway::GatewayInfo;
use cluster::*;

/// Three edges, of which `nN` has the address 192.0.2.N.
struct Edges {
    cluster: Cluster,
    tracker: EdgeTracker,
}

impl Edges {
    fn new() -> Self {
        let mut cluster = Cluster::with_nodes(0);
        cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
        let mut edges = Self { cluster, tracker: EdgeTracker::default() };
        for n in 1..=3 {
            edges.cluster.register(&format!("n{n}"), &[(PUBLIC_IP_ATTRIBUTE, &format!("192.0.2.{n}"))]).unwrap();
            let (agent, info) = (edges.agent(n), GatewayInfo { https_port: Some(443), ..GatewayInfo::default() });
            edges.cluster.submit(Command::RegisterGateway { agent, info }).unwrap();
            edges.cluster.submit(Command::ApproveEdge { agent, approved: true }).unwrap();
        }
        let names = EdgeDnsChange::Names(vec!["example.net".to_owned()]);
        edges.change(vec![EdgeDnsChange::Use(EdgeDnsProvider::Hook), names]).unwrap();
        edges
    }

    fn agent(&self, n: u8) -> u64 {
        self.cluster.state.node(&NodeId::new(&format!("n{n}"))).unwrap().description.agent
    }

    fn change(&mut self, edge_dns: Vec<EdgeDnsChange>) -> Result<Applied, Rejected> {
        let change = Box::new(DefaultsChange { edge_dns, ..DefaultsChange::default() });
        self.cluster.submit(Command::SetNodeDefaults { change })
    }

    /// Returns the last numbers of the addresses that are up and down at a time.
    fn at(&mut self, seconds: u64, connected: &[u8]) -> [String; 2] {
        let connected = connected.iter().map(|n| self.agent(*n)).collect();
        let targets = self.tracker.targets(&self.cluster.state, &connected, ClusterTime(seconds * 1000));
        [targets.up, targets.down].map(|set| set.iter().map(|ip| ip.to_string().replace("192.0.2.", "")).collect())
    }
}

#[test]
fn disconnected_edge_leaves_after_a_grace_period_and_returns_at_once() {
    let mut edges = Edges::new();
    assert_eq!(edges.at(0, &[]), ["", ""], "a new leader waits for the edges");
    assert_eq!(edges.at(19, &[1, 2]), ["12", ""]);
    assert_eq!(edges.at(20, &[1, 2]), ["12", "3"]);
    assert_eq!(edges.at(21, &[1, 2, 3]), ["123", ""]);
    assert_eq!(edges.at(22, &[1, 2]), ["12", ""], "the period starts again");
}

#[test]
fn lost_node_leaves_sooner_unless_its_gateway_is_connected() {
    let mut edges = Edges::new();
    edges.cluster.submit(Command::MarkLost { node: NodeId::new("n3") }).unwrap();
    assert_eq!(edges.at(0, &[1, 2, 3]), ["123", ""]);
    assert_eq!(edges.at(1, &[1, 2]), ["12", ""]);
    assert_eq!(edges.at(6, &[1, 2]), ["12", "3"]);
}

#[test]
fn drained_edge_leaves_but_a_cordoned_one_stays() {
    let mut edges = Edges::new();
    for (node, drains) in [("n1", false), ("n2", true)] {
        let options = Some(CordonOptions { drains, ..CordonOptions::default() });
        edges.cluster.submit(Command::Cordon { node: NodeId::new(node), options }).unwrap();
    }
    assert_eq!(edges.at(0, &[1, 2, 3]), ["13", "2"]);
}

#[test]
fn former_addresses_leave_unless_another_edge_has_them() {
    let mut edges = Edges::new();
    let address = |n| [[192, 0, 2, n].into()].into();
    let managed = EdgeDnsChange::Managed([1, 2, 3].map(|n| [192, 0, 2, n].into()).into());
    edges.change(vec![managed, EdgeDnsChange::Addresses { agent: edges.agent(1), addresses: address(7) }]).unwrap();
    edges.cluster.submit(Command::ApproveEdge { agent: edges.agent(3), approved: false }).unwrap();
    assert_eq!(edges.at(0, &[1, 2, 3]), ["27", "13"]);
    edges.change(vec![EdgeDnsChange::Addresses { agent: edges.agent(2), addresses: address(3) }]).unwrap();
    assert_eq!(edges.at(0, &[1, 2, 3]), ["37", "12"]);
}

#[test]
fn provider_needs_names() {
    let rejected = Edges::new().change(vec![EdgeDnsChange::Names(Vec::new())]);
    assert_eq!(rejected, Err(Rejected::InvalidDefaults(DefaultsError::NoDnsNames)));
}
