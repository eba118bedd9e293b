//! Gateway configuration. `deploy/config/gateway.toml` documents every key.

use super::aliases::ConfigFile;
use super::{LogConfig, LogFormat, Violations, address, duration, read};
use gateway::names::{DEFAULT_RANGE, NamesConfig, check_range};
use gateway::proxy::{AccessLog, AuthUrls, Limits, ProxyConfig};
use gateway::{AGENT_SOCKET, Config, Edge, SOCKET_PATH_MAX, ServiceNames};
use ipnet::{IpNet, Ipv4Net};
use serde::Deserialize;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

/// The longest timeout. Larger values are typing errors, and could overflow a deadline.
const TIMEOUT_MAX: Duration = Duration::from_hours(30 * 24);

/// The gateway's settings. Those without a flag come only from the file.
#[derive(Clone, Debug, Default, clap::Args, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct GatewayArgs {
    /// The configuration file; flags and environment variables override it
    #[arg(short, long, env = "EKIDEN_CONFIG", value_name = "FILE")]
    #[serde(skip)]
    config: Option<PathBuf>,
    /// The gateway's data directory [default: /var/lib/ekiden/gateway]
    #[arg(long, env = "EKIDEN_DATA_DIR", value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Accept public traffic on this node [default: false]
    #[arg(long, env = "EKIDEN_EDGE", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    edge: Option<bool>,
    /// An edge's HTTP address; TCP routes use the same IP address [default: 0.0.0.0:80]
    #[arg(long, env = "EKIDEN_HTTP_LISTEN", value_name = "IP:PORT")]
    http_listen: Option<String>,
    /// An edge's HTTPS address [default: 0.0.0.0:443]
    #[arg(long, env = "EKIDEN_HTTPS_LISTEN", value_name = "IP:PORT")]
    https_listen: Option<String>,
    /// The address at which other gateways connect [default: 0.0.0.0:4801]
    #[arg(long, env = "EKIDEN_PEER_LISTEN", value_name = "IP:PORT")]
    peer_listen: Option<String>,
    /// Serve `GET /metrics` and `GET /ping` on this address [default: 127.0.0.1:4804]
    #[arg(long, env = "EKIDEN_METRICS_LISTEN", value_name = "IP:PORT")]
    metrics_listen: Option<String>,
    /// Where access logs go: off, stdout or an absolute path [default: off]
    #[arg(long, env = "EKIDEN_ACCESS_LOG", value_name = "DESTINATION")]
    access_log: Option<String>,
    /// The log filter, such as `info,gateway=debug`
    #[arg(long, env = "EKIDEN_LOG", value_name = "FILTER")]
    log: Option<String>,
    /// The log format
    #[arg(long, env = "EKIDEN_LOG_FORMAT", value_enum)]
    log_format: Option<LogFormat>,
    #[arg(skip)]
    workers: Option<usize>,
    #[arg(skip)]
    trusted_proxies: Vec<String>,
    #[arg(skip)]
    proxy_protocol: bool,
    #[arg(skip)]
    forward_auth_networks: Option<Vec<String>>,
    #[arg(skip)]
    shutdown_timeout: Option<String>,
    #[arg(skip)]
    upgrade_timeout: Option<String>,
    #[arg(skip)]
    limits: LimitArgs,
    #[arg(skip)]
    names: NameArgs,
}

/// The `[limits]` section.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct LimitArgs {
    max_header_bytes: Option<usize>,
    max_connections: Option<usize>,
    handshake_timeout: Option<String>,
    header_timeout: Option<String>,
    keepalive_timeout: Option<String>,
    idle_timeout: Option<String>,
    endpoint_wait: Option<String>,
    wake_timeout: Option<String>,
}

/// The `[names]` section.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct NameArgs {
    enabled: Option<bool>,
    range: Option<String>,
    upstreams: Vec<String>,
    tcp_port: Option<u16>,
    dns_port: Option<u16>,
}

