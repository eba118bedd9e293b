//! Computes the Consul registrations for instances and the changes needed at a node's Consul agent. See
//! `docs/how-to/consul.md`.
//!
//! Each registration carries its cluster and agent as metadata. Registrations without it, or from another cluster, are
//! never touched. The node name is informational and follows renames. Registrations of another agent that shares the
//! Consul agent are left alone, unless that agent has left the cluster and nothing else would delete them.

use crate::{AppId, AppSpec, ClusterId, HostPortSpec, InstanceId, NodeId, PortSpec, Version};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Metadata key: the cluster that registered an entry.
pub const META_CLUSTER: &str = "ekiden-cluster";
/// Metadata key: the name of the node whose agent registered an entry.
pub const META_NODE: &str = "ekiden-node";
/// Metadata key: the agent's identity, which survives node renames.
pub const META_AGENT: &str = "ekiden-agent";
/// Metadata key: the app's path.
pub const META_APP: &str = "ekiden-app";
/// Metadata key: the instance.
pub const META_INSTANCE: &str = "ekiden-instance";
/// Metadata key: the app version that the instance was launched with.
pub const META_VERSION: &str = "ekiden-version";
/// Metadata key: the assignment generation that the entry is based on.
pub const META_REV: &str = "ekiden-rev";
/// Metadata key: changed on each rewrite, because Consul agents do not propagate unchanged entries. Never read.
pub const META_REWRITE: &str = "ekiden-again";

/// The app or port label that names the service.
pub const LABEL: &str = "consul";
/// The label that overrides an app's Consul service name.
pub const NAME_OVERRIDE: &str = "CONSUL_SERVICE_NAME";

/// Maximum length of a DNS label (RFC 1035 §2.3.4).
const MAX_NAME_BYTES: usize = 63;

/// Maximum number of other writers reported at once. Further ones appear as these are removed.
pub const MAX_WRITERS: usize = 256;

/// A service registration at a Consul agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Service {
    /// The service ID: the instance ID, with `-2`, `-3` and so on for further ports.
    pub id: String,
    /// The service name, resolved as `<name>.service.consul`.
    pub name: String,
    /// Sorted, without duplicates.
    pub tags: Vec<String>,
    /// The host name or address at which the port is reachable.
    pub address: String,
    /// The port; 0 for an instance without ports.
    pub port: u16,
    /// Metadata that identifies the owner and the instance.
    pub meta: BTreeMap<String, String>,
}

/// An instance to register.
#[derive(Clone, Copy, Debug)]
pub struct ServiceSource<'a> {
    pub cluster: ClusterId,
    /// The name of its node.
    pub node: &'a NodeId,
    /// The identity of its agent.
    pub agent: u64,
    /// Host name or address of the node.
    pub address: &'a str,
    pub instance: InstanceId,
    pub app: &'a AppId,
    /// The app version that it was launched with.
    pub version: Version,
    /// Its host ports, in the order of the app's ports that need one.
    pub ports: &'a [u16],
    /// Its run spec, with the desired version's labels.
    pub spec: &'a AppSpec,
    /// The assignment generation that this is based on.
    pub rev: u64,
}

/// The agent whose registrations are reconciled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    pub cluster: ClusterId,
    /// The node name, which is the only owner mark on entries from older versions.
    pub node: NodeId,
    /// The agent's identity.
    pub agent: u64,
}

/// The agent that wrote an entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Writer {
    /// The agent with this identity.
    Agent(u64),
    /// The agent of the named node. Used for entries from older versions.
    Named(NodeId),
}

/// Writers that are no longer agents of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GoneWriters {
    /// The log index at which this was true. It does not apply to newer entries.
    pub as_of: u64,
    /// The departed writers.
    pub writers: BTreeSet<Writer>,
}

/// The desired state of a node's Consul agent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DesiredServices {
    /// The services to register, by ID.
    pub services: BTreeMap<String, Service>,
    /// Instances in an unknown state, whose existing entries are left unchanged.
    pub keep: BTreeSet<InstanceId>,
    /// Departed writers whose entries this agent must delete.
    pub gone: GoneWriters,
}

/// The changes to make at a Consul agent. Register before deregistering, so that a service with instances is never
/// empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServiceDiff {
    /// Entries to write.
    pub register: Vec<Service>,
    /// Entries to delete, by id.
    pub deregister: Vec<String>,
}

