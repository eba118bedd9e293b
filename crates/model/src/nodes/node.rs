//! Nodes: the hosts that run instances.

use crate::{
    ClusterTime, Cordon, Footprint, Grants, InstanceId, NodeCondition, NodeId, Orphan, Protocol, Resources,
    StartFailures, Timestamp, Trust,
};
use imbl::{OrdMap, OrdSet};
use serde::de::value::MapAccessDeserializer;
use serde::de::{Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// A node's stored state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// The description from its agent.
    pub description: Arc<NodeDescription>,
    /// Whether instances may be placed on it.
    pub status: NodeStatus,
    /// Resources allocated to running orphans, and to instances until their containers are confirmed removed.
    pub used: Resources,
    /// The allocated host ports and their holders.
    pub ports: OrdMap<u16, PortHolders>,
    /// Where the search for a free port starts, so that freed ports are reused as late as possible.
    pub next_port: u16,
    pub instances: OrdSet<InstanceId>,
    /// The reservations on it; their disk is part of [`Node::used`].
    pub reservations: OrdSet<InstanceId>,
    /// Its record of start failures, if any.
    #[serde(default)]
    pub trouble: Option<Arc<StartFailures>>,
    /// Its orphaned containers.
    #[serde(default)]
    pub orphans: OrdMap<InstanceId, Orphan>,
    /// Why its agent cannot update Consul, if it cannot. Existing registrations remain.
    #[serde(rename = "mute", default, skip_serializing_if = "Option::is_none")]
    pub consul_error: Option<String>,
    /// A description of its clock skew, if any. Informational only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock: Option<String>,
    /// Its cordon, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cordon: Option<Arc<Cordon>>,
    /// When each condition reported by its agent began.
    #[serde(rename = "wrong_since", default, skip_serializing_if = "OrdMap::is_empty")]
    pub condition_since: OrdMap<NodeCondition, Timestamp>,
}

/// The holders of a host port, one per protocol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct PortHolders {
    /// The instance that holds the TCP port.
    pub tcp: Option<InstanceId>,
    /// The instance that holds the UDP port.
    pub udp: Option<InstanceId>,
}

impl PortHolders {
    /// Returns the instance that conflicts with this protocol, if any.
    pub fn of(&self, protocol: Protocol) -> Option<InstanceId> {
        self.tcp.filter(|_| protocol.has_tcp()).or(self.udp.filter(|_| protocol.has_udp()))
    }
}

impl<'de> Deserialize<'de> for PortHolders {
    /// Older snapshots store one holder without a protocol. It is read as holding both.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct ByTransport {
            tcp: Option<InstanceId>,
            udp: Option<InstanceId>,
        }
        struct Forms;
        impl<'de> Visitor<'de> for Forms {
            type Value = PortHolders;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("the holders of a port, or one id")
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<PortHolders, A::Error> {
                let ByTransport { tcp, udp } = ByTransport::deserialize(MapAccessDeserializer::new(map))?;
                Ok(PortHolders { tcp, udp })
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut halves: A) -> Result<PortHolders, A::Error> {
                let mut half = |n| halves.next_element::<u64>()?.ok_or_else(|| A::Error::invalid_length(n, &self));
                let holder = InstanceId::from_halves(half(0)?, half(1)?);
                Ok(PortHolders { tcp: holder, udp: holder })
            }
        }
        deserializer.deserialize_any(Forms)
    }
}

/// The description that an agent sends when it registers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeDescription {
    /// Its name.
    pub id: NodeId,
    /// The agent's random ID, stored in its data directory. It identifies the node across renames.
    pub agent: u64,
    /// The host name or address at which instances' ports are reachable; Marathon's `task.host`.
    pub address: String,
    /// The resources available to instances.
    pub capacity: Resources,
    /// The range for dynamically assigned host ports.
    pub ports: PortRange,
    /// Attributes for constraints.
    pub attributes: BTreeMap<String, String>,
    /// The agent and Docker versions, for display.
    pub versions: BTreeMap<String, String>,
    /// The privileged options that its operator allows.
    #[serde(default)]
    pub grants: Grants,
}

/// Maximum number of attributes, and of versions.
const ENTRIES_MAX: usize = 256;

/// Maximum size of an attribute name.
const NAME_BYTES_MAX: usize = 128;

/// Maximum size of an attribute value.
const VALUE_BYTES_MAX: usize = 1024;

/// Maximum total size of the attributes, and of the versions. Keeps the registration message small.
const TEXT_BYTES_MAX: usize = 24 << 10;

