//! The routing table and its updates.

use super::{AppProtocol, Route, Scope};
use crate::{AppId, InstanceId, NodeId, Version};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// Everything that a gateway knows about the cluster. Clones are cheap.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Table {
    /// Every app and pod, including those being removed.
    pub services: OrdMap<AppId, Arc<Service>>,
    /// Every node.
    pub nodes: OrdMap<NodeId, NodeEntry>,
    /// Certificates by host name or wildcard. Only edge nodes receive them.
    pub certificates: OrdMap<String, Arc<TlsCertificate>>,
    /// Pending ACME challenges by host name. Only edge nodes receive them.
    pub challenges: OrdMap<String, Challenge>,
    /// The secret material of route options. Only edge nodes receive it.
    ///
    /// The key of a cluster secret is its path, which starts with a slash. Other keys do not.
    #[serde(skip_serializing_if = "OrdMap::is_empty")]
    pub secrets: OrdMap<String, Arc<RouteSecret>>,
}

/// Changes to a [`Table`]. `None` removes an entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TableUpdate {
    /// Changed apps.
    pub services: Vec<(AppId, Option<Arc<Service>>)>,
    /// Changed nodes.
    pub nodes: Vec<(NodeId, Option<NodeEntry>)>,
    /// Changed certificates.
    pub certificates: Vec<(String, Option<Arc<TlsCertificate>>)>,
    /// Changed challenges.
    pub challenges: Vec<(String, Option<Challenge>)>,
    /// Changed secret material.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub secrets: Vec<(String, Option<Arc<RouteSecret>>)>,
}

/// An app as gateways see it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Service {
    /// The ports of the desired definition, in order.
    pub ports: Vec<ServicePort>,
    /// Its public addresses. No two apps in a table have the same one.
    pub routes: Vec<Route>,
    /// The instances that may receive new traffic.
    pub endpoints: Vec<Endpoint>,
    /// Which apps it finds, and which may call it.
    pub scope: Scope,
    /// Additional short names, which apps in its group can use.
    pub aliases: Vec<String>,
    /// The desired version of an app in an environment. A newer local instance shows that the table is out of date.
    pub version: Version,
    /// The roles of its instances, if it is a replicated service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<Replicas>,
    /// Set if the app can sleep.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sleep: Option<Arc<super::Sleeper>>,
    /// How requests are divided while a canary runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub canary: Option<Split>,
}

/// The share of an app's requests that its new version gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Split {
    /// The new version.
    pub version: Version,
    /// Up to 99. It is 0 until the first step's instances serve, because a gateway learns of local ones from its agent.
    pub percent: u8,
}

impl Split {
    /// Returns whether an instance is new. One that was launched after a scaling has a later version.
    pub fn is_new(self, instance_version: Version) -> bool {
        instance_version >= self.version
    }
}

/// Where the connections to a replicated service go.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replicas {
    /// When it changes, gateways close the service's connections, since they lead to a former primary.
    pub epoch: u64,
    /// The instance that gets the connections to the service's own ports.
    pub primary: Option<InstanceId>,
    /// An additional port of the service address, which leads to the first port of `readers`.
    pub read_port: u16,
    pub readers: Vec<InstanceId>,
}

/// A port of an app.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "super::encoding::EncodedPort", into = "super::encoding::EncodedPort")]
pub struct ServicePort {
    /// The port number at the app's service address: the container port or, if that is dynamic, the service port.
    pub number: u16,
    /// The protocol that the app speaks.
    pub protocol: AppProtocol,
}

/// An instance that may receive traffic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    pub instance: InstanceId,
    pub node: NodeId,
    /// The app version that it runs.
    pub version: Version,
    /// The host port for each of the app's ports. Used only if the node has no gateway.
    pub host_ports: Vec<Option<u16>>,
}

/// A node as gateways see it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeEntry {
    /// The agent ID in the node's certificate.
    pub agent: u64,
    /// The node's host name or IP address.
    pub address: String,
    /// The port on which its gateway accepts other gateways. `None` if the node has no gateway.
    pub peer_port: Option<u16>,
    /// Its HTTP and HTTPS ports if it is an edge, for other gateways to probe.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub public_ports: Vec<u16>,
    /// Its certificates with an earlier admission index are revoked.
    #[serde(default)]
    pub revoked_before: u64,
    /// Its agent is lost, so the instances that the agent last reported to its gateway may have been replaced.
    #[serde(default)]
    pub is_lost: bool,
}

/// A certificate with its private key. `Debug` hides the key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TlsCertificate {
    /// The certificate chain as PEM, leaf first.
    pub chain: String,
    /// The private key as PEM. Empty if the leader cannot decrypt it; see [`TableUpdate::keep_certificates`].
    pub key: String,
}

/// Secret material of route options, such as a list of passwords. `Debug` hides it.
///
/// It is empty if the leader cannot decrypt it; see [`TableUpdate::keep_certificates`].
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteSecret(#[serde(with = "serde_bytes")] pub Vec<u8>);

/// The response that an ACME CA expects when it validates a host name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Challenge {
    /// HTTP-01: serve `response` at `/.well-known/acme-challenge/TOKEN`.
    Http {
        /// The last segment of the path.
        token: String,
        /// The key authorization.
        response: String,
    },
    /// TLS-ALPN-01: present this certificate to clients that offer only `acme-tls/1`.
    TlsAlpn(TlsCertificate),
}

