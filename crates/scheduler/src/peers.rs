//! The Raft transport: one TCP connection in each direction between any two servers.
//!
//! Only the connecting side sends, and order is preserved. Messages that cannot be sent are dropped, since Raft
//! retries. The transport uses threads with blocking sockets instead of tasks: wake-ups dominate commit latency, and
//! this way a message wakes a single receiving thread regardless of HTTP load.
//!
//! - `wire`: the wire format.
//! - `dial`: the sending side, one thread per peer.
//! - `listen`: the receiving side, one thread per connection. Agents use the same port.
//! - `handshake_queue`: connections that have not finished their handshake.
//! - `authorization`: which peer may open which kind of connection.

mod authorization;
#[cfg(test)]
mod authorization_matrix;
mod dial;
mod handshake_queue;
mod listen;
#[cfg(test)]
mod malformed_input;
#[cfg(feature = "testing")]
pub mod test_codec;
#[cfg(test)]
pub(crate) mod tests;
mod wire;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use cluster::{ClusterTime, Member};
use identity::Identity;
use raft::eraftpb::Message;
use serde::{Deserialize, Serialize};

pub use listen::{Accepted, ConnectionRejection, Listener, MembershipSource};
pub use wire::frame_bytes;

use crate::member::ClockReading;
use dial::Queue;

/// The protocol version after the greeting. Servers with different versions reject each other.
pub const PROTOCOL: u32 = 3;

/// The first message that a server sends to a peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// [`PROTOCOL`].
    pub protocol: u32,
    /// The configured cluster name.
    pub cluster: String,
    /// The sender's ID.
    pub from: u64,
    /// The intended recipient's ID.
    pub to: u64,
    /// The sender's addresses and disk ID.
    pub member: Member,
    /// The cluster's initial servers. Empty if the sender joined later.
    pub founders: Vec<u64>,
}

/// The response to a [`Hello`].
type HelloResponse = Result<(), PeerRejection>;

/// Why a peer was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct PeerRejection {
    /// A human-readable reason.
    reason: String,
    /// The rejection is permanent: the peer is no longer part of the cluster.
    for_good: bool,
}

/// This server's identity and its peers' addresses.
#[derive(Clone, Debug)]
pub struct Config {
    /// The cluster name. Servers of other clusters are rejected.
    pub cluster: String,
    /// This server's ID.
    pub id: u64,
    /// This server's addresses and disk ID.
    pub member: Member,
    /// The cluster's initial servers. Empty if this server joined later.
    pub initial_members: Vec<u64>,
    /// The `host:port` of each peer known at startup.
    pub addresses: BTreeMap<u64, String>,
    /// This server's TLS identity.
    pub identity: Identity,
}

/// Receives transport events. Called on the transport's threads, and may block to apply backpressure.
pub type Inbox = Arc<dyn Fn(PeerEvent) + Send + Sync>;

/// An event from the transport.
#[derive(Debug)]
pub enum PeerEvent {
    /// Messages from a peer, in order.
    Messages(Vec<Message>),
    /// A peer's clock reading and its arrival time.
    Clock(u64, ClockReading, Instant),
    /// The peer is currently unreachable.
    Unreachable(u64),
    /// The peer's connection closed and it has not opened another.
    Closed(u64),
    /// Whether the snapshot for the peer was sent.
    SnapshotSent(u64, bool),
    /// The peer connected and advertised this address.
    Connected(u64, String),
    /// The local server is no longer part of the cluster, for this reason.
    Removed(String),
}

/// The outgoing connections to all peers. Dropping it closes them.
pub struct Peers {
    config: Config,
    inbox: Inbox,
    /// Each peer's candidate addresses and send queue.
    queues: BTreeMap<u64, (Vec<String>, Queue)>,
}

impl Peers {
    /// Starts connecting to every peer, retrying until it responds.
    pub fn dial(config: &Config, inbox: &Inbox) -> Self {
        let mut peers = Self { config: config.clone(), inbox: Arc::clone(inbox), queues: BTreeMap::new() };
        peers.set_members(&config.addresses, |_| false);
        peers
    }

    /// Connects to `members` and drops other peers unless `is_needed`. Tries each peer's advertised address, then the
    /// one known at startup, because all servers may have moved at once.
    pub fn set_members(&mut self, members: &BTreeMap<u64, String>, is_needed: impl Fn(u64) -> bool) {
        let Config { cluster, id, member, initial_members, addresses: known, identity } = &self.config;
        self.queues.retain(|peer, _| members.contains_key(peer) || is_needed(*peer));
        for (peer, address) in members.iter().filter(|it| it.0 != id) {
            let other = known.get(peer).filter(|it| *it != address);
            let addresses: Vec<String> = std::iter::once(address).chain(other).cloned().collect();
            if self.queues.get(peer).is_some_and(|it| it.0 == addresses) {
                continue;
            }
            let hello = Hello {
                protocol: PROTOCOL,
                cluster: cluster.clone(),
                from: *id,
                to: *peer,
                member: member.clone(),
                founders: initial_members.clone(),
            };
            let queue = Queue::open(identity.clone(), hello, addresses.clone(), Arc::clone(&self.inbox));
            self.queues.insert(*peer, (addresses, queue));
        }
    }

    /// Records a peer's advertised address and connects to it. A joining server must respond to peers that it was not
    /// told about.
    pub fn add_peer(&mut self, peer: u64, address: String) {
        self.config.addresses.insert(peer, address);
        let known = self.config.addresses.clone();
        self.set_members(&known, |_| true);
    }

    /// Sends cluster time and the wall clock to all peers.
    pub fn broadcast_clock(&self, moment: ClusterTime) {
        self.queues.values().for_each(|it| it.1.send_clock(moment));
    }

    /// Sends each message to its `to` peer. Never blocks, and drops messages if a queue is full.
    pub fn send(&mut self, messages: Vec<Message>) {
        if messages.is_empty() {
            return;
        }
        let mut by_peer: BTreeMap<u64, Vec<Message>> = BTreeMap::new();
        for message in messages {
            by_peer.entry(message.to).or_default().push(message);
        }
        for (peer, messages) in by_peer {
            if let Some((_, queue)) = self.queues.get(&peer) {
                queue.send(messages);
            }
        }
    }
}