/// Maximum millicores or bytes per node, so that sums over many nodes cannot overflow.
const AMOUNT_MAX: u64 = 1 << 52;

impl NodeDescription {
    /// Returns whether an agent with these [`Self::versions`] stops without announcing it. Those are the agents up to
    /// 0.4.0, all of which report 0.1.0.
    pub fn stops_unannounced(versions: &BTreeMap<String, String>) -> bool {
        versions.get("agent").is_some_and(|version| version == "0.1.0")
    }

    /// Returns why the description is invalid, if it is. It is printed, logged and stored permanently, so it is
    /// validated like user input.
    pub fn validation_error(&self) -> Option<String> {
        if !NodeId::is_valid(self.id.as_str()) {
            return Some("the node's name must be 1 to 253 letters, digits, '-', '.' or '_'".to_owned());
        }
        let in_address = |it: u8| it.is_ascii_alphanumeric() || matches!(it, b'-' | b'.' | b'_' | b':' | b'%');
        if !(1..=253).contains(&self.address.len()) || !self.address.bytes().all(in_address) {
            return Some(format!(
                "the node's address must be a host name or an IP address without brackets or port; got '{}'",
                shortened(&self.address)
            ));
        }
        if self.ports.first > self.ports.last {
            return Some("the node's port range is empty".to_owned());
        }
        let Resources { cpu_milli, memory_bytes, disk_bytes } = self.capacity;
        if [cpu_milli, memory_bytes, disk_bytes].into_iter().any(|it| it > AMOUNT_MAX) {
            return Some("the node's cpus, memory or disk exceed the supported maximum".to_owned());
        }
        validate_entries("attributes", &self.attributes).or_else(|| validate_entries("versions", &self.versions))
    }
}

fn validate_entries(what: &str, texts: &BTreeMap<String, String>) -> Option<String> {
    let bytes: usize = texts.iter().map(|(name, value)| name.len() + value.len()).sum();
    if texts.len() > ENTRIES_MAX || bytes > TEXT_BYTES_MAX {
        let n = texts.len();
        return Some(format!(
            "the node has {n} {what} totaling {bytes} bytes; the limits are {ENTRIES_MAX} entries and {TEXT_BYTES_MAX} \
             bytes"
        ));
    }
    let bad = |(name, value): &(&String, &String)| {
        name.is_empty()
            || name.len() > NAME_BYTES_MAX
            || value.len() > VALUE_BYTES_MAX
            || name.chars().chain(value.chars()).any(char::is_control)
    };
    texts.iter().find(bad).map(|(name, _)| {
        format!(
            "the node's {what}: '{}' must have a name of 1 to {NAME_BYTES_MAX} bytes and a value of at most \
             {VALUE_BYTES_MAX}, without control characters",
            shortened(name)
        )
    })
}

/// Truncates and escapes untrusted text for an error message.
fn shortened(text: &str) -> String {
    text.chars().take(64).flat_map(char::escape_debug).collect()
}

/// An inclusive range of ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PortRange {
    /// The lowest.
    pub first: u16,
    /// The highest.
    pub last: u16,
}

impl Default for PortRange {
    /// Returns 31000–32000, the Mesos default that Marathon users already allow in their firewalls.
    fn default() -> Self {
        Self { first: 31000, last: 32000 }
    }
}

impl PortRange {
    /// Returns whether the range contains this port.
    pub const fn contains(self, number: u16) -> bool {
        self.first <= number && number <= self.last
    }

    /// Returns the number of ports.
    pub const fn len(self) -> usize {
        (self.last as usize + 1).saturating_sub(self.first as usize)
    }

    /// Returns whether the range is empty.
    pub const fn is_empty(self) -> bool {
        self.len() == 0
    }
}

/// Whether instances may be placed on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeStatus {
    /// It accepts instances.
    Ready,
    /// Its agent reports that new instances cannot start. Running ones are unaffected.
    Degraded { reason: String },
    /// Its heartbeat timed out.
    Lost {
        /// When it was marked lost, in wall-clock time.
        since: Timestamp,
        /// When it was marked lost, in cluster time.
        #[serde(default)]
        moment: ClusterTime,
    },
}

impl Node {
    /// Its name.
    pub fn id(&self) -> &NodeId {
        &self.description.id
    }

    /// Returns the unallocated resources.
    pub fn free(&self) -> Resources {
        self.description.capacity.minus(&self.used)
    }

