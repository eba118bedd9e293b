//! Reads and writes the `EKIDEN_INGRESS_{n}_*` labels, which declare an app's routes.

use super::address::{is_certifiable, parse_host, parse_path};
use super::{HttpRoute, LabelProblem, Route, TcpRoute, Tls};
use crate::{AppSpec, HostPortSpec, Network, PathId, PortSpec};
use std::collections::BTreeMap;

/// The prefix of the labels that declare routes.
pub const INGRESS_PREFIX: &str = "EKIDEN_INGRESS_";

/// Maximum number of routes in an app's ingress labels.
pub const ROUTES_MAX: usize = 100;

/// The fields that only HTTP routes have.
const HTTP_FIELDS: [&str; 7] = ["HOST", "PATH", "STRIP_PATH", "TLS", "TLS_SECRET", "REDIRECT", "STICKY"];

/// The other fields.
const OTHER_FIELDS: [&str; 3] = ["TCP", "PORT", "PORT_INDEX"];

/// The routes in an app's ingress labels.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ingress {
    /// The valid routes, in label order.
    pub routes: Vec<Route>,
    /// The invalid labels.
    pub errors: Vec<LabelProblem>,
}

/// Returns the labels whose names start with `prefix`.
pub(super) fn with_prefix<'a>(spec: &'a AppSpec, prefix: &'static str) -> impl Iterator<Item = (&'a str, &'a str)> {
    let from = (std::ops::Bound::Included(prefix), std::ops::Bound::Unbounded);
    let labels = spec.policy.labels.range::<str, _>(from).map(|(name, value)| (name.as_str(), value.as_str()));
    labels.take_while(move |(name, _)| name.starts_with(prefix))
}

/// Splits `3_HOST` into its number and its field. The number has no sign or leading zeros.
pub(super) fn split_numbered(name: &str) -> Option<(usize, &str)> {
    let (digits, field) = name.split_once('_')?;
    Some((digits.parse().ok().filter(|it: &usize| it.to_string() == digits)?, field))
}

/// Returns whether an app has ingress labels.
pub fn has_ingress(spec: &AppSpec) -> bool {
    with_prefix(spec, INGRESS_PREFIX).next().is_some()
}

/// Parses an app's ingress labels.
pub fn ingress(spec: &AppSpec) -> Ingress {
    let mut found = Ingress::default();
    let mut declared: BTreeMap<usize, BTreeMap<&str, &str>> = BTreeMap::new();
    for (label, value) in with_prefix(spec, INGRESS_PREFIX) {
        let is_known = |field: &str| HTTP_FIELDS.contains(&field) || OTHER_FIELDS.contains(&field);
        let why = match split_numbered(&label[INGRESS_PREFIX.len()..]) {
            Some((n, _)) if n >= ROUTES_MAX => format!("exceeds the limit of {ROUTES_MAX} routes, numbered from 0"),
            Some((n, field)) if is_known(field) => {
                declared.entry(n).or_default().insert(field, value);
                continue;
            }
            _ => format!(
                "is not a route label: use {INGRESS_PREFIX}0_ followed by one of {}, {}",
                HTTP_FIELDS.join(", "),
                OTHER_FIELDS.join(", ")
            ),
        };
        found.errors.push(LabelProblem { label: label.to_owned(), why });
    }
    let mut names = std::collections::BTreeSet::new();
    for (n, fields) in declared {
        let main = if fields.contains_key("TCP") { "TCP" } else { "HOST" };
        let route = Fields { spec, fields }.route().and_then(|route| {
            let name = route.name();
            if names.insert(name.clone()) { Ok(route) } else { Err((main, format!("repeats the route {name}"))) }
        });
        match route {
            Ok(route) => found.routes.push(route),
            Err((field, why)) => found.errors.push(LabelProblem { label: label(n, field), why }),
        }
    }
    found
}

/// Returns the labels that declare `route` as an app's `n`th route. Its certificate is automatic unless TLS is off.
pub fn ingress_labels(n: usize, route: &HttpRoute) -> impl Iterator<Item = (String, String)> + use<> {
    let has_tls = route.tls != Tls::Off;
    let fields = [
        ("HOST", Some(route.host.clone())),
        ("PATH", (route.path != "/").then(|| route.path.clone())),
        ("STRIP_PATH", route.strip_path.then(|| true.to_string())),
        ("PORT_INDEX", (route.port != 0).then(|| route.port.to_string())),
        ("TLS", (!has_tls).then(|| "off".to_owned())),
        ("REDIRECT", (route.redirect != has_tls).then(|| route.redirect.to_string())),
        ("STICKY", route.sticky.then(|| true.to_string())),
    ];
    fields.into_iter().filter_map(move |(field, value)| Some((label(n, field), value?)))
}

fn label(n: usize, field: &str) -> String {
    format!("{INGRESS_PREFIX}{n}_{field}")
}

/// Returns the number on which the app listens for a port, if it is the same for all instances.
const fn listening_port(network: &Network, port: &PortSpec) -> Option<u16> {
    match (network, port.container_port, port.host_port) {
        (Network::Host, _, HostPortSpec::Fixed(number)) | (_, 0, HostPortSpec::Fixed(number)) => Some(number),
        (Network::Host, ..) | (_, 0, _) => None,
        (_, number, _) => Some(number),
    }
}

