//! Creates and removes the bridges of environments and isolated groups. Docker forwards nothing between bridges.

use super::networks::LABEL_NETWORK;
use super::service_names::{Wiring, search_domains, zone_of};
use super::spec::{ContainerRequest, LABEL_AGENT, LABEL_CLUSTER};
use super::{Docker, Error, LIST_DEADLINE, READ_DEADLINE, WRITE_DEADLINE, subnets};
use bollard::models::{Ipam, IpamConfig, NetworkCreateRequest};
use bollard::query_parameters::{InspectNetworkOptions, ListContainersOptions, ListNetworksOptions};
use ipnet::Ipv4Net;
use model::catalog::{dns_label, format_agent_id};
use model::gateway::{NameMode, ZONE_BRIDGE_PREFIX, is_docker_bridge};
use model::protocol::Assignment;
use model::{ClusterId, Network, PathId};
use std::collections::{BTreeSet, HashMap};
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::{RwLock, RwLockReadGuard};

/// The prefix of the networks' names.
const NAME_PREFIX: &str = "ekiden-zone-";

/// The file in the data directory that tells a restarted agent to look for its bridges.
const MARKER: &str = "has-bridges";

/// Label: the environment or isolated group.
const LABEL_ZONE: &str = "ekiden.zone";

/// Label: when the network was created, in seconds since the Unix epoch.
const LABEL_CREATED: &str = "ekiden.created";

/// The network option that names the bridge's interface.
const INTERFACE_OPTION: &str = "com.docker.network.bridge.name";

/// How many subnets are tried, since another agent on the same daemon may take one first.
const ATTEMPTS: usize = 3;

/// How often unused bridges are removed.
const COLLECT_INTERVAL: Duration = Duration::from_secs(10);

/// The age at which another agent's unused bridge counts as abandoned.
const ABANDONED_AFTER: Duration = Duration::from_hours(1);

/// The state of an agent's bridges.
#[derive(Default)]
pub(super) struct Zones {
    /// Held for reading from a bridge's creation until its container has started, and for writing to remove bridges.
    starts: RwLock<()>,
    /// When to look for unused bridges. `None` if the agent has none.
    due: Mutex<Option<Instant>>,
}

impl Zones {
    pub(super) fn new(data_dir: &Path) -> Self {
        let zones = Self::default();
        if data_dir.join(MARKER).exists() {
            zones.note_use();
        }
        zones
    }

    /// Notes that the agent has a bridge.
    fn note_use(&self) {
        self.due
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .get_or_insert_with(|| Instant::now() + COLLECT_INTERVAL);
    }

    fn take_due(&self) -> bool {
        self.due.lock().unwrap_or_else(PoisonError::into_inner).take_if(|it| *it <= Instant::now()).is_some()
    }
}

/// A zone's bridge on one node.
pub(super) struct Bridge {
    cluster: ClusterId,
    zone: PathId,
    name: String,
    hash: u64,
}

impl Bridge {
    fn new(cluster: ClusterId, agent: u64, zone: PathId) -> Self {
        // FNV-1a, so that the name is the same in every release.
        let bytes = agent.to_be_bytes().into_iter().chain(zone.as_str().bytes());
        let hash =
            bytes.fold(0xcbf2_9ce4_8422_2325, |hash: u64, it| (hash ^ u64::from(it)).wrapping_mul(0x0100_0000_01b3));
        // Interface names have at most 15 characters.
        let hash = (hash ^ (hash >> 44)) & 0xfff_ffff_ffff;
        let label = if zone.is_root() { "all".to_owned() } else { dns_label(zone.as_str()) };
        Self { cluster, name: format!("{NAME_PREFIX}{label}-{hash:011x}"), zone, hash }
    }

