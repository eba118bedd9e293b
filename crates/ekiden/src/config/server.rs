//! Server configuration.

use super::aliases::{FormerKeys, check_environment, variable};
use super::{
    AcmeArgs, BackupArgs, LogConfig, LogFormat, OidcArgs, SettingsArgs, Tls, TlsArgs, Violations, address,
    check_advertised_address, duration, read_with_former_keys,
};
use agent::config::{ConfigError, ConsulArgs};
use api::login::OidcConfig;
use background::annotations::Grafana;
use background::cluster_backups::Schedule;
use scheduler::Member;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

/// An election takes 8 to 14 ticks. Shorter ticks trigger elections on brief disk stalls, and longer ones leave the
/// cluster without a leader for too long.
const TICK_MS: std::ops::RangeInclusive<u64> = 10..=1000;

/// A lower threshold would cause constant snapshotting.
const MIN_SNAPSHOT_THRESHOLD: u64 = 100;

/// Gives an agent time to reconnect before its node is marked lost.
const MIN_HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(2);

/// The server's flags and configuration file.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ServerArgs {
    /// The configuration file; flags and environment variables override it
    #[arg(short, long, env = "EKIDEN_CONFIG", value_name = "FILE")]
    #[serde(skip)]
    pub(crate) config: Option<PathBuf>,
    /// The directory for the Raft log and snapshots
    #[arg(long, env = "EKIDEN_DATA_DIR", value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// The listen address of the HTTP API [default: 127.0.0.1:8080]
    #[arg(long, env = "EKIDEN_LISTEN", value_name = "IP:PORT")]
    pub(crate) listen: Option<String>,
    /// The RPC listen address for servers and agents [default: 127.0.0.1:4800]
    #[arg(long, alias = "link-listen", env = variable("EKIDEN_RPC_LISTEN"), value_name = "IP:PORT")]
    #[serde(alias = "link_listen")]
    pub(crate) rpc_listen: Option<String>,
    /// The host at which others reach this server [default: the host of --listen]
    #[arg(long, env = "EKIDEN_ADVERTISE", value_name = "HOST")]
    pub(crate) advertise: Option<String>,
    /// The cluster name; servers of other clusters are rejected [default: set by init or join]
    #[arg(long, env = "EKIDEN_CLUSTER", value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// This server's ID [default: set by init or join]
    #[arg(long, env = "EKIDEN_ID", value_name = "N")]
    pub(crate) id: Option<u64>,
    /// An initial server of the cluster, with its ID, RPC address and HTTP address; repeatable
    #[arg(long = "server", alias = "member", env = variable("EKIDEN_INITIAL_SERVERS"), value_delimiter = ';', value_name = "ID=RPC,HTTP")]
    #[serde(alias = "members")]
    pub(crate) servers: Option<Vec<InitialServer>>,
    /// Take a snapshot after this many log entries [default: 10000]
    #[arg(long, alias = "snapshot-every", env = variable("EKIDEN_SNAPSHOT_THRESHOLD"), value_name = "N")]
    #[serde(alias = "snapshot_every")]
    pub(crate) snapshot_threshold: Option<u64>,
    /// Keep writing formats that the previous version can read, even after all servers are upgraded; setting it on one
    /// server is enough [default: false]
    #[arg(long, alias = "hold-formats", env = variable("EKIDEN_PIN_FORMAT_VERSION"), num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    #[serde(alias = "hold_formats")]
    pub(crate) pin_format_version: Option<bool>,
    /// The Raft tick in milliseconds; an election takes 8 to 14 ticks [default: 100]
    #[arg(long, env = "EKIDEN_TICK_MS", value_name = "MS")]
    pub(crate) tick_ms: Option<u64>,
    /// Mark a node lost after this long without a heartbeat [default: 4s]
    #[arg(long, alias = "node-loss-after", env = variable("EKIDEN_HEARTBEAT_TIMEOUT"), value_name = "TIME")]
    #[serde(alias = "node_loss_after")]
    pub(crate) heartbeat_timeout: Option<String>,
    /// Cluster-wide settings
    #[command(flatten)]
    pub(crate) settings: SettingsArgs,
    /// Allow event subscriptions to post to this address; repeatable or comma-separated [default: none]
    #[arg(long = "event-callback", env = "EKIDEN_EVENT_CALLBACKS", value_delimiter = ',', value_name = "HOST:PORT")]
    pub(crate) event_callbacks: Option<Vec<String>>,
    /// An additional host name that the API accepts; repeatable or comma-separated [default: none]
    #[arg(long = "allowed-host", alias = "host", env = variable("EKIDEN_ALLOWED_HOSTS"), value_delimiter = ',', value_name = "NAME")]
    #[serde(alias = "hosts")]
    pub(crate) allowed_hosts: Option<Vec<String>>,
    /// Let anyone who can reach the API change the cluster, even from other hosts [default: false]
    #[arg(long, env = "EKIDEN_INSECURE", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub(crate) insecure: Option<bool>,
    /// Trust the network: enroll servers and agents without a join token, and imply --insecure [default: false]
    #[arg(long, env = "EKIDEN_INSECURE_NETWORK", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub(crate) insecure_network: Option<bool>,
    /// TLS settings of the API
    #[command(flatten)]
    pub(crate) tls: TlsArgs,
    /// Grafana annotations for deployments. File only.
    #[arg(skip)]
    pub(crate) grafana: Option<GrafanaArgs>,
    /// OIDC single sign-on. File only.
    #[arg(skip)]
    #[serde(alias = "login")]
    pub(crate) oidc: Option<Box<OidcArgs>>,
    /// Automatic certificates for routes. File only.
    #[arg(skip)]
    pub(crate) acme: Option<Box<AcmeArgs>>,
    /// Scheduled backups. File only.
    #[arg(skip)]
    pub(crate) backup: Option<BackupArgs>,
    /// The local Consul agent, which the leader uses to deregister the services of lost nodes. File only.
    #[arg(skip)]
    pub(crate) consul: Option<ConsulArgs>,
    /// The log filter, such as `info,scheduler=debug`
    #[arg(long, env = "EKIDEN_LOG", value_name = "FILTER")]
    pub(crate) log: Option<String>,
    /// The log format
    #[arg(long, env = "EKIDEN_LOG_FORMAT", value_enum)]
    pub(crate) log_format: Option<LogFormat>,
    /// Lets errors name keys as the file does.
    #[arg(skip)]
    #[serde(skip)]
    pub(crate) former_keys: FormerKeys,
}

