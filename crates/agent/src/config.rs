//! Agent configuration: [`Args`] as written and [`Config`] after validation. `deploy/config/agent.toml` documents every
//! key.

mod data;
mod image_gc;
mod network;
mod resources;

use crate::fetch::{self, AllowedNetworks, FetchConfig};
use consul_agent::{ClientCertificate, Config as ConsulConfig};
use model::{Grants, NodeId, PortRange, RESTRICTED_PARAMETERS, Resources};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;

pub use data::{DataArgs, SnapshotKeys};
pub use image_gc::ImageGcConfig;
pub(crate) use network::BRIDGE_PREFIX_LEN;
pub use network::NetworkConfig;
pub use resources::{ReserveArgs, ResourceArgs};

/// The contents of `agent.toml`. Every key except `servers` has a default.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Args {
    /// The node's name. Defaults to the host name.
    pub name: Option<String>,
    /// The host name or address at which the node's ports are reachable. Defaults to the local address on the route to
    /// the first server.
    pub address: Option<String>,
    /// The servers' RPC addresses, as `host:port`.
    pub servers: Vec<String>,
    /// The agent's data directory.
    pub data_dir: Option<PathBuf>,
    /// The socket of the node's gateway. Defaults to `gateway/gateway.sock` next to the data directory.
    pub gateway_socket: Option<PathBuf>,
    /// The `address:port` that serves `GET /metrics`. Disabled by default.
    pub listen: Option<String>,
    /// A `tracing` filter, such as `info` or `info,agent=debug`.
    pub log: Option<String>,
    /// `text` or `json`.
    pub log_format: Option<String>,
    /// Attributes for use in constraints.
    pub attributes: BTreeMap<String, String>,
    /// The machine type, exposed as the attribute `profile`.
    pub profile: Option<String>,
    /// The hourly price as a decimal number, exposed as the attribute `price_per_hour`.
    #[serde(deserialize_with = "resources::price")]
    pub price_per_hour: Option<String>,
    /// Directories under which apps may mount host volumes.
    pub volumes_allowed: Vec<PathBuf>,
    /// Docker volume drivers that apps may use.
    pub volume_drivers: Vec<String>,
    /// Privileged Docker parameters that apps may use, as `name` or `name=value`. Defaults to [`Grants::default`].
    pub parameters_allowed: Option<Vec<String>>,
    /// Whether users may run commands in containers. Defaults to the cluster setting.
    pub exec: Option<bool>,
    /// The node's total resources.
    pub resources: ResourceArgs,
    /// Resources reserved for the system.
    pub reserve: ReserveArgs,
    /// The host port range.
    pub ports: PortArgs,
    /// Docker settings.
    pub docker: DockerArgs,
    /// Settings for files that apps fetch before they start.
    pub fetch: FetchArgs,
    /// The store for app data snapshots.
    pub data: DataArgs,
    /// Retention of failure diagnostics.
    #[serde(alias = "evidence")]
    pub diagnostics: DiagnosticsArgs,
    /// The local Consul agent.
    pub consul: ConsulArgs,
}

/// The range of dynamically assigned host ports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PortArgs {
    /// The lowest port. Defaults to 31000.
    pub first: Option<u16>,
    /// The highest port. Defaults to 32000.
    pub last: Option<u16>,
}

/// Docker settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DockerArgs {
    /// `unix:///var/run/docker.sock`, or `http://host:port`.
    pub host: Option<String>,
    /// The registry credentials file. Defaults to `config.json` in `$DOCKER_CONFIG` or `~/.docker`.
    pub config: Option<PathBuf>,
    /// The IP address to which published ports are bound. Defaults to Docker's setting, which is all addresses.
    pub publish_address: Option<String>,
    /// The networks from which the bridges of environments and isolated groups get their subnets.
    pub bridge_subnets: Option<Vec<String>>,
    /// The log size limit per container in MiB, or 0 to use Docker's setting. Defaults to Docker's setting, or 50 if
    /// Docker has no limit.
    pub log_max_mib: Option<u64>,
    /// The Docker disk usage, in percent, at which no new instances start. Defaults to 85; 100 disables the check.
    pub disk_max_percent: Option<u8>,
    /// containerd's data directory, whose disk is also monitored. Detected if Docker uses the containerd image store.
    pub containerd_root: Option<PathBuf>,
    /// Whether the agent removes unused images that it pulled. Defaults to true.
    pub image_gc: Option<bool>,
    /// How many hours an unused image is kept. Defaults to 168; 0 disables removal by age.
    pub image_max_age_hours: Option<u64>,
    /// The disk usage at which unused images are removed regardless of age. Defaults to `disk_max_percent` minus 10;
    /// 100 disables this.
    pub image_gc_percent: Option<u8>,
}