    fn request(&self, agent: u64, subnet: Option<Ipv4Net>, mut template: NetworkCreateRequest) -> NetworkCreateRequest {
        let labels = [
            (LABEL_NETWORK, "zone".to_owned()),
            (LABEL_ZONE, self.zone.to_string()),
            (LABEL_CLUSTER, self.cluster.to_string()),
            (LABEL_AGENT, format_agent_id(agent)),
            (LABEL_CREATED, unix_time().to_string()),
        ];
        let config = subnet.map(|it| vec![IpamConfig { subnet: Some(it.to_string()), ..IpamConfig::default() }]);
        let interface = format!("{ZONE_BRIDGE_PREFIX}{:011x}", self.hash);
        template.options.get_or_insert_default().insert(INTERFACE_OPTION.to_owned(), interface);
        NetworkCreateRequest {
            name: self.name.clone(),
            ipam: config.map(|it| Ipam { driver: Some("default".to_owned()), config: Some(it), ..Ipam::default() }),
            labels: Some(labels.map(|(key, value)| (key.to_owned(), value)).into()),
            ..template
        }
    }
}

impl Docker {
    /// Gives an instance's containers their service names. Returns the bridge that they need, if any.
    pub(super) async fn attach_to_gateway(
        &self,
        cluster: ClusterId,
        assignment: &Assignment,
        containers: &mut [ContainerRequest],
    ) -> Result<Option<Bridge>, Error> {
        let attachment = assignment.gateway.as_deref().filter(|it| it.names != NameMode::Off);
        let (Some(attachment), Some(spec)) = (attachment, &assignment.spec) else { return Ok(None) };
        let network = &spec.run.network;
        let bridge = zone_of(attachment, network).map(|it| Bridge::new(cluster, self.inner.place.agent, it));
        if bridge.is_none() && !self.reaches_gateway(network).await? {
            return Ok(None);
        }
        let read = |path| async move { tokio::fs::read_to_string(path).await.unwrap_or_default() };
        let host_search = &search_domains(&read("/etc/docker/daemon.json").await, &read("/etc/resolv.conf").await);
        let name = bridge.as_ref().map(|it| it.name.as_str());
        Wiring { app: &assignment.app, network, attachment, bridge: name, host_search }.apply(containers);
        Ok(bridge)
    }

    /// Returns whether containers on a network can reach the gateway. Others must keep their resolver.
    async fn reaches_gateway(&self, network: &Network) -> Result<bool, Error> {
        let name = match network {
            Network::Host => return Ok(true),
            Network::Bridge => "bridge",
            Network::Container { name, .. } => name,
        };
        let options = None::<InspectNetworkOptions>;
        let found = self.call("inspect-network", READ_DEADLINE, |it| it.inspect_network(name, options)).await?;
        let interface = found.options.as_ref().and_then(|it| it.get(INTERFACE_OPTION));
        let is_bridge = found.driver.as_deref() == Some("bridge") && found.internal != Some(true);
        Ok(is_bridge && interface.is_none_or(|it| is_docker_bridge(it)))
    }