/// The `[grafana]` section.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct GrafanaArgs {
    pub(crate) url: String,
    pub(crate) token_file: Option<PathBuf>,
    pub(crate) ca_file: Option<PathBuf>,
}

impl GrafanaArgs {
    fn check(self, violations: &mut Violations) -> Grafana {
        let is_url = self.url.parse::<axum::http::Uri>().is_ok_and(|it| {
            matches!(it.scheme_str(), Some("http" | "https")) && it.host().is_some_and(|it| !it.is_empty())
        });
        if !is_url {
            violations.add(
                "grafana.url",
                format!("`{}` is not a valid URL; expected one such as http://grafana.example:3000", self.url),
            );
        }
        let token = self.token_file.and_then(|file| match std::fs::read_to_string(&file) {
            Ok(token) => Some(token.trim().to_owned()),
            Err(err) => {
                violations.add("grafana.token_file", format!("{}: {err}", file.display()));
                None
            }
        });
        Grafana { url: self.url, token, ca: self.ca_file }
    }
}

/// An initial server: `1=10.0.0.1:4800,10.0.0.1:8080`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct InitialServer {
    pub(crate) id: u64,
    pub(crate) link: String,
    pub(crate) http: String,
}

impl FromStr for InitialServer {
    type Err = String;

    fn from_str(typed: &str) -> Result<Self, String> {
        let parts = typed.split_once('=').and_then(|(id, rest)| Some((id.trim().parse().ok()?, rest.split_once(',')?)));
        let (id, (link, http)) = parts.ok_or_else(|| {
            format!("`{typed}` is not a valid server; use ID=RPC,HTTP, such as 1=10.0.0.1:4800,10.0.0.1:8080")
        })?;
        Ok(Self { id, link: link.trim().to_owned(), http: http.trim().to_owned() })
    }
}

