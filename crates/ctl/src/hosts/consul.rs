//! The Consul that a cluster registers its apps in, and the checks of the hosts that get it.
//!
//! Each server keeps the description in [`SETUP_FILE`], which `server.toml` names. New servers and the cluster's
//! backups therefore get it like any other file of a server.

mod credentials;
mod files;
mod set_up;

pub(crate) use set_up::Start;

use super::checks;
use super::config::Location;
use super::facts::{self, Facts};
use super::host::Host;
use super::setup::Assignment;
use crate::error::{Error, Kind, Result};
use credentials::Credentials;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const SETUP_FILE: &str = "/etc/ekiden/consul-setup.json";
const TOKEN_FILE: &str = "/etc/ekiden/consul-token";

const RPC_PORT: u16 = 8300;
const GOSSIP_PORT: u16 = 8301;
const HTTP_PORT: u16 = 8500;
const DNS_PORT: u16 = 8600;

/// Where the hosts' Consul agents come from. `token` is the ACL token of Ekiden's agents and servers.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum Consul {
    /// The cluster has a datacenter of its own, with a Consul server beside each of its servers.
    Installed(Box<Credentials>),
    /// Each host gets a client agent with these files, which join an existing datacenter.
    Joined { files: BTreeMap<String, String>, token: Option<String> },
    /// Each host already runs an agent.
    Running { token: Option<String> },
}

/// What the user has asked for.
pub(crate) struct Requested {
    pub(crate) files: Option<BTreeMap<String, String>>,
    pub(crate) token: Option<String>,
}

impl Requested {
    /// Returns the Consul for these hosts.
    pub(crate) async fn choose(self, hosts: &[Host]) -> Result<Consul> {
        let mut stored = None;
        for host in hosts.iter().filter(|host| host.facts.is_server) {
            if stored.is_none() {
                stored = Consul::stored_on(host).await?;
            }
        }
        self.decide(stored, hosts.iter().any(|host| runs_other_agent(&host.facts)))
    }

    fn decide(self, stored: Option<Consul>, has_running_agents: bool) -> Result<Consul> {
        let refuse = |why: &str| Err(Error::new(Kind::Invalid, format!("{why}; nothing was changed")));
        let token = self.token.clone().or_else(|| stored.as_ref()?.token().map(str::to_owned));
        match (stored, self.files) {
            (Some(installed @ Consul::Installed(_)), None) if self.token.is_none() => Ok(installed),
            (Some(Consul::Installed(_)), _) => {
                refuse("the cluster has its own Consul, which takes no --consul-config or --consul-token-file")
            }
            (_, Some(files)) | (Some(Consul::Joined { files, .. }), None) => Ok(Consul::Joined { files, token }),
            (Some(Consul::Running { .. }), None) => Ok(Consul::Running { token }),
            (None, None) if has_running_agents => Ok(Consul::Running { token }),
            (None, None) if token.is_some() => {
                refuse("no host runs a Consul agent, so --consul-token-file also needs --consul-config")
            }
            (None, None) => Ok(Consul::Installed(Box::new(Credentials::generate()?))),
        }
    }
}

impl Consul {
    /// Returns the Consul of a server's cluster, if it has one.
    pub(crate) async fn stored_on(server: &Host) -> Result<Option<Self>> {
        let text = facts::decode(&server.read(SETUP_FILE).await?).filter(|text| !text.is_empty());
        let invalid = |err| Error::new(Kind::Invalid, format!("{}: invalid {SETUP_FILE}: {err}", server.ssh.target));
        text.map(|text| serde_json::from_str(&text).map_err(invalid)).transpose()
    }

    /// Returns the Consul of a server's cluster, and fails if the hosts cannot get it.
    pub(crate) async fn for_new_hosts(server: &Host, plan: &[Assignment<'_>]) -> Result<Option<Self>> {
        let consul = Self::stored_on(server).await?;
        consul.iter().try_for_each(|consul| consul.check(plan)).map(|()| consul.clone())
    }

    /// Fails if a host cannot get this Consul.
    pub(crate) fn check(&self, plan: &[Assignment<'_>]) -> Result<()> {
        let line = |new: &Assignment<'_>| {
            Some(format!("{}: {}", new.host.ssh.target, self.problem(&new.host.facts, new.location())?))
        };
        checks::refuse(plan.iter().filter_map(line).collect())
    }

    /// Describes the change, for the plan.
    pub(crate) const fn describe(&self) -> &'static str {
        match self {
            Self::Installed(_) => {
                "each host gets Consul, from HashiCorp's repository unless it has a binary or a package; allow TCP 8300, \
                 and TCP and UDP 8301 and 8600, in the private network"
            }
            Self::Joined { .. } => {
                "each host gets a Consul client agent, from HashiCorp's repository unless it has a binary or a package; \
                 allow TCP and UDP 8301 in the private network"
            }
            Self::Running { .. } => "the nodes register apps with the Consul agents that the hosts already run",
        }
    }

