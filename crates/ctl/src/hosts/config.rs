//! The configuration files of new hosts.

use super::facts::Facts;
use super::network::is_private;
use super::{API_PORT, PEER_PORT, RPC_PORT};
use toml::{Table, Value, toml};

/// Lets an agent mount secret files and host volumes.
pub(crate) const AGENT_DROP_IN: &str = include_str!("../../../../deploy/systemd/ekiden-agent-volumes.conf");

/// The node attribute that records how its host was reached.
pub(crate) const SSH_ATTRIBUTE: &str = "ssh";

/// Where the servers find the CA of the ACME directory.
pub(crate) const ACME_CA_FILE: &str = "/etc/ekiden/acme-ca.pem";

/// Where a host is reached within the cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Location<'a> {
    pub(crate) address: &'a str,
    /// False if the address is translated by the provider, so that nothing can bind to it.
    pub(crate) is_on_interface: bool,
}

impl Location<'_> {
    fn listen(self, port: u16) -> String {
        format!("{}:{port}", if self.is_on_interface { self.address } else { "0.0.0.0" })
    }

    /// Returns where to publish apps' ports. Docker's rules bypass the firewall, so it is never a public address.
    pub(crate) fn publish_address(&self) -> &str {
        if self.is_on_interface && self.address.parse().is_ok_and(is_private) { self.address } else { "127.0.0.1" }
    }
}

/// Returns a server's file, with the settings of another server. Clients reach its API at `external`.
pub(crate) fn server(other: &Table, location: Location<'_>, external: &[String]) -> String {
    const OWN_KEYS: [&str; 4] = ["id", "servers", "members", "link_listen"];
    let mut table = other.clone();
    table.retain(|key, _| !OWN_KEYS.contains(&key));
    let hosts = table.remove("allowed_hosts").or_else(|| table.remove("hosts"));
    let mut hosts: Vec<Value> = hosts.and_then(|hosts| hosts.try_into().ok()).unwrap_or_default();
    // Without the port, the web pages of apps at the same address could change the cluster.
    for host in external.iter().map(|address| Value::from(format!("{address}:{API_PORT}"))) {
        if !hosts.contains(&host) {
            hosts.push(host);
        }
    }
    let (listen, rpc_listen, advertise) = (format!("0.0.0.0:{API_PORT}"), location.listen(RPC_PORT), location.address);
    table.extend(toml! {
        data_dir = "/var/lib/ekiden/server"
        listen = listen
        rpc_listen = rpc_listen
        advertise = advertise
        allowed_hosts = hosts
    });
    file(&table)
}

/// Returns whether the API certificate of a host's server has `name`, or gets it when the server is set up.
pub(crate) fn covers(facts: &Facts, name: &str) -> bool {
    facts.server_config.as_ref().is_none_or(|text| text.contains(&format!("\"{name}:{API_PORT}\"")))
}

/// Returns an agent's file.
pub(crate) fn agent(
    name: &str,
    address: &str,
    publish_address: &str,
    servers: &[String],
    attributes: impl IntoIterator<Item = (String, String)>,
) -> String {
    let servers = servers.to_vec();
    let attributes: Table = attributes.into_iter().map(|(key, value)| (key, value.into())).collect();
    let table = toml! {
        name = name
        address = address
        servers = servers
        attributes = attributes

        [docker]
        publish_address = publish_address
    };
    file(&table)
}

/// Returns a gateway's file.
pub(crate) fn gateway(location: Location<'_>, is_edge: bool, has_ipv6: bool) -> String {
    let peer_listen = location.listen(PEER_PORT);
    let mut table = toml! {
        edge = is_edge
        peer_listen = peer_listen
    };
    if is_edge && has_ipv6 {
        table.extend(toml! {
            http_listen = "[::]:80"
            https_listen = "[::]:443"
        });
    }
    file(&table)
}

/// `put_config` in `scripts/common.sh` recognises the first line.
fn file(table: &Table) -> String {
    format!("# Written by Ekiden. You can edit this file; see the configuration reference in the manual.\n\n{table}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const PRIVATE: Location<'_> = Location { address: "10.0.0.2", is_on_interface: true };

    #[test]
    fn ports_are_never_published_on_a_public_address() {
        assert_eq!(PRIVATE.publish_address(), "10.0.0.2");
        for (address, is_on_interface) in [("203.0.113.2", true), ("10.0.0.2", false), ("b.example", false)] {
            assert_eq!(Location { address, is_on_interface }.publish_address(), "127.0.0.1");
        }
    }

    #[test]
    fn new_server_shares_settings_but_not_identity() {
        let first = toml! {
            id = 1
            link_listen = "10.0.0.1:4800"
            hosts = ["ekiden.example", "203.0.113.1:8080"]
            heartbeat_timeout = "9s"

            [oidc]
            client_secret_file = "/etc/ekiden/login-secret"
            ca_file = "/etc/ekiden/../shadow"
        };
        let external = ["203.0.113.1", "203.0.113.2"].map(str::to_owned);
        let expected = toml! {
            data_dir = "/var/lib/ekiden/server"
            listen = "0.0.0.0:8080"
            rpc_listen = "10.0.0.2:4800"
            advertise = "10.0.0.2"
            allowed_hosts = ["ekiden.example", "203.0.113.1:8080", "203.0.113.2:8080"]
            heartbeat_timeout = "9s"

            [oidc]
            client_secret_file = "/etc/ekiden/login-secret"
            ca_file = "/etc/ekiden/../shadow"
        };
        assert_eq!(server(&first, PRIVATE, &external).parse::<Table>().unwrap(), expected);
        assert_eq!(store::cluster_backup::named_files(&first), ["/etc/ekiden/login-secret"]);
    }

    #[test]
    fn translated_address_is_advertised_but_not_bound() {
        let location = Location { address: "203.0.113.2", is_on_interface: false };
        let written = server(&Table::new(), location, &[]);
        assert!(written.contains("advertise = \"203.0.113.2\"") && written.contains("rpc_listen = \"0.0.0.0:4800\""));
        assert!(gateway(location, true, false).contains("peer_listen = \"0.0.0.0:4801\""));
    }

    #[test]
    fn host_name_is_used_only_if_the_certificate_has_it() {
        let server_config = Some(server(&Table::new(), PRIVATE, &["a.example".to_owned()]));
        let joined = Facts { server_config, ..Facts::default() };
        assert!(
            covers(&joined, "a.example") && !covers(&joined, "b.example") && covers(&Facts::default(), "b.example")
        );
    }

    #[test]
    fn edge_listens_on_ipv6_if_the_host_has_it() {
        assert!(gateway(PRIVATE, true, true).contains("[::]:443") && !gateway(PRIVATE, true, false).contains("[::]"));
    }
}
