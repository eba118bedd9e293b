//! Converts a service's `ports` and `expose`.

use super::forms::items;
use super::service::AppBuilder;
use crate::{Field, Node, Position};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// Larger port ranges are not imported.
const RANGE_MAX: u16 = 100;

/// The default TCP ports of a gateway, of a server's API, and of the gateway of `ekiden dev`.
const OWN_PORTS: [u16; 5] = [80, 443, 8080, 8000, 8443];

/// A container port.
#[derive(Debug, Default)]
struct Port {
    at: Position,
    name: Option<String>,
    target: u16,
    /// The host port or range as the Compose file has it.
    published: Option<String>,
    /// The host port, if it is fixed.
    host: Option<u16>,
    is_published: bool,
    protocol: Option<String>,
}

impl AppBuilder<'_> {
    /// Converts the ports of a service that has these names.
    pub(super) fn ports(&mut self, service: &Node, names: &[String]) {
        let [published, exposed] = ["ports", "expose"].map(|key| service.get(key).map(items).unwrap_or_default());
        let mut ports: Vec<Port> = published.iter().flat_map(|it| self.port(it)).collect();
        let n_published = ports.len();
        let mut seen: BTreeSet<_> = ports.iter().map(|it| (it.target, it.protocol.clone())).collect();
        for it in exposed.iter().flat_map(|it| self.port(it)) {
            if seen.insert((it.target, it.protocol.clone())) {
                ports.push(Port { is_published: false, ..it });
            }
        }
        self.check_udp(service, &ports, n_published, names);
        let tcp_ports = |ports: &[Port]| -> Vec<(Position, u16)> {
            ports.iter().filter(|it| it.protocol.is_none()).map(|it| (it.at, it.target)).collect()
        };
        for (at, target) in self.suggest_routes(service, &tcp_ports(&ports), &tcp_ports(&ports[n_published..])) {
            if seen.insert((target, None)) {
                ports.push(Port { at, target, ..Port::default() });
            }
        }
        self.write_ports(&ports);
    }

    /// Reports UDP traffic from other services, which service names do not carry. The first `n_published` ports are
    /// those of `ports`.
    fn check_udp(&mut self, service: &Node, ports: &[Port], n_published: usize, names: &[String]) {
        let (project, own) = (self.project, self.service);
        let is_called = |before: &str, after: &str| {
            names.iter().any(|name| project.mentions.by_others(&format!("{before}{name}{after}"), own))
        };
        let tcp: BTreeSet<u16> = ports.iter().filter(|it| it.protocol.is_none()).map(|it| it.target).collect();
        let is_used = |(n, port): &(usize, &Port)| {
            let is_named = is_called("", &format!(":{}", port.target)) || (tcp.is_empty() && is_called("", ""));
            let is_exposed = *n >= n_published && project.services.len() > 1;
            port.protocol.is_some() && (is_exposed || (is_named && !tcp.contains(&port.target)))
        };
        let at = ports.iter().enumerate().find(is_used).map(|it| it.1.at);
        if let Some(at) = at.or_else(|| is_called("udp://", "").then_some(service.at)) {
            let what = "service names carry only TCP, so other services cannot send UDP to it; use TCP, or publish the \
                 port and send to the node's address";
            self.block(&Field { name: "udp".to_owned(), at, node: Node::text(at, "") }, what);
        }
    }

    /// Parses `8080:80`, `127.0.0.1:8080:80/udp`, `3000-3005` or a map.
    fn port(&mut self, node: &Node) -> Vec<Port> {
        let wrong = || Field { name: "ports".to_owned(), at: node.at, node: node.clone() };
        let mut port = Port { at: node.at, is_published: true, ..Port::default() };
        let address;
        let target = if let Some(fields) = node.fields() {
            let of = |name| node.get(name).and_then(Node::as_written).map(str::to_owned);
            for it in fields {
                match it.name.as_str() {
                    // `mode` selects Swarm's ingress routing, which a load balancer replaces here.
                    "target" | "published" | "host_ip" | "protocol" | "name" | "mode" | "app_protocol" => {}
                    _ => self.invalid_value(it),
                }
            }
            (port.name, port.published, port.protocol, address) =
                (of("name"), of("published"), of("protocol"), of("host_ip"));
            of("target").unwrap_or_default()
        } else {
            let text = node.as_written().unwrap_or_default();
            let (text, protocol) = text.split_once('/').map_or((text, None), |(it, rest)| (it, Some(rest.to_owned())));
            port.protocol = protocol;
            let (outside, target) = text.rsplit_once(':').map_or((None, text), |(it, rest)| (Some(it), rest));
            let (ip, published) = outside.map_or((None, None), |it| match it.rsplit_once(':') {
                Some((ip, published)) => (Some(ip.to_owned()), Some(published)),
                None => (None, Some(it)),
            });
            port.published = published.filter(|it| !it.is_empty()).map(str::to_owned);
            address = ip;
            target.to_owned()
        };
        port.protocol = port.protocol.map(|it| it.to_ascii_lowercase()).filter(|it| it != "tcp");
        let address = address.unwrap_or_default();
        let is_loopback =
            address.starts_with("127.") || address.trim_matches(['[', ']']) == "::1" || address == "localhost";
        if is_loopback {
            let what = "Compose publishes it on loopback only; here only other apps can reach it, unless you \
                     publish it with `host: 0`";
            self.log.differs(node.at, what);
            port.is_published = false;
        } else if !matches!(address.trim_matches(['[', ']']), "" | "0.0.0.0" | "::") {
            let message = format!(
                "the address {address} is dropped, and the port is published on every address of the node; \
                 `host: false` keeps it private"
            );
            self.flag_for_review(node.at, "ports", message);
        }
        let (first, last) = target.split_once('-').unwrap_or((&target, &target));
        match (first.parse::<u16>(), last.parse::<u16>()) {
            (Ok(first), Ok(last)) if first > 0 && last >= first && last - first < RANGE_MAX => {
                let one = |target| Port {
                    target,
                    host: host_port(port.published.as_deref(), (first, last), target),
                    at: port.at,
                    name: port.name.clone(),
                    published: port.published.clone(),
                    is_published: port.is_published,
                    protocol: port.protocol.clone(),
                };
                (first..=last).map(one).collect()
            }
            (Ok(first), Ok(last)) if first > 0 && last >= first => {
                let what = format!("a range can have {RANGE_MAX} ports; narrow it, or use `network_mode: host`");
                self.block(&wrong(), what);
                Vec::new()
            }
            _ => {
                self.invalid_value(&wrong());
                Vec::new()
            }
        }
    }

    fn write_ports(&mut self, ports: &[Port]) {
        let mut named = Map::new();
        let mut has_fixed = false;
        for port in ports {
            let kind = match port.target {
                80 | 3000 | 5000 | 8000 | 8080 => "http".to_owned(),
                443 | 8443 => "https".to_owned(),
                other => format!("port-{other}"),
            };
            let mut name = port.name.as_deref().map_or(kind, super::forms::name);
            if named.contains_key(&name) {
                name = format!("{name}-{}{}", port.target, port.protocol.as_deref().unwrap_or_default());
            }
            if named.contains_key(&name) {
                name = format!("{name}-{}", named.len());
            }
            let value = match (port.is_published, &port.protocol) {
                (false, None) => json!(port.target),
                (false, Some(protocol)) => json!(format!("{}/{protocol}", port.target)),
                (true, protocol) => {
                    let host = self.host_port(port);
                    has_fixed |= host != 0;
                    let mut value = json!({ "port": port.target, "host": host });
                    if let Some(protocol) = protocol {
                        value["protocol"] = protocol.as_str().into();
                    }
                    value
                }
            };
            named.insert(name, value);
        }
        if has_fixed {
            self.stop_before_update();
        }
        if !named.is_empty() {
            self.put("ports", Value::Object(named));
        }
    }

    /// Returns the host port of a published port, or 0 for a free one.
    fn host_port(&mut self, port: &Port) -> u16 {
        let Some(written) = port.published.as_deref().filter(|it| *it != "0") else { return 0 };
        let why = match port.host {
            None => format!("a port cannot be chosen from {written}"),
            Some(host) if self.has_replicas() => format!("only one replica on a node can have port {host}"),
            Some(host) if port.protocol.is_none() && OWN_PORTS.contains(&host) => {
                format!("Ekiden itself listens on port {host} by default")
            }
            Some(host) => return host,
        };
        let what = format!(
            "{why}, so the app gets a free host port, which `ekiden app show` prints; for a stable address, add \
             `ingress` or set `host`"
        );
        self.flag_for_review(port.at, "ports", what);
        0
    }

    /// Makes an update stop the old instance first, as Compose does, because the new one needs its ports on the node.
    pub(super) fn stop_before_update(&mut self) {
        if !self.is_job() {
            self.put("update", json!({ "minHealthy": 0, "maxExtra": 0 }));
        }
    }
}

/// Returns the host port for `target` of the container's `range`, unless Docker chooses one.
fn host_port(published: Option<&str>, range: (u16, u16), target: u16) -> Option<u16> {
    let published = published?;
    let (first, last) = published.split_once('-').unwrap_or((published, published));
    let (first, last) = (first.parse::<u16>().ok()?, last.parse::<u16>().ok()?);
    (last.checked_sub(first)? == range.1 - range.0).then(|| first + (target - range.0))
}