/// The validated server configuration.
#[derive(Clone, Debug)]
pub(crate) struct ServerConfig {
    /// The file that it was read from.
    pub(crate) file: Option<PathBuf>,
    pub(crate) listen: SocketAddr,
    pub(crate) rpc_listen: SocketAddr,
    pub(crate) member: scheduler::Config,
    /// The addresses that event subscriptions may post to.
    pub(crate) event_callbacks: Vec<String>,
    /// Host names that the API accepts in addition to the servers' addresses.
    pub(crate) allowed_hosts: Vec<String>,
    pub(crate) grafana: Option<Grafana>,
    /// OIDC single sign-on.
    pub(crate) oidc: Option<OidcConfig>,
    pub(crate) backup: Option<Schedule>,
    /// Used to deregister the services of lost nodes.
    pub(crate) consul: Option<consul_agent::Config>,
    /// Whether deploys publish ports for Consul.
    pub(crate) consul_use: api::ConsulUse,
    pub(crate) tls: Tls,
    /// Grants unauthenticated clients full access to the API.
    pub(crate) insecure: bool,
}

impl ServerArgs {
    /// Fills unset fields from the configuration file.
    pub(crate) fn with_file(self) -> Result<Self, Violations> {
        let (file, former_keys) =
            self.config.as_deref().map(read_with_former_keys::<Self>).transpose()?.unwrap_or_default();
        Ok(Self {
            config: self.config,
            data_dir: self.data_dir.or(file.data_dir),
            listen: self.listen.or(file.listen),
            rpc_listen: self.rpc_listen.or(file.rpc_listen),
            advertise: self.advertise.or(file.advertise),
            cluster: self.cluster.or(file.cluster),
            id: self.id.or(file.id),
            servers: self.servers.or(file.servers),
            snapshot_threshold: self.snapshot_threshold.or(file.snapshot_threshold),
            pin_format_version: self.pin_format_version.or(file.pin_format_version),
            tick_ms: self.tick_ms.or(file.tick_ms),
            heartbeat_timeout: self.heartbeat_timeout.or(file.heartbeat_timeout),
            settings: self.settings.or(file.settings),
            event_callbacks: self.event_callbacks.or(file.event_callbacks),
            allowed_hosts: self.allowed_hosts.or(file.allowed_hosts),
            insecure: self.insecure.or(file.insecure),
            insecure_network: self.insecure_network.or(file.insecure_network),
            tls: self.tls.or(file.tls),
            grafana: self.grafana.or(file.grafana),
            oidc: self.oidc.or(file.oidc),
            acme: self.acme.or(file.acme),
            backup: self.backup.or(file.backup),
            consul: self.consul.or(file.consul),
            log: self.log.or(file.log),
            log_format: self.log_format.or(file.log_format),
            former_keys,
        })
    }