/// Returns whether the app binds this TCP port on its nodes, so that a gateway cannot.
pub(super) fn binds(spec: &AppSpec, number: u16) -> bool {
    spec.run.ports.iter().any(|it| it.protocol.has_tcp() && it.host_port == HostPortSpec::Fixed(number))
}

/// A field and its problem.
type FieldError = (&'static str, String);

/// The labels of one route, by field.
struct Fields<'a> {
    spec: &'a AppSpec,
    fields: BTreeMap<&'a str, &'a str>,
}

impl Fields<'_> {
    fn get(&self, field: &str) -> Option<&str> {
        self.fields.get(field).copied()
    }

    fn route(&self) -> Result<Route, FieldError> {
        let main = if self.get("TCP").is_some() { "TCP" } else { "HOST" };
        if self.spec.policy.is_job() {
            return Err((
                main,
                "is not allowed for a job, which runs to completion and receives no traffic".to_owned(),
            ));
        }
        match (self.get("TCP"), self.get("HOST")) {
            (Some(listen), _) => self.tcp(listen).map(Route::Tcp),
            (None, Some(host)) => self.http(host).map(Route::Http),
            (None, None) => {
                Err((main, "is required: a route needs a host name, or a TCP port to listen on".to_owned()))
            }
        }
    }

    fn tcp(&self, listen: &str) -> Result<TcpRoute, FieldError> {
        if let Some(field) = HTTP_FIELDS.into_iter().find(|it| self.get(it).is_some()) {
            return Err((
                field,
                "applies only to HTTP routes: a TCP route forwards every connection as it is".to_owned(),
            ));
        }
        let listen = listen.parse().ok().filter(|it| *it != 0);
        let listen = listen.ok_or_else(|| ("TCP", "must be a port number from 1 to 65535".to_owned()))?;
        if binds(self.spec, listen) {
            return Err(("TCP", format!("conflicts with the app's fixed host port {listen}: remove that host port")));
        }
        Ok(TcpRoute { listen, port: self.port("TCP")?, http: false })
    }

    fn http(&self, host: &str) -> Result<HttpRoute, FieldError> {
        let host = parse_host(host).map_err(|why| ("HOST", why.to_owned()))?;
        let path = parse_path(self.get("PATH").unwrap_or("/")).map_err(|why| ("PATH", why.to_owned()))?;
        let tls = self.tls(&host)?;
        Ok(HttpRoute {
            strip_path: self.flag("STRIP_PATH")?.unwrap_or(false),
            port: self.port("HOST")?,
            redirect: self.flag("REDIRECT")?.unwrap_or(tls != Tls::Off),
            sticky: self.flag("STICKY")?.unwrap_or(false),
            host,
            path,
            tls,
        })
    }

    fn tls(&self, host: &str) -> Result<Tls, FieldError> {
        match (self.get("TLS"), self.get("TLS_SECRET")) {
            (Some(_), Some(_)) => Err(("TLS", "must be omitted when a secret holds the certificate".to_owned())),
            (None, Some(name)) => {
                let path = PathId::parse(name).ok().filter(|it| !it.is_root());
                path.map(Tls::Secret)
                    .ok_or_else(|| ("TLS_SECRET", "must name a secret, such as 'pay/certificate'".to_owned()))
            }
            (None | Some("auto"), None) if is_certifiable(host) => Ok(Tls::Auto),
            (Some("auto"), None) => Err(("TLS", format!("cannot be 'auto': no certificate can be issued for {host}"))),
            (None | Some("off"), None) => Ok(Tls::Off),
            (Some(_), None) => Err(("TLS", "must be 'auto' or 'off'".to_owned())),
        }
    }

    fn flag(&self, field: &'static str) -> Result<Option<bool>, FieldError> {
        self.get(field).map(str::parse).transpose().map_err(|_| (field, "must be 'true' or 'false'".to_owned()))
    }

    /// Returns the index of the route's port. A missing port is reported at the field `main`.
    fn port(&self, main: &'static str) -> Result<usize, FieldError> {
        let run = &self.spec.run;
        let usable = || run.ports.iter().enumerate().filter(|(_, it)| it.protocol.has_tcp());
        let Some((first, _)) = usable().next() else {
            return Err((main, "has no port to forward to: declare the TCP port that the app listens on".to_owned()));
        };
        let number = |port: &PortSpec| listening_port(&run.network, port).map(|it| it.to_string());
        match (self.get("PORT"), self.get("PORT_INDEX")) {
            (None, None) => Ok(first),
            (Some(_), Some(_)) => Err(("PORT_INDEX", "must be omitted when the route names its port".to_owned())),
            (None, Some(index)) => usable()
                .map(|(n, _)| n)
                .find(|n| n.to_string() == index)
                .ok_or_else(|| ("PORT_INDEX", "must be the index of one of the app's TCP ports, from 0".to_owned())),
            (Some(wanted), None) => {
                let named = usable().find(|(_, it)| it.name.as_deref() == Some(wanted));
                let found = named.or_else(|| usable().find(|(_, it)| number(it).as_deref() == Some(wanted)));
                found.map(|(n, _)| n).ok_or_else(|| {
                    let known: Vec<String> =
                        usable().flat_map(|(_, it)| [it.name.clone(), number(it)]).flatten().collect();
                    let known = if known.is_empty() { "give the port a name".to_owned() } else { known.join(", ") };
                    ("PORT", format!("must be the name or number of one of the app's TCP ports: {known}"))
                })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{JOB_LABEL, Protocol, testing};

    /// An app with the ports `dns` (UDP 53), `http` (8080) and 9090.
    fn app(labels: &[(&str, &str)]) -> AppSpec {
        let mut spec = testing::app("/pay/api", 0);
        spec.run.network = Network::Bridge;
        let port = |name: Option<&str>, container_port, protocol| PortSpec {
            name: name.map(str::to_owned),
            container_port,
            protocol,
            ..testing::port()
        };
        spec.run.ports = vec![
            port(Some("dns"), 53, Protocol::Udp),
            port(Some("http"), 8080, Protocol::Tcp),
            PortSpec { host_port: HostPortSpec::Fixed(9999), ..port(None, 9090, Protocol::Tcp) },
        ];
        spec.policy.labels =
            labels.iter().map(|(name, it)| (format!("{INGRESS_PREFIX}{name}"), (*it).to_owned())).collect();
        spec
    }

    fn http(labels: &[(&str, &str)]) -> HttpRoute {
        match &ingress(&app(labels)).routes[..] {
            [Route::Http(route)] => route.clone(),
            other => panic!("{labels:?} gave {other:?}"),
        }
    }

    #[test]
    fn host_alone_gives_https_on_the_first_tcp_port() {
        let route = http(&[("0_HOST", "Pay.example.com")]);
        assert_eq!((&*route.host, &*route.path, route.port), ("pay.example.com", "/", 1));
        assert_eq!((route.tls, route.redirect), (Tls::Auto, true));
        for host in ["*", "10.0.0.1"] {
            let route = http(&[("0_HOST", host)]);
            assert_eq!((route.tls, route.redirect), (Tls::Off, false));
        }
    }

    #[test]
    fn ports_and_secrets_are_resolved() {
        assert_eq!(http(&[("0_HOST", "a"), ("0_PORT", "http")]).port, 1);
        assert_eq!(http(&[("0_HOST", "a"), ("0_PORT", "9090")]).port, 2);
        let secret = Tls::Secret(PathId::parse("/pay/cert").unwrap());
        assert_eq!(http(&[("0_HOST", "a"), ("0_TLS_SECRET", "pay/cert")]).tls, secret);
        let tcp = Route::Tcp(TcpRoute { listen: 5432, port: 2, http: false });
        assert_eq!(ingress(&app(&[("7_TCP", "5432"), ("7_PORT_INDEX", "2")])).routes, [tcp]);
    }

    #[test]
    fn written_labels_read_back() {
        let plain = http(&[("0_HOST", "a.b")]);
        let changed = HttpRoute { path: "/x".to_owned(), strip_path: true, port: 2, sticky: true, ..plain.clone() };
        for route in [HttpRoute { tls: Tls::Off, ..changed }, HttpRoute { redirect: false, ..plain.clone() }, plain] {
            let mut spec = app(&[]);
            spec.policy.labels.extend(ingress_labels(3, &route));
            assert_eq!(ingress(&spec).routes, [Route::Http(route)]);
        }
    }

    #[test]
    fn errors_name_their_label() {
        for (labels, wrong) in [
            (&[("HOST", "a")][..], "HOST"),
            (&[("00_HOST", "a")], "00_HOST"),
            (&[("100_HOST", "a")], "100_HOST"),
            (&[("0_HOST", "a"), ("0_HOTS", "a")], "0_HOTS"),
            (&[("0_PATH", "/a")], "0_HOST"),
            (&[("0_HOST", "a"), ("0_PORT", "dns")], "0_PORT"),
            (&[("0_HOST", "a"), ("0_PORT_INDEX", "3")], "0_PORT_INDEX"),
            (&[("0_HOST", "a"), ("0_STICKY", "yes")], "0_STICKY"),
            (&[("0_HOST", "*"), ("0_TLS", "auto")], "0_TLS"),
            (&[("0_HOST", "a"), ("1_HOST", "A."), ("1_PATH", "/")], "1_HOST"),
            (&[("0_TCP", "1"), ("0_HOST", "a")], "0_HOST"),
            (&[("0_TCP", "0")], "0_TCP"),
            (&[("0_TCP", "9999")], "0_TCP"),
        ] {
            let found: Vec<String> = ingress(&app(labels)).errors.into_iter().map(|it| it.label).collect();
            assert_eq!(found, [format!("{INGRESS_PREFIX}{wrong}")], "{labels:?}");
        }
        let mut job = app(&[("0_HOST", "a")]);
        job.policy.labels.insert(JOB_LABEL.to_owned(), "true".to_owned());
        assert!(ingress(&job).errors[0].why.contains("job"));
    }
}