/// Settings for files that apps fetch before they start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct FetchArgs {
    /// Whether fetching is allowed. Defaults to false.
    pub enabled: bool,
    /// Allowed URI prefixes. Empty allows any.
    pub uris: Vec<String>,
    /// Local directories from which files may be fetched. Defaults to none.
    pub files: Vec<PathBuf>,
    /// The networks that host names may resolve to: `public` (default), `private` or `any`.
    #[serde(alias = "reach")]
    pub allowed_networks: Option<String>,
    /// A PEM file with additional CAs to trust for `https`.
    pub ca_file: Option<PathBuf>,
    /// The limit on one instance's unpacked files, in MiB. Defaults to 1024.
    pub max_mib: Option<u64>,
    /// The fetch timeout in seconds. Defaults to 300.
    pub timeout_s: Option<u64>,
    /// The cache size in MiB. Defaults to 2048.
    pub cache_mib: Option<u64>,
}

/// Retention of failure diagnostics: the exit details and last log lines of exited instances.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DiagnosticsArgs {
    /// Retention in hours. Defaults to 24.
    #[serde(alias = "keep_h")]
    pub retention_hours: Option<u64>,
    /// The limit per app in MiB, applied separately to diagnostics and to logs. Defaults to 64.
    pub app_mib: Option<u64>,
}

/// Settings for the local Consul agent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ConsulArgs {
    /// The agent's URL, such as `http://127.0.0.1:8500`. If unset, nothing is registered.
    pub address: Option<String>,
    /// The ACL token.
    pub token: Option<String>,
    /// A file that contains the ACL token.
    pub token_file: Option<PathBuf>,
    /// A PEM file with the CAs to trust for `https`.
    pub ca_file: Option<PathBuf>,
    /// The client certificate (PEM), for a Consul agent that verifies incoming connections.
    pub cert_file: Option<PathBuf>,
    /// The private key (PEM) of `cert_file`.
    pub key_file: Option<PathBuf>,
    /// The delay between deregistering an instance and sending its stop signal, in milliseconds. Defaults to 250.
    pub drain_ms: Option<u64>,
    /// Whether a deploy publishes an app's first port, so that Consul lists it. Only servers use it.
    pub publish_ports: Option<bool>,
    /// The file from which the CLI sets up Consul on new hosts. Servers only back it up.
    pub setup_file: Option<PathBuf>,
}