    pub(crate) fn check(self) -> Result<(ServerConfig, LogConfig), Violations> {
        let mut violations = Violations::naming(self.former_keys);
        let wrong = &mut violations;
        check_environment(wrong);
        let listen = address("listen", self.listen.as_deref().unwrap_or("127.0.0.1:8080"), wrong);
        let rpc_listen = address("rpc_listen", self.rpc_listen.as_deref().unwrap_or("127.0.0.1:4800"), wrong);
        let data_dir = self.data_dir.unwrap_or_default();
        if data_dir.as_os_str().is_empty() {
            wrong.add("data_dir", "is required; set the directory for the Raft log and snapshots");
        }
        let id = self.id.unwrap_or(1);
        let members = match self.servers {
            Some(members) => {
                if self.advertise.is_some() {
                    wrong.add(
                        "advertise",
                        "cannot be combined with a list of servers, which already has this server's address",
                    );
                }
                check_member_list(id, members, wrong)
            }
            None => single_member(id, self.advertise.as_deref(), listen, rpc_listen, wrong),
        };
        let tick_ms = self.tick_ms.unwrap_or(100);
        if !TICK_MS.contains(&tick_ms) {
            wrong.add("tick_ms", format!("must be between {} and {}, got {tick_ms}", TICK_MS.start(), TICK_MS.end()));
        }
        let snapshot_entries = self.snapshot_threshold.unwrap_or(10_000);
        if snapshot_entries < MIN_SNAPSHOT_THRESHOLD {
            wrong.add(
                "snapshot_threshold",
                format!("must be at least {MIN_SNAPSHOT_THRESHOLD}, got {snapshot_entries}"),
            );
        }
        let heartbeat_timeout = duration("heartbeat_timeout", self.heartbeat_timeout.as_deref().unwrap_or("4s"), wrong);
        if heartbeat_timeout < MIN_HEARTBEAT_TIMEOUT {
            wrong.add("heartbeat_timeout", format!("must be at least {MIN_HEARTBEAT_TIMEOUT:?}"));
        }
        let cluster = self.cluster.unwrap_or_else(|| "ekiden".to_owned());
        if cluster.is_empty() || cluster.len() > 63 {
            wrong.add("cluster", "must be 1 to 63 characters long");
        }
        let event_callbacks = callbacks(self.event_callbacks.unwrap_or_default(), wrong);
        let mut allowed_hosts = allowed_hosts(self.allowed_hosts.unwrap_or_default(), wrong);
        let grafana = self.grafana.map(|it| it.check(wrong));
        let insecure_network = self.insecure_network.unwrap_or(false);
        let insecure = insecure_network || self.insecure.unwrap_or(false);
        let oidc = self.oidc.map(|it| it.check(wrong));
        let public_url = oidc.as_ref().and_then(|it| it.public_url.as_ref()?.split_once("://"));
        allowed_hosts.extend(public_url.map(|(_, host)| host.to_owned()));
        let backup = self.backup.map(|it| it.check(wrong));
        let publishes_ports = self.consul.as_ref().and_then(|consul| consul.publish_ports) == Some(true);
        let consul = self.consul.unwrap_or_default().check().unwrap_or_else(|error| {
            let ConfigError::Invalid { key, problem } = error;
            wrong.add(&key, problem);
            None
        });
        let consul_use = match (&consul, publishes_ports) {
            (_, true) => api::ConsulUse::PublishesPorts,
            (Some(_), false) => api::ConsulUse::PublishedPorts,
            (None, false) => api::ConsulUse::None,
        };
        let tls = self.tls.check(listen.ip().is_loopback() || insecure, wrong);
        let log = LogConfig::check(self.log.as_deref(), self.log_format, wrong);
        let tick = Duration::from_millis(tick_ms);
        let node_loss_after_ms = heartbeat_timeout.as_millis() as u64;
        let settings = scheduler::Settings { node_loss_after_ms, ..self.settings.check(wrong) };
        let joined = None;
        let pin_format_version = self.pin_format_version.unwrap_or(false);
        let member = scheduler::Config {
            cluster,
            id,
            members,
            joined,
            data_dir,
            tick,
            snapshot_entries,
            settings,
            pin_format_version,
            enrollment: scheduler::Enrollment { insecure_network, is_first_start: false },
            certificates: scheduler::CertificateConfig { acme: self.acme.and_then(|it| it.check(wrong)), local: None },
        };
        let config = ServerConfig {
            file: self.config,
            listen,
            rpc_listen,
            member,
            event_callbacks,
            allowed_hosts,
            grafana,
            oidc,
            backup,
            consul,
            consul_use,
            tls,
            insecure,
        };
        violations.or((config, log))
    }
}

/// Validates event callback addresses.
pub(super) fn callbacks(places: Vec<String>, violations: &mut Violations) -> Vec<String> {
    for place in &places {
        let is_place = format!("http://{place}/").parse::<axum::http::Uri>().is_ok_and(|it| {
            it.authority().is_some_and(|it| it.as_str() == place && !place.contains('@') && !it.host().is_empty())
        });
        if !is_place || place.contains(['/', '*']) {
            let why = format!("`{place}` is not a valid callback address; use host:port, such as hooks.example:8080");
            violations.add("event_callbacks", why);
        }
    }
    places
}