    fn token(&self) -> Option<&str> {
        match self {
            Self::Installed(credentials) => Some(&credentials.node_token),
            Self::Joined { token, .. } | Self::Running { token } => token.as_deref(),
        }
    }

    fn problem(&self, facts: &Facts, location: Location<'_>) -> Option<String> {
        // A registration has the node's address, so the apps' ports must be published there.
        if location.publish_address() != location.address {
            let address = location.address;
            return Some(format!("Consul needs a private network, and {address} is not a private address of the host"));
        }
        if matches!(self, Self::Running { .. }) {
            let fix = "start one, or pass --consul-config to `ekiden cluster create`";
            let is_missing = !facts.listeners.contains_key(&HTTP_PORT);
            return is_missing.then(|| format!("no Consul agent listens on port {HTTP_PORT}; {fix}"));
        }
        let ports = [RPC_PORT, GOSSIP_PORT, HTTP_PORT, DNS_PORT];
        let (port, program) = ports.iter().find_map(|port| facts.listeners.get_key_value(port))?;
        (!facts.has_consul)
            .then(|| format!("Consul needs port {port}, on which `{program}` listens; stop that program"))
    }
}

fn runs_other_agent(facts: &Facts) -> bool {
    !facts.has_consul && facts.listeners.contains_key(&HTTP_PORT)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decide(stored: Option<&Consul>, files: bool, token: Option<&str>, is_running: bool) -> Option<Consul> {
        let requested = Requested { files: files.then(BTreeMap::new), token: token.map(str::to_owned) };
        requested.decide(stored.cloned(), is_running).ok()
    }

    #[test]
    fn own_datacenter_is_created_once_and_never_replaced() {
        let own = decide(None, false, None, false);
        assert!(matches!(own, Some(Consul::Installed(_))));
        assert!(decide(None, false, None, false) != own, "each cluster has other credentials");
        assert!(decide(own.as_ref(), false, None, true) == own);
        assert!(decide(own.as_ref(), true, None, false).is_none());
        assert!(decide(own.as_ref(), false, Some("token"), false).is_none());
        assert!(serde_json::from_value::<Consul>(serde_json::json!(own)).ok() == own);
    }

    #[test]
    fn existing_datacenter_keeps_what_a_repeated_command_omits() {
        let joined = |token: &str| Some(Consul::Joined { files: BTreeMap::new(), token: Some(token.to_owned()) });
        assert!(decide(None, true, Some("old"), false) == joined("old"));
        assert!(decide(joined("old").as_ref(), true, None, false) == joined("old"));
        assert!(decide(joined("old").as_ref(), false, Some("new"), false) == joined("new"));
        assert!(decide(None, false, None, true) == Some(Consul::Running { token: None }));
        assert!(decide(None, false, Some("token"), false).is_none());
    }

    #[test]
    fn host_needs_a_private_address_and_the_right_listeners() {
        let (joined, running) =
            (Consul::Joined { files: BTreeMap::new(), token: None }, Consul::Running { token: None });
        for (consul, address, facts, expected) in [
            (&joined, "10.0.0.1", "", None),
            (&joined, "203.0.113.1", "", Some("private network")),
            (&joined, "10.0.0.1", "listener=8301 serf", Some("port 8301, on which `serf` listens")),
            (&joined, "10.0.0.1", "listener=8301 consul\nconsul=yes", None),
            (&running, "10.0.0.1", "", Some("no Consul agent")),
            (&running, "10.0.0.1", "listener=8500 consul", None),
        ] {
            let found = consul.problem(&Facts::debian("a", facts), Location { address, is_on_interface: true });
            assert_eq!(found.is_some(), expected.is_some(), "{facts}: {found:?}");
            assert!(found.unwrap_or_default().contains(expected.unwrap_or_default()), "{facts}");
        }
    }
}
