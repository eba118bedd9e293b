//! Configuration of `ekiden dev`.

use super::aliases::{check_environment, variable};
use super::server::{allowed_hosts, callbacks};
use super::{AcmeArgs, LogConfig, LogFormat, SettingsArgs, Violations, address, range};
use agent::config::{FetchArgs, PortArgs};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

/// The flags of `ekiden dev`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct DevArgs {
    /// The listen address of the HTTP API
    #[arg(long, env = "EKIDEN_LISTEN", default_value = "127.0.0.1:8080", value_name = "IP:PORT")]
    pub(crate) listen: String,
    /// The gateway's HTTP address [default: 127.0.0.1:8000, or a free port if that is taken]
    #[arg(long, env = "EKIDEN_GATEWAY_LISTEN", value_name = "IP:PORT", help_heading = "Gateway")]
    pub(crate) gateway_listen: Option<String>,
    /// The gateway's HTTPS address [default: 127.0.0.1:8443, or a free port if that is taken]
    #[arg(long, env = "EKIDEN_GATEWAY_TLS_LISTEN", value_name = "IP:PORT", help_heading = "Gateway")]
    pub(crate) gateway_tls_listen: Option<String>,
    /// Run without a gateway, so that apps get no routes or service names
    #[arg(long, env = "EKIDEN_NO_GATEWAY", num_args = 0..=1, default_missing_value = "true", default_value = "false", value_name = "BOOL", help_heading = "Gateway")]
    pub(crate) no_gateway: bool,
    /// Provide service names as Docker aliases and change no firewall rules, as without root
    #[arg(long, env = "EKIDEN_DOCKER_ALIASES", num_args = 0..=1, default_missing_value = "true", default_value = "false", value_name = "BOOL", help_heading = "Gateway")]
    pub(crate) docker_aliases: bool,
    /// Keep apps and volumes in this directory across restarts [default: a new temporary directory]
    #[arg(long, env = "EKIDEN_DATA_DIR", value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// Store data snapshots in this directory or at s3://BUCKET/PREFIX [default: in the data directory]
    #[arg(long, env = "EKIDEN_SNAPSHOT_STORE", value_name = "STORE", help_heading = "Volumes")]
    pub(crate) snapshot_store: Option<String>,
    /// Encrypt volume snapshots with the key in this file [default: a generated key, or none with --snapshot-store]
    #[arg(long, env = "EKIDEN_SNAPSHOT_KEY_FILE", value_name = "FILE", help_heading = "Volumes")]
    pub(crate) snapshot_key_file: Option<PathBuf>,
    /// Register healthy instances with this Consul agent, such as http://127.0.0.1:8500
    #[arg(long, env = "EKIDEN_CONSUL", value_name = "URL", help_heading = "Node")]
    pub(crate) consul: Option<String>,
    /// The Docker daemon [default: unix:///var/run/docker.sock]
    #[arg(long, env = "DOCKER_HOST", value_name = "URL")]
    pub(crate) docker: Option<String>,
    /// The range of dynamically assigned host ports [default: 31000-32000]
    #[arg(long, env = "EKIDEN_PORTS", value_name = "FIRST-LAST", help_heading = "Node")]
    pub(crate) ports: Option<String>,
    /// Allow host volumes under this directory; repeatable or comma-separated
    #[arg(
        long = "volumes-allowed",
        env = "EKIDEN_VOLUMES_ALLOWED",
        value_delimiter = ',',
        value_name = "DIR",
        help_heading = "Host access for apps"
    )]
    pub(crate) volumes_allowed: Vec<PathBuf>,
    /// Allow this Docker volume driver; repeatable or comma-separated
    #[arg(
        long = "volume-driver",
        env = "EKIDEN_VOLUME_DRIVERS",
        value_delimiter = ',',
        value_name = "NAME",
        help_heading = "Host access for apps"
    )]
    pub(crate) volume_drivers: Vec<String>,
    /// Allow this Docker parameter, such as cap-add or cap-add=NET_ADMIN; repeatable or comma-separated [default:
    /// log-driver,log-opt,network=host]
    #[arg(
        long = "parameters-allowed",
        env = "EKIDEN_PARAMETERS_ALLOWED",
        value_delimiter = ',',
        value_name = "OPTION",
        help_heading = "Host access for apps"
    )]
    pub(crate) parameters_allowed: Option<Vec<String>>,
    /// Set a node attribute for constraints and roles; repeatable or comma-separated
    #[arg(
        long = "attribute",
        env = "EKIDEN_ATTRIBUTES",
        value_delimiter = ',',
        value_name = "NAME=VALUE",
        help_heading = "Node"
    )]
    pub(crate) attributes: Vec<String>,
    /// Allow apps to fetch files before they start
    #[arg(long, env = "EKIDEN_FETCH", num_args = 0..=1, default_missing_value = "true", default_value = "false", value_name = "BOOL", help_heading = "Host access for apps")]
    pub(crate) fetch: bool,
    /// Only fetch URIs with this prefix; repeatable or comma-separated [default: any]
    #[arg(
        long = "fetch-uri",
        env = "EKIDEN_FETCH_URIS",
        value_delimiter = ',',
        value_name = "PREFIX",
        help_heading = "Host access for apps"
    )]
    pub(crate) fetch_uris: Vec<String>,
    /// Allow fetching files from this local directory; repeatable or comma-separated
    #[arg(
        long = "fetch-files",
        env = "EKIDEN_FETCH_FILES",
        value_delimiter = ',',
        value_name = "DIR",
        help_heading = "Host access for apps"
    )]
    pub(crate) fetch_files: Vec<PathBuf>,
    /// The networks that files may be fetched from: public, private or any [default: public]
    #[arg(long, alias = "fetch-reach", env = variable("EKIDEN_FETCH_ALLOWED_NETWORKS"), value_name = "NETWORKS", help_heading = "Host access for apps")]
    pub(crate) fetch_allowed_networks: Option<String>,
    /// The keys of a server's `[settings]`, which bring their own headings
    #[command(flatten)]
    pub(crate) settings: SettingsArgs,
    /// Automatic certificates for names outside localhost
    #[command(flatten, next_help_heading = "Certificates")]
    pub(crate) acme: Box<AcmeArgs>,
    /// Allow event subscriptions to post to this address; repeatable or comma-separated
    #[arg(
        long = "event-callback",
        env = "EKIDEN_EVENT_CALLBACKS",
        value_delimiter = ',',
        value_name = "HOST:PORT",
        help_heading = "API access"
    )]
    pub(crate) event_callbacks: Option<Vec<String>>,
    /// An additional host name that the API accepts; repeatable or comma-separated
    #[arg(long = "allowed-host", alias = "host", env = variable("EKIDEN_ALLOWED_HOSTS"), value_delimiter = ',', value_name = "NAME", help_heading = "API access")]
    pub(crate) allowed_hosts: Option<Vec<String>>,
    /// Let anyone who can reach --listen change the cluster, even from other hosts
    #[arg(long, env = "EKIDEN_INSECURE", num_args = 0..=1, default_missing_value = "true", default_value = "false", value_name = "BOOL", help_heading = "API access")]
    pub(crate) insecure: bool,
    /// The log filter, such as `info,scheduler=debug`
    #[arg(long, env = "EKIDEN_LOG", value_name = "FILTER", help_heading = "Logging")]
    pub(crate) log: Option<String>,
    /// The log format
    #[arg(long, env = "EKIDEN_LOG_FORMAT", value_enum, help_heading = "Logging")]
    pub(crate) log_format: Option<LogFormat>,
}