/// Validates the API's allowed host names.
pub(super) fn allowed_hosts(names: Vec<String>, violations: &mut Violations) -> Vec<String> {
    for name in names.iter().filter(|it| !api::transport::origin::is_host(it)) {
        let why = format!(
            "`{name}` is not a valid host name; use a form such as ekiden.example, *.example or \
                 ekiden.example:8443"
        );
        violations.add("allowed_hosts", why);
    }
    names
}

/// Validates the static list of servers.
fn check_member_list(id: u64, list: Vec<InitialServer>, violations: &mut Violations) -> BTreeMap<u64, Member> {
    if !(1..=scheduler::MEMBERS_MAX).contains(&list.len()) {
        violations
            .add("servers", format!("lists {} servers, but must list 1 to {}", list.len(), scheduler::MEMBERS_MAX));
    }
    let mut members = BTreeMap::new();
    for InitialServer { id, link, http } in list {
        if id == 0 {
            violations.add("servers", "an ID must be at least 1");
        }
        check_advertised_address(&format!("servers, {id}: link"), &link, violations);
        check_advertised_address(&format!("servers, {id}: http"), &http, violations);
        if members.insert(id, Member { link, http, disk: 0 }).is_some() {
            violations.add("servers", format!("ID {id} is listed twice"));
        }
    }
    if !members.contains_key(&id) {
        violations.add("id", format!("server {id} is not in the list of servers"));
    }
    members
}

/// Returns the membership of a server that bootstraps alone or joins an existing cluster.
fn single_member(
    id: u64,
    advertise: Option<&str>,
    listen: SocketAddr,
    rpc_listen: SocketAddr,
    violations: &mut Violations,
) -> BTreeMap<u64, Member> {
    if id == 0 {
        violations.add("id", "must be at least 1");
    }
    if advertise.is_none() && (listen.ip().is_unspecified() || rpc_listen.ip().is_unspecified()) {
        violations.add(
            "advertise",
            "is required when listening on all addresses; set the host at which others reach this server",
        );
    }
    let at = |it: SocketAddr| match advertise {
        Some(host) => format!("{host}:{}", it.port()),
        None => it.to_string(),
    };
    BTreeMap::from([(id, Member { link: at(rpc_listen), http: at(listen), disk: 0 })])
}

#[cfg(test)]
mod tests {
    use super::*;

    const DOCUMENTED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/config/server.toml");

    fn problems(args: ServerArgs) -> String {
        args.check().expect_err("the configuration is invalid").to_string()
    }