/// What the firewall rules redirect, and to which local ports.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Redirect {
    pub(crate) range: Ipv4Net,
    pub(crate) tcp_port: u16,
    pub(crate) dns_port: u16,
}

impl ConfigFile for GatewayArgs {
    const ALIASES: &[(&str, &str)] = &[];
}

impl GatewayArgs {
    pub(crate) fn check(self) -> Result<(Config, LogConfig), Violations> {
        let file = self.config.as_deref().map(read::<Self>).transpose()?.unwrap_or_default();
        let mut violations = Violations::default();
        let wrong = &mut violations;
        let log = LogConfig::check(self.log.or(file.log).as_deref(), self.log_format.or(file.log_format), wrong);
        let data_dir = self.data_dir.or(file.data_dir).unwrap_or_else(|| "/var/lib/ekiden/gateway".into());
        let socket = std::path::absolute(&data_dir).map(|it| it.join(AGENT_SOCKET));
        if !socket.is_ok_and(|it| it.as_os_str().len() <= SOCKET_PATH_MAX) {
            let max = SOCKET_PATH_MAX - AGENT_SOCKET.len() - 1;
            wrong.add("data_dir", format!("must have a full path of 1 to {max} bytes, because it holds a Unix socket"));
        }
        let listen = [
            ("http_listen", self.http_listen.or(file.http_listen), "0.0.0.0:80"),
            ("https_listen", self.https_listen.or(file.https_listen), "0.0.0.0:443"),
            ("peer_listen", self.peer_listen.or(file.peer_listen), "0.0.0.0:4801"),
            ("metrics_listen", self.metrics_listen.or(file.metrics_listen), "127.0.0.1:4804"),
        ];
        let listen =
            listen.map(|(key, typed, default)| (key, address(key, typed.as_deref().unwrap_or(default), wrong)));
        let [http, https, peer_listen, metrics_listen] = listen.map(|it| it.1);
        let edge = self.edge.or(file.edge).unwrap_or(false).then_some(Edge { http, https });
        let names = file.names.check(wrong);
        let mut in_use = listen[if edge.is_some() { 0 } else { 2 }..].to_vec();
        if let ServiceNames::Resolver { tcp_port, .. } = names {
            in_use.push(("names.tcp_port", SocketAddr::from(([0; 4], tcp_port))));
        }
        check_distinct(&in_use, wrong);

        let defaults = Config::new(data_dir);
        let trusted_proxies = networks("trusted_proxies", &file.trusted_proxies, wrong);
        let private_networks = file.forward_auth_networks.map(|typed| networks("forward_auth_networks", &typed, wrong));
        if file.proxy_protocol && file.trusted_proxies.is_empty() {
            wrong.add("proxy_protocol", "applies only to `trusted_proxies`; list your load balancers there");
        }
        let proxy = ProxyConfig {
            workers: number("workers", file.workers, defaults.proxy.workers, 1..=256, wrong),
            trusted_proxies,
            proxy_protocol: file.proxy_protocol,
            auth_urls: AuthUrls { private_networks, ..AuthUrls::default() },
            limits: file.limits.check(wrong),
            access_log: access_log(self.access_log.or(file.access_log).as_deref(), wrong),
            ..ProxyConfig::default()
        };
        let config = Config {
            edge,
            peer_listen,
            metrics_listen: Some(metrics_listen),
            names,
            proxy,
            shutdown_timeout: timeout("shutdown_timeout", file.shutdown_timeout, defaults.shutdown_timeout, wrong),
            upgrade_timeout: timeout("upgrade_timeout", file.upgrade_timeout, defaults.upgrade_timeout, wrong),
            ..defaults
        };
        violations.or((config, log))
    }

    /// Returns the configured redirect, even if service names are disabled.
    pub(crate) fn redirect(&self) -> Result<Redirect, Violations> {
        let file = self.config.as_deref().map(read::<Self>).transpose()?.unwrap_or_default();
        let mut violations = Violations::default();
        let redirect = file.names.redirect(&mut violations);
        violations.or(redirect)
    }
}