impl ServiceDiff {
    /// Returns whether there are no changes.
    pub const fn is_empty(&self) -> bool {
        self.register.is_empty() && self.deregister.is_empty()
    }
}

/// Returns an instance's registrations: one for its first port and one for each further port with a name or a `consul`
/// label. An instance without ports gets one with port 0. There are none if the app's `consul` label is `false`.
pub fn services(subject: &ServiceSource<'_>) -> Vec<Service> {
    let labels = &subject.spec.policy.labels;
    if labels.get(LABEL).is_some_and(|it| it == "false") {
        return Vec::new();
    }
    let app_name = service_name(subject.app, subject.spec);
    let ports = &subject.spec.run.ports;
    if ports.is_empty() {
        return vec![service(subject, 0, app_name, &BTreeMap::new(), 0)];
    }
    let mut services = Vec::new();
    for (n, port) in ports.iter().enumerate() {
        if let Some(number) = subject.spec.host_port(n, subject.ports)
            && let Some(name) = port_name(&app_name, n, port)
        {
            services.push(service(subject, n, name, &port.labels, number));
        }
    }
    services
}

/// Computes the changes from the registered to the desired services.
///
/// Only the owner's entries are changed, and those of departed writers deleted. An entry newer than `generation` is
/// left alone, because its writer had more recent information.
pub fn diff(requested: &DesiredServices, registered: &[Service], owner: &Owner, generation: u64) -> ServiceDiff {
    let ours: BTreeMap<&str, &Service> =
        registered.iter().filter(|it| it.is_owned_by(owner)).map(|it| (it.id.as_str(), it)).collect();
    let newer = |it: &Service| it.rev() > generation;
    let register = requested.services.values().filter(|wanted| match ours.get(wanted.id.as_str()) {
        Some(there) => !newer(there) && !there.is_equivalent(wanted),
        None => true,
    });
    let kept = |it: &Service| it.instance().is_some_and(|it| requested.keep.contains(&it));
    let deregister = ours
        .values()
        .filter(|it| !requested.services.contains_key(&it.id) && !kept(it) && !newer(it))
        .map(|it| it.id.clone());
    let is_gone = |it: &&Service| {
        let writer = it.writer(owner.cluster);
        writer.is_some_and(|it| !owner.is(&it) && requested.gone.writers.contains(&it))
            && it.rev() <= requested.gone.as_of
    };
    let left = registered.iter().filter(is_gone).filter(|it| !requested.services.contains_key(&it.id) && !kept(it));
    let deregister = deregister.chain(left.map(|it| it.id.clone())).collect();
    ServiceDiff { register: register.cloned().collect(), deregister }
}

/// Returns the cluster's other agents that have written entries.
pub fn other_writers(registered: &[Service], owner: &Owner) -> BTreeSet<Writer> {
    let writers = registered.iter().filter_map(|it| it.writer(owner.cluster)).filter(|it| !owner.is(it));
    let writers: BTreeSet<Writer> = writers.collect();
    writers.into_iter().take(MAX_WRITERS).collect()
}

impl Owner {
    /// Returns whether `writer` is this owner, even if its node was renamed.
    fn is(&self, writer: &Writer) -> bool {
        match writer {
            Writer::Agent(agent) => *agent == self.agent,
            Writer::Named(node) => *node == self.node,
        }
    }
}

impl Service {
    /// Returns whether `owner` wrote the entry, even if its node was renamed.
    pub fn is_owned_by(&self, owner: &Owner) -> bool {
        self.writer(owner.cluster).is_some_and(|it| owner.is(&it))
    }

    /// Returns the agent of this cluster that wrote the entry, if any.
    fn writer(&self, cluster: ClusterId) -> Option<Writer> {
        if *self.meta.get(META_CLUSTER)? != cluster.to_string() {
            return None;
        }
        match self.meta.get(META_AGENT) {
            // Agents write only the canonical form.
            Some(agent) => {
                u64::from_str_radix(agent, 16).ok().filter(|it| format_agent_id(*it) == *agent).map(Writer::Agent)
            }
            None => self.meta.get(META_NODE).map(|it| Writer::Named(NodeId::new(it))),
        }
    }

    /// Returns the entry's instance.
    pub fn instance(&self) -> Option<InstanceId> {
        self.meta.get(META_INSTANCE)?.parse().ok()
    }

