//! What `scripts/facts.sh` reports about a host.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, Ipv6Addr};

/// A description of a host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Facts {
    /// The name of its node, which by default is its host name.
    pub(crate) name: String,
    /// `uname -s`, `-m` and `-r`.
    pub(crate) system: String,
    pub(crate) architecture: String,
    pub(crate) kernel: String,
    pub(crate) has_systemd: bool,
    pub(crate) has_apt: bool,
    /// The programs that Ekiden needs and the host lacks, apart from Docker.
    pub(crate) missing: Vec<String>,
    pub(crate) docker: Docker,
    pub(crate) docker_id: Option<String>,
    /// Whether its containers stop with the Docker daemon.
    pub(crate) lacks_live_restore: bool,
    /// The MTUs of its default route and of Docker's bridge.
    pub(crate) mtu: Option<u32>,
    pub(crate) docker_mtu: Option<u32>,
    /// The version of restic that it has or would get, if known.
    pub(crate) restic: Option<String>,
    /// Those of Ekiden's ports to which its firewall admits only some clients.
    pub(crate) restricted: Vec<u16>,
    /// `ufw`, `firewalld`, `nftables` or `iptables`.
    pub(crate) firewall: Option<String>,
    /// Each address with its interface.
    pub(crate) addresses: Vec<(String, Ipv4Addr)>,
    /// A public IPv6 address that its gateway serves or could serve.
    pub(crate) ipv6: Option<Ipv6Addr>,
    /// The program that listens on each TCP port.
    pub(crate) listeners: BTreeMap<u16, String>,
    /// Whether Ekiden is installed from a Debian package.
    pub(crate) is_packaged: bool,
    /// Whether it is installed as a plain binary.
    pub(crate) has_binary: bool,
    /// The SHA-256 of the installed package, if one of these commands installed it.
    pub(crate) package: Option<String>,
    /// Whether a service runs another binary than the installed one.
    pub(crate) is_outdated: bool,
    /// Whether its server and its agent have a certificate.
    pub(crate) is_server: bool,
    pub(crate) is_node: bool,
    /// The fingerprints of its server's certificate and CAs, and those of its agent's.
    pub(crate) certificates: BTreeSet<String>,
    pub(crate) agent_certificates: BTreeSet<String>,
    /// A data directory that has files but no certificate.
    pub(crate) leftover: Option<String>,
    /// The host name or address that its agent or server advertises.
    pub(crate) advertised: Option<String>,
    /// The RPC address of its server, once that has started.
    pub(crate) rpc_address: Option<String>,
    pub(crate) server_config: Option<String>,
    /// The names of the hosts of the `cluster create` that bootstrapped the cluster here.
    pub(crate) created_from: Option<String>,
    /// The record of the `cluster restore` that did so instead.
    pub(crate) restored_from: Option<String>,
    /// The node for which `node replace` has set it up.
    pub(crate) replaces: Option<String>,
    /// Whether snapshots of app data are stored on its own disk.
    pub(crate) has_snapshots: bool,
    /// Whether one of these commands has installed a Consul agent.
    pub(crate) has_consul: bool,
}

/// A host's Docker installation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Docker {
    #[default]
    Absent,
    Snap,
    /// A `docker` command without a daemon, such as Podman's.
    Client,
    Version(String),
}

impl Facts {
    /// Parses `key=value` lines.
    pub(crate) fn parse(lines: &str) -> Self {
        let mut facts = Self::default();
        let pairs = lines.lines().filter_map(|line| line.split_once('='));
        for (key, value) in pairs.filter(|(_, value)| !value.is_empty()) {
            facts.set(key, value);
        }
        facts
    }

    fn set(&mut self, key: &str, value: &str) {
        let text = value.to_owned();
        let (first, rest) = value.split_once(' ').unwrap_or_default();
        match (key, value) {
            ("name", _) => self.name = text,
            ("system", _) => self.system = text,
            ("architecture", _) => self.architecture = text,
            ("kernel", _) => self.kernel = text,
            ("systemd", _) => self.has_systemd = true,
            ("apt", _) => self.has_apt = true,
            ("missing", _) => self.missing.push(text),
            ("docker", "snap") => self.docker = Docker::Snap,
            ("docker", "client") => self.docker = Docker::Client,
            ("docker", _) => self.docker = Docker::Version(text),
            ("docker_id", _) => self.docker_id = Some(text),
            ("live_restore", "false") => self.lacks_live_restore = true,
            ("mtu", _) => self.mtu = value.parse().ok(),
            ("docker_mtu", _) => self.docker_mtu = value.parse().ok(),
            ("restic", _) => self.restic = Some(text),
            ("restricted", _) => self.restricted.extend(value.parse::<u16>()),
            ("firewall", _) => self.firewall = Some(text),
            ("address", _) => self.addresses.extend(rest.parse().map(|address| (first.to_owned(), address))),
            ("ipv6", _) => self.ipv6 = value.parse().ok(),
            ("listener", _) => self.listeners.extend(first.parse().map(|port: u16| (port, rest.to_owned()))),
            ("packaged", _) => self.is_packaged = true,
            ("binary", _) => self.has_binary = true,
            ("package", _) => self.package = Some(text),
            ("outdated", _) => self.is_outdated = true,
            ("role", "server") => self.is_server = true,
            ("role", _) => self.is_node = true,
            ("certificate", _) => drop(self.certificates.insert(text)),
            ("agent_certificate", _) => drop(self.agent_certificates.insert(text)),
            ("leftover", _) => self.leftover = Some(text),
            ("agent_address", _) => self.advertised = Some(text),
            ("server_address", _) => {
                self.advertised.get_or_insert_with(|| host_of(value).to_owned());
                self.rpc_address = Some(text);
            }
            ("server_config", _) => self.server_config = decode(value),
            ("created_from", _) => self.created_from = Some(text),
            ("restored_from", _) => self.restored_from = Some(text),
            ("replaces", _) => self.replaces = Some(text),
            ("snapshots", _) => self.has_snapshots = true,
            ("consul", _) => self.has_consul = true,
            _ => {}
        }
    }

    /// Returns whether the host belongs to any cluster.
    pub(crate) const fn has_joined(&self) -> bool {
        self.is_server || self.is_node
    }

    /// Returns whether an address is on one of the host's interfaces.
    pub(crate) fn has_address(&self, address: &str) -> bool {
        self.addresses.iter().any(|(_, own)| own.to_string() == address)
    }
}

/// Decodes a text file from Base64.
pub(crate) fn decode(encoded: &str) -> Option<String> {
    String::from_utf8(STANDARD.decode(encoded).ok()?).ok()
}

/// Strips the port from `host:port`.
pub(crate) fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

#[cfg(test)]
impl Facts {
    /// Returns a clean Debian host, with further `key=value` lines.
    pub(crate) fn debian(name: &str, more: &str) -> Self {
        Self::parse(&format!(
            "name={name}\nsystem=Linux\narchitecture=x86_64\nkernel=6.1.0-18-amd64\nsystemd=yes\napt=yes\nfirewall=\n{more}"
        ))
    }
}