    /// Returns its trust level, based on recent start failures.
    pub fn trust(&self, now: ClusterTime) -> Trust {
        self.trouble.as_ref().map_or(Trust::Full, |it| it.trust(now))
    }

    /// Returns whether it is ready and not cordoned.
    pub fn is_schedulable(&self) -> bool {
        self.status == NodeStatus::Ready && self.cordon.is_none()
    }

    /// Returns whether its agent has announced a restart and is not back yet.
    pub fn is_restarting(&self) -> bool {
        matches!(&self.status, NodeStatus::Degraded { reason } if reason == NodeCondition::RESTARTING)
    }

    /// Returns whether it is being drained.
    pub fn drains(&self) -> bool {
        self.cordon.as_ref().is_some_and(|it| it.drains)
    }

    /// Returns why placement on it is blocked or limited: its agent's reason, start failures or a Consul error. Returns
    /// `None` if it is healthy or lost.
    pub fn degraded(&self) -> Option<String> {
        match &self.status {
            NodeStatus::Degraded { reason } => Some(reason.clone()),
            NodeStatus::Ready => {
                let trouble = self.trouble.as_ref().and_then(|it| it.reason());
                trouble.or_else(|| {
                    Some(format!("cannot register new instances in Consul: {}", self.consul_error.as_ref()?))
                })
            }
            NodeStatus::Lost { .. } => None,
        }
    }

    /// Returns its conditions with their messages. Empty for a lost node.
    pub fn conditions(&self) -> Vec<(NodeCondition, String)> {
        let its_own = match &self.status {
            NodeStatus::Lost { .. } => return Vec::new(),
            NodeStatus::Degraded { reason } => Some((NodeCondition::of_reason(reason), reason.clone())),
            NodeStatus::Ready => None,
        };
        let trouble = self.trouble.as_ref().and_then(|it| Some((NodeCondition::StartsFailing, it.reason()?)));
        let consul_error = self
            .consul_error
            .as_ref()
            .map(|it| (NodeCondition::ConsulUnavailable, format!("cannot update Consul: {it}")));
        let clock = self.clock.as_ref().map(|it| (NodeCondition::ClockSkew, it.clone()));
        its_own.into_iter().chain(trouble).chain(consul_error).chain(clock).collect()
    }

    /// Returns the conditions to show. An announced restart is stored as a stuck agent, but is no problem.
    pub fn problems(&self) -> Vec<(NodeCondition, String)> {
        self.conditions().into_iter().filter(|(_, message)| message != NodeCondition::RESTARTING).collect()
    }

    /// Returns the instance that holds this host port for this protocol, if any.
    pub fn port_holder(&self, number: u16, protocol: Protocol) -> Option<InstanceId> {
        self.ports.get(&number)?.of(protocol)
    }

    /// Allocates a host port to an instance.
    pub fn hold_port(&mut self, number: u16, protocol: Protocol, instance: InstanceId) {
        let holders = self.ports.entry(number).or_default();
        if protocol.has_tcp() {
            holders.tcp = Some(instance);
        }
        if protocol.has_udp() {
            holders.udp = Some(instance);
        }
    }

    /// Frees an instance's host port.
    pub fn release_port(&mut self, number: u16, instance: InstanceId) {
        let Some(PortHolders { tcp, udp }) = self.ports.get(&number).copied() else { return };
        let others = |it: Option<InstanceId>| it.filter(|it| *it != instance);
        match (PortHolders { tcp: others(tcp), udp: others(udp) }) {
            PortHolders { tcp: None, udp: None } => drop(self.ports.remove(&number)),
            left => drop(self.ports.insert(number, left)),
        }
    }

    /// Returns the orphans' share of [`Node::used`].
    pub fn used_by_orphans(&self) -> Resources {
        footprints(&self.orphans).fold(Resources::default(), |sum, (_, it)| sum.plus(&it.resources))
    }

    /// Replaces the orphans and updates the resources and ports allocated to them.
    pub fn set_orphans(&mut self, orphans: OrdMap<InstanceId, Orphan>) {
        let used_by_instances = self.used.minus(&self.used_by_orphans());
        let before = std::mem::replace(&mut self.orphans, orphans);
        self.used = used_by_instances.plus(&self.used_by_orphans());
        for (orphan, footprint) in footprints(&before) {
            footprint.ports.iter().for_each(|(port, _)| self.release_port(*port, orphan));
        }
        self.hold_ports_of_orphans();
    }