impl LimitArgs {
    fn check(self, wrong: &mut Violations) -> Limits {
        let it = Limits::default();
        // The HTTP library needs a buffer of at least 8 KiB.
        let header_bytes = 8_192..=1_048_576;
        Limits {
            max_header_bytes: number(
                "limits.max_header_bytes",
                self.max_header_bytes,
                it.max_header_bytes,
                header_bytes,
                wrong,
            ),
            max_connections: number(
                "limits.max_connections",
                self.max_connections,
                it.max_connections,
                1..=10_000_000,
                wrong,
            ),
            handshake_timeout: timeout("limits.handshake_timeout", self.handshake_timeout, it.handshake_timeout, wrong),
            header_timeout: timeout("limits.header_timeout", self.header_timeout, it.header_timeout, wrong),
            keepalive_timeout: timeout("limits.keepalive_timeout", self.keepalive_timeout, it.keepalive_timeout, wrong),
            idle_timeout: timeout("limits.idle_timeout", self.idle_timeout, it.idle_timeout, wrong),
            endpoint_wait: timeout("limits.endpoint_wait", self.endpoint_wait, it.endpoint_wait, wrong),
            wake_timeout: timeout("limits.wake_timeout", self.wake_timeout, it.wake_timeout, wrong),
        }
    }
}

impl NameArgs {
    fn check(self, wrong: &mut Violations) -> ServiceNames {
        let Redirect { range, tcp_port, dns_port } = self.redirect(wrong);
        let upstream = |typed: &String| {
            let parsed = typed.parse().or_else(|_| typed.parse::<IpAddr>().map(|ip| SocketAddr::new(ip, 53)));
            parsed
                .inspect_err(|_| wrong.add("names.upstreams", format!("`{typed}` is not an IP address or IP:port")))
                .ok()
        };
        let upstreams = self.upstreams.iter().filter_map(upstream).collect();
        if self.enabled == Some(false) {
            return ServiceNames::Off;
        }
        ServiceNames::Resolver { config: NamesConfig { range, upstreams }, tcp_port, dns_port }
    }

    fn redirect(&self, wrong: &mut Violations) -> Redirect {
        Redirect {
            range: self.range(wrong),
            tcp_port: number("names.tcp_port", self.tcp_port, 4802, 1..=u16::MAX, wrong),
            dns_port: number("names.dns_port", self.dns_port, 4803, 1..=u16::MAX, wrong),
        }
    }

    fn range(&self, wrong: &mut Violations) -> Ipv4Net {
        let Some(typed) = &self.range else { return DEFAULT_RANGE };
        let parsed = typed.parse().map_err(|_| format!("`{typed}` is not an IPv4 network such as {DEFAULT_RANGE}"));
        parsed.and_then(|it| check_range(it).map(|()| it)).unwrap_or_else(|why| {
            wrong.add("names.range", why);
            DEFAULT_RANGE
        })
    }
}

/// Reports listeners that need the same TCP port.
fn check_distinct(listeners: &[(&str, SocketAddr)], wrong: &mut Violations) {
    for (n, (key, address)) in listeners.iter().enumerate().filter(|(_, it)| it.1.port() != 0) {
        let overlaps = |ip: IpAddr| ip == address.ip() || ip.is_unspecified() || address.ip().is_unspecified();
        if let Some((other, _)) = listeners[..n].iter().find(|it| it.1.port() == address.port() && overlaps(it.1.ip()))
        {
            wrong.add(key, format!("port {} is also used by `{other}`; choose another", address.port()));
        }
    }
}

fn number<T: PartialOrd + std::fmt::Display>(
    key: &str,
    given: Option<T>,
    default: T,
    valid: RangeInclusive<T>,
    wrong: &mut Violations,
) -> T {
    if given.as_ref().is_some_and(|it| !valid.contains(it)) {
        wrong.add(key, format!("must be from {} to {}", valid.start(), valid.end()));
    }
    given.unwrap_or(default)
}

