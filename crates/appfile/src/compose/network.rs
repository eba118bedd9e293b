//! Converts a service's ports, networks and health check.

use super::forms::{is_true, items, pairs, texts};
use super::service::AppBuilder;
use crate::{Field, Node, Position};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use wire::settings::{self, AppSettings};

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
    /// Converts the service's names and ports.
    pub(super) fn network(&mut self, service: &Node) {
        let key =
            |name: &str| service.fields().unwrap_or_default().iter().find(|it| it.name == name && !it.node.is_null());
        if let Some(mode) = key("network_mode") {
            self.mode(mode);
        }
        let mut names = vec![self.service.to_owned()];
        names.extend(key("networks").map(|it| self.networks(it)).unwrap_or_default());
        let others = ["container_name", "hostname"].into_iter().filter_map(|it| key(it)?.node.as_written());
        names.extend(others.map(str::to_owned));
        self.aliases(&names);
        self.hostname(key("hostname"));
        let published = key("ports").map(|it| items(&it.node)).unwrap_or_default();
        let exposed = key("expose").map(|it| items(&it.node)).unwrap_or_default();
        let mut ports: Vec<Port> = published.iter().flat_map(|it| self.port(it)).collect();
        let mut seen: BTreeSet<_> = ports.iter().map(|it| (it.target, it.protocol.clone())).collect();
        for it in exposed.iter().flat_map(|it| self.port(it)) {
            if seen.insert((it.target, it.protocol.clone())) {
                ports.push(Port { is_published: false, ..it });
            }
        }
        self.ports(&ports);
    }

    fn mode(&mut self, key: &Field) {
        match key.node.as_written().unwrap_or_default() {
            "bridge" | "default" => {}
            "host" => self.block(key, "set `network: host` to use the host network, where `ports` are host ports"),
            "none" => self.skip(key, "every app has a network; omit `ports` to keep it unreachable"),
            _ => self.block(key, "containers that share a network namespace must be in one pod; see `ekiden help pod`"),
        }
    }

    /// Returns the service's aliases on all of its networks.
    fn networks(&mut self, key: &Field) -> Vec<String> {
        let (networks, mut aliases) = (pairs(&key.node), Vec::new());
        if networks.iter().any(|it| it.name != "default") {
            self.log.differs(key.at, "all apps in the file can reach each other");
        }
        for it in networks.iter().flat_map(|it| it.node.fields().unwrap_or_default()) {
            if it.name == "aliases" {
                aliases.extend(texts(&it.node));
            } else {
                self.skip(it, "Docker assigns container addresses");
            }
        }
        aliases
    }

    /// Makes the app resolve under the names that Compose gives it, in addition to its own.
    fn aliases(&mut self, names: &[String]) {
        let own = super::forms::name(self.service);
        let names: BTreeSet<String> = names.iter().map(|it| it.to_ascii_lowercase()).collect();
        let aliases: Vec<String> = names.into_iter().filter(|it| !it.is_empty() && *it != own).collect();
        if !aliases.is_empty() {
            settings::set(&mut self.fields, &AppSettings::DECLARED.service_aliases, aliases.join(","));
        }
    }

    /// An app with a volume is always named after its service. Programs such as RabbitMQ store their data under the
    /// host name, and would start empty if it changed.
    fn hostname(&mut self, given: Option<&Field>) {
        let mut volumes = self.fields.get("volumes").and_then(Value::as_object).into_iter().flat_map(Map::values);
        if volumes.any(|it| it.get("secret").is_none() && it["readOnly"] != true) {
            self.parameters.push(("hostname", self.service.to_owned()));
            if let Some(given) = given.filter(|it| it.node.as_written() != Some(self.service)) {
                let what = format!("the host name is `{}`; other apps resolve both names", self.service);
                self.log.differs(given.at, what);
            }
        } else if let Some(given) = given {
            self.option("hostname", &given.node);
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

    fn ports(&mut self, ports: &[Port]) {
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
            let host = if port.is_published { json!(0) } else { json!(false) };
            let mut value = json!({ "port": port.target, "host": host });
            if let Some(protocol) = &port.protocol {
                value["protocol"] = protocol.as_str().into();
                if !port.is_published {
                    let what = "service names carry only TCP; for UDP between apps, publish the port or put them on \
                         a named `network`";
                    self.flag_for_review(port.at, "ports", what.to_owned());
                }
            }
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
                    ("maxFailures", key.node.as_written().and_then(|it| it.parse::<u64>().ok()).map(Value::from))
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
        self.whole_seconds(key).map(|it| crate::time(it).into())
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
