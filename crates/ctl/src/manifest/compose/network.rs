//! Converts a service's ports, networks and health check.

use super::forms::{is_true, items, pairs, texts};
use super::service::AppBuilder;
use crate::manifest::appfile::{self, Field, Node, Position};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// Larger port ranges are not imported.
const RANGE_MAX: u16 = 100;

/// A container port.
#[derive(Debug, Default)]
struct Port {
    at: Position,
    name: Option<String>,
    target: u16,
    /// The host port in the Compose file, if it is fixed.
    published: Option<String>,
    is_published: bool,
    protocol: Option<String>,
}

impl AppBuilder<'_> {
    /// Converts the network, host name and ports.
    pub(super) fn network(&mut self, service: &Node) {
        let key =
            |name: &str| service.fields().unwrap_or_default().iter().find(|it| it.name == name && !it.node.is_null());
        if let Some(mode) = key("network_mode") {
            self.mode(mode);
        }
        if let Some(networks) = key("networks") {
            self.networks(networks);
        }
        let is_named = !self.fields.contains_key("network");
        if is_named {
            self.parameters.push(("hostname", self.service.to_owned()));
        }
        if let Some(hostname) = key("hostname") {
            if !is_named {
                self.option("hostname", &hostname.node);
            } else if hostname.node.as_written() != Some(self.service) {
                let what = format!("the host name is `{}`, because other apps resolve it by that name", self.service);
                self.log.differs(hostname.at, what);
            }
        }
        let published = key("ports").map(|it| items(&it.node)).unwrap_or_default();
        let exposed = key("expose").map(|it| items(&it.node)).unwrap_or_default();
        let mut ports: Vec<Port> = published.iter().flat_map(|it| self.port(it)).collect();
        let mut seen: BTreeSet<_> = ports.iter().map(|it| (it.target, it.protocol.clone())).collect();
        for it in exposed.iter().flat_map(|it| self.port(it)) {
            if seen.insert((it.target, it.protocol.clone())) {
                ports.push(Port { is_published: false, ..it });
            }
        }
        self.ports(&ports, is_named);
    }

    fn mode(&mut self, key: &Field) {
        match key.node.as_written().unwrap_or_default() {
            "bridge" | "default" => self.put("network", "bridge"),
            "host" => self.skip(key, "set `network: host` to use the host network, where `ports` are host ports"),
            "none" => self.skip(key, "every app has a network; omit `ports` to keep it unreachable"),
            _ => self.skip(key, "containers that share a network namespace must be in one pod; see `ekiden help pod`"),
        }
    }

    /// Puts all apps on one network.
    fn networks(&mut self, key: &Field) {
        let networks = pairs(&key.node);
        if networks.iter().any(|it| it.name != "default") {
            let what =
                format!("all apps in the file share one network, `{}`, and can reach each other", self.project.name);
            self.log.differs(key.at, what);
        }
        for it in networks.iter().flat_map(|it| it.node.fields().unwrap_or_default()) {
            if it.name == "aliases" {
                let others: Vec<_> = texts(&it.node).into_iter().filter(|it| *it != self.service).collect();
                if !others.is_empty() {
                    let what = format!(
                        "the app resolves only as `{}`; use that name instead of {}",
                        self.service,
                        others.join(", ")
                    );
                    self.skip(it, what);
                }
            } else {
                self.skip(it, "Docker assigns container addresses");
            }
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
        // On Docker's default bridge, every port is published.
        if is_loopback && !self.fields.contains_key("network") {
            let what = "Compose publishes it on loopback only; here only apps in this file can reach it, unless you \
                     publish it with `host: 0`";
            self.log.differs(node.at, what);
            port.is_published = false;
        } else if !matches!(address.trim_matches(['[', ']']), "" | "0.0.0.0" | "::") {
            let message = format!(
                "the address {address} is dropped, and the port is published on every address of the node; on a \
                 named network, `host: false` keeps it private"
            );
            self.flag_for_review(node.at, "ports", message);
        }
        let (first, last) = target.split_once('-').unwrap_or((&target, &target));
        match (first.parse::<u16>(), last.parse::<u16>()) {
            (Ok(first), Ok(last)) if first > 0 && last >= first && last - first < RANGE_MAX => {
                let one = |target| Port {
                    target,
                    at: port.at,
                    name: port.name.clone(),
                    published: port.published.clone(),
                    is_published: port.is_published,
                    protocol: port.protocol.clone(),
                };
                (first..=last).map(one).collect()
            }
            _ => {
                self.invalid_value(&wrong());
                Vec::new()
            }
        }
    }

    fn ports(&mut self, ports: &[Port], is_named: bool) {
        let mut named = Map::new();
        let mut fixed = Vec::new();
        for port in ports {
            let kind = match port.target {
                80 | 3000 | 5000 | 8000 | 8080 => "http".to_owned(),
                443 | 8443 => "https".to_owned(),
                other => format!("port-{other}"),
            };
            let name = port.name.as_deref().map_or(kind, super::forms::name);
            let name = if named.contains_key(&name) {
                format!("{name}-{}{}", port.target, port.protocol.as_deref().unwrap_or_default())
            } else {
                name
            };
            // On a named network, a port is published only if it has a host port.
            let host = if port.is_published { json!(0) } else { json!(false) };
            let value = match (&port.protocol, is_named) {
                (None, false) => json!(port.target),
                (None, true) => json!({ "port": port.target, "host": host }),
                (Some(protocol), false) => json!(format!("{}/{protocol}", port.target)),
                (Some(protocol), true) => json!({ "port": port.target, "host": host, "protocol": protocol }),
            };
            named.insert(name, value);
            fixed.extend(port.published.clone().filter(|_| port.is_published).map(|it| (port.at, it)));
        }
        if let Some((at, first)) = fixed.first() {
            let mut all: Vec<&str> = fixed.iter().map(|it| it.1.as_str()).collect();
            all.dedup();
            let what = format!(
                "Compose publishes {}; Ekiden assigns a free host port, which `ekiden app show` prints. Set `host: \
                 {first}` for a fixed port, which limits the app to one instance per node",
                all.join(", ")
            );
            self.flag_for_review(*at, "ports", what);
        }
        if !fixed.is_empty() && !self.fields.contains_key("health") {
            let what = "Without a health check, an instance counts as healthy as soon as it starts. Add `health: \
                 { http: / }` to check it first.";
            self.comments.push(("ports", what.to_owned()));
        }
        // Many programs listen on $PORT, which would otherwise be the host port.
        if let Some(first) = ports.first().filter(|it| it.is_published) {
            let env = self.fields.entry("env").or_insert_with(|| json!({}));
            if env.get("PORT").is_none() {
                env["PORT"] = first.target.to_string().into();
                let message = format!(
                    "`PORT` is set to {}, the first container port; Compose does not set it, and Ekiden would otherwise set it \
                     to the node's port",
                    first.target
                );
                self.flag_for_review(first.at, "env", message);
            }
        }
        if !named.is_empty() {
            self.put("ports", Value::Object(named));
        }
    }

    /// Converts `healthcheck` to a command check, which runs in the container as in Compose.
    pub(super) fn health(&mut self, node: &Node) {
        let mut health = Map::new();
        for key in node.fields().unwrap_or_default() {
            self.log.imported(key);
            let (name, value) = match key.name.as_str() {
                "disable" if is_true(&key.node) => return,
                "disable" => continue,
                // This disables the image's own check, which Ekiden never runs.
                "test"
                    if key.node.as_written().is_none() && texts(&key.node).first().is_some_and(|it| it == "NONE") =>
                {
                    return;
                }
                "test" => ("command", self.health_command(key).map(Value::from)),
                // Docker reads zero as its default.
                "interval" | "timeout" | "retries" if super::forms::seconds(&key.node) == Some(0) => continue,
                "interval" => ("interval", self.health_time(key)),
                "timeout" => ("timeout", self.health_time(key)),
                "start_period" => ("grace", self.health_time(key)),
                "retries" => {
                    ("max_failures", key.node.as_written().and_then(|it| it.parse::<u64>().ok()).map(Value::from))
                }
                "start_interval" => {
                    self.log.differs(
                        key.at,
                        "until it first passes, the check runs at growing intervals, starting at 100 ms",
                    );
                    continue;
                }
                _ => ("", None),
            };
            match value {
                Some(value) => drop(health.insert(name.to_owned(), value)),
                None => self.invalid_value(key),
            }
        }
        if health.contains_key("command") {
            self.put("health", Value::Object(health));
        } else if node.get("test").is_none() {
            let key = Field { name: "healthcheck".to_owned(), at: node.at, node: node.clone() };
            self.skip(
                &key,
                "it has no `test`, and Ekiden does not run the image's own check; add `health: { command: ... }`",
            );
        }
    }

    fn health_time(&mut self, key: &Field) -> Option<Value> {
        self.whole_seconds(key).map(|it| appfile::time(it).into())
    }

    /// Converts a health check's `test` to a shell command.
    fn health_command(&mut self, test: &Field) -> Option<String> {
        let words = texts(&test.node);
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        match (test.node.as_written(), &words[..]) {
            (Some(line), _) => Some(line.to_owned()),
            (None, ["CMD-SHELL", line]) => Some((*line).to_owned()),
            (None, ["CMD-SHELL", parts @ ..]) if !parts.is_empty() => {
                let message =
                    "`CMD-SHELL` takes one line, and Docker runs only the first item; the items are joined with spaces";
                self.flag_for_review(test.at, "health", message);
                Some(parts.join(" "))
            }
            (None, ["CMD", rest @ ..]) if !rest.is_empty() => shlex::try_join(rest.iter().copied()).ok(),
            _ => None,
        }
    }
}