/// The validated configuration of `ekiden dev`.
#[derive(Clone, Debug)]
pub(crate) struct DevConfig {
    pub(crate) listen: SocketAddr,
    /// `None` disables the gateway.
    pub(crate) gateway: Option<DevGateway>,
    /// Defaults to a new temporary directory.
    pub(crate) data_dir: Option<PathBuf>,
    /// Defaults to a directory in the data directory.
    pub(crate) snapshot_store: Option<String>,
    pub(crate) snapshot_key_file: Option<PathBuf>,
    pub(crate) consul: Option<String>,
    /// Defaults to the standard local socket.
    pub(crate) docker: Option<String>,
    pub(crate) ports: PortArgs,
    pub(crate) allowed: HostPermissions,
    pub(crate) settings: scheduler::Settings,
    pub(crate) acme: Option<acme::Client>,
    pub(crate) event_callbacks: Vec<String>,
    pub(crate) allowed_hosts: Vec<String>,
    pub(crate) insecure: bool,
}

/// The gateway's options. An address is set if the user chose it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DevGateway {
    pub(crate) http: Option<SocketAddr>,
    pub(crate) https: Option<SocketAddr>,
    pub(crate) docker_aliases: bool,
}

/// The host resources that apps may use, as in `agent.toml`.
#[derive(Clone, Debug)]
pub(crate) struct HostPermissions {
    pub(crate) volumes: Vec<PathBuf>,
    pub(crate) volume_drivers: Vec<String>,
    pub(crate) parameters: Option<Vec<String>>,
    pub(crate) attributes: BTreeMap<String, String>,
    pub(crate) fetch: FetchArgs,
}

