//! Facts about the host: its processes, addresses and Docker bridges.

use super::check::Container;
use model::gateway::{ZONE_BRIDGE_PREFIX, is_docker_bridge};
use rustix::io::Errno;
use rustix::process::{Pid, test_kill_process};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, UdpSocket};

/// Where a source address is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// It is one of the node's own addresses.
    Node,
    /// On a Docker bridge that any container may join.
    Bridge,
    /// On the bridge of an environment or isolated group.
    Zone,
    /// On another host.
    Remote,
}

/// Returns whether a process exists. This needs no permission to signal it.
pub(super) fn is_alive(pid: i32) -> bool {
    pid > 0 && Pid::from_raw(pid).is_some_and(|it| test_kill_process(it) != Err(Errno::SRCH))
}

/// Finds where a source address is.
pub(super) fn origin(source: IpAddr) -> Origin {
    let IpAddr::V4(source) = source else { return Origin::Remote };
    // Connecting a UDP socket sends nothing. For a local address, the kernel picks that same address as the source.
    let local =
        || UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).and_then(|it| it.connect((source, 9)).and(it.local_addr()));
    if source.is_loopback() || local().is_ok_and(|it| it.ip() == source) {
        return Origin::Node;
    }
    origin_by_routes(&routes(), source)
}

/// Groups containers by the interface of their Docker bridge, and omits those on other networks.
pub(super) fn containers_by_bridge(containers: &[Container]) -> BTreeMap<String, Vec<Container>> {
    let (routes, mut bridges) = (routes(), BTreeMap::<String, Vec<Container>>::new());
    for container in containers {
        if let Some(bridge) = interface_of(&routes, container.ip).filter(|name| is_docker_bridge(name)) {
            bridges.entry(bridge.to_owned()).or_default().push(*container);
        }
    }
    bridges
}

fn routes() -> String {
    std::fs::read_to_string("/proc/self/net/route").unwrap_or_default()
}

fn origin_by_routes(routes: &str, source: Ipv4Addr) -> Origin {
    match interface_of(routes, source) {
        Some(name) if name.starts_with(ZONE_BRIDGE_PREFIX) => Origin::Zone,
        Some(name) if is_docker_bridge(name) => Origin::Bridge,
        _ => Origin::Remote,
    }
}

/// Returns the interface of an address's most specific route, unless that leads through a router.
fn interface_of(routes: &str, source: Ipv4Addr) -> Option<&str> {
    let address = |hex: &str| Some(u32::from_be(u32::from_str_radix(hex, 16).ok()?));
    let matching = routes.lines().filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let (network, via, mask) = (address(fields.get(1)?)?, address(fields.get(2)?)?, address(fields.get(7)?)?);
        (source.to_bits() & mask == network).then_some((mask, via, fields[0]))
    });
    let (_, via, name) = matching.max()?;
    (via == 0).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_docker_bridges_are_local() {
        let hex = |it: [u8; 4]| format!("{:08X}", u32::from_ne_bytes(it));
        let route =
            |(name, network, via, mask)| format!("{name}\t{}\t{}\t1\t0\t0\t0\t{}\n", hex(network), hex(via), hex(mask));
        let (none, slash_24) = ([0; 4], [255, 255, 255, 0]);
        let routes = [
            ("eth0", none, [192, 0, 2, 1], none),
            ("eth0", [192, 0, 2, 0], none, slash_24),
            ("docker0", [172, 17, 0, 0], none, [255, 255, 0, 0]),
            ("br-z0123456789", [10, 213, 4, 0], none, slash_24),
        ];
        let routes = format!("Iface\tDestination\n{}", routes.map(route).concat());
        for (source, expect) in [
            ([172, 17, 3, 2], Origin::Bridge),
            ([10, 213, 4, 2], Origin::Zone),
            ([192, 0, 2, 7], Origin::Remote),
            ([203, 0, 113, 5], Origin::Remote),
        ] {
            assert_eq!(origin_by_routes(&routes, source.into()), expect, "{source:?}");
        }
    }
}
