//! Chooses the address at which the other hosts reach each host.

use super::facts::Facts;
use super::host::{Host, on_all};
use super::script::{self, Script};
use crate::error::{Error, Kind, Result};
use ipnet::Ipv4Net;
use std::net::{Ipv4Addr, Ipv6Addr};

/// The prefixes of interfaces that lead only to a host's own containers or virtual machines.
const LOCAL_INTERFACES: [&str; 7] = ["docker", "br-", "virbr", "lxcbr", "lxdbr", "cni", "podman"];

/// Returns whether an address cannot be reached from the internet. This includes 100.64.0.0/10, which VPNs use.
pub(crate) const fn is_private(address: Ipv4Addr) -> bool {
    address.is_private() || matches!(address.octets(), [100, 64..=127, ..])
}

/// Returns the addresses that a host could use, the best first. `external` is the one by which the user reaches it.
fn candidates(facts: &Facts, external: Option<Ipv4Addr>, network: Option<Ipv4Net>) -> Vec<Ipv4Addr> {
    let is_local = |interface: &str| LOCAL_INTERFACES.iter().any(|prefix| interface.starts_with(prefix));
    let mut own: Vec<_> = facts.addresses.iter().filter(|(interface, _)| !is_local(interface)).collect();
    // Some clouds put a private address on the public interface, where only their own router reaches it.
    let has_public = |name: &str| facts.addresses.iter().any(|(other, address)| other == name && !is_private(*address));
    own.sort_by_key(|(interface, address)| (!is_private(*address), has_public(interface), !address.is_private()));
    let mut all: Vec<Ipv4Addr> = own.into_iter().map(|(_, address)| *address).collect();
    all.extend(external.filter(|address| !facts.has_address(&address.to_string())));
    all.retain(|address| network.is_none_or(|network| network.contains(address)));
    all
}

/// Returns the address for a host's DNS records.
pub(crate) fn public_address(facts: &Facts, external: Option<Ipv4Addr>) -> Option<Ipv4Addr> {
    let own = candidates(facts, None, None);
    external.into_iter().chain(own).find(|address| !is_private(*address)).or(external)
}

/// Returns the address for an edge's AAAA record. There is none if IPv6 could bypass the operator's rules for IPv4.
pub(crate) fn public_ipv6(facts: &Facts) -> Option<Ipv6Addr> {
    let is_restricted = super::EDGE_PORTS.iter().any(|port| facts.restricted.contains(port));
    facts.ipv6.filter(|_| !is_restricted && facts.firewall.as_deref() != Some("iptables"))
}

/// Returns the first of a host's candidates that every peer reaches, and that no peer has itself.
fn choose(candidates: &[Ipv4Addr], peers: &[(&Facts, &str)]) -> Option<Ipv4Addr> {
    candidates.iter().copied().find(|address| {
        let address = address.to_string();
        peers.iter().all(|(facts, reached)| !facts.has_address(&address) && reached.lines().any(|line| line == address))
    })
}

/// Tests which addresses the hosts reach, and returns one for each of `hosts`. A host that has joined keeps its own.
/// `members` are further hosts that must reach them.
pub(crate) async fn addresses(hosts: &[Host], members: &[&Host], network: Option<Ipv4Net>) -> Result<Vec<String>> {
    let offers = |host: &Host| candidates(&host.facts, host.ssh.address, network);
    let new = hosts.iter().filter(|host| host.facts.advertised.is_none());
    let places: Vec<String> =
        new.flat_map(|host| offers(host).into_iter().map(|address| format!("{address}:{}", host.ssh.port))).collect();
    let probe = Script::reading(&[script::FACTS]).call("probe", &places);
    let all: Vec<&Host> = hosts.iter().chain(members.iter().copied()).collect();
    let reached = on_all(all.iter().map(|host| host.ssh.run(&probe))).await?;
    let address_of = |(index, host): (usize, &Host)| {
        if let Some(address) = &host.facts.advertised {
            return Ok(address.clone());
        }
        let mut peers: Vec<_> = all.iter().zip(&reached).map(|(peer, seen)| (&peer.facts, seen.as_str())).collect();
        peers.remove(index);
        let offered = offers(host);
        choose(&offered, &peers).map(|address| address.to_string()).ok_or_else(|| unreachable(host, &offered, network))
    };
    hosts.iter().enumerate().map(address_of).collect()
}

fn unreachable(host: &Host, offered: &[Ipv4Addr], network: Option<Ipv4Net>) -> Error {
    let target = &host.ssh.target;
    if offered.is_empty() {
        let within = network.map(|network| format!(" in {network}")).unwrap_or_default();
        return Error::new(Kind::Invalid, format!("{target} has no IPv4 address{within}"));
    }
    let tried: Vec<String> = offered.iter().map(Ipv4Addr::to_string).collect();
    Error::new(Kind::Unreachable, format!("not all other hosts reach {target} at {}", tried.join(" or ")))
        .hint("put the hosts on one network, and allow SSH or ping between them")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(text: &str) -> Ipv4Addr {
        text.parse().unwrap()
    }

    fn cloud_host() -> Facts {
        let lines = "address=eth0 203.0.113.5\naddress=eth0 10.10.0.5\naddress=docker0 172.17.0.1\n\
                     address=tailscale0 100.100.0.5\naddress=eth1 10.0.0.5";
        Facts::debian("a", lines)
    }

    #[test]
    fn prefers_a_private_interface() {
        let expected = ["10.0.0.5", "100.100.0.5", "10.10.0.5", "203.0.113.5", "198.51.100.9"].map(ip);
        assert_eq!(candidates(&cloud_host(), Some(ip("198.51.100.9")), None), expected);
        assert_eq!(candidates(&cloud_host(), None, "100.64.0.0/10".parse().ok()), [ip("100.100.0.5")]);
    }

    #[test]
    fn skips_addresses_that_a_peer_cannot_reach_or_has_itself() {
        let offered = ["10.0.0.5", "10.1.0.5", "203.0.113.5"].map(ip);
        let (twin, other) = (Facts::debian("b", "address=eth1 10.0.0.5"), Facts::debian("c", ""));
        let all = "10.0.0.5\n10.1.0.5\n203.0.113.5";
        assert_eq!(choose(&offered, &[]), Some(offered[0]));
        assert_eq!(choose(&offered, &[(&twin, all), (&other, all)]), Some(offered[1]));
        assert_eq!(choose(&offered, &[(&other, all), (&other, "10.0.0.55\n203.0.113.5")]), Some(offered[2]));
        assert_eq!(choose(&offered, &[(&other, "")]), None);
    }

    #[test]
    fn dns_records_get_a_public_address() {
        let behind_nat = Facts::debian("a", "address=eth0 10.0.0.5");
        assert_eq!(public_address(&behind_nat, Some(ip("198.51.100.9"))), Some(ip("198.51.100.9")));
        assert_eq!(public_address(&behind_nat, Some(ip("10.0.0.5"))), Some(ip("10.0.0.5")));
        assert_eq!(public_address(&cloud_host(), Some(ip("100.100.0.5"))), Some(ip("203.0.113.5")));
    }

    #[test]
    fn ipv6_bypasses_no_rule_of_the_operator() {
        let is_served = |more| public_ipv6(&Facts::debian("a", &format!("ipv6=2001:db8::1\n{more}"))).is_some();
        assert_eq!(["restricted=8080", "restricted=443", "firewall=iptables"].map(is_served), [true, false, false]);
    }
}