    #[test]
    fn example_file_loads_and_covers_every_key() {
        let args = ServerArgs { config: Some(DOCUMENTED.into()), ..ServerArgs::default() }.with_file().unwrap();
        let (config, _) = args.clone().check().unwrap();
        assert_eq!((config.member.id, config.member.members.len()), (1, 1));
        assert_eq!(config.member.members[&1].link, "10.0.0.1:4800");

        let text = std::fs::read_to_string(DOCUMENTED)
            .unwrap()
            .replace("# advertise", "advertise")
            .replace("# cluster =", "cluster =")
            .replace("# id =", "id =")
            .replace("# [[servers]]", "[[servers]]")
            .replace("# link =", "link =")
            .replace("# http =", "http =")
            .replace("# command_image", "command_image")
            .replace("# roles", "roles")
            .replace("# event_callbacks", "event_callbacks")
            .replace("# allowed_hosts", "allowed_hosts")
            .replace("# preview_domain", "preview_domain")
            .replace("# [tls]", "[tls]")
            .replace("# certificate", "certificate")
            .replace("# key", "key")
            .replace("# disabled", "disabled")
            .replace("# [grafana]", "[grafana]")
            .replace("# url", "url")
            .replace("# token_file", "token_file")
            .replace("# ca_file", "ca_file")
            .replace("# public_url", "public_url")
            .replace("# [acme]", "[acme]")
            .replace("# email", "email")
            .replace("# accept_terms", "accept_terms")
            .replace("# challenge", "challenge")
            .replace("# [acme.dns]", "[acme.dns]")
            .replace("# server =", "server =")
            .replace("# tsig_", "tsig_")
            .replace("# hook", "hook")
            .replace("# propagation_wait", "propagation_wait")
            .replace("# check_servers", "check_servers")
            .replace("# [backup]", "[backup]")
            .replace("# directory", "directory")
            .replace("# interval", "interval")
            .replace("# retain", "retain")
            .replace("# post_command", "post_command")
            .replace("# store =", "store =")
            .replace("# endpoint =", "endpoint =")
            .replace("# region =", "region =")
            .replace("# access_key_id =", "access_key_id =")
            .replace("# secret_access_key_file =", "secret_access_key_file =")
            .replace("# [consul]", "[consul]")
            .replace("# publish_ports", "publish_ports")
            .replace("# setup_file", "setup_file")
            .replace("# address", "address")
            .replace("# cert_file", "cert_file")
            .replace("# [oidc]", "[oidc]")
            .replace("# [[oidc", "[[oidc")
            .replace("# issuer", "issuer")
            .replace("# name", "name")
            .replace("# client", "client")
            .replace("# device_client", "device_client")
            .replace("# domains", "domains")
            .replace("# scope", "scope")
            .replace("# groups_claim", "groups_claim")
            .replace("# session_ttl", "session_ttl")
            .replace("# recheck_interval", "recheck_interval")
            .replace("# group =", "group =")
            .replace("# role =", "role =");
        let ServerArgs {
            config: _,
            data_dir: Some(_),
            listen: Some(_),
            rpc_listen: Some(_),
            advertise: Some(_),
            cluster: Some(_),
            id: Some(_),
            servers: Some(_),
            snapshot_threshold: Some(_),
            pin_format_version: Some(_),
            tick_ms: Some(_),
            heartbeat_timeout: Some(_),
            tls: TlsArgs { certificate: Some(_), key: Some(_), disabled: Some(_) },
            settings:
                SettingsArgs {
                    deployment_deadline: Some(_),
                    min_healthy_time: Some(_),
                    deregister_after_failures: Some(_),
                    deployment_rollback: Some(_),
                    deployment_pin: Some(_),
                    restart_on_policy_change: Some(_),
                    launch_timeout: Some(_),
                    max_deployments: Some(_),
                    command_image: Some(_),
                    roles: Some(_),
                    service_ports: Some(_),
                    unique_services: Some(_),
                    wait_for_consul: Some(_),
                    consul_references: Some(_),
                    volume_retention: Some(_),
                    haproxy_groups: Some(_),
                    preview_domain: Some(_),
                    cost_cpu_percent: Some(_),
                },
            event_callbacks: Some(_),
            allowed_hosts: Some(_),
            insecure: Some(_),
            insecure_network: Some(_),
            grafana: Some(GrafanaArgs { token_file: Some(_), ca_file: Some(_), .. }),
            acme: Some(_),
            oidc: Some(oidc),
            backup:
                Some(BackupArgs {
                    directory: Some(_),
                    interval: Some(_),
                    retain: Some(_),
                    post_command: Some(_),
                    store: Some(_),
                    endpoint: Some(_),
                    region: Some(_),
                    access_key_id: Some(_),
                    secret_access_key_file: Some(_),
                }),
            consul:
                Some(ConsulArgs {
                    address: Some(_),
                    token: _,
                    token_file: Some(_),
                    ca_file: Some(_),
                    cert_file: Some(_),
                    key_file: Some(_),
                    drain_ms: None,
                    publish_ports: Some(_),
                    setup_file: Some(_),
                }),
            log: Some(_),
            log_format: Some(_),
            former_keys: _,
        } = toml::from_str(&text).unwrap()
        else {
            panic!("a key is not documented");
        };
        let OidcArgs {
            issuer: _,
            name: Some(_),
            client_id: _,
            client_secret_file: Some(_),
            device_client_id: Some(_),
            device_client_secret_file: Some(_),
            public_url: Some(_),
            ca_file: Some(_),
            scopes: Some(_),
            name_claim: Some(_),
            groups_claim: Some(_),
            session_ttl: Some(_),
            recheck_interval: Some(_),
            groups: _,
        } = *oidc
        else {
            panic!("a key of [oidc] is not documented");
        };
    }

