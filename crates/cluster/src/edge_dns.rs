//! Decides which edges belong in DNS, and how to change the records of a name.

use crate::state::State;
use model::{ClusterTime, Node, NodeDefaults, PUBLIC_IP_ATTRIBUTE};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// How long an edge stays in DNS without a connection to the leader. It covers a restart, and finding a new leader.
const DISCONNECTED_MS_MAX: u64 = 20_000;

/// The same if its agent is lost too, which suggests that the host is dead.
const LOST_MS_MAX: u64 = 5_000;

pub type Addresses = BTreeSet<IpAddr>;

/// The addresses of present and former edges. Records with other addresses are never changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Targets {
    /// Those that belong in DNS.
    pub up: Addresses,
    /// Those that do not.
    pub down: Addresses,
    /// Those of present edges. One that has only just disconnected is neither up nor down.
    present: Addresses,
}

/// The changes to the records of one name. Nothing may be removed until all additions have succeeded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordChanges {
    /// Some of these may already exist.
    pub add: Addresses,
    pub remove: Addresses,
}

/// Remembers since when this leader has had no connection to each edge.
#[derive(Clone, Debug, Default)]
pub struct EdgeTracker {
    disconnected_since: BTreeMap<u64, ClusterTime>,
}

/// Returns the names whose records the cluster would manage with these settings.
pub fn names(state: &State, defaults: &NodeDefaults) -> Vec<String> {
    let own = &defaults.edge_dns.names;
    if own.is_empty() { state.dns_names_with(defaults) } else { own.clone() }
}

/// Returns the nodes with an approved edge, each with its public addresses, which may be unknown.
pub fn edges(state: &State) -> impl Iterator<Item = (&Node, Addresses)> {
    let agents: BTreeSet<u64> = state.edges().collect();
    let nodes = state.nodes().filter(move |node| agents.contains(&node.description.agent));
    nodes.map(move |node| (&**node, addresses(state, node)))
}

impl EdgeTracker {
    /// Sorts the edges' addresses. `connected` has the agent IDs of the gateways that are connected to the leader.
    pub fn targets(&mut self, state: &State, connected: &BTreeSet<u64>, now: ClusterTime) -> Targets {
        let earlier = std::mem::take(&mut self.disconnected_since);
        let (mut targets, mut kept) = (Targets::default(), Addresses::new());
        for (node, addresses) in edges(state) {
            let agent = node.description.agent;
            targets.present.extend(&addresses);
            if !connected.contains(&agent) {
                let since = earlier.get(&agent).copied().unwrap_or(now);
                self.disconnected_since.insert(agent, since);
                let limit_ms = if node.is_lost() { LOST_MS_MAX } else { DISCONNECTED_MS_MAX };
                if now.since_ms(since) < limit_ms && !node.drains() {
                    kept.extend(addresses);
                }
            } else if !node.drains() {
                targets.up.extend(addresses);
            }
        }
        // Edges can share an address, as when a host was reinstalled.
        let known = targets.present.union(&state.node_defaults().edge_dns.managed);
        targets.down = known.filter(|ip| !targets.up.contains(ip) && !kept.contains(ip)).copied().collect();
        targets
    }
}

impl Targets {
    /// Returns the changes to a name. `current` has its addresses, if the provider can list them.
    ///
    /// An address is removed only while one of the same family is up, so the last A or AAAA record always stays.
    pub fn changes(&self, current: Option<&Addresses>) -> RecordChanges {
        let mut changes = RecordChanges::default();
        for is_ipv6 in [false, true] {
            let of_family =
                |all: &Addresses| -> Addresses { all.iter().copied().filter(|ip| ip.is_ipv6() == is_ipv6).collect() };
            let (up, down, current) = (of_family(&self.up), of_family(&self.down), current.map(of_family));
            // Nothing has tested IPv6 from outside, so the first AAAA record is left to the operator.
            if up.is_empty() || (is_ipv6 && current.as_ref().is_some_and(Addresses::is_empty)) {
                continue;
            }
            let remove = current.as_ref().map_or_else(|| down.clone(), |current| &down & current);
            // The listed addresses may come from a wildcard, which the name's first own record would hide.
            if !remove.is_empty() || current.is_none_or(|current| !up.is_subset(&current)) {
                changes.add.extend(up);
                changes.remove.extend(remove);
            }
        }
        changes
    }

