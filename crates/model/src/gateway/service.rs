//! What an app's definition says about its service address: ports, aliases and the hosts that it mentions.

use crate::{HostPortSpec, Network, PortSpec, RunSpec};
use std::collections::BTreeSet;

/// The prefixes of the interface names that Docker gives its bridges. Only containers on these reach the gateway.
pub const BRIDGE_PREFIXES: [&str; 2] = ["docker", "br-"];

/// The prefix of the interface names of the bridges for environments and isolated groups.
pub const ZONE_BRIDGE_PREFIX: &str = "br-z";

/// Returns whether containers behind this interface reach the gateway.
pub fn is_docker_bridge(interface: &str) -> bool {
    BRIDGE_PREFIXES.iter().any(|it| interface.starts_with(it))
}

/// The number of the first port whose real number differs between instances.
const FIRST_DYNAMIC_PORT: u16 = 80;

/// Returns the number of each port at the app's service address: its container port, or else its fixed host port.
/// Ports that have neither are numbered from 80.
pub fn service_port_numbers(run: &RunSpec) -> Vec<u16> {
    let fixed = |port: &PortSpec| match (port.container_port, port.host_port) {
        (number @ 1.., _) if run.network != Network::Host => Some(number),
        (_, HostPortSpec::Fixed(number)) => Some(number),
        _ => None,
    };
    let mut free = (FIRST_DYNAMIC_PORT..=u16::MAX).filter(|it| run.ports.iter().all(|port| fixed(port) != Some(*it)));
    run.ports.iter().map(|it| fixed(it).or_else(|| free.next()).unwrap_or_default()).collect()
}

/// Returns the possible host names in a variable's value, each with the port that follows it. The scheme, user and
/// path of a URL are skipped.
pub fn hosts_in(value: &str) -> impl Iterator<Item = (&str, Option<u16>)> {
    let is_in_address = |it: char| it.is_ascii_alphanumeric() || matches!(it, '-' | '.' | '_' | ':');
    let authorities = value.split_whitespace().map(|it| {
        let url = it.split_once("://").map(|it| it.1);
        let it = url.unwrap_or(it);
        let it = it.rsplit_once('@').map_or(it, |it| it.1);
        if url.is_some() { it.split('/').next().unwrap_or(it) } else { it }
    });
    let addresses = authorities.flat_map(move |it| it.split(move |it| !is_in_address(it)));
    addresses.flat_map(|it| {
        let ports = it.split(':').skip(1).map(|it| it.parse().ok()).chain([None]);
        it.split(':').zip(ports).filter(|it| !it.0.is_empty())
    })
}

impl RunSpec {
    /// Returns the possible host names in its environment variables.
    pub fn mentioned_hosts(&self) -> BTreeSet<&str> {
        let of_pod = self.pod.iter().flat_map(|it| &it.containers).flat_map(|it| it.env.values());
        self.env.values().chain(of_pod).flat_map(|it| hosts_in(it)).map(|it| it.0).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Protocol;
    use crate::testing::app;

    #[test]
    fn dynamic_ports_are_numbered_from_80() {
        let port = |(container_port, host_port)| PortSpec {
            container_port,
            host_port,
            service_port: 0,
            protocol: Protocol::Tcp,
            name: None,
            ..crate::testing::port()
        };
        let (any, none, fixed) = (HostPortSpec::Any, HostPortSpec::None, HostPortSpec::Fixed);
        let ports = [(0, any), (81, fixed(9000)), (0, fixed(9001)), (0, none)].map(port).into();
        let run = RunSpec { ports, network: Network::Bridge, ..RunSpec::clone(&app("/a", 0).run) };
        assert_eq!(service_port_numbers(&run), [80, 81, 9001, 82]);
    }

    #[test]
    fn finds_hosts_but_not_schemes_or_users() {
        let hosts = |value| hosts_in(value).filter(|it| it.0.parse::<u16>().is_err()).collect::<Vec<_>>();
        assert_eq!(hosts("postgres://app:secret@db:5432/shop"), [("db", Some(5432))]);
        assert_eq!(hosts("jdbc:postgresql://a:1,b/shop"), [("a", Some(1)), ("b", None)]);
        assert_eq!(hosts("host=db"), [("host", None), ("db", None)]);
    }
}