    /// Allocates the orphans' ports that are still free. An instance may have received one before the orphan was found.
    /// It will fail to start, and its replacement must not get the same port.
    pub fn hold_ports_of_orphans(&mut self) {
        for (orphan, footprint) in footprints(&self.orphans) {
            for (port, protocol) in &footprint.ports {
                let holders = self.ports.entry(*port).or_default();
                holders.tcp = holders.tcp.or(protocol.has_tcp().then_some(orphan));
                holders.udp = holders.udp.or(protocol.has_udp().then_some(orphan));
            }
        }
    }

    /// Returns whether it is marked lost.
    pub const fn is_lost(&self) -> bool {
        matches!(self.status, NodeStatus::Lost { .. })
    }

    /// Returns the cluster time at which it was marked lost, if it is.
    pub const fn lost_at(&self) -> Option<ClusterTime> {
        if let NodeStatus::Lost { moment, .. } = self.status { Some(moment) } else { None }
    }

    /// Returns the wall-clock time at which it was marked lost, if it is.
    pub const fn lost_since(&self) -> Option<Timestamp> {
        if let NodeStatus::Lost { since, .. } = self.status { Some(since) } else { None }
    }

    /// The value of a constraint's field on this node.
    pub fn field(&self, field: &str) -> Option<&str> {
        match field {
            "hostname" | "@hostname" => Some(self.id().as_str()),
            _ => attribute(&self.description.attributes, field),
        }
    }
}

fn footprints(orphans: &OrdMap<InstanceId, Orphan>) -> impl Iterator<Item = (InstanceId, &Footprint)> {
    orphans.iter().filter_map(|(id, it)| Some((*id, it.footprint.as_ref()?)))
}

/// The value of a constraint's field among these attributes.
pub fn attribute<'a>(attributes: &'a BTreeMap<String, String>, field: &str) -> Option<&'a str> {
    attributes.get(field).or_else(|| attributes.get(field.strip_prefix('@')?)).map(String::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node() -> NodeDescription {
        NodeDescription {
            id: NodeId::new("n1"),
            agent: 1,
            address: "10.0.0.1".to_owned(),
            capacity: Resources { cpu_milli: 8_000, memory_bytes: 1 << 36, disk_bytes: 1 << 40 },
            ports: PortRange::default(),
            attributes: BTreeMap::from([("zone".to_owned(), "a".to_owned())]),
            versions: BTreeMap::new(),
            grants: Grants::default(),
        }
    }

    #[test]
    fn validates_node_descriptions() {
        assert_eq!(node().validation_error(), None);
        for address in ["node-1.example.org", "fe80::1%eth0", "under_score"] {
            assert_eq!(NodeDescription { address: address.to_owned(), ..node() }.validation_error(), None, "{address}");
        }
        let texts = |n: usize, bytes: usize| (0..n).map(|it| (format!("a{it}"), "v".repeat(bytes))).collect();
        let attribute = |name: &str, value: &str| BTreeMap::from([(name.to_owned(), value.to_owned())]);
        let named = |id: &str| NodeDescription { id: NodeId::new(id), ..node() };
        let at = |address: &str| NodeDescription { address: address.to_owned(), ..node() };
        let with = |attributes: BTreeMap<String, String>| NodeDescription { attributes, ..node() };
        let refused = [
            (named(""), "name"),
            (named("a\u{1b}[31m"), "name"),
            (at(""), "address"),
            (at("10.0.0.1\r\nHost: evil"), "address"),
            (at(&"a".repeat(254)), "address"),
            (at("[::1]:80"), "address"),
            (NodeDescription { ports: PortRange { first: 2, last: 1 }, ..node() }, "port range"),
            (NodeDescription { capacity: Resources { memory_bytes: u64::MAX, ..node().capacity }, ..node() }, "memory"),
            (with(texts(257, 1)), "attributes"),
            (with(texts(1, 7 << 20)), "attributes"),
            (with(attribute("zone", "a\nb")), "attributes"),
            (with(attribute("", "a")), "attributes"),
            (with(attribute(&"n".repeat(129), "a")), "attributes"),
            (NodeDescription { versions: attribute("docker", "\u{1b}]0;x\u{7}"), ..node() }, "versions"),
        ];
        for (node, what) in refused {
            let reason = node.validation_error().unwrap_or_else(|| panic!("{node:?} was accepted"));
            assert!(reason.contains(what) && reason.len() < 400, "{reason}");
            assert!(!reason.chars().any(char::is_control), "{reason:?}");
        }
    }
}
