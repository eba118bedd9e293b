//! Probes the ports of other gateways, a bounded number in each round.
//!
//! A gateway probes the nodes that follow it in name order, so every gateway is both a source and a target. It also
//! probes the nodes that its traffic avoids, which finds a fault between any two nodes as soon as it matters.

use super::node::Node;
use futures::future::{join, join_all, select_ok};
use model::NodeId;
use model::gateway::Table;
use model::outcomes::PortFailure;
use socket2::SockRef;
use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpSocket, lookup_host};
use tokio::time::timeout;

/// With up to one node more than this, every pair is probed in both directions.
const NEIGHBORS: usize = 4;
/// How many further nodes are probed because they have failed.
const SUSPECTS_MAX: usize = 8;
/// How many ports of TCP routes are probed on each edge.
const ROUTE_PORTS_MAX: usize = 32;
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

#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Peer,
    Http,
    Route,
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
    pub(super) async fn probe(
        &mut self,
        own: &NodeId,
        nodes: &[Arc<Node>],
        route_ports: &BTreeSet<u16>,
    ) -> Vec<PortFailure> {
        let (mut peer_probes, mut public_probes) = (Vec::new(), Vec::new());
        for node in nodes {
            let peer_port = node.entry.peer_port.filter(|_| node.name != *own);
            peer_probes.extend(peer_port.map(|port| probe_port(node, port, Purpose::Peer)));
            public_probes.extend(node.entry.public_ports.iter().map(|port| probe_port(node, *port, Purpose::Http)));
            if !node.entry.public_ports.is_empty() {
                let ports = route_ports.iter().take(ROUTE_PORTS_MAX);
                public_probes.extend(ports.map(|port| probe_port(node, *port, Purpose::Route)));
            }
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

async fn probe_port(node: &Node, port: u16, purpose: Purpose) -> Result<(NodeId, u16), PortFailure> {
    let is_public = purpose != Purpose::Peer;
    let attempt = async {
        match purpose {
            Purpose::Peer => node.ping_once(port).await,
            Purpose::Http => stays_open(node, port).await,
            Purpose::Route => is_listening(node, port).await,
        }
    };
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

async fn is_listening(node: &Node, port: u16) -> io::Result<()> {
    let addresses: Vec<_> = lookup_host((node.entry.address.as_str(), port)).await?.collect();
    if addresses.is_empty() {
        return Err(ErrorKind::AddrNotAvailable.into());
    }
    select_ok(addresses.into_iter().map(|address| Box::pin(half_open(address)))).await.map(drop)
}

/// Resets a connection instead of completing its handshake, so that the edge has nothing to pass on to the app. The
/// kernel withholds the handshake's last packet for 200 ms.
async fn half_open(address: SocketAddr) -> io::Result<()> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    SockRef::from(&socket).set_tcp_quickack(false)?;
    SockRef::from(&socket).set_linger(Some(Duration::ZERO))?;
    socket.connect(address).await.map(drop)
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