    /// Returns the entry's assignment generation, or 0 if it has none.
    pub fn rev(&self) -> u64 {
        self.meta.get(META_REV).and_then(|it| it.parse().ok()).unwrap_or(0)
    }

    /// Returns whether two entries are equal apart from their revision metadata.
    pub fn is_equivalent(&self, other: &Self) -> bool {
        (&self.name, &self.tags, &self.address, self.port) == (&other.name, &other.tags, &other.address, other.port)
            && self.stable_meta().eq(other.stable_meta())
    }

    fn stable_meta(&self) -> impl Iterator<Item = (&String, &String)> {
        self.meta.iter().filter(|(key, _)| *key != META_REV && *key != META_REWRITE)
    }
}

/// Returns the service names that an app registers.
pub fn service_names(spec: &AppSpec) -> BTreeSet<String> {
    if is_hidden(spec) {
        return BTreeSet::new();
    }
    let app_name = service_name(&spec.id, spec);
    if spec.run.ports.is_empty() {
        return BTreeSet::from([app_name]);
    }
    let ports = spec.run.ports.iter().enumerate().filter(|it| it.1.host_port != HostPortSpec::None);
    ports.filter_map(|(n, port)| port_name(&app_name, n, port)).collect()
}

/// Returns whether an app is not registered, because it opts out or is a job.
fn is_hidden(spec: &AppSpec) -> bool {
    spec.policy.is_job() || spec.policy.labels.get(LABEL).is_some_and(|it| it == "false")
}

/// Returns the service name and host port of an app's first registered port, if any.
pub fn first_service(spec: &AppSpec) -> Option<(String, HostPortSpec)> {
    if is_hidden(spec) {
        return None;
    }
    let app_name = service_name(&spec.id, spec);
    if spec.run.ports.is_empty() {
        return Some((app_name, HostPortSpec::None));
    }
    let mut ports = spec.run.ports.iter().enumerate().filter(|it| it.1.host_port != HostPortSpec::None);
    ports.find_map(|(n, port)| Some((port_name(&app_name, n, port)?, port.host_port)))
}

/// Returns the app's service name, from the `consul` label, the `CONSUL_SERVICE_NAME` label or variable, or its path.
fn service_name(app: &AppId, spec: &AppSpec) -> String {
    let labels = &spec.policy.labels;
    let given = labels.get(LABEL).filter(|it| !matches!(it.as_str(), "" | "true" | "tag"));
    let given = given.or_else(|| labels.get(NAME_OVERRIDE)).or_else(|| spec.run.env.get(NAME_OVERRIDE));
    match given.map(|it| dns_label(it)).filter(|it| !it.is_empty()) {
        Some(name) => name,
        None => dns_label(&app.segments().rev().collect::<Vec<_>>().join("-")),
    }
}

/// Returns the service name of the `n`th port, or `None` if it is not registered.
fn port_name(app_name: &str, n: usize, port: &PortSpec) -> Option<String> {
    let named = || port.name.as_ref().map(|it| dns_label(&format!("{app_name}-{it}")));
    match port.labels.get(LABEL).map(String::as_str) {
        Some("false") => None,
        Some("" | "true" | "tag") | None if n == 0 => Some(app_name.to_owned()),
        Some("" | "true" | "tag") => Some(named().unwrap_or_else(|| dns_label(&format!("{app_name}-{n}")))),
        Some(name) => Some(dns_label(name)).filter(|it| !it.is_empty()),
        None => named(),
    }
}

fn service(
    subject: &ServiceSource<'_>,
    n: usize,
    name: String,
    port_labels: &BTreeMap<String, String>,
    port: u16,
) -> Service {
    let instance = subject.instance;
    let labels = subject.spec.policy.labels.iter().chain(port_labels);
    let tags: BTreeSet<String> = labels.filter(|(_, value)| *value == "tag").map(|(key, _)| key.clone()).collect();
    let meta = [
        (META_CLUSTER, subject.cluster.to_string()),
        (META_NODE, subject.node.to_string()),
        (META_AGENT, format_agent_id(subject.agent)),
        (META_APP, subject.app.to_string()),
        (META_INSTANCE, instance.to_string()),
        (META_VERSION, subject.version.to_string()),
        (META_REV, subject.rev.to_string()),
    ];
    Service {
        id: if n == 0 { instance.to_string() } else { format!("{instance}-{}", n + 1) },
        name,
        tags: tags.into_iter().collect(),
        address: subject.address.to_owned(),
        port,
        meta: meta.into_iter().map(|(key, value)| (key.to_owned(), value)).collect(),
    }
}

