//! Converts a service's `deploy` section: replicas, resources, placement and updates.

use super::forms::{amount, seconds, time};
use super::service::AppBuilder;
use crate::{Field, Node};
use serde_json::{Map, Value, json};

impl AppBuilder<'_> {
    /// Converts the keys of `deploy`.
    pub(super) fn deploy(&mut self, node: &Node) {
        for key in node.fields().unwrap_or_default() {
            self.log.imported(key);
            match key.name.as_str() {
                "replicas" => self.instances(key),
                "mode" if key.node.as_written() == Some("global") => {
                    self.place("unique", "hostname", None);
                    self.flag_for_review(
                        key.at,
                        "instances",
                        "Compose runs one instance on each node; set `instances` to the number of nodes",
                    );
                    self.fields.entry("instances").or_insert_with(|| json!(1));
                }
                "endpoint_mode" => {
                    self.log.differs(key.at, "an app's name resolves to the addresses of all its instances");
                }
                "labels" => self.labels(&key.node),
                "resources" => self.resources(&key.node),
                "placement" => self.placement(&key.node),
                "restart_policy" => self.restart_policy(&key.node),
                "rollback_config" => self.log.differs(key.at, "rollbacks use the same `update` settings as updates"),
                // Handled later, because they depend on the other keys.
                "mode" | "update_config" => {}
                name if name.starts_with("x-") => {}
                _ => self.invalid_value(key),
            }
        }
    }

    pub(super) fn instances(&mut self, key: &Field) {
        match key.node.as_written().and_then(|it| it.parse::<u32>().ok()) {
            Some(n) => self.put("instances", n),
            None => self.invalid_value(key),
        }
    }

    fn resources(&mut self, node: &Node) {
        // Reservations come last so that they win: the scheduler counts reserved resources.
        for (kind, keys) in [("limits", node.get("limits")), ("reservations", node.get("reservations"))] {
            for key in keys.and_then(Node::fields).unwrap_or_default() {
                self.log.imported(key);
                match (key.name.as_str(), kind) {
                    ("cpus", _) => self.cpus(key),
                    ("memory", "limits") => self.memory(key),
                    ("memory", _) => self.reservation(key),
                    ("pids", _) => self.option("pids-limit", &key.node),
                    ("devices" | "generic_resources", _) => {
                        let what = "devices are not scheduled; restrict the app to nodes that have them with `place: { \
                         only: { gpu: … } }`";
                        self.block(key, what);
                    }
                    _ => self.invalid_value(key),
                }
            }
        }
    }

    /// Sets the CPU reservation. The last call wins.
    pub(super) fn cpus(&mut self, key: &Field) {
        match key.node.as_written().and_then(|it| it.parse::<f64>().ok()) {
            Some(cpus) if cpus > 0.0 => {
                self.log.differs(key.at, "this is a reservation; the app can use more CPU when it is idle");
                self.put("cpus", cpus);
            }
            Some(_) => {}
            None => self.invalid_value(key),
        }
    }

    pub(super) fn memory(&mut self, key: &Field) {
        match amount(&key.node) {
            // Zero means no limit.
            _ if key.node.as_written() == Some("0") => {}
            Some(amount) => {
                self.put("mem", amount);
                self.fields.shift_remove("resourceLimits");
            }
            None => self.invalid_value(key),
        }
    }

    /// Reserves memory. `mem` is also the limit if there is one, and that takes precedence.
    pub(super) fn reservation(&mut self, key: &Field) {
        match amount(&key.node) {
            _ if key.node.as_written() == Some("0") => {}
            Some(amount) if self.fields.contains_key("resourceLimits") => self.put("mem", amount),
            Some(_) => self.log.differs(key.at, "the full memory limit is reserved"),
            None => self.invalid_value(key),
        }
    }

    fn placement(&mut self, node: &Node) {
        for key in node.fields().unwrap_or_default() {
            self.log.imported(key);
            match key.name.as_str() {
                "constraints" => super::forms::items(&key.node).iter().for_each(|it| self.constraint(it)),
                "preferences" => {
                    for it in super::forms::items(&key.node) {
                        match it.get("spread").and_then(Node::as_written).and_then(attribute) {
                            Some(attribute) => self.place("spread", attribute, None),
                            None => self.invalid_value(&Field { name: "preferences".to_owned(), at: it.at, node: it }),
                        }
                    }
                }
                "max_replicas_per_node" => {
                    let n = key.node.as_written().and_then(|it| it.parse::<u32>().ok());
                    self.place("max", "hostname", Some(json!(n.unwrap_or(1))));
                }
                _ => self.invalid_value(key),
            }
        }
    }

    /// Converts a constraint such as `node.labels.disk == ssd`.
    fn constraint(&mut self, node: &Node) {
        let key = Field { name: "constraints".to_owned(), at: node.at, node: node.clone() };
        let text = node.as_written().unwrap_or_default();
        let split = |operator| text.split_once(operator).map(|(name, value): (&str, &str)| (name.trim(), value.trim()));
        let (kind, split) = split("==").map_or(("not", split("!=")), |it| ("only", Some(it)));
        match split.map(|(name, value)| (name, attribute(name), value)) {
            Some((_, Some(attribute), value)) => self.place(kind, attribute, Some(json!(value))),
            Some(("node.role" | "node.platform.os" | "node.platform.arch" | "node.id", ..)) => {
                self.skip(&key, "set an attribute on those nodes and use it in `place`: `{ only: { disk: ssd } }`");
            }
            _ => self.invalid_value(&key),
        }
    }

    /// Adds a placement rule: an attribute, or an attribute and its value.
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
            self.log.imported(key);
            match (key.name.as_str(), key.node.as_written()) {
                ("condition", Some("any")) => {}
                ("condition" | "max_attempts", _) if self.is_job() => {
                    self.log.differs(key.at, "a job runs once; set `job: { attempts: 3 }` to retry it");
                }
                ("condition" | "max_attempts", _) => {
                    self.log.differs(
                        key.at,
                        "an app is always restarted when it exits, with a growing delay after failures",
                    );
                }
                ("delay", _) => match time(&key.node) {
                    Some(delay) => self.put("restart", json!({ "backoff": delay })),
                    None => self.invalid_value(key),
                },
                ("window", _) => {
                    self.log.differs(
                        key.at,
                        "the delay resets once an instance has run for as long as the delay; see `restart`",
                    );
                }
                _ => self.invalid_value(key),
            }
        }
    }

    /// Converts the parallelism and order of `update_config`.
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
            self.log.imported(key);
            match (key.name.as_str(), key.node.as_written()) {
                ("order", Some("start-first")) if has_data => {
                    self.log.differs(
                        key.at,
                        "the old instance stops first, because its replacement takes over its volumes",
                    );
                }
                ("parallelism" | "order", _) | ("failure_action", Some("pause")) => {}
                ("failure_action", Some("rollback")) => drop(update.insert("autoRollback".to_owned(), true.into())),
                ("failure_action" | "max_failure_ratio", _) => {
                    self.log.differs(key.at, "if an instance fails, the deployment waits, and fails at its deadline");
                }
                ("monitor", _) => match time(&key.node) {
                    Some(it) => drop(update.insert("minHealthyTime".to_owned(), it.into())),
                    None => self.invalid_value(key),
                },
                ("delay", _) if seconds(&key.node) == Some(0) => {}
                ("delay", _) => {
                    self.log.differs(
                        key.at,
                        "the update continues once the new instances have been up for `minHealthyTime`",
                    );
                }
                _ => self.invalid_value(key),
            }
        }
        self.put("update", Value::Object(update));
    }
}

/// Returns the node attribute that a constraint refers to.
fn attribute(name: &str) -> Option<&str> {
    match name {
        "node.hostname" => Some("hostname"),
        _ => name.strip_prefix("node.labels.").or_else(|| name.strip_prefix("engine.labels.")),
    }
}