    /// Ensures that a bridge exists. It is not removed until the result is dropped.
    pub(super) async fn ensure_bridge(&self, bridge: &Bridge) -> Result<RwLockReadGuard<'_, ()>, Error> {
        let in_use = self.inner.zones.starts.read().await;
        self.inner.zones.note_use();
        let _turn = self.inner.networks.lock().await;
        let options = None::<ListNetworksOptions>;
        let networks = self.call("list-networks", READ_DEADLINE, |it| it.list_networks(options)).await?;
        if networks.iter().any(|it| it.name.as_ref() == Some(&bridge.name)) {
            return Ok(in_use);
        }
        let mut taken = subnets::routed(&tokio::fs::read_to_string("/proc/self/net/route").await.unwrap_or_default());
        let of_docker = networks.into_iter().filter_map(|network| network.ipam?.config).flatten();
        taken.extend(of_docker.filter_map(|config| config.subnet?.parse::<Ipv4Net>().ok()));
        let pools = &self.inner.place.network.bridge_subnets;
        let free = subnets::free(pools, &taken, &self.known_peers().await, bridge.hash);
        if free.is_empty() && !pools.is_empty() {
            tracing::warn!("routes or networks cover all of docker.bridge_subnets; using Docker's address pools");
        }
        let template = self.bridge_template().await?;
        // Without the file, an unused bridge merely stays until the agent creates another.
        let _ = tokio::fs::write(self.inner.place.data_dir.join(MARKER), "").await;
        let mut problem = String::new();
        // The last attempt leaves the choice to Docker.
        for subnet in free.into_iter().take(ATTEMPTS).map(Some).chain([None]) {
            let request = bridge.request(self.inner.place.agent, subnet, template.clone());
            match self.call("create-network", WRITE_DEADLINE, |it| it.create_network(request)).await {
                Ok(_) => {
                    tracing::info!(network = bridge.name, zone = %bridge.zone, ?subnet, "created Docker network");
                    return Ok(in_use);
                }
                Err(Error::Refused { message, .. }) => problem = message,
                Err(error) => return Err(error),
            }
        }
        Err(Error::Refused {
            status: 500,
            message: format!("cannot create a network for '{}': {problem}", bridge.zone),
        })
    }

    /// Returns the addresses that the node is known to use, which a bridge must not hide.
    async fn known_peers(&self) -> Vec<Ipv4Addr> {
        let read = |path| async move { tokio::fs::read_to_string(path).await.unwrap_or_default() };
        // In some clouds, the node's own address is a /32 without a route to its network.
        let mut peers = subnets::listed(&self.inner.place.address);
        for path in ["/etc/hosts", "/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"] {
            peers.extend(subnets::listed(&read(path).await));
        }
        for path in ["/proc/self/net/tcp", "/proc/self/net/tcp6"] {
            peers.extend(subnets::connected(&read(path).await));
        }
        peers
    }

    /// Starts removing unused bridges in the background, if that is due.
    pub(super) fn collect_bridges(&self) {
        if !self.inner.zones.take_due() {
            return;
        }
        let docker = self.clone();
        tokio::spawn(async move {
            let remain = docker.remove_unused_bridges().await.unwrap_or_else(|error| {
                tracing::debug!(%error, "cannot remove unused Docker networks; will retry");
                true
            });
            if remain {
                docker.inner.zones.note_use();
            }
        });
    }

    /// Returns whether the agent still has bridges afterwards.
    async fn remove_unused_bridges(&self) -> Result<bool, Error> {
        let filter = |key: &str, value: &str| Some(HashMap::from([(key.to_owned(), vec![value.to_owned()])]));
        let options = ListNetworksOptions { filters: filter("label", LABEL_ZONE) };
        let networks = self.call("list-networks", READ_DEADLINE, |it| it.list_networks(Some(options))).await?;
        // Docker would remove a network from under a container that is created but not running.
        let containers = |filters| async move {
            let options = ListContainersOptions { all: true, filters, ..Default::default() };
            self.call("list", LIST_DEADLINE, |it| it.list_containers(Some(options))).await
        };
        let all = containers(filter("label", LABEL_CLUSTER)).await?;
        let used: BTreeSet<String> =
            all.into_iter().filter_map(|it| it.network_settings?.networks).flat_map(HashMap::into_keys).collect();
        let (agent, mut remain) = (format_agent_id(self.inner.place.agent), false);
        for (name, labels) in networks.into_iter().filter_map(|it| it.name.zip(it.labels)) {
            let is_own = labels.get(LABEL_AGENT) == Some(&agent);
            let created = labels.get(LABEL_CREATED).and_then(|it| it.parse::<u64>().ok());
            let is_old = created.is_some_and(|it| unix_time().saturating_sub(it) > ABANDONED_AFTER.as_secs());
            if !used.contains(&name)
                && (is_own || is_old)
                && let Ok(_no_starts) = self.inner.zones.starts.try_write()
                && containers(filter("network", &name)).await?.is_empty()
            {
                self.call("remove-network", WRITE_DEADLINE, |it| it.remove_network(&name)).await?;
                tracing::info!(network = name, "removed unused Docker network");
            } else {
                remain |= is_own;
            }
        }
        Ok(remain)
    }
}

fn unix_time() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}