fn timeout(key: &str, typed: Option<String>, default: Duration, wrong: &mut Violations) -> Duration {
    let Some(typed) = typed else { return default };
    let parsed = duration(key, &typed, wrong);
    if parsed != Duration::MAX && (parsed.is_zero() || parsed > TIMEOUT_MAX) {
        wrong.add(key, "must be more than 0s and at most 30d");
    }
    parsed
}

fn networks(key: &'static str, typed: &[String], wrong: &mut Violations) -> Vec<IpNet> {
    typed.iter().filter_map(|text| network(key, text, wrong)).collect()
}

fn network(key: &'static str, typed: &str, wrong: &mut Violations) -> Option<IpNet> {
    let parsed = typed.parse().or_else(|_| typed.parse::<IpAddr>().map(IpNet::from));
    let why = || format!("`{typed}` is not an IP address or a network such as 10.0.0.0/24");
    parsed.inspect_err(|_| wrong.add(key, why())).ok()
}

fn access_log(typed: Option<&str>, wrong: &mut Violations) -> AccessLog {
    match typed {
        None | Some("off") => AccessLog::Off,
        Some("stdout") => AccessLog::Stdout,
        Some(path) => {
            if !path.starts_with('/') {
                wrong.add("access_log", format!("expected `off`, `stdout` or an absolute path, got `{path}`"));
            }
            AccessLog::File(path.into())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DOCUMENTED: &str = include_str!("../../../../deploy/config/gateway.toml");

    fn checked(text: &str, flags: GatewayArgs) -> Result<Config, Violations> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        GatewayArgs { config: Some(file.path().to_owned()), ..flags }.check().map(|it| it.0)
    }

    #[test]
    fn loads_example_file_and_flags_override_it() {
        let shipped = checked(DOCUMENTED, GatewayArgs::default()).unwrap();
        assert_eq!((shipped.edge, shipped.proxy), (None, ProxyConfig::default()));

        let flags = GatewayArgs { https_listen: Some("localhost:8443".to_owned()), ..GatewayArgs::default() };
        let config = checked(&DOCUMENTED.replace("\n#: ", "\n"), flags).unwrap();
        assert_eq!(config.edge.map(|it| (it.http.port(), it.https.port())), Some((80, 8443)));
        assert_eq!(config.proxy.limits, Limits::default(), "the example shows the defaults");
        assert_eq!(config.proxy.trusted_proxies.len(), 1);
        assert_eq!(config.proxy.auth_urls.private_networks.map(|networks| networks.len()), Some(1));
    }

    #[test]
    fn errors_name_the_key() {
        let long_dir = format!("data_dir = '/{}'", "d".repeat(100));
        for (text, expect) in [
            ("http_listen = '80'", "http_listen: `80` is not a listen address"),
            ("edge = true\npeer_listen = '10.0.0.1:443'", "peer_listen: port 443 is also used by `https_listen`"),
            ("workers = 0", "workers: must be from 1"),
            ("trusted_proxies = ['lb']", "trusted_proxies: `lb`"),
            ("forward_auth_networks = ['sso']", "forward_auth_networks: `sso`"),
            ("proxy_protocol = true", "proxy_protocol: "),
            ("access_log = 'yes'", "access_log: "),
            ("upgrade_timeout = 'soon'", "upgrade_timeout: "),
            ("limits.idle_timeout = '0s'", "limits.idle_timeout: must be more than 0s"),
            ("limits.max_header_bytes = 10", "limits.max_header_bytes: must be from 8192"),
            ("names.range = '127.0.0.0/16'", "names.range: "),
            ("names.upstreams = ['dns']", "names.upstreams: `dns`"),
            ("names.dns_port = 0", "names.dns_port: "),
            ("edges = true", "unknown field `edges`"),
            (&long_dir, "data_dir: "),
        ] {
            let error = checked(text, GatewayArgs::default()).unwrap_err().to_string();
            assert!(error.contains("1 problem\n") && error.contains(expect), "{text}: {error}");
        }
    }
}