/// The validated agent configuration.
#[derive(Clone, Debug)]
pub struct Config {
    /// The commit that the binary was built from, if it is known.
    pub commit: Option<&'static str>,
    /// The node's name.
    pub name: NodeId,
    /// The host name or address at which the node's ports are reachable.
    pub address: String,
    /// The servers' RPC addresses, as `host:port`. Never empty.
    pub servers: Vec<String>,
    /// The data directory, created if missing.
    pub data_dir: PathBuf,
    /// The socket of the node's gateway, which need not exist.
    pub gateway_socket: PathBuf,
    /// Whether the agent asks the leader to wait for it when it stops.
    pub announces_restart: bool,
    /// Attributes for use in constraints.
    pub attributes: BTreeMap<String, String>,
    /// Directories under which apps may mount host volumes.
    pub volumes_allowed: Vec<PathBuf>,
    /// Docker volume drivers that apps may use.
    pub volume_drivers: Vec<String>,
    /// The privileged options that apps may use.
    pub grants: Grants,
    /// The log size limit per container in MiB; see [`DockerArgs`].
    pub log_max_mib: Option<u64>,
    /// The Docker disk usage, in percent, at which no new instances start.
    pub disk_max_percent: u8,
    /// containerd's data directory, if the operator set it.
    pub containerd_root: Option<PathBuf>,
    /// When unused images are removed.
    pub image_gc: ImageGcConfig,
    /// The resources available to instances.
    pub capacity: Resources,
    /// The host port range.
    pub ports: PortRange,
    /// The Docker daemon's address: `unix:///path` or `http://host:port`.
    pub docker_host: String,
    /// The addresses of published ports and bridges.
    pub network: NetworkConfig,
    /// The registry credentials file, if any.
    pub docker_config: Option<PathBuf>,
    /// Settings for files that apps fetch before they start.
    pub fetch: FetchConfig,
    /// The store for app data snapshots.
    pub data: store::Config,
    /// The keys that encrypt snapshots of volumes.
    pub snapshot_keys: SnapshotKeys,
    /// Retention of failure diagnostics.
    pub diagnostics: DiagnosticsConfig,
    /// The local Consul agent, if configured.
    pub consul: Option<ConsulConfig>,
    /// The delay between deregistering an instance and sending its stop signal.
    pub drain: Duration,
}

/// An invalid configuration.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// A key has an invalid value.
    #[error("{key}: {problem}")]
    Invalid {
        /// The key's path.
        key: String,
        /// The reason.
        problem: String,
    },
}

/// Valid log size limits. A smaller log cannot explain a crash, and a larger one is effectively unlimited.
const LOG_MIB: std::ops::RangeInclusive<u64> = 1..=1_048_576;

/// Valid diagnostics retention: one hour to one year.
const DIAGNOSTICS_HOURS: std::ops::RangeInclusive<u64> = 1..=8_784;

/// Valid diagnostics size limits per app. The minimum holds several consecutive exits.
const DIAGNOSTICS_MIB: std::ops::RangeInclusive<u64> = 1..=1_048_576;

fn bad(key: impl Into<String>, problem: impl Into<String>) -> ConfigError {
    ConfigError::Invalid { key: key.into(), problem: problem.into() }
}