    #[test]
    fn example_file_shows_the_defaults() {
        let documented = ServerArgs { config: Some(DOCUMENTED.into()), ..ServerArgs::default() };
        let (documented, _) = documented.with_file().unwrap().check().unwrap();
        let (bare, _) = ServerArgs { data_dir: Some("/x".into()), ..ServerArgs::default() }.check().unwrap();
        let defaults = |it: ServerConfig| {
            let member = it.member;
            (member.cluster, member.id, member.tick, member.snapshot_entries, member.settings)
        };
        assert_eq!(defaults(documented), defaults(bare));
    }

    #[test]
    fn validates_event_callbacks() {
        let check = |places: &[&str]| {
            let event_callbacks = Some(places.iter().map(|&it| it.to_owned()).collect());
            ServerArgs { data_dir: Some("/x".into()), event_callbacks, ..ServerArgs::default() }.check()
        };
        let (config, _) = check(&["hooks.example:8080", "10.0.0.7", "[::1]:9000"]).unwrap();
        assert_eq!(config.event_callbacks, ["hooks.example:8080", "10.0.0.7", "[::1]:9000"]);
        for bad in ["", "*", "http://hooks.example", "hooks.example/x", "me@hooks.example", "a b", ":80"] {
            assert!(check(&[bad]).is_err_and(|it| it.to_string().contains("event_callbacks")), "{bad}");
        }
    }

    #[test]
    fn validates_allowed_hosts() {
        let check = |names: &[&str]| {
            let allowed_hosts = Some(names.iter().map(|&it| it.to_owned()).collect());
            ServerArgs { data_dir: Some("/x".into()), allowed_hosts, ..ServerArgs::default() }.check()
        };
        let (config, _) = check(&["ekiden.example", "*.ops.example:8443"]).unwrap();
        assert_eq!(config.allowed_hosts, ["ekiden.example", "*.ops.example:8443"]);
        for bad in ["", "*", "https://ekiden.example", "a b"] {
            assert!(check(&[bad]).is_err_and(|it| it.to_string().contains("allowed_hosts: ")), "{bad}");
        }
    }

    #[test]
    fn flags_override_the_file() {
        let typed = ServerArgs {
            config: Some(DOCUMENTED.into()),
            id: Some(3),
            listen: Some("localhost:1".to_owned()),
            servers: Some(["3=a:1,a:2".parse().unwrap()].to_vec()),
            ..ServerArgs::default()
        };
        let (config, _) = typed.with_file().unwrap().check().unwrap();
        assert_eq!(config.listen.to_string(), "127.0.0.1:1");
        assert_eq!(config.member.members.keys().collect::<Vec<_>>(), [&3]);
    }

    #[test]
    fn reports_all_errors_at_once() {
        let args = ServerArgs {
            listen: Some("nowhere".to_owned()),
            rpc_listen: Some("0.0.0.0:4800".to_owned()),
            advertise: Some("me".to_owned()),
            id: Some(4),
            servers: Some(
                ["1=a:1,b", "1=:1,b:0", "2=a:1,a:2", "3=a:1,a:2", "5=a:1,a:2", "6=a:1,a:2", "7=a:1,a:2", "8=a:1,a:2"]
                    .map(|it| it.parse().unwrap())
                    .to_vec(),
            ),
            snapshot_threshold: Some(1),
            tick_ms: Some(5),
            heartbeat_timeout: Some("soon".to_owned()),
            cluster: Some(String::new()),
            log: Some("==".to_owned()),
            ..ServerArgs::default()
        };
        let expect = "\
error: the configuration has 14 problems
  listen: `nowhere` is not a listen address; use IP:port, such as 127.0.0.1:8080
  data_dir: is required; set the directory for the Raft log and snapshots
  advertise: cannot be combined with a list of servers, which already has this server's address
  servers: lists 8 servers, but must list 1 to 7
  servers, 1: http: `b` is not a valid address; use host:port, such as 10.0.0.1:8080
  servers, 1: link: `:1` is not a valid address; use host:port, such as 10.0.0.1:8080
  servers, 1: http: `b:0` is not a valid address; use host:port, such as 10.0.0.1:8080
  servers: ID 1 is listed twice
  id: server 4 is not in the list of servers
  tick_ms: must be between 10 and 1000, got 5
  snapshot_threshold: must be at least 100, got 1
  heartbeat_timeout: invalid duration `soon`; use a value such as 90s, 10m or 1h30m
  cluster: must be 1 to 63 characters long
  log: `==` is not a valid log filter: invalid filter directive
";
        assert_eq!(problems(args), expect);
    }

