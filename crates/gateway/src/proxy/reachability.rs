//! Probes the ports of other gateways, a bounded number in each round.
//!
//! A gateway probes the nodes that follow it in name order, so every gateway is both a source and a target. It also
//! probes the nodes that its traffic avoids, which finds a fault between any two nodes as soon as it matters.

use super::node::Node;
use futures::future::{join, join_all};
use model::NodeId;
use model::gateway::Table;
use model::outcomes::PortFailure;
use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt as _;
use tokio::time::timeout;

/// With up to one node more than this, every pair is probed in both directions.
const NEIGHBORS: usize = 4;
/// How many further nodes are probed because they have failed.
const SUSPECTS_MAX: usize = 8;
/// This allows for two lost packets during the TCP handshake.
const DEADLINE: Duration = Duration::from_secs(4);
/// A gateway at its connection limit closes a new connection within this time.
const CLOSE_WAIT: Duration = Duration::from_millis(200);

/// What the earlier rounds of probes have found.
#[derive(Debug, Default)]
pub struct Reachability {
    failing: BTreeSet<NodeId>,
    /// The public ports that have accepted a connection. Others may be closed to nodes on purpose, or listen on another
    /// address.
    opened: BTreeSet<(NodeId, u16)>,
}

impl Reachability {
    /// Returns the nodes of the next round, including `own`.
    pub(super) fn choose<'a>(
        &'a self,
        table: &'a Table,
        own: &'a NodeId,
        avoided: impl Iterator<Item = &'a NodeId>,
    ) -> BTreeSet<&'a NodeId> {
        let has_gateway =
            |name: &&NodeId| table.nodes.get(*name).is_some_and(|node| node.peer_port.is_some() && !node.is_lost);
        let later = table.nodes.range::<_, NodeId>((Bound::Excluded(own), Bound::Unbounded)).map(|(name, _)| name);
        let ring = later.chain(table.nodes.keys().take_while(|name| *name < own));
        let mut chosen: BTreeSet<_> = ring.filter(has_gateway).take(NEIGHBORS).chain([own]).collect();
        for suspect in self.failing.iter().chain(avoided).filter(has_gateway) {
            if chosen.len() <= NEIGHBORS + SUSPECTS_MAX {
                chosen.insert(suspect);
            }
        }
        chosen
    }

    /// Probes the nodes concurrently, and returns the failures.
    pub(super) async fn probe(&mut self, own: &NodeId, nodes: &[Arc<Node>]) -> Vec<PortFailure> {
        let (mut peer_probes, mut public_probes) = (Vec::new(), Vec::new());
        for node in nodes {
            let peer_port = node.entry.peer_port.filter(|_| node.name != *own);
            peer_probes.extend(peer_port.map(|port| probe_port(node, port, false)));
            public_probes.extend(node.entry.public_ports.iter().map(|port| probe_port(node, *port, true)));
        }
        let (peers, public) = join(join_all(peer_probes), join_all(public_probes)).await;
        let mut failures: Vec<_> = peers.into_iter().filter_map(Result::err).collect();
        for result in public {
            match result {
                Ok(place) => _ = self.opened.insert(place),
                Err(failure) if self.opened.contains(&(failure.node.clone(), failure.port)) => failures.push(failure),
                Err(_) => {}
            }
        }
        self.failing = failures.iter().map(|failure| failure.node.clone()).collect();
        failures
    }
}

async fn probe_port(node: &Node, port: u16, is_public: bool) -> Result<(NodeId, u16), PortFailure> {
    let attempt = async { if is_public { stays_open(node, port).await } else { node.ping_once(port).await } };
    match timeout(DEADLINE, attempt).await.unwrap_or_else(|_| Err(ErrorKind::TimedOut.into())) {
        Ok(()) => Ok((node.name.clone(), port)),
        Err(error) => Err(PortFailure { node: node.name.clone(), port, is_public, reason: error.to_string() }),
    }
}

/// Sends nothing, as a load balancer's TCP check does, so that the edge neither logs nor counts a request.
async fn stays_open(node: &Node, port: u16) -> io::Result<()> {
    let mut stream = node.connect(port).await?;
    match timeout(CLOSE_WAIT, stream.read_u8()).await {
        Ok(Err(_)) => Err(io::Error::other("it closes new connections, as a gateway does at its connection limit")),
        Ok(Ok(_)) | Err(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::gateway::NodeEntry;
    use std::collections::BTreeMap;

    #[test]
    fn every_gateway_of_a_large_cluster_probes_and_is_probed_by_a_few() {
        let entry = NodeEntry { peer_port: Some(4801), ..NodeEntry::default() };
        let nodes = (0..2_000).map(|number| (NodeId::new(&format!("node-{number}")), entry.clone())).collect();
        let (table, reachability) = (Table { nodes, ..Table::default() }, Reachability::default());
        let mut sources: BTreeMap<&NodeId, usize> = BTreeMap::new();
        for own in table.nodes.keys() {
            for target in reachability.choose(&table, own, std::iter::empty()) {
                *sources.entry(target).or_default() += usize::from(target != own);
            }
        }
        assert_eq!(sources.into_values().collect::<Vec<_>>(), vec![NEIGHBORS; 2_000]);
        let own = NodeId::new("node-7");
        assert_eq!(reachability.choose(&table, &own, table.nodes.keys()).len(), 1 + NEIGHBORS + SUSPECTS_MAX);
    }
}
