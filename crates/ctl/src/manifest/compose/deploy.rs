//! How many instances there are, what each may take, where they go, and how one version replaces another.

use super::forms::{amount, seconds, time};
use super::service::App;
use crate::manifest::appfile::{Field, Node};
use serde_json::{Map, Value, json};

impl App<'_> {
    /// All that stands in `deploy`.
    pub(super) fn deploy(&mut self, node: &Node) {
        for key in node.fields().unwrap_or_default() {
            self.log.taken(key);
            match key.name.as_str() {
                "replicas" => self.instances(key),
                "mode" if key.node.as_written() == Some("global") => {
                    self.place("unique", "hostname", None);
                    self.ask(
                        key.at,
                        "instances",
                        "Compose runs one on each node: say how many there are by `instances`",
                    );
                    self.fields.entry("instances").or_insert_with(|| json!(1));
                }
                "endpoint_mode" => {
                    self.log.differs(key.at, "others find an app by its name, and are given all its addresses");
                }
                "labels" => self.labels(&key.node),
                "resources" => self.resources(&key.node),
                "placement" => self.placement(&key.node),
                "restart_policy" => self.restart_policy(&key.node),
                "rollback_config" => self.log.differs(key.at, "an app goes back as it goes on: by `update`"),
                // What it means for updates depends on all the rest.
                "mode" | "update_config" => {}
                name if name.starts_with("x-") => {}
                _ => self.not_understood(key),
            }
        }
    }

    pub(super) fn instances(&mut self, key: &Field) {
        match key.node.as_written().and_then(|it| it.parse::<u32>().ok()) {
            Some(n) => self.put("instances", n),
            None => self.not_understood(key),
        }
    }

    fn resources(&mut self, node: &Node) {
        // What is kept free for an instance is what the scheduler counts with.
        for (kind, keys) in [("limits", node.get("limits")), ("reservations", node.get("reservations"))] {
            for key in keys.and_then(Node::fields).unwrap_or_default() {
                self.log.taken(key);
                match (key.name.as_str(), kind) {
                    ("cpus", _) => self.cpus(key),
                    ("memory", "limits") => self.memory(key),
                    ("memory", _) => self.reservation(key),
                    ("pids", _) => self.option("pids-limit", &key.node),
                    ("devices" | "generic_resources", _) => {
                        let what = "devices are not counted: hold the app to nodes that have them, by `place: { only: { gpu: … } }`";
                        self.left(key, what);
                    }
                    _ => self.not_understood(key),
                }
            }
        }
    }

    /// A share, which is kept for an instance; the last word counts, that of reservations.
    pub(super) fn cpus(&mut self, key: &Field) {
        match key.node.as_written().and_then(|it| it.parse::<f64>().ok()) {
            Some(cpus) if cpus > 0.0 => {
                self.log.differs(key.at, "so much is kept for it; it may have more while others do not need theirs");
                self.put("cpus", cpus);
            }
            Some(_) => {}
            None => self.not_understood(key),
        }
    }

    pub(super) fn memory(&mut self, key: &Field) {
        match amount(&key.node) {
            // Zero means no limit.
            _ if key.node.as_written() == Some("0") => {}
            Some(amount) => self.put("mem", amount),
            None => self.not_understood(key),
        }
    }

    /// What is kept for an instance is also what it cannot exceed, unless a limit says more.
    pub(super) fn reservation(&mut self, key: &Field) {
        if self.fields.contains_key("mem") {
            self.log.differs(key.at, "all that the limit allows is kept for it");
        } else {
            self.log.differs(key.at, "it cannot exceed this: `mem` is both");
            self.memory(key);
        }
    }

    fn placement(&mut self, node: &Node) {
        for key in node.fields().unwrap_or_default() {
            self.log.taken(key);
            match key.name.as_str() {
                "constraints" => super::forms::items(&key.node).iter().for_each(|it| self.constraint(it)),
                "preferences" => {
                    for it in super::forms::items(&key.node) {
                        match it.get("spread").and_then(Node::as_written).and_then(attribute) {
                            Some(attribute) => self.place("spread", attribute, None),
                            None => self.not_understood(&Field { name: "preferences".to_owned(), at: it.at, node: it }),
                        }
                    }
                }
                "max_replicas_per_node" => {
                    let n = key.node.as_written().and_then(|it| it.parse::<u32>().ok());
                    self.place("max", "hostname", Some(json!(n.unwrap_or(1))));
                }
                _ => self.not_understood(key),
            }
        }
    }

    /// `node.labels.disk == ssd`
    fn constraint(&mut self, node: &Node) {
        let key = Field { name: "constraints".to_owned(), at: node.at, node: node.clone() };
        let text = node.as_written().unwrap_or_default();
        let split = |operator| text.split_once(operator).map(|(name, value): (&str, &str)| (name.trim(), value.trim()));
        let (kind, split) = split("==").map_or(("not", split("!=")), |it| ("only", Some(it)));
        match split.map(|(name, value)| (name, attribute(name), value)) {
            Some((_, Some(attribute), value)) => self.place(kind, attribute, Some(json!(value))),
            Some(("node.role" | "node.platform.os" | "node.platform.arch" | "node.id", ..)) => {
                self.left(&key, "give such nodes an attribute, and name that in `place`: `{ only: { disk: ssd } }`");
            }
            _ => self.not_understood(&key),
        }
    }

    /// Says one thing about nodes: a list of attributes, or a map with their values.
    fn place(&mut self, kind: &str, attribute: &str, value: Option<Value>) {
        let place = self.fields.entry("place").or_insert_with(|| json!({}));
        let there = &mut place[kind];
        match (value, &mut *there) {
            (None, Value::Array(list)) => list.push(attribute.into()),
            (None, _) => *there = json!([attribute]),
            (Some(value), Value::Object(map)) => match map.get_mut(attribute) {
                Some(Value::Array(values)) => values.push(value),
                Some(one) => *one = json!([one.clone(), value]),
                None => drop(map.insert(attribute.to_owned(), value)),
            },
            (Some(value), _) => *there = json!({ attribute: value }),
        }
    }

    fn restart_policy(&mut self, node: &Node) {
        for key in node.fields().unwrap_or_default() {
            self.log.taken(key);
            match (key.name.as_str(), key.node.as_written()) {
                ("condition", Some("any")) => {}
                ("condition" | "max_attempts", _) => {
                    self.log
                        .differs(key.at, "an app always runs: what ends is started again, ever later where it fails");
                }
                ("delay", _) => match time(&key.node) {
                    Some(delay) => self.put("restart", json!({ "backoff": delay })),
                    None => self.not_understood(key),
                },
                ("window", _) => {
                    self.log.differs(
                        key.at,
                        "the delay goes when an instance has lived for as long as it was; see `restart`",
                    );
                }
                _ => self.not_understood(key),
            }
        }
    }

    /// How one version replaces another: so many at once, and which goes first.
    pub(super) fn update(&mut self, service: &Node) {
        let Some(node) = service.get("deploy").and_then(|it| it.get("update_config")) else { return };
        let instances = self.fields.get("instances").and_then(Value::as_u64).unwrap_or(1);
        let of = |name: &str| node.get(name).and_then(Node::as_written);
        let at_once = of("parallelism").and_then(|it| it.parse::<u64>().ok()).unwrap_or(1);
        let at_once = if at_once == 0 { instances } else { at_once.min(instances) };
        let mut update = Map::new();
        let volumes = self.fields.get("volumes").and_then(Value::as_object);
        let has_data = volumes.is_some_and(|it| it.values().any(|it| it.get("size").is_some()));
        if of("order") == Some("start-first") && !has_data {
            update.insert("minHealthy".to_owned(), "100%".into());
            update.insert("maxExtra".to_owned(), at_once.into());
        } else {
            update.insert("minHealthy".to_owned(), (instances - at_once).into());
            update.insert("maxExtra".to_owned(), 0.into());
        }
        for key in node.fields().unwrap_or_default() {
            self.log.taken(key);
            match (key.name.as_str(), key.node.as_written()) {
                ("order", Some("start-first")) if has_data => {
                    self.log.differs(key.at, "who has the volumes ends first, for they go to the next one");
                }
                ("parallelism" | "order", _) | ("failure_action", Some("pause")) => {}
                ("failure_action", Some("rollback")) => drop(update.insert("autoRollback".to_owned(), true.into())),
                ("failure_action" | "max_failure_ratio", _) => {
                    self.log.differs(
                        key.at,
                        "where one instance fails the deployment waits, and has failed after its deadline",
                    );
                }
                ("monitor", _) => match time(&key.node) {
                    Some(it) => drop(update.insert("minLive".to_owned(), it.into())),
                    None => self.not_understood(key),
                },
                ("delay", _) if seconds(&key.node) == Some(0) => {}
                ("delay", _) => {
                    self.log.differs(
                        key.at,
                        "the next ones follow when the new ones have lived for a while: `minLive` says how long",
                    );
                }
                _ => self.not_understood(key),
            }
        }
        self.put("update", Value::Object(update));
    }
}

/// An attribute of nodes, as constraints name it.
fn attribute(name: &str) -> Option<&str> {
    match name {
        "node.hostname" => Some("hostname"),
        _ => name.strip_prefix("node.labels.").or_else(|| name.strip_prefix("engine.labels.")),
    }
}