/// Formats an agent's identity for labels and metadata.
pub fn format_agent_id(agent: u64) -> String {
    format!("{agent:016x}")
}

/// Converts `text` to a DNS label: lowercase letters, digits and single inner hyphens, at most 63 characters. A longer
/// label is truncated and given a hash suffix to keep it unique.
pub fn dns_label(text: &str) -> String {
    let mut label = String::with_capacity(text.len());
    for char in text.chars() {
        if char.is_ascii_alphanumeric() {
            label.push(char.to_ascii_lowercase());
        } else if !label.is_empty() && !label.ends_with('-') {
            label.push('-');
        }
    }
    label.truncate(label.trim_end_matches('-').len());
    if label.len() > MAX_NAME_BYTES {
        let tail = format!("-{:08x}", fnv1a(&label));
        label.truncate(MAX_NAME_BYTES - tail.len());
        label.push_str(&tail);
    }
    label
}

/// FNV-1a, 32 bits.
pub fn fnv1a(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Timestamp;
    use crate::testing;

    const CLUSTER: ClusterId = ClusterId(0xc1);

    fn instance(n: u32) -> InstanceId {
        InstanceId::derive(CLUSTER, 7, n)
    }

    fn entries(spec: &AppSpec, ports: &[u16]) -> Vec<Service> {
        services(&ServiceSource {
            cluster: CLUSTER,
            node: &NodeId::new("n1"),
            agent: 0xa1,
            address: "10.0.0.1",
            instance: instance(0),
            app: &spec.id,
            version: Timestamp(1_000),
            ports,
            spec,
            rev: 5,
        })
    }

    #[test]
    fn entry_has_address_and_owner() {
        let mut spec = testing::app("/pay/api", 1);
        spec.policy.labels.insert("urlprefix-/pay".into(), "tag".into());
        spec.policy.labels.insert("team".into(), "pay".into());
        let meta = [
            ("ekiden-agent", "00000000000000a1"),
            ("ekiden-app", "/pay/api"),
            ("ekiden-cluster", "0000000000c1"),
            ("ekiden-instance", &instance(0).to_string()),
            ("ekiden-node", "n1"),
            ("ekiden-rev", "5"),
            ("ekiden-version", "1970-01-01T00:00:01.000Z"),
        ];
        let expect = Service {
            id: instance(0).to_string(),
            name: "api-pay".into(),
            tags: vec!["urlprefix-/pay".into()],
            address: "10.0.0.1".into(),
            port: 31_001,
            meta: meta.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect(),
        };
        assert_eq!(entries(&spec, &[31_001]), [expect]);
    }

    #[test]
    fn service_names_follow_marathon_conventions() {
        let long = format!("/{}/{}", "a".repeat(40), "b".repeat(40));
        for (id, label, env, expect) in [
            ("/pay/api", None, None, "api-pay"),
            ("/web", None, None, "web"),
            ("/a/v1.2", None, None, "v1-2-a"),
            ("/pay/api", Some(("consul", "true")), None, "api-pay"),
            ("/pay/api", Some(("consul", "Pay_Gateway")), None, "pay-gateway"),
            ("/pay/api", Some(("CONSUL_SERVICE_NAME", "pay")), None, "pay"),
            ("/pay/api", None, Some("gate"), "gate"),
            ("/pay/api", Some(("consul", "--")), None, "api-pay"),
            (&long, None, None, "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb-aaaaaaaaaaaaa-9bafd710"),
        ] {
            let mut spec = testing::app(id, 1);
            spec.policy.labels.extend(label.map(|(key, value)| (key.to_owned(), value.to_owned())));
            spec.run.env.extend(env.map(|it| ("CONSUL_SERVICE_NAME".to_owned(), it.to_owned())));
            let name = entries(&spec, &[31_001])[0].name.clone();
            assert_eq!(service_names(&spec), BTreeSet::from([name.clone()]));
            assert_eq!(name, expect, "{id} {label:?} {env:?}");
            assert!(name.len() <= 63);
        }
    }

    #[test]
    fn registers_each_discoverable_port() {
        let found = |labels: &[(&str, &str)], edit: fn(&mut AppSpec), ports: &[u16]| {
            let mut spec = testing::app("/web", ports.len());
            spec.policy.labels.extend(labels.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
            edit(&mut spec);
            entries(&spec, ports).into_iter().map(|it| (it.name, it.port)).collect::<Vec<_>>()
        };
        let entry = |name: &str, port: u16| (name.to_owned(), port);
        let leave: fn(&mut AppSpec) = |_| {};
        assert_eq!(found(&[], leave, &[1, 2]), [entry("web", 1)], "further ports need a name");
        assert_eq!(
            found(&[], |it| it.run.ports[1].name = Some("admin".into()), &[1, 2]),
            [entry("web", 1), entry("web-admin", 2)]
        );
        let label: fn(&mut AppSpec) = |it| {
            it.run.ports[1].labels.insert("consul".into(), "metrics".into());
        };
        assert_eq!(found(&[], label, &[1, 2]), [entry("web", 1), entry("metrics", 2)]);
        let hide: fn(&mut AppSpec) = |it| {
            it.run.ports[0].labels.insert("consul".into(), "false".into());
        };
        assert_eq!(found(&[], hide, &[1]), []);
        assert_eq!(found(&[("consul", "false")], leave, &[1]), []);
        assert_eq!(found(&[], leave, &[]), [entry("web", 0)], "an instance without ports is registered by address");
        let inside: fn(&mut AppSpec) = |it| it.run.ports[0].host_port = HostPortSpec::None;
        assert_eq!(found(&[], inside, &[1]), [], "a port without a host port is unreachable");
    }

    #[test]
    fn registers_pod_endpoints() {
        let mut spec = testing::app("/pay/pod", 3);
        for (port, name) in spec.run.ports.iter_mut().zip(["http", "admin", "inner"]) {
            port.name = Some(name.to_owned());
        }
        spec.run.ports[2].host_port = HostPortSpec::None;
        spec.run.pod = Some(crate::Pod { containers: vec![], volumes: vec![] });
        let found: Vec<_> = entries(&spec, &[31_001, 31_002]).into_iter().map(|it| (it.name, it.port)).collect();
        assert_eq!(found, [("pod-pay".to_owned(), 31_001), ("pod-pay-admin".to_owned(), 31_002)]);
    }

    #[test]
    fn writes_only_differences_and_deletes_only_own_entries() {
        let owner = Owner { cluster: CLUSTER, node: NodeId::new("n1"), agent: 0xa1 };
        let mut spec = testing::app("/web", 1);
        let wanted = entries(&spec, &[31_001]).remove(0);
        let services = BTreeMap::from([(wanted.id.clone(), wanted.clone())]);
        let requested = DesiredServices { services, ..DesiredServices::default() };
        let same = Service {
            meta: [(META_REV.to_owned(), "1".to_owned())].into_iter().fold(wanted.meta.clone(), with),
            ..wanted.clone()
        };
        spec.policy.labels.insert("new".into(), "tag".into());
        let changed = entries(&spec, &[31_001]).remove(0);
        let of_other = |key: &str, value: &str| Service {
            id: "foreign".into(),
            meta: with(wanted.meta.clone(), (key.to_owned(), value.to_owned())),
            ..wanted.clone()
        };
        let stale = Service {
            id: "stale".into(),
            meta: with(wanted.meta.clone(), (META_INSTANCE.into(), instance(9).to_string())),
            ..wanted.clone()
        };
        let newer =
            Service { meta: with(changed.meta.clone(), (META_REV.to_owned(), "99".to_owned())), ..changed.clone() };
        let meta_of = |pairs: &[(&str, &str)]| {
            pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).fold(same.meta.clone(), with)
        };
        let of_other_name = Service { meta: meta_of(&[(META_NODE, "before")]), ..same.clone() };
        let of_namesake = Service { meta: meta_of(&[(META_AGENT, "00000000000000a2")]), ..same.clone() };
        let mut unsigned = same.clone();
        unsigned.meta.remove(META_AGENT);
        let nothing = ServiceDiff::default();
        let write = ServiceDiff { register: vec![wanted.clone()], deregister: vec![] };
        for (what, registered, expect) in [
            ("absent", vec![], write.clone()),
            ("there", vec![same.clone()], nothing.clone()),
            ("changed manually", vec![changed.clone()], write.clone()),
            ("newer generation", vec![newer], nothing.clone()),
            ("from a renamed node", vec![of_other_name], write.clone()),
            ("from another agent", vec![same.clone(), of_other(META_AGENT, "00000000000000a2")], nothing.clone()),
            ("from another agent with the same node name", vec![of_namesake], write.clone()),
            ("from this node, without agent metadata", vec![unsigned.clone()], write.clone()),
            ("from another cluster", vec![same.clone(), of_other(META_CLUSTER, "0000000000ff")], nothing.clone()),
            (
                "without an owner",
                vec![same.clone(), Service { id: "db".into(), meta: BTreeMap::new(), ..wanted.clone() }],
                nothing.clone(),
            ),
            (
                "stale",
                vec![same.clone(), stale.clone()],
                ServiceDiff { register: vec![], deregister: vec!["stale".into()] },
            ),
        ] {
            assert_eq!(diff(&requested, &registered, &owner, 6), expect, "{what}");
        }
        let unsure = DesiredServices { keep: BTreeSet::from([instance(9)]), ..requested };
        assert_eq!(diff(&unsure, &[same, stale], &owner, 6), nothing, "kept while its state is unknown");
    }

    #[test]
    fn deletes_entries_of_departed_agent_on_shared_consul() {
        let owner = Owner { cluster: CLUSTER, node: NodeId::new("n1"), agent: 0xa1 };
        let spec = testing::app("/web", 1);
        let own = entries(&spec, &[31_001]).remove(0);
        let entry = |id: &str, meta: &[(&str, &str)]| {
            let meta = meta.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
            let mut entry = Service { id: id.into(), meta: meta.fold(own.meta.clone(), with), ..own.clone() };
            entry.meta.insert(META_INSTANCE.into(), instance(9).to_string());
            entry
        };
        let unsigned = |id: &str, node: &str| {
            let mut it = entry(id, &[(META_NODE, node)]);
            it.meta.remove(META_AGENT);
            it
        };
        let registered = [
            own.clone(),
            entry("forgotten", &[(META_AGENT, "00000000000000a2")]),
            entry("back", &[(META_AGENT, "00000000000000a2"), (META_REV, "8")]),
            entry("neighbour", &[(META_AGENT, "00000000000000a3")]),
            unsigned("earlier-name", "before"),
            unsigned("earlier", "n2"),
            entry("other-cluster", &[(META_AGENT, "00000000000000a2"), (META_CLUSTER, "0000000000ff")]),
            entry("odd", &[(META_AGENT, "a2")]),
            Service { id: "db".into(), meta: BTreeMap::new(), ..own.clone() },
        ];
        let named = |it: &str| Writer::Named(NodeId::new(it));
        let others = BTreeSet::from([Writer::Agent(0xa2), Writer::Agent(0xa3), named("before"), named("n2")]);
        assert_eq!(other_writers(&registered, &owner), others);
        let services = BTreeMap::from([(own.id.clone(), own.clone())]);
        let gone = |writers: &[Writer]| GoneWriters { as_of: 7, writers: writers.iter().cloned().collect() };
        let deleted = |requested: &DesiredServices| {
            let difference = diff(requested, &registered, &owner, 6);
            assert_eq!(difference.register, []);
            difference.deregister
        };
        let mut requested = DesiredServices { services, gone: gone(&[]), ..DesiredServices::default() };
        assert_eq!(deleted(&requested), [""; 0], "no writer is reported gone");
        requested.gone = gone(&[Writer::Agent(0xa2), named("before")]);
        assert_eq!(deleted(&requested), ["forgotten", "earlier-name"], "newer entries are kept");
        requested.gone = gone(&[Writer::Agent(0xa1), named("n1")]);
        assert_eq!(deleted(&requested), [""; 0], "an agent never treats itself as gone");
        requested.gone = gone(&[Writer::Agent(0xa2)]);
        requested.keep = BTreeSet::from([instance(9)]);
        assert_eq!(deleted(&requested), [""; 0], "the instance's state is still unknown");
    }

    fn with(mut meta: BTreeMap<String, String>, (key, value): (String, String)) -> BTreeMap<String, String> {
        meta.insert(key, value);
        meta
    }
}