impl Args {
    /// Validates the settings and fills in defaults, some of them from the host.
    pub fn check(self) -> Result<Config, ConfigError> {
        let name = self.name.unwrap_or_else(host_name);
        if !NodeId::is_valid(&name) {
            return Err(bad("name", format!("'{name}' must be 1 to 253 letters, digits, '-', '.' or '_'")));
        }
        if self.servers.is_empty() {
            return Err(bad("servers", "specify at least one server's RPC address, such as \"10.0.0.1:4800\""));
        }
        for server in &self.servers {
            if server.rsplit_once(':').is_none_or(|(host, port)| host.is_empty() || port.parse::<u16>().is_err()) {
                return Err(bad("servers", format!("'{server}' is not of the form host:port")));
            }
        }
        let data_dir = self.data_dir.unwrap_or_else(|| PathBuf::from("/var/lib/ekiden/agent"));
        // Paths under it are passed to Docker and the snapshot store, which do not share our working directory.
        let data_dir = std::path::absolute(&data_dir)
            .map_err(|error| bad("data_dir", format!("'{}' is not a valid path: {error}", data_dir.display())))?;
        let gateway_socket = self.gateway_socket.unwrap_or_else(|| data_dir.with_file_name("gateway/gateway.sock"));
        let ports = PortRange::default();
        let ports =
            PortRange { first: self.ports.first.unwrap_or(ports.first), last: self.ports.last.unwrap_or(ports.last) };
        if ports.first == 0 || ports.first > ports.last {
            return Err(bad("ports", format!("{}–{} is not a valid port range", ports.first, ports.last)));
        }
        for path in &self.volumes_allowed {
            if !path.is_absolute() || path == Path::new("/") {
                return Err(bad(
                    "volumes_allowed",
                    format!("'{}' must be an absolute path other than /", path.display()),
                ));
            }
        }
        let grants = self.parameters_allowed.map_or_else(Grants::default, |it| Grants(it.into_iter().collect()));
        if let Some(entry) = grants.0.iter().find(|it| !Grants::is_known(it)) {
            let known: Vec<&str> = RESTRICTED_PARAMETERS.iter().map(|(name, _)| *name).collect();
            let known = known.join(", ");
            return Err(bad("parameters_allowed", format!("'{entry}' is not one of network=host, {known}")));
        }
        let grants = match self.exec {
            Some(true) => grants.with_exec(),
            Some(false) => grants.without_exec(),
            None => grants,
        };
        if self.docker.log_max_mib.is_some_and(|it| it != 0 && !LOG_MIB.contains(&it)) {
            let (least, most) = (LOG_MIB.start(), LOG_MIB.end());
            return Err(bad(
                "docker.log_max_mib",
                format!("must be from {least} to {most}, or 0 to use Docker's setting"),
            ));
        }
        if self.docker.disk_max_percent.is_some_and(|it| !(10..=100).contains(&it)) {
            return Err(bad("docker.disk_max_percent", "must be from 10 to 100".to_owned()));
        }
        if let Some(path) = self.docker.containerd_root.as_ref().filter(|it| !it.is_absolute()) {
            return Err(bad("docker.containerd_root", format!("'{}' is not an absolute path", path.display())));
        }
        let disk_max_percent = self.docker.disk_max_percent.unwrap_or(85);
        let attributes = resources::with_profile(self.attributes, self.profile, self.price_per_hour)?;
        let (data, snapshot_keys) = self.data.check(&data_dir)?;
        Ok(Config {
            grants,
            log_max_mib: self.docker.log_max_mib,
            disk_max_percent,
            containerd_root: self.docker.containerd_root.clone(),
            image_gc: self.docker.check_image_gc(disk_max_percent)?,
            address: self.address.unwrap_or_else(|| own_address(&self.servers[0])),
            capacity: self.resources.check(&self.reserve, &data_dir)?,
            docker_host: self.docker.check_host()?,
            network: self.docker.check_network()?,
            docker_config: self.docker.config.or_else(docker_config),
            drain: Duration::from_millis(self.consul.drain_ms.unwrap_or(250)),
            fetch: self.fetch.check()?,
            data,
            snapshot_keys,
            diagnostics: self.diagnostics.check()?,
            consul: self.consul.check()?,
            commit: None,
            name: NodeId::new(&name),
            servers: self.servers,
            data_dir,
            gateway_socket,
            announces_restart: true,
            attributes,
            volumes_allowed: self.volumes_allowed,
            volume_drivers: self.volume_drivers,
            ports,
        })
    }
}

impl DockerArgs {
    fn check_host(&self) -> Result<String, ConfigError> {
        let host = self.host.clone().unwrap_or_else(|| "unix:///var/run/docker.sock".to_owned());
        if host.starts_with('/') {
            return Ok(format!("unix://{host}"));
        }
        let known = ["unix://", "http://", "tcp://"].iter().any(|it| host.starts_with(it));
        if known {
            Ok(host)
        } else {
            Err(bad("docker.host", format!("'{host}' is neither unix:///path nor http://host:port")))
        }
    }
}

impl FetchArgs {
    fn check(self) -> Result<FetchConfig, ConfigError> {
        let allowed_networks = match self.allowed_networks.as_deref() {
            None | Some("public") => AllowedNetworks::Public,
            Some("private") => AllowedNetworks::Private,
            Some("any") => AllowedNetworks::Any,
            Some(it) => return Err(bad("fetch.allowed_networks", format!("'{it}' must be public, private or any"))),
        };
        for uri in &self.uris {
            let known = url::Url::parse(uri).is_ok_and(|it| matches!(it.scheme(), "http" | "https"));
            if !known {
                return Err(bad("fetch.uris", format!("'{uri}' does not begin with http://host or https://host")));
            }
        }
        for path in &self.files {
            if !path.is_absolute() || path == Path::new("/") {
                return Err(bad("fetch.files", format!("'{}' must be an absolute path other than /", path.display())));
            }
        }
        if let Some(file) = &self.ca_file {
            fetch::load_ca_file(file).map_err(|problem| bad("fetch.ca_file", problem))?;
        }
        let mib = |it: Option<u64>, default: u64| it.unwrap_or(default).saturating_mul(1 << 20);
        Ok(FetchConfig {
            enabled: self.enabled,
            uris: self.uris,
            files: self.files,
            allowed_networks,
            ca_file: self.ca_file,
            max_bytes: mib(self.max_mib, 1024),
            timeout: Duration::from_secs(self.timeout_s.unwrap_or(300)),
            cache_bytes: mib(self.cache_mib, 2048),
        })
    }
}