    /// Returns the addresses that may be in DNS. `is_applied` is whether all names have had their changes.
    pub fn managed(&self, is_applied: bool) -> Addresses {
        let removed = if is_applied { self.changes(None).remove } else { Addresses::new() };
        &self.present | &(&self.down - &removed)
    }
}

impl RecordChanges {
    pub fn is_empty(&self) -> bool {
        self.add.is_empty() && self.remove.is_empty()
    }
}

fn addresses(state: &State, node: &Node) -> Addresses {
    let node = &node.description;
    if let Some(addresses) = state.node_defaults().edge_dns.addresses.get(&node.agent) {
        return addresses.clone();
    }
    match node.attributes.get(PUBLIC_IP_ATTRIBUTE) {
        Some(list) => list.split(',').filter_map(|address| address.trim().parse().ok()).collect(),
        None => node.address.parse().ok().filter(|ip| is_public(*ip)).into_iter().collect(),
    }
}

const fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(ip) => {
            !(ip.is_private()
                || ip.is_loopback()
                || ip.is_link_local()
                || matches!(ip.octets(), [0, ..] | [100, 64..=127, ..]))
        }
        IpAddr::V6(ip) => ip.segments()[0] & 0xe000 == 0x2000,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses addresses, of which `N` stands for 192.0.2.N.
    fn set(text: &str) -> Addresses {
        let parse = |word: &str| word.parse().or_else(|_| format!("192.0.2.{word}").parse()).unwrap();
        text.split_whitespace().map(parse).collect()
    }

    #[test]
    fn changes_only_the_edges_records_and_keeps_the_last() {
        for (what, up, down, current, add, remove) in [
            ("in order", "1 2", "3", Some("1 2 99"), "", ""),
            ("one is dead", "1 2", "3", Some("1 2 3 99"), "1 2", "3"),
            ("one returns", "1 2", "", Some("1"), "1 2", ""),
            ("all are dead", "", "1 2", Some("1 2 99"), "", ""),
            ("another one returns first", "2", "1", Some("1"), "2", "1"),
            ("no AAAA record yet", "1 ::1", "", Some("1"), "", ""),
            ("an AAAA record", "1 ::1", "2 ::2", Some("1 ::2"), "::1", "::2"),
            ("the last AAAA record", "1", "2 ::2", Some("1 2 ::2"), "1", "2"),
            ("a hook", "1", "2", None, "1", "2"),
            ("a hook, and all are dead", "", "1 2", None, "", ""),
        ] {
            let targets = Targets { up: set(up), down: set(down), present: Addresses::new() };
            let expected = RecordChanges { add: set(add), remove: set(remove) };
            assert_eq!(targets.changes(current.map(set).as_ref()), expected, "{what}");
        }
    }

    #[test]
    fn former_address_is_forgotten_only_after_its_removal() {
        let targets = Targets { up: set("1"), down: set("2 3 ::3"), present: set("1 2") };
        assert_eq!(targets.managed(false), set("1 2 3 ::3"));
        assert_eq!(targets.managed(true), set("1 2 ::3"));
    }

    #[test]
    fn cluster_address_counts_only_if_it_is_public() {
        assert!(set("203.0.113.1 2001:db8::1").into_iter().all(is_public));
        assert!(!set("10.0.0.1 100.64.0.1 127.0.0.1 169.254.0.1 0.0.0.0 ::1 fd00::1").into_iter().any(is_public));
    }
}
