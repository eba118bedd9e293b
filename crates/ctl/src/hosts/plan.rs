//! Assigns roles to hosts, and describes what a set-up changes.

use super::facts::{Docker, Facts};
use super::{API_PORT, EDGE_PORTS, PEER_PORT, RPC_PORT};
use serde::Serialize;

/// The number of servers in a cluster that has at least as many hosts.
pub(crate) const SERVERS: usize = 3;

/// What a host runs besides an agent and a gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Roles {
    pub(crate) is_server: bool,
    /// Whether its gateway accepts public traffic.
    pub(crate) is_edge: bool,
}

impl Roles {
    /// Returns the TCP ports that other machines connect to.
    pub(crate) fn ports(self) -> Vec<u16> {
        let mut ports = vec![PEER_PORT];
        ports.extend(self.is_edge.then_some(EDGE_PORTS).into_iter().flatten());
        ports.extend(self.is_server.then_some([RPC_PORT, API_PORT]).into_iter().flatten());
        ports.sort_unstable();
        ports
    }
}

/// Returns how many servers a cluster of `n_hosts` gets. Two servers would tolerate no failure.
pub(crate) const fn wanted_servers(n_hosts: usize) -> usize {
    if n_hosts >= SERVERS { SERVERS } else { 1 }
}

/// Returns for each host whether it runs a server: those that already do, and then the first ones, up to `wanted`.
pub(crate) fn choose_servers(hosts: &[&Facts], wanted: usize) -> Vec<bool> {
    let mut vacant = wanted.saturating_sub(hosts.iter().filter(|facts| facts.is_server).count());
    let choose = |facts: &&Facts| {
        let is_new = !facts.is_server && vacant > 0;
        vacant -= usize::from(is_new);
        facts.is_server || is_new
    };
    hosts.iter().map(choose).collect()
}

/// What happens to one host, as the user sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Summary {
    pub(crate) host: String,
    pub(crate) node: String,
    /// The address for traffic within the cluster.
    pub(crate) address: String,
    pub(crate) roles: Vec<&'static str>,
    pub(crate) installs: Vec<String>,
    pub(crate) firewall: Option<String>,
    pub(crate) ports: Vec<u16>,
    /// The ports whose narrower firewall rules are kept.
    pub(crate) restricted: Vec<u16>,
    pub(crate) warnings: Vec<String>,
}

impl Summary {
    pub(crate) fn new(host: String, facts: &Facts, address: &str, roles: Roles, installs_ekiden: bool) -> Self {
        let mut installs = Vec::new();
        installs.extend((facts.docker == Docker::Absent).then(|| "docker".to_owned()));
        installs.extend(facts.missing.iter().filter(|_| facts.has_apt).cloned());
        installs.extend(installs_ekiden.then(|| "ekiden".to_owned()));
        let names = [roles.is_server.then_some("server"), Some("node"), roles.is_edge.then_some("edge")];
        Self {
            host,
            node: facts.name.clone(),
            address: address.to_owned(),
            roles: names.into_iter().flatten().collect(),
            installs,
            firewall: facts.firewall.clone(),
            ports: roles.ports(),
            restricted: roles.ports().into_iter().filter(|port| facts.restricted.contains(port)).collect(),
            warnings: Vec::new(),
        }
    }

    /// Describes the change to the firewall.
    pub(crate) fn firewall_change(&self) -> String {
        let ports: Vec<String> =
            self.ports.iter().filter(|port| !self.restricted.contains(port)).map(u16::to_string).collect();
        match self.firewall.as_deref() {
            None => format!("none; needs TCP {}", ports.join(",")),
            Some("iptables") => format!("iptables: unchanged; open TCP {} yourself", ports.join(",")),
            Some(kind) if ports.is_empty() => format!("{kind}: open no port"),
            Some(kind) => format!("{kind}: open TCP {}", ports.join(",")),
        }
    }
}

/// Says which ports a firewall outside the hosts must allow, and from where.
pub(crate) fn provider_firewall_advice(summaries: &[Summary]) -> String {
    let groups: [(&[u16], &str); 3] = [
        (&EDGE_PORTS, "from anywhere"),
        (&[API_PORT], "from this machine"),
        (&[RPC_PORT, PEER_PORT], "between all hosts"),
    ];
    let rules = groups.into_iter().filter_map(|(ports, source)| {
        let used = ports.iter().filter(|port| summaries.iter().any(|summary| summary.ports.contains(port)));
        let used: Vec<String> = used.map(u16::to_string).collect();
        (!used.is_empty()).then(|| format!("{} {source}", used.join(" and ")))
    });
    format!("in your provider's firewall or security group, allow TCP {}", rules.collect::<Vec<_>>().join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_or_more_hosts_get_three_servers() {
        let clean = Facts::debian("a", "");
        for (n_hosts, n_servers) in [(1, 1), (2, 1), (3, 3), (4, 3), (9, 3)] {
            let expected: Vec<bool> = (0..n_hosts).map(|index| index < n_servers).collect();
            assert_eq!(choose_servers(&vec![&clean; n_hosts], wanted_servers(n_hosts)), expected);
        }
    }

    #[test]
    fn a_host_without_a_firewall_still_lists_its_ports() {
        let roles = Roles { is_server: false, is_edge: true };
        let summary = Summary::new("a".to_owned(), &Facts::debian("a", ""), "10.0.0.1", roles, true);
        assert_eq!(summary.firewall_change(), "none; needs TCP 80,443,4801");
        let advice = provider_firewall_advice(&[summary]);
        assert!(advice.ends_with("allow TCP 80 and 443 from anywhere, 4801 between all hosts"), "{advice}");
    }

    #[test]
    fn repeated_run_keeps_its_servers_in_any_order() {
        let (clean, server) = (Facts::debian("a", ""), Facts::debian("b", "role=server"));
        assert_eq!(choose_servers(&[&clean, &server], 1), [false, true]);
        assert_eq!(choose_servers(&[&clean, &clean, &server, &server], 3), [true, false, true, true]);
        assert_eq!(choose_servers(&[&server, &server], 1), [true, true]);
    }

    #[test]
    fn restricted_port_is_not_opened() {
        let facts = Facts::debian("a", "firewall=ufw\nrestricted=8080");
        let summary = Summary::new("a".to_owned(), &facts, "10.0.0.1", Roles { is_server: true, is_edge: false }, true);
        assert_eq!(summary.firewall_change(), "ufw: open TCP 4800,4801");
    }
}