/// Retention limits for failure diagnostics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiagnosticsConfig {
    /// The maximum age.
    pub retention: Duration,
    /// The size limit per app in bytes. The oldest records are removed first.
    pub app_bytes: u64,
}

impl DiagnosticsArgs {
    fn check(&self) -> Result<DiagnosticsConfig, ConfigError> {
        let (hours, mib) = (self.retention_hours.unwrap_or(168), self.app_mib.unwrap_or(64));
        for (key, value, range) in
            [("diagnostics.retention_hours", hours, DIAGNOSTICS_HOURS), ("diagnostics.app_mib", mib, DIAGNOSTICS_MIB)]
        {
            if !range.contains(&value) {
                return Err(bad(key, format!("must be from {} to {}", range.start(), range.end())));
            }
        }
        Ok(DiagnosticsConfig { retention: Duration::from_hours(hours), app_bytes: mib << 20 })
    }
}

impl ConsulArgs {
    /// Validates the settings. Returns `None` if no address is set.
    ///
    /// # Errors
    /// Returns the invalid key and the reason.
    pub fn check(self) -> Result<Option<ConsulConfig>, ConfigError> {
        let Some(address) = self.address.filter(|it| !it.is_empty()) else { return Ok(None) };
        let address = address.trim_end_matches('/').to_owned();
        if !address.starts_with("http://") && !address.starts_with("https://") {
            return Err(bad("consul.address", format!("'{address}' is not of the form http://host:port")));
        }
        let token = match (self.token, self.token_file) {
            (Some(_), Some(_)) => return Err(bad("consul.token", "cannot be set together with token_file")),
            (token, None) => token,
            (None, Some(file)) => {
                let text = std::fs::read_to_string(&file);
                let text = text.map_err(|error| bad("consul.token_file", format!("{}: {error}", file.display())))?;
                Some(text.trim().to_owned())
            }
        };
        let client_certificate = match (self.cert_file, self.key_file) {
            (None, None) => None,
            (Some(_), None) => return Err(bad("consul.key_file", "is required when cert_file is set")),
            (None, Some(_)) => return Err(bad("consul.cert_file", "is required when key_file is set")),
            (Some(_), Some(_)) if !address.starts_with("https://") => {
                return Err(bad("consul.address", "must start with https:// when cert_file is set"));
            }
            (Some(cert_file), Some(key_file)) => Some(ClientCertificate { cert_file, key_file }),
        };
        let token = token.filter(|it| !it.is_empty());
        Ok(Some(ConsulConfig { address, token, ca_file: self.ca_file, client_certificate }))
    }
}

fn host_name() -> String {
    let read = |path| std::fs::read_to_string(path).ok().map(|it| it.trim().to_owned()).filter(|it| !it.is_empty());
    read("/proc/sys/kernel/hostname").or_else(|| read("/etc/hostname")).unwrap_or_else(|| "localhost".to_owned())
}

/// Returns the local address on the route to a server. Connecting a UDP socket sends nothing.
fn own_address(server: &str) -> String {
    let towards = |to: SocketAddr| -> std::io::Result<IpAddr> {
        let any = if to.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" };
        let socket = UdpSocket::bind(any)?;
        socket.connect(to)?;
        Ok(socket.local_addr()?.ip())
    };
    let found = server.to_socket_addrs().ok().and_then(|mut it| it.find_map(|to| towards(to).ok()));
    found.unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST)).to_string()
}