impl Table {
    /// Applies an update.
    pub fn apply(&mut self, update: &TableUpdate) {
        apply(&mut self.services, &update.services);
        apply(&mut self.nodes, &update.nodes);
        apply(&mut self.certificates, &update.certificates);
        apply(&mut self.challenges, &update.challenges);
        apply(&mut self.secrets, &update.secrets);
    }

    /// Returns the update that turns this table into `other`. Parts that the two share in memory are skipped.
    pub fn diff(&self, other: &Self) -> TableUpdate {
        TableUpdate {
            services: diff(&self.services, &other.services),
            nodes: diff(&self.nodes, &other.nodes),
            certificates: diff(&self.certificates, &other.certificates),
            challenges: diff(&self.challenges, &other.challenges),
            secrets: diff(&self.secrets, &other.secrets),
        }
    }
}

impl TableUpdate {
    /// Replaces each certificate that has no key, and each empty secret, with the one in `current`, the table that the
    /// gateway serves.
    pub fn keep_certificates(&mut self, current: &Table) {
        for (name, certificate) in &mut self.certificates {
            if certificate.as_ref().is_some_and(|it| it.key.is_empty()) {
                *certificate = current.certificates.get(name).cloned();
            }
        }
        for (name, secret) in &mut self.secrets {
            if secret.as_ref().is_some_and(|it| it.0.is_empty()) {
                *secret = current.secrets.get(name).cloned();
            }
        }
    }

    /// Returns whether it changes nothing.
    pub const fn is_empty(&self) -> bool {
        self.services.is_empty()
            && self.nodes.is_empty()
            && self.certificates.is_empty()
            && self.challenges.is_empty()
            && self.secrets.is_empty()
    }
}

impl fmt::Debug for TlsCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsCertificate").field("chain", &self.chain).finish_non_exhaustive()
    }
}

impl fmt::Debug for RouteSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RouteSecret").finish_non_exhaustive()
    }
}

fn apply<K: Ord + Clone, V: Clone>(map: &mut OrdMap<K, V>, changes: &[(K, Option<V>)]) {
    for (key, value) in changes {
        match value {
            Some(value) => map.insert(key.clone(), value.clone()),
            None => map.remove(key),
        };
    }
}

fn diff<K: Ord + Clone, V: Clone + PartialEq>(old: &OrdMap<K, V>, new: &OrdMap<K, V>) -> Vec<(K, Option<V>)> {
    use imbl::ordmap::DiffItem;
    let change = |it: DiffItem<'_, '_, K, V>| match it {
        DiffItem::Add(key, value) | DiffItem::Update { new: (key, value), .. } => (key.clone(), Some(value.clone())),
        DiffItem::Remove(key, _) => (key.clone(), None),
    };
    old.diff(new).map(change).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(entries: impl Iterator<Item = (u16, u16)>) -> Table {
        let service =
            |number| Service { ports: vec![ServicePort { number, ..ServicePort::default() }], ..Service::default() };
        let entry = |(n, port)| (AppId::parse(&format!("/app-{n}")).unwrap(), Arc::new(service(port)));
        Table { services: entries.map(entry).collect(), ..Table::default() }
    }

    #[test]
    fn applying_a_diff_gives_the_other_table() {
        let mut old = table((0..300).map(|n| (n, 80)));
        let new = table((1..301).map(|n| (n, if n == 7 { 81 } else { 80 })));
        let update = old.diff(&new);
        assert_eq!(update.services.len(), 3);
        old.apply(&update);
        assert_eq!(old, new);
        assert!(old.diff(&new).is_empty());
    }

    #[test]
    fn certificate_without_key_keeps_the_current_one() {
        let entry = |name: &str, key: &str| {
            (name.to_owned(), Arc::new(TlsCertificate { chain: String::new(), key: key.to_owned() }))
        };
        let with = |entries: Vec<_>| Table { certificates: entries.into(), ..Table::default() };
        let mut update = Table::default().diff(&with(vec![entry("a", ""), entry("b", "new"), entry("c", "")]));
        update.keep_certificates(&with(vec![entry("a", "old"), entry("b", "old")]));
        let mut table = Table::default();
        table.apply(&update);
        assert_eq!(table, with(vec![entry("a", "old"), entry("b", "new")]));
    }

    #[test]
    fn empty_secret_keeps_the_current_one() {
        let entry = |name: &str, value: &str| (name.to_owned(), Arc::new(RouteSecret(value.into())));
        let with = |entries: Vec<_>| Table { secrets: entries.into(), ..Table::default() };
        let mut update = Table::default().diff(&with(vec![entry("a", ""), entry("b", "new"), entry("c", "")]));
        update.keep_certificates(&with(vec![entry("a", "old"), entry("b", "old")]));
        let mut table = Table::default();
        table.apply(&update);
        assert_eq!(table, with(vec![entry("a", "old"), entry("b", "new")]));
        assert_eq!(format!("{:?}", table.secrets["a"]), "RouteSecret { .. }");
    }

    #[test]
    fn debug_hides_private_key() {
        let certificate = TlsCertificate { chain: "public".to_owned(), key: "private".to_owned() };
        assert!(!format!("{certificate:?}").contains("private"));
    }
}
