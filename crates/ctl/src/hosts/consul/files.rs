//! The files of a host's Consul agent, and the `[consul]` sections of Ekiden's own.

use super::credentials::{Credentials, DATACENTER};
use super::{Consul, DNS_PORT, GOSSIP_PORT, HTTP_PORT, RPC_PORT, SETUP_FILE, TOKEN_FILE};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use toml::Table;

/// Consul merges its files in the order of their names, so these values override those of the user's files.
const HOST_FILE: &str = "zz-ekiden.json";

/// The host that gets an agent.
#[derive(Clone, Copy, Debug)]
pub(super) struct Member<'a> {
    pub(super) name: &'a str,
    pub(super) address: &'a str,
    pub(super) is_server: bool,
}

impl Consul {
    /// Returns the files of a host's agent by name, unless the hosts run their own agents.
    pub(super) fn agent_files(&self, member: Member<'_>) -> Option<BTreeMap<String, String>> {
        let mut files = match self {
            Self::Installed(credentials) => own_files(credentials, member),
            Self::Joined { files, .. } => files.clone(),
            Self::Running { .. } => return None,
        };
        let host = json!({
            "node_name": member.name,
            "bind_addr": member.address,
            "data_dir": "/var/lib/ekiden-consul",
            "server": member.is_server && matches!(self, Self::Installed(_)),
            // A restarted agent then finds the members that it knew, even if its `retry_join` is out of date.
            "leave_on_terminate": false,
            "skip_leave_on_interrupt": false,
        });
        files.insert(HOST_FILE.to_owned(), format!("{host:#}\n"));
        Some(files)
    }

    /// Returns the ports that the host's firewall must open, such as `8301/udp`.
    pub(super) fn ports(&self, is_server: bool) -> Vec<String> {
        let is_own = matches!(self, Self::Installed(_));
        let both = [GOSSIP_PORT].into_iter().chain(is_own.then_some(DNS_PORT));
        let both = both.flat_map(|port| [format!("{port}/tcp"), format!("{port}/udp")]);
        (is_own && is_server).then(|| format!("{RPC_PORT}/tcp")).into_iter().chain(both).collect()
    }

    /// Returns `agent.toml` or `server.toml` with the keys that its `[consul]` lacks, and all other text unchanged. A
    /// section that has an address keeps its own credentials. Returns `None` if the result would be invalid.
    pub(super) fn with_section(&self, config: &str, is_server: bool) -> Option<String> {
        let section = config.parse::<Table>().ok()?.remove("consul");
        let has = |key: &str| section.as_ref().is_some_and(|section| section.get(key).is_some());
        let address = format!("http://127.0.0.1:{HTTP_PORT}");
        let is_ours =
            section.as_ref().and_then(|section| section.get("address")?.as_str()).is_none_or(|own| own == address);
        let keys = [
            ("address", toml::Value::from(address.as_str()), true),
            ("token_file", TOKEN_FILE.into(), self.token().is_some() && is_ours && !has("token")),
            ("publish_ports", true.into(), is_server),
            ("setup_file", SETUP_FILE.into(), is_server),
        ];
        let missing = keys.into_iter().filter(|(key, _, is_wanted)| *is_wanted && !has(key));
        let lines = missing.map(|(key, value, _)| (key.to_owned(), value)).collect::<Table>().to_string();
        let edited = if lines.is_empty() {
            config.to_owned()
        } else if section.is_none() {
            format!("{config}\n[consul]\n{lines}")
        } else {
            let mut parts: Vec<&str> = config.split_inclusive('\n').collect();
            let header = parts.iter().position(|line| line.trim_start().starts_with("[consul]"))?;
            let added = if parts[header].ends_with('\n') { lines } else { format!("\n{lines}") };
            parts.insert(header + 1, &added);
            parts.concat()
        };
        edited.parse::<Table>().is_ok().then_some(edited)
    }
}

/// Returns the settings with which an agent finds the servers. `n_founders` servers may form a new datacenter.
pub(super) fn joining(servers: &[&str], n_founders: Option<usize>) -> String {
    let mut config = json!({ "retry_join": servers, "retry_interval": "2s" });
    if let Some(n_founders) = n_founders {
        config["bootstrap_expect"] = n_founders.into();
    }
    format!("{config:#}\n")
}

/// Consul 1.11 and 1.12 renamed the keys for TLS and the first token. All versions since 1.8 accept these names.
fn own_files(credentials: &Credentials, member: Member<'_>) -> BTreeMap<String, String> {
    let mut tokens = json!({ "agent": credentials.node_token, "default": credentials.lookup_token });
    if member.is_server {
        tokens["master"] = Value::from(credentials.management_token.as_str());
    }
    let config = json!({
        "datacenter": DATACENTER,
        "primary_datacenter": DATACENTER,
        "encrypt": credentials.gossip_key,
        "ca_file": "ca.pem",
        "cert_file": "certificate.pem",
        "key_file": "key.pem",
        "verify_incoming": true,
        "verify_outgoing": true,
        "verify_server_hostname": true,
        "acl": { "enabled": true, "default_policy": "deny", "down_policy": "extend-cache", "tokens": tokens },
        "addresses": { "http": "127.0.0.1", "dns": format!("127.0.0.1 {}", member.address) },
        "ports": { "serf_wan": -1 },
        "disable_update_check": true,
    });
    let own = if member.is_server { &credentials.server } else { &credentials.client };
    let files = [
        ("ekiden.json", format!("{config:#}\n")),
        ("ca.pem", credentials.ca.clone()),
        ("certificate.pem", own.certificate.clone()),
        ("key.pem", own.key.clone()),
    ];
    files.map(|(name, text)| (name.to_owned(), text)).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_servers_get_the_management_token_and_the_servers_key() {
        let credentials = Credentials::generate().unwrap();
        let consul = Consul::Installed(Box::new(credentials.clone()));
        for is_server in [false, true] {
            let files = consul.agent_files(Member { name: "a", address: "10.0.0.1", is_server }).unwrap();
            for secret in [&credentials.management_token, &credentials.server.key] {
                assert_eq!(files.values().any(|text| text.contains(secret)), is_server);
            }
            assert_eq!(consul.ports(is_server).contains(&"8300/tcp".to_owned()), is_server);
        }
    }

    #[test]
    fn section_gets_only_the_keys_that_it_lacks() {
        let consul = Consul::Running { token: Some("token".to_owned()) };
        let all = "address publish_ports setup_file token_file";
        for (config, is_server, expected) in [
            ("name = 'a'\n[docker]\nhost = 'b'", false, "address token_file"),
            ("# Ours\n[consul]", true, all),
            ("[consul] # Ours\r\n# address = 'a'\r\n[backup]\r\nretain = 3\r\n", true, all),
            (
                "[consul]\naddress = 'https://127.0.0.1:8501'\npublish_ports = false\n",
                true,
                "address publish_ports setup_file",
            ),
            ("[consul]\ntoken = 'own'\n", false, "address token"),
        ] {
            let edited = consul.with_section(config, is_server).unwrap();
            let section = edited.parse::<Table>().unwrap().remove("consul").unwrap();
            let mut keys: Vec<&str> = section.as_table().unwrap().keys().map(String::as_str).collect();
            keys.sort_unstable();
            assert_eq!(keys.join(" "), expected, "{edited}");
            assert!(config.lines().all(|line| edited.contains(line)), "{edited}");
            assert_eq!(consul.with_section(&edited, is_server), Some(edited));
        }
        assert_eq!(consul.with_section("consul = { drain_ms = 1 }", false), None);
    }
}