fn docker_config() -> Option<PathBuf> {
    let dir = std::env::var_os("DOCKER_CONFIG").map(PathBuf::from);
    // systemd sets no HOME for a service without `User=`, so this falls back to the password database.
    let home = || std::env::home_dir().map(|it| it.join(".docker"));
    dir.or_else(home).map(|it| it.join("config.json"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn args(text: &str) -> Args {
        toml::from_str(text).expect(text)
    }

    #[test]
    fn example_config_is_valid_and_lists_every_key() {
        let text = include_str!("../../../deploy/config/agent.toml");
        args(text).check().expect("the documented values are valid");
        // Include the keys that are commented out.
        let uncommented: String =
            text.lines().map(|it| it.strip_prefix("#: ").unwrap_or(it)).collect::<Vec<_>>().join("\n");
        let all = args(&uncommented);
        let (ResourceArgs { cpus, mem, disk }, reserve) = (all.resources, all.reserve);
        assert!(cpus.is_some() && mem.is_some() && disk.is_some());
        assert!(reserve.cpus.is_some() && reserve.mem.is_some() && reserve.disk.is_some());
        assert!(all.profile.is_some() && all.price_per_hour.is_some());
        assert!(all.name.is_some() && all.address.is_some() && all.data_dir.is_some() && all.listen.is_some());
        assert!(
            all.log.is_some()
                && all.log_format.is_some()
                && !all.attributes.is_empty()
                && !all.volumes_allowed.is_empty()
                && !all.volume_drivers.is_empty()
                && all.parameters_allowed.is_some_and(|it| it.len() > Grants::default().0.len())
        );
        assert!(all.ports.first.is_some() && all.ports.last.is_some() && all.docker.host.is_some());
        assert!(
            all.docker.config.is_some()
                && all.docker.log_max_mib.is_some()
                && all.consul.address.is_some()
                && all.consul.token.is_some()
        );
        assert!(all.docker.publish_address.is_some() && all.docker.bridge_subnets.is_some());
        assert_eq!(
            all.docker.check_network().unwrap().bridge_subnets,
            args(text).check().unwrap().network.bridge_subnets
        );
        let fetch = all.fetch;
        assert!(fetch.enabled && !fetch.uris.is_empty() && !fetch.files.is_empty() && fetch.allowed_networks.is_some());
        assert!(fetch.max_mib.is_some() && fetch.timeout_s.is_some() && fetch.cache_mib.is_some());
        assert!(fetch.ca_file.is_some());
        assert!(all.data.store.is_some() && all.data.endpoint.is_some() && all.data.region.is_some());
        assert!(all.data.key_file.is_some());
        assert!(all.data.access_key_id.is_some() && all.data.secret_access_key_file.is_some());
        assert!(all.diagnostics.retention_hours.is_some() && all.diagnostics.app_mib.is_some());
        assert!(all.consul.token_file.is_some() && all.consul.ca_file.is_some() && all.consul.drain_ms.is_some());
        assert!(all.consul.cert_file.is_some() && all.consul.key_file.is_some());
    }

    #[test]
    fn defaults_come_from_the_host() {
        let config = args("servers = ['127.0.0.1:4800']").check().unwrap();
        assert_eq!((config.ports.first, config.ports.last), (31_000, 32_000));
        assert_eq!(config.address, "127.0.0.1");
        assert!(config.capacity.cpu_milli >= 1000 && config.capacity.memory_bytes > 1 << 28);
        assert!(config.consul.is_none() && config.log_max_mib.is_none());
        assert!(config.network.bridge_subnets.iter().all(|subnet| subnet.network().is_private()));
        assert_eq!(config.grants, Grants::default());
        let none = args("servers = ['127.0.0.1:4800']\nparameters_allowed = []").check().unwrap();
        assert!(none.grants.0.is_empty(), "host networking can be forbidden too");
    }

    #[test]
    fn accepts_relative_data_dir() {
        let config = args("servers = ['127.0.0.1:4800']\ndata_dir = 'here/agent'").check().unwrap();
        assert!(config.data_dir.is_absolute() && config.data_dir.ends_with("here/agent"));
        assert_eq!(Path::new(&config.data.store), config.data_dir.join("snapshots"));
    }

    #[test]
    fn errors_name_the_invalid_key() {
        for (text, key) in [
            ("", "servers"),
            ("servers = ['localhost']", "servers"),
            ("servers = ['a:1']\nname = 'two words'", "name"),
            ("servers = ['a:1']\n[ports]\nfirst = 2\nlast = 1", "ports"),
            ("servers = ['a:1']\n[resources]\ncpus = -1.0", "resources.cpus"),
            ("servers = ['a:1']\n[reserve]\ncpus = -1.0", "reserve.cpus"),
            ("servers = ['a:1']\n[resources]\nmem = 100\n[reserve]\nmem = 100", "reserve"),
            ("servers = ['a:1']\nprice_per_hour = 'cheap'", "price_per_hour"),
            ("servers = ['a:1']\nprofile = ''", "profile"),
            ("servers = ['a:1']\nprofile = 'a'\n[attributes]\nprofile = 'b'", "profile"),
            ("servers = ['a:1']\nvolumes_allowed = ['/']", "volumes_allowed"),
            ("servers = ['a:1']\nparameters_allowed = ['volume']", "parameters_allowed"),
            ("servers = ['a:1']\n[docker]\nlog_max_mib = 9999999", "docker.log_max_mib"),
            ("servers = ['a:1']\n[docker]\npublish_address = 'localhost'", "docker.publish_address"),
            ("servers = ['a:1']\n[docker]\nbridge_subnets = ['10.1.0.0']", "docker.bridge_subnets"),
            ("servers = ['a:1']\n[docker]\nbridge_subnets = ['10.1.0.0/25']", "docker.bridge_subnets"),
            ("servers = ['a:1']\n[docker]\nbridge_subnets = ['10.1.0.1/16']", "docker.bridge_subnets"),
            ("servers = ['a:1']\n[docker]\nbridge_subnets = ['127.1.0.0/16']", "docker.bridge_subnets"),
            ("servers = ['a:1']\n[data]\nstore = 's3://'", "data.store"),
            ("servers = ['a:1']\n[data]\naccess_key_id = 'a'", "data.access_key_id"),
            ("servers = ['a:1']\n[diagnostics]\nretention_hours = 0", "diagnostics.retention_hours"),
            ("servers = ['a:1']\n[diagnostics]\napp_mib = 0", "diagnostics.app_mib"),
            ("servers = ['a:1']\n[fetch]\nallowed_networks = 'far'", "fetch.allowed_networks"),
            ("servers = ['a:1']\n[fetch]\nuris = ['files.example']", "fetch.uris"),
            ("servers = ['a:1']\n[fetch]\nfiles = ['srv']", "fetch.files"),
            ("servers = ['a:1']\n[fetch]\nca_file = '/nonexistent'", "fetch.ca_file"),
            ("servers = ['a:1']\n[fetch]\nca_file = '/dev/null'", "fetch.ca_file"),
            ("servers = ['a:1']\n[docker]\nhost = 'ssh://x'", "docker.host"),
            ("servers = ['a:1']\n[consul]\naddress = 'localhost:8500'", "consul.address"),
            ("servers = ['a:1']\n[consul]\naddress = 'http://x'\ntoken_file = '/nonexistent'", "consul.token_file"),
            ("servers = ['a:1']\n[consul]\naddress = 'https://x'\ncert_file = '/c'", "consul.key_file"),
            ("servers = ['a:1']\n[consul]\naddress = 'https://x'\nkey_file = '/k'", "consul.cert_file"),
            ("servers = ['a:1']\n[consul]\naddress = 'http://x'\ncert_file = '/c'\nkey_file = '/k'", "consul.address"),
        ] {
            let ConfigError::Invalid { key: found, .. } = args(text).check().unwrap_err();
            assert_eq!(found, key, "{text}");
        }
        assert!(toml::from_str::<Args>("servres = []").is_err(), "unknown keys are rejected");
    }
}