impl DevArgs {
    pub(crate) fn check(self) -> Result<(DevConfig, LogConfig), Violations> {
        let mut violations = Violations::default();
        check_environment(&mut violations);
        let listen = address("listen", &self.listen, &mut violations);
        let http = self.gateway_listen.map(|it| address("gateway_listen", &it, &mut violations));
        let https = self.gateway_tls_listen.map(|it| address("gateway_tls_listen", &it, &mut violations));
        let gateway = (!self.no_gateway).then_some(DevGateway { http, https, docker_aliases: self.docker_aliases });
        if let Some(consul) = self.consul.as_ref().filter(|it| !it.starts_with("http://")) {
            violations.add(
                "consul",
                format!("`{consul}` is not a Consul agent URL; expected one such as http://127.0.0.1:8500"),
            );
        }
        let ports = self.ports.map(|it| range("ports", &it, &mut violations)).unwrap_or_default();
        let log = LogConfig::check(self.log.as_deref(), self.log_format, &mut violations);
        let event_callbacks = callbacks(self.event_callbacks.unwrap_or_default(), &mut violations);
        let allowed_hosts = allowed_hosts(self.allowed_hosts.unwrap_or_default(), &mut violations);
        let docker = self.docker.filter(|it| !it.is_empty());
        let mut attributes = BTreeMap::new();
        for typed in &self.attributes {
            match typed.split_once('=') {
                Some((name, value)) if !name.is_empty() => drop(attributes.insert(name.to_owned(), value.to_owned())),
                _ => violations
                    .add("attribute", format!("`{typed}` is not an attribute; use NAME=VALUE, such as rack=r1")),
            }
        }
        let has_fetch_options =
            !self.fetch_uris.is_empty() || !self.fetch_files.is_empty() || self.fetch_allowed_networks.is_some();
        let fetch = FetchArgs {
            // Any fetch option implies `--fetch`.
            enabled: self.fetch || has_fetch_options,
            uris: self.fetch_uris,
            files: self.fetch_files,
            allowed_networks: self.fetch_allowed_networks,
            ..FetchArgs::default()
        };
        let allowed = HostPermissions {
            volumes: self.volumes_allowed,
            volume_drivers: self.volume_drivers,
            parameters: self.parameters_allowed,
            attributes,
            fetch,
        };
        let preview_domain = gateway.map(|_| "localhost".to_owned());
        let defaults = SettingsArgs { preview_domain, ..SettingsArgs::default() };
        let settings = self.settings.or(defaults).check(&mut violations);
        let (data_dir, consul, insecure) = (self.data_dir, self.consul, self.insecure);
        // Report errors in the agent's settings before anything starts.
        let mut agent = agent::Args { servers: vec!["127.0.0.1:1".to_owned()], ..allowed.clone().into_agent() };
        agent.data.store.clone_from(&self.snapshot_store);
        agent.data.key_file.clone_from(&self.snapshot_key_file);
        if let Err(agent::ConfigError::Invalid { key, problem }) = agent.check() {
            violations.add(&key, problem);
        }
        let config = DevConfig {
            acme: self.acme.check(&mut violations),
            listen,
            gateway,
            data_dir,
            snapshot_store: self.snapshot_store,
            snapshot_key_file: self.snapshot_key_file,
            consul,
            docker,
            ports,
            allowed,
            settings,
            event_callbacks,
            allowed_hosts,
            insecure,
        };
        violations.or((config, log))
    }
}