    #[test]
    fn uses_tls_unless_loopback_insecure_or_disabled() {
        let check = |listen: &str, insecure: bool, tls: TlsArgs| {
            let (listen, insecure) = (Some(listen.to_owned()), Some(insecure));
            let args = ServerArgs { data_dir: Some("/x".into()), listen, insecure, tls, ..ServerArgs::default() };
            args.check().map(|it| it.0.tls).map_err(|it| it.to_string())
        };
        let none = TlsArgs::default();
        assert_eq!(check("127.0.0.1:80", false, none.clone()), Ok(Tls::Off));
        assert_eq!(check("10.0.0.1:80", false, none.clone()), Ok(Tls::ClusterCa));
        assert_eq!(check("10.0.0.1:80", true, none.clone()), Ok(Tls::Off));
        assert_eq!(check("10.0.0.1:80", false, TlsArgs { disabled: Some(true), ..none.clone() }), Ok(Tls::Off));
        let own = TlsArgs { certificate: Some("/c".into()), key: Some("/k".into()), disabled: None };
        let files = Tls::Files { certificate: "/c".into(), key: "/k".into() };
        assert_eq!(check("127.0.0.1:80", true, own.clone()), Ok(files));
        for (tls, key) in [
            (TlsArgs { disabled: Some(true), ..own.clone() }, "tls.disabled"),
            (TlsArgs { key: None, ..own.clone() }, "tls.key"),
            (TlsArgs { certificate: None, ..own }, "tls.certificate"),
        ] {
            assert!(check("10.0.0.1:80", false, tls).unwrap_err().contains(&format!("{key}: ")), "{key}");
        }
    }

    #[test]
    fn insecure_network_implies_an_open_plain_http_api() {
        let file = "data_dir = '/x'\nlisten = '192.0.2.1:80'\ninsecure = false\ninsecure_network = true";
        let (config, _) = toml::from_str::<ServerArgs>(file).unwrap().check().unwrap();
        assert!(config.insecure && config.tls == Tls::Off && config.member.enrollment.insecure_network);
        let (config, _) = toml::from_str::<ServerArgs>("data_dir = '/x'\ninsecure = true").unwrap().check().unwrap();
        assert!(!config.member.enrollment.insecure_network, "an open API does not open enrollment");
    }

    #[test]
    fn advertises_listen_address_by_default() {
        let args =
            ServerArgs { data_dir: Some("/x".into()), listen: Some("0.0.0.0:80".to_owned()), ..ServerArgs::default() };
        assert!(problems(args.clone()).contains("advertise: is required when listening on all addresses"));
        let (config, _) = ServerArgs { advertise: Some("me".to_owned()), ..args }.check().unwrap();
        assert_eq!(config.member.members[&1], Member { link: "me:4800".to_owned(), http: "me:80".to_owned(), disk: 0 });
    }

    #[test]
    fn reports_unknown_key_with_position() {
        let err = toml::from_str::<ServerArgs>("data_dri = '/x'").unwrap_err().to_string();
        assert!(err.contains("line 1, column 1") && err.contains("unknown field `data_dri`"), "{err}");
    }
}
