//! Chooses subnets for the bridges of environments and isolated groups.

use crate::config::BRIDGE_PREFIX_LEN;
use ipnet::Ipv4Net;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// Routes that are wider than this stand in for the default route, as a VPN's two halves do.
const ROUTE_PREFIX_MIN: u8 = 8;

/// Returns the subnets of `pools` that overlap none of `taken`, pool by pool. `seed` decides where a pool begins.
///
/// One of the node's `peers` that is not in `taken` belongs to a network of unknown size behind the default route. Its
/// subnet is skipped, and its pool comes last.
pub(super) fn free(pools: &[Ipv4Net], taken: &[Ipv4Net], peers: &[Ipv4Addr], seed: u64) -> Vec<Ipv4Net> {
    let is_in = |networks: &[Ipv4Net], peer: &Ipv4Addr| networks.iter().any(|network| network.contains(peer));
    let remote: BTreeSet<_> = peers.iter().copied().filter(|peer| is_in(pools, peer) && !is_in(taken, peer)).collect();
    let hides_peer = |network: &Ipv4Net| remote.range(network.network()..=network.broadcast()).next().is_some();
    let mut pools = pools.to_vec();
    pools.sort_by_key(hides_peer);
    let overlaps = |subnet: &Ipv4Net| taken.iter().any(|other| other.contains(subnet) || subnet.contains(other));
    let of_pool = |pool: &Ipv4Net| {
        let mut subnets: Vec<Ipv4Net> = pool.subnets(BRIDGE_PREFIX_LEN).into_iter().flatten().collect();
        let start = seed.checked_rem(subnets.len() as u64).unwrap_or_default();
        subnets.rotate_left(start as usize);
        subnets
    };
    pools.iter().flat_map(of_pool).filter(|subnet| !overlaps(subnet) && !hides_peer(subnet)).collect()
}

/// Returns the destinations in `/proc/net/route`, which a bridge would hide from the node.
pub(super) fn routed(table: &str) -> Vec<Ipv4Net> {
    let destination = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        Ipv4Net::with_netmask(address(fields.get(1)?)?, address(fields.get(7)?)?).ok()
    };
    table.lines().filter_map(destination).filter(|network| network.prefix_len() >= ROUTE_PREFIX_MIN).collect()
}

/// Returns the IPv4 peers of the established connections in `/proc/net/tcp` or `/proc/net/tcp6`.
pub(super) fn connected(table: &str) -> Vec<Ipv4Addr> {
    const ESTABLISHED: &str = "01";
    let mapped = format!("{:024X}", u32::from_ne_bytes([0, 0, 0xff, 0xff]));
    let peer = |line: &str| {
        let mut fields = line.split_whitespace().skip(2);
        let (hex, state) = (fields.next()?.split_once(':')?.0, fields.next()?);
        address(hex.strip_prefix(&mapped).unwrap_or(hex)).filter(|_| state == ESTABLISHED)
    };
    table.lines().filter_map(peer).collect()
}

/// Returns the IPv4 addresses in a file such as `/etc/hosts` or `/etc/resolv.conf`.
pub(super) fn listed(text: &str) -> Vec<Ipv4Addr> {
    let lines = text.lines().filter_map(|line| line.split(['#', ';']).next());
    lines.flat_map(str::split_whitespace).filter_map(|word| word.parse().ok()).collect()
}

/// Parses an address as the kernel prints it in `/proc/net`.
fn address(hex: &str) -> Option<Ipv4Addr> {
    let number = u32::from_str_radix(hex, 16).ok().filter(|_| hex.len() == 8)?;
    Some(Ipv4Addr::from(number.to_ne_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn networks(text: &str) -> Vec<Ipv4Net> {
        text.split_whitespace().map(|network| network.parse().unwrap()).collect()
    }

    #[test]
    fn avoids_every_route_except_the_default_ones() {
        let hex = |address: Ipv4Addr| format!("{:08X}", u32::from_ne_bytes(address.octets()));
        let line = |to: &Ipv4Net| format!("eth0\t{}\t00000000\t1\t0\t0\t0\t{}\n", hex(to.network()), hex(to.netmask()));
        let pools = networks("10.213.0.0/23 172.30.0.0/24");
        for (routes, expect) in [
            ("0.0.0.0/0 0.0.0.0/1 128.0.0.0/1", "10.213.1.0/24 10.213.0.0/24 172.30.0.0/24"),
            ("10.213.1.7/32", "10.213.0.0/24 172.30.0.0/24"),
            ("10.0.0.0/8", "172.30.0.0/24"),
            ("10.213.0.0/16 172.16.0.0/12", ""),
        ] {
            let table: String = networks(routes).iter().map(line).collect();
            assert_eq!(
                free(&pools, &routed(&format!("Iface\tDestination\n{table}")), &[], 1),
                networks(expect),
                "{routes}"
            );
        }
    }

    #[test]
    fn avoids_networks_in_which_the_node_has_a_peer() {
        let (pools, bridges) = (networks("10.213.0.0/22 172.30.0.0/24"), networks("10.213.2.0/23"));
        for (file, expect) in [
            ("nameserver 10.213.0.2", "172.30.0.0/24 10.213.1.0/24"),
            ("10.213.1.9 db\n172.30.0.1 registry", "10.213.0.0/24"),
            ("10.213.2.5 container # 10.213.0.2\n192.0.2.1 other", "10.213.0.0/24 10.213.1.0/24 172.30.0.0/24"),
        ] {
            assert_eq!(free(&pools, &bridges, &listed(file), 0), networks(expect), "{file}");
        }
    }

    #[test]
    #[cfg(target_endian = "little")]
    fn reads_the_peers_of_established_connections() {
        let table = "sl local_address rem_address st
            0: 0100007F:1F90 0200D50A:12C0 01
            1: 0100007F:1F90 0300D50A:12C0 06
            2: 0000000000000000FFFF00000100007F:1F90 0000000000000000FFFF00000400D50A:12C0 01
            3: 00000000000000000000000001000000:1F90 00000000000000000000000001000000:12C0 01";
        assert_eq!(connected(table), listed("10.213.0.2 10.213.0.4"));
    }
}