impl HostPermissions {
    /// Converts to agent settings.
    pub(crate) fn into_agent(self) -> agent::Args {
        agent::Args {
            volumes_allowed: self.volumes,
            volume_drivers: self.volume_drivers,
            parameters_allowed: self.parameters,
            attributes: self.attributes,
            fetch: self.fetch,
            ..agent::Args::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        dev: DevArgs,
    }

    fn checked(flags: &str) -> Result<DevConfig, Violations> {
        let words = ["dev"].into_iter().chain(flags.split_whitespace());
        Line::try_parse_from(words).unwrap().dev.check().map(|it| it.0)
    }

    #[test]
    fn flags_set_host_permissions() {
        let config = checked(
            "--volumes-allowed /srv/a,/srv/b --volume-driver rexray --parameters-allowed cap-add=NET_ADMIN,privileged \
             --attribute role=slave_public --fetch-files /srv/files --fetch-allowed-networks private --role slave_public \
             --service-ports 20000-29999",
        );
        let config = config.unwrap();
        let agent = config.allowed.into_agent();
        assert_eq!(agent.volumes_allowed, [PathBuf::from("/srv/a"), PathBuf::from("/srv/b")]);
        assert_eq!(agent.volume_drivers, ["rexray"]);
        assert_eq!(agent.parameters_allowed.unwrap(), ["cap-add=NET_ADMIN", "privileged"]);
        assert_eq!(agent.attributes["role"], "slave_public");
        assert!(agent.fetch.enabled && agent.fetch.allowed_networks.as_deref() == Some("private"));
        assert_eq!(agent.fetch.files, [PathBuf::from("/srv/files")]);
        assert!(config.settings.roles.contains("slave_public"));
        assert_eq!((config.settings.service_ports.first, config.settings.service_ports.last), (20_000, 29_999));
        let bare = checked("").unwrap().allowed.into_agent();
        assert!(!bare.fetch.enabled && bare.volumes_allowed.is_empty() && bare.parameters_allowed.is_none());
        assert!(checked("--fetch").unwrap().allowed.fetch.enabled);
    }

    #[test]
    fn rejects_invalid_flags_before_startup() {
        for (flags, key) in [
            ("--volumes-allowed srv", "volumes_allowed"),
            ("--parameters-allowed volume", "parameters_allowed"),
            ("--fetch-allowed-networks far", "fetch.allowed_networks"),
            ("--gateway-listen 8000", "gateway_listen"),
            ("--attribute rack", "attribute"),
            ("--service-ports 5-1", "settings.service_ports"),
            ("--role *", "settings.roles"),
        ] {
            let error = checked(flags).unwrap_err().to_string();
            assert!(error.contains(&format!("{key}: ")), "{flags}: {error}");
        }
    }

    #[test]
    fn parses_port_ranges() {
        for (typed, expect) in [
            ("31000-32000", Some((31_000, 32_000))),
            ("80-80", Some((80, 80))),
            ("2-1", None),
            ("0-1", None),
            ("31000", None),
            ("31000-70000", None),
        ] {
            let mut violations = Violations::default();
            let PortArgs { first, last } = range("ports", typed, &mut violations);
            assert_eq!(first.zip(last), expect, "{typed}");
            assert_eq!(violations.or(()).is_ok(), expect.is_some(), "{typed}");
        }
    }
}
