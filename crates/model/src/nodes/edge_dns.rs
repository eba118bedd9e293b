//! The settings with which the leader keeps the edges' addresses in DNS.

use crate::{Ciphertext, PathId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The node attribute with an edge's public addresses, separated by commas.
pub const PUBLIC_IP_ATTRIBUTE: &str = "public_ip";

/// Where the edges' DNS records are, and which they are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EdgeDns {
    /// Without one, the cluster changes no record.
    pub provider: Option<EdgeDnsProvider>,
    /// The names of the records. If there are none, they follow from the cluster's domain.
    pub names: Vec<String>,
    /// The addresses that an admin has given to edges, by agent ID, so that a replacement does not inherit them.
    pub addresses: BTreeMap<u64, BTreeSet<IpAddr>>,
    /// The addresses of edges that may be in DNS. With it, any leader can remove that of a node that no longer exists.
    pub managed: BTreeSet<IpAddr>,
}

/// A way to change the records, with its encrypted credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EdgeDnsProvider {
    Rfc2136 {
        key: TsigKey,
        secret: Ciphertext,
    },
    Cloudflare {
        token: Ciphertext,
    },
    /// The command in the servers' `[acme.dns]` section. No setting names a command, so the API cannot run one.
    Hook,
}

/// A name server, and the key that may update it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TsigKey {
    /// The server as `host:port`.
    pub server: String,
    pub name: String,
    pub algorithm: String,
}

/// A change of [`EdgeDns`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EdgeDnsChange {
    Use(EdgeDnsProvider),
    /// Leaves the records as they are from now on.
    Stop,
    Names(Vec<String>),
    /// No addresses restore the node's own.
    Addresses {
        agent: u64,
        addresses: BTreeSet<IpAddr>,
    },
    Managed(BTreeSet<IpAddr>),
}

impl EdgeDns {
    /// Returns the path for which the credentials are encrypted. No user can name it, because of its underscore.
    pub fn secret_path() -> PathId {
        PathId::root().child("_dns")
    }

    /// Returns the provider's encrypted credentials.
    pub const fn secret(&self) -> Option<&Ciphertext> {
        match &self.provider {
            Some(EdgeDnsProvider::Rfc2136 { secret, .. } | EdgeDnsProvider::Cloudflare { token: secret }) => {
                Some(secret)
            }
            Some(EdgeDnsProvider::Hook) | None => None,
        }
    }

    pub(super) fn apply(&mut self, change: EdgeDnsChange) {
        match change {
            EdgeDnsChange::Use(provider) => self.provider = Some(provider),
            EdgeDnsChange::Stop => (self.provider, self.managed) = (None, BTreeSet::new()),
            EdgeDnsChange::Names(names) => self.names = names,
            EdgeDnsChange::Addresses { agent, addresses } => {
                self.addresses.insert(agent, addresses);
                self.addresses.retain(|_, addresses| !addresses.is_empty());
            }
            EdgeDnsChange::Managed(addresses) if self.provider.is_some() => self.managed = addresses,
            EdgeDnsChange::Managed(_) => {}
        }
    }
}
