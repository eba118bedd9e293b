//! Expands short forms into Marathon fields. An app can mix both, but cannot set a short form and the field that it
//! expands to.

mod autoscale;
mod canary;
mod exec_health;
mod files;
mod ingress;

use super::aliases;
use super::diagnostic::Diagnostic;
use super::foreign_keys;
use super::names::{self, Table};
use super::ports::{add_setting, is_on_named_network, keep_unpublished};
use super::settings;
use super::tree::{Data, Field, Node, Position, insert_at};
use super::units::{self, CapacityKind};
use wire::definition::{FIELDS, nearest};
use wire::settings::{AppSettings, Declaration};

/// Unsupported keys that users may expect, with an alternative for each.
const UNSUPPORTED: [(&str, &str); 9] = [
    ("autoscale", "set it on an app"),
    ("budget", "remove it"),
    ("build", "set it on an app, or in `defaults`"),
    ("ingress", "set it on an app"),
    ("performance", "remove it"),
    ("preview", "use `ekiden preview up` to create a preview environment for a pull request"),
    ("schedule", "write `job: { schedule: \"30 3 * * *\" }`"),
    ("secrets", "set secrets on each app: `secrets: { db: { source: pay/db-password } }`"),
    ("use", "set it on an app, or in `defaults`"),
];

/// Expands an app's short forms, keeping source positions.
pub(super) fn expand(app: Node, faults: &mut Vec<Diagnostic>) -> Node {
    let at = app.at;
    let Data::Map(mut fields) = app.data else { return app };
    // Null means unset, and `x-` keys are user extensions.
    fields.retain(|it| !it.node.is_null() && !it.name.starts_with("x-"));
    let mut app = Expander { fields, faults };
    app.check_names();
    app.stringify_values("env");
    app.stringify_values("labels");
    app.expand_size("mem");
    app.expand_size("disk");
    app.run();
    app.image_and_ports();
    app.files();
    app.seeds();
    app.volumes();
    app.health();
    app.place();
    app.restart();
    app.update();
    app.job();
    app.data();
    app.backup();
    app.ingress();
    app.top_level_settings();
    app.autoscale();
    Node::new(at, Data::Map(app.fields))
}

/// An app being expanded.
struct Expander<'a> {
    fields: Vec<Field>,
    faults: &'a mut Vec<Diagnostic>,
}

impl Expander<'_> {
    fn report(&mut self, at: Position, what: impl Into<String>) {
        self.faults.push(Diagnostic::new(at, what));
    }

    /// Returns the value, or records the error.
    fn read<T>(&mut self, at: Position, read: Result<T, String>) -> Option<T> {
        read.map_err(|what| self.report(at, what)).ok()
    }

    fn get(&self, name: &str) -> Option<&Node> {
        self.fields.iter().find(|it| it.name == name).map(|it| &it.node)
    }

    fn take(&mut self, name: &str) -> Option<Field> {
        let at = self.fields.iter().position(|it| it.name == name)?;
        Some(self.fields.remove(at))
    }

    /// Sets the Marathon field at `path`, or reports a conflict if it is already set.
    fn put(&mut self, short: &str, at: Position, path: &[&str], node: Node) {
        if !insert_at(&mut self.fields, at, path, node) {
            let what = format!("`{short}` conflicts with `{}`; remove one of them", path.join("."));
            self.report(at, what);
        }
    }

    fn check_names(&mut self) {
        let known = [FIELDS, &names::APP.names()].concat();
        let mut faults = Vec::new();
        self.fields.retain(|field| {
            let is_known = known.contains(&field.name.as_str());
            faults.extend((!is_known).then(|| unsupported_field(field, &known)));
            is_known
        });
        self.faults.append(&mut faults);
    }

    /// Returns the fields of a short form's map under their current names, and reports unknown ones.
    fn fields_of(&mut self, short: &Field, table: Table) -> Vec<Field> {
        let known = &table.names()[..];
        let Data::Map(fields) = &short.node.data else {
            let what = format!("`{}` must be a map of {}, but is {}", short.name, known.join(", "), short.node.kind());
            self.report(short.node.at, what);
            return Vec::new();
        };
        let mut valid = Vec::new();
        for field in fields {
            let name = aliases::current(&short.name, &field.name);
            let is_other_spelling =
                |other: &Field| other.name != field.name && aliases::current(&short.name, &other.name) == name;
            if !known.contains(&name) {
                self.faults.push(unknown_field(field, known));
            } else if name != field.name && fields.iter().any(is_other_spelling) {
                let what = format!("`{}` is the former name of `{name}`, which is also set", field.name);
                self.faults.push(Diagnostic::new(field.at, what).hint("remove one of them"));
            } else if !field.node.is_null() {
                valid.push(Field { name: name.to_owned(), ..field.clone() });
            }
        }
        valid
    }

    /// Like [`Self::fields_of`], for a map directly inside the app. Sets its declared settings and returns the other fields.
    fn block(&mut self, block: &Field, table: Table) -> Vec<Field> {
        let mut fields = self.fields_of(block, table);
        fields.retain(|field| {
            let Some(setting) = table.setting(&field.name) else { return true };
            self.set(&block.name, setting, setting.label, field);
            false
        });
        fields
    }

    /// Reads a setting's value from a field, and stores it under `label`.
    fn set(&mut self, short: &str, setting: &Declaration, label: &str, field: &Field) {
        if let Some(text) = self.read(field.node.at, settings::read(setting, field)) {
            self.put(short, field.at, &settings::path(label), Node::text(field.node.at, text));
        }
    }

    /// Expands the declared settings that are in no block, such as `drainTimeout`.
    fn top_level_settings(&mut self) {
        for (key, setting) in names::APP.settings() {
            if let Some(field) = self.take(key) {
                self.set(key, setting, setting.label, &field);
            }
        }
    }

    fn text(&mut self, field: &Field) -> Option<Node> {
        let text = field.node.as_written().map(|it| Node::text(field.node.at, it));
        if text.is_none() {
            self.report(field.node.at, format!("`{}` must be a string, but is {}", field.name, field.node.kind()));
        }
        text
    }

    fn seconds(&mut self, field: &Field) -> Option<Node> {
        let read = units::seconds(&field.node);
        self.read(field.node.at, read).map(|it| Node::number(field.node.at, it))
    }

    /// Treats all scalar values in the map as strings, including `NO: no` and `VERSION: 1.10`.
    fn stringify_values(&mut self, name: &str) {
        let Some(field) = self.fields.iter_mut().find(|it| it.name == name) else { return };
        let Data::Map(fields) = &mut field.node.data else { return };
        let mut empty = Vec::new();
        for it in fields {
            match it.node.as_written() {
                Some(text) => it.node = Node::text(it.node.at, text),
                None if it.node.is_null() => {
                    empty.push(
                        Diagnostic::new(it.at, format!("`{}` has no value", it.name))
                            .hint("write \"\" for an empty value"),
                    );
                }
                None => {}
            }
        }
        self.faults.append(&mut empty);
    }

    fn expand_size(&mut self, name: &str) {
        let Some(Field { node, .. }) = self.fields.iter().find(|it| it.name == name).cloned() else { return };
        // Marathon's validation handles values that are not strings.
        if node.as_text().is_some()
            && let Some(it) = self.read(node.at, units::mebibytes(&node))
            && let Some(field) = self.fields.iter_mut().find(|it| it.name == name)
        {
            field.node = Node::number(node.at, it);
        }
    }

    /// A string runs in a shell, and a list runs directly.
    fn run(&mut self) {
        let Some(run) = self.take("run") else { return };
        let at = run.node.at;
        if let Data::List(items) = &run.node.data {
            let words: Option<Vec<Node>> = items.iter().map(|it| Some(Node::text(it.at, it.as_written()?))).collect();
            match words {
                Some(words) => self.put("run", run.at, &["args"], Node::list(at, words)),
                None => self.report(at, "`run` must be a list of arguments or a shell command"),
            }
        } else if let Some(line) = self.text(&run) {
            self.put("run", run.at, &["cmd"], line);
        }
    }

    /// With `image`, an app defaults to bridge networking and has only the ports that it lists.
    fn image_and_ports(&mut self) {
        let is_named = is_on_named_network(&self.fields);
        let image = self.take("image");
        let network = self.take("network");
        let is_short = self.get("ports").is_some_and(|it| it.fields().is_some());
        let ports = if is_short { self.take("ports") } else { None };
        if let Some(image) = &image
            && let Some(name) = self.text(image)
        {
            if let Some(list) = self.get("ports").map(|it| it.at) {
                let hint = "write `ports: { http: 8080 }`";
                self.faults.push(Diagnostic::new(list, "`ports` must be a map of container ports by name").hint(hint));
            }
            self.put("image", image.at, &["container", "docker", "image"], name);
            if self.get("container").and_then(|it| it.get("type")).is_none() {
                self.put("image", image.at, &["container", "type"], Node::text(image.at, "DOCKER"));
            }
        }
        let Some(at) = [&image, &ports, &network].into_iter().flatten().map(|it| it.at).next() else { return };
        let is_on_host = self.network(at, network.as_ref());
        let specs: Vec<Port> = ports
            .iter()
            .flat_map(|it| it.node.fields().unwrap_or_default())
            .cloned()
            .collect::<Vec<_>>()
            .iter()
            .filter_map(|it| self.port(it, is_named, is_on_host == Some(true)))
            .collect();
        if is_on_host == Some(true) {
            let is_fixed = specs.iter().any(|it| it.number != 0);
            let definitions = specs.into_iter().map(Port::definition).collect();
            if let Some(ports) = &ports {
                self.put("ports", ports.at, &["portDefinitions"], Node::list(ports.at, definitions));
                let required = Node::new(ports.at, Data::Bool(true));
                if is_fixed && self.get("requirePorts").is_none() {
                    self.put("ports", ports.at, &["requirePorts"], required);
                }
            }
            return;
        }
        let has_mappings = self.get("container").and_then(|it| it.get("portMappings")).is_some();
        if ports.is_some() || (is_on_host == Some(false) && !has_mappings) {
            let mappings = specs.into_iter().map(Port::mapping).collect();
            let at = ports.as_ref().map_or(at, |it| it.at);
            self.put("ports", at, &["container", "portMappings"], Node::list(at, mappings));
        }
    }

    /// Sets the network and returns whether it is the host network, or `None` if that is unknown.
    fn network(&mut self, at: Position, network: Option<&Field>) -> Option<bool> {
        let Some(network) = network else {
            let docker = self.get("container").and_then(|it| it.get("docker"));
            let is_said = docker.is_some_and(|it| it.get("network").is_some() || it.get("portMappings").is_some())
                || ["networks", "ipAddress", "portDefinitions"].iter().any(|it| self.get(it).is_some());
            if is_said {
                let modes = self.get("networks").map(Node::to_json);
                return modes.map(|it| it[0]["mode"] == "host");
            }
            let bridge = Node::map(at, [("mode", Node::text(at, "container/bridge"))]);
            self.put("image", at, &["networks"], Node::list(at, vec![bridge]));
            return Some(false);
        };
        let name = self.text(network)?;
        let at = network.node.at;
        let (mode, name) = match name.as_text().unwrap_or_default() {
            "host" => ("host", None),
            "bridge" => ("container/bridge", None),
            _ => ("container", Some(name)),
        };
        let mut declared = vec![Field { name: "mode".to_owned(), at, node: Node::text(at, mode) }];
        declared.extend(name.map(|node| Field { name: "name".to_owned(), at, node }));
        let declared = Node::new(at, Data::Map(declared));
        self.put("network", network.at, &["networks"], Node::list(at, vec![declared]));
        Some(mode == "host")
    }

    /// Parses `http: 8080`, `dns: 53/udp` or a map.
    fn port(&mut self, field: &Field, is_on_named_network: bool, is_on_host: bool) -> Option<Port> {
        let mut port = Port { name: field.name.clone(), at: field.at, number: 0, extra: Vec::new() };
        if field.node.fields().is_none() {
            let written = field.node.as_written().unwrap_or_default();
            let (number, protocol) = written.split_once('/').map_or((written, None), |(it, rest)| (it, Some(rest)));
            let Ok(number) = number.parse() else {
                let what = format!("`{}` must be a port such as 8080 or 53/udp", field.name);
                self.report(field.node.at, what);
                return None;
            };
            port.number = number;
            port.extra.extend(protocol.map(|it| ("protocol", Node::text(field.node.at, it))));
            return Some(port);
        }
        let mut unpublished = None;
        let mut declared = Vec::new();
        for it in self.fields_of(field, names::PORT) {
            match it.name.as_str() {
                "port" => match it.node.as_written().and_then(|it| it.parse().ok()) {
                    Some(number) => port.number = number,
                    None => self.report(it.node.at, "a port must be a number up to 65535"),
                },
                "host" if it.node.data == Data::Bool(false) => unpublished = Some(it.node.at),
                "host" => port.extra.push(("hostPort", it.node)),
                "service" => port.extra.push(("servicePort", it.node)),
                "protocol" => port.extra.push(("protocol", it.node)),
                "labels" => port.extra.push(("labels", it.node)),
                name => declared.extend(names::PORT.setting(name).map(|setting| (setting, it.clone()))),
            }
        }
        match unpublished {
            Some(at) if is_on_host => {
                let what = "`host: false` does not work on the host network, where every port is the node's";
                self.faults.push(Diagnostic::new(at, what).hint("remove `network: host`"));
            }
            Some(at) if !is_on_named_network => keep_unpublished(&mut port.extra, at),
            _ => {}
        }
        for (setting, field) in declared {
            if let Some(text) = self.read(field.node.at, settings::read(setting, &field))
                && !add_setting(&mut port.extra, field.at, setting, &text)
            {
                self.report(
                    field.at,
                    format!("`{}` conflicts with the label {}; remove one of them", field.name, setting.label),
                );
            }
        }
        Some(port)
    }

    /// Expands named volumes: persistent, shared, host, driver and secret.
    fn volumes(&mut self) {
        let Some(volumes) = self.take("volumes") else { return };
        let Data::Map(fields) = &volumes.node.data else {
            let hint = "write `volumes: { data: { path: /data, size: 1GiB } }`";
            self.faults.push(Diagnostic::new(volumes.node.at, "`volumes` must be a map of named volumes").hint(hint));
            return;
        };
        let list = fields.iter().flat_map(|it| self.volume(it)).collect();
        self.put("volumes", volumes.at, &["container", "volumes"], Node::list(volumes.at, list));
    }

    fn volume(&mut self, volume: &Field) -> Vec<Node> {
        let (name, at) = (Node::text(volume.at, volume.name.clone()), volume.at);
        let (mut path, mut size, mut from, mut driver, mut secret, mut mode) = (None, None, None, None, None, "RW");
        let (mut owner, mut owners_name) = (None, None);
        for it in self.fields_of(volume, names::VOLUME) {
            match it.name.as_str() {
                "app" => owner = self.text(&it),
                "volume" => owners_name = self.text(&it),
                "path" => path = self.text(&it),
                "from" => from = self.text(&it),
                "driver" => driver = self.text(&it),
                "secret" => secret = self.text(&it),
                "size" => {
                    size = self.read(it.node.at, units::mebibytes(&it.node)).map(|size| Node::number(it.node.at, size));
                }
                _ if it.node.data == Data::Bool(true) => mode = "RO",
                _ if it.node.data == Data::Bool(false) => {}
                _ => self.report(it.node.at, "`readOnly` must be true or false"),
            }
        }
        let Some(path) = path else {
            self.report(at, format!("`{}` needs a `path` to mount it at", volume.name));
            return Vec::new();
        };
        let mode = Node::text(at, mode);
        if owners_name.is_some() && owner.is_none() {
            self.report(at, format!("`{}` has a `volume`, and so needs the `app` that owns it", volume.name));
        }
        match (size, from, driver, secret, owner) {
            (None, None, None, None, Some(owner)) => {
                let shared = Node::map(at, [("app", owner), ("name", owners_name.unwrap_or(name))]);
                vec![Node::map(at, [("containerPath", path), ("mode", mode), ("shared", shared)])]
            }
            // The name identifies the persistent directory, so the data survives a change of `path`.
            (Some(size), None, None, None, None) => {
                let kept = Node::map(at, [("size", size)]);
                let rw = Node::text(at, "RW");
                vec![
                    Node::map(at, [("containerPath", name.clone()), ("mode", rw), ("persistent", kept)]),
                    Node::map(at, [("containerPath", path), ("hostPath", name), ("mode", mode)]),
                ]
            }
            (None, Some(from), None, None, None) => {
                vec![Node::map(at, [("containerPath", path), ("hostPath", from), ("mode", mode)])]
            }
            (None, None, None, Some(secret), None) => {
                vec![Node::map(at, [("containerPath", path), ("secret", secret)])]
            }
            (None, None, Some(driver), None, None) => {
                let options = Node::map(at, [("dvdi/driver", driver)]);
                let external = [("provider", Node::text(at, "dvdi")), ("name", name), ("options", options)];
                let external = Node::map(at, external);
                vec![Node::map(at, [("containerPath", path), ("mode", mode), ("external", external)])]
            }
            _ => {
                let what =
                    format!("`{}` must have exactly one of `size`, `app`, `from`, `driver` and `secret`", volume.name);
                let hint = "`size` creates a persistent volume, `app` mounts that of another app, `from` mounts a \
                         host path, `driver` uses a Docker volume plugin, and `secret` mounts one of the app's `secrets`";
                self.faults.push(Diagnostic::new(at, what).hint(hint));
                Vec::new()
            }
        }
    }

    fn health(&mut self) {
        let Some(mut health) = self.take("health") else { return };
        self.quote_commands(&mut health);
        let names = self.port_names();
        let checks: Vec<Node> = match &health.node.data {
            Data::List(items) => {
                let each = items.iter().map(|it| Field { node: it.clone(), ..health.clone() });
                each.collect::<Vec<_>>().iter().filter_map(|it| self.check(it, &names)).collect()
            }
            _ => self.check(&health, &names).into_iter().collect(),
        };
        self.put("health", health.at, &["healthChecks"], Node::list(health.node.at, checks));
    }

    /// Returns the names and numbers of the app's ports, in order.
    fn port_names(&self) -> Vec<(String, String)> {
        let mappings = self.get("container").and_then(|it| it.get("portMappings"));
        let ports = mappings.or_else(|| self.get("portDefinitions"));
        let Some(Data::List(ports)) = ports.map(|it| &it.data) else { return Vec::new() };
        let of = |port: &Node, name| port.get(name).and_then(Node::as_written).unwrap_or_default().to_owned();
        let number = |it| Some(of(it, "containerPort")).filter(|it| !it.is_empty()).unwrap_or_else(|| of(it, "port"));
        ports.iter().map(|it| (of(it, "name"), number(it))).collect()
    }

    /// Parses a path such as `/healthz`, or a map with the check's type and timing.
    fn check(&mut self, health: &Field, ports: &[(String, String)]) -> Option<Node> {
        let at = health.node.at;
        let mut check = Vec::new();
        let mut add = |at, name: &str, node| check.push(Field { name: name.to_owned(), at, node });
        if let Some(path) = health.node.as_text() {
            add(at, "protocol", Node::text(at, "HTTP"));
            add(at, "path", Node::text(at, path));
            return Some(Node::new(at, Data::Map(check)));
        }
        let mut kinds = 0;
        for it in self.block(health, names::HEALTH) {
            let node = &it.node;
            match it.name.as_str() {
                kind @ ("http" | "https") => {
                    add(it.at, "protocol", Node::text(it.at, kind.to_uppercase()));
                    if let Some(path) = self.text(&it) {
                        add(it.at, "path", path);
                    }
                    kinds += 1;
                }
                "tcp" => {
                    add(it.at, "protocol", Node::text(it.at, "TCP"));
                    // `tcp: true` checks the first port, and `tcp: db` checks the port named `db`.
                    if node.data != Data::Bool(true)
                        && let Some(index) = self.index(&it, ports)
                    {
                        add(it.at, "portIndex", index);
                    }
                    kinds += 1;
                }
                "command" => {
                    add(it.at, "protocol", Node::text(it.at, "COMMAND"));
                    if let Some(line) = self.text(&it) {
                        add(it.at, "command", Node::map(it.at, [("value", line)]));
                    }
                    kinds += 1;
                }
                "port" => {
                    if let Some(index) = self.index(&it, ports) {
                        add(it.at, "portIndex", index);
                    }
                }
                "maxFailures" => add(it.at, "maxConsecutiveFailures", node.clone()),
                name => {
                    let field = match name {
                        "interval" => "intervalSeconds",
                        "timeout" => "timeoutSeconds",
                        "grace" => "gracePeriodSeconds",
                        _ => "delaySeconds",
                    };
                    if let Some(time) = self.seconds(&it) {
                        add(it.at, field, time);
                    }
                }
            }
        }
        if kinds != 1 {
            let what = "a health check must have exactly one of `http`, `https`, `tcp` and `command`";
            self.faults.push(Diagnostic::new(health.at, what).hint("write `health: { http: /healthz }`"));
            return None;
        }
        Some(Node::new(at, Data::Map(check)))
    }

    /// Returns a port's index, given its name or number.
    fn index(&mut self, field: &Field, ports: &[(String, String)]) -> Option<Node> {
        let typed = field.node.as_written().unwrap_or_default();
        let index = ports.iter().position(|(name, number)| name == typed || number == typed);
        if index.is_none() {
            let names: Vec<&str> = ports.iter().map(|it| it.0.as_str()).filter(|it| !it.is_empty()).collect();
            let what = format!(
                "unknown port `{typed}`; `ports` has {}",
                if names.is_empty() { "none".into() } else { names.join(", ") }
            );
            self.report(field.node.at, what);
        }
        index.map(|it| Node::number(field.node.at, it as u64))
    }

    /// Expands `place` into constraints, keeping any explicit `constraints`.
    fn place(&mut self) {
        let Some(place) = self.take("place") else { return };
        let mut list = Vec::new();
        for it in self.block(&place, names::PLACE) {
            match it.name.as_str() {
                name @ ("spread" | "unique" | "together") => {
                    let operator = match name {
                        "spread" => "GROUP_BY",
                        "unique" => "UNIQUE",
                        _ => "CLUSTER",
                    };
                    for field in words(&it.node) {
                        list.push(constraint(it.node.at, &[&field, operator]));
                    }
                }
                name => {
                    for value in it.node.fields().unwrap_or_default() {
                        let among = words(&value.node);
                        let (operator, text) = match (name, &among[..]) {
                            (_, []) => {
                                self.report(
                                    value.node.at,
                                    format!("`{}` must be a value or a list of values", value.name),
                                );
                                continue;
                            }
                            ("max", [one, ..]) => ("MAX_PER", one.clone()),
                            ("only", [one]) if one.bytes().all(is_plain) => ("IS", one.clone()),
                            ("only", _) => ("LIKE", pattern(&among)),
                            _ => ("UNLIKE", pattern(&among)),
                        };
                        list.push(constraint(value.at, &[&value.name, operator, &text]));
                    }
                    if it.node.fields().is_none() {
                        let value = if name == "max" { "2" } else { "r1" };
                        self.report(it.node.at, format!("`{name}` must be a map such as {{ rack: {value} }}"));
                    }
                }
            }
        }
        if let Some(Field { node: Node { data: Data::List(others), .. }, .. }) = self.take("constraints") {
            list.extend(others);
        }
        self.put("place", place.at, &["constraints"], Node::list(place.at, list));
    }

    /// Expands the launch backoff: `{ backoff: 1s..5m, factor: 1.15 }`.
    fn restart(&mut self) {
        let Some(restart) = self.take("restart") else { return };
        for it in self.block(&restart, names::RESTART) {
            if it.name == "factor" {
                self.put("restart", it.at, &["backoffFactor"], it.node);
                continue;
            }
            let at = it.node.at;
            let written = it.node.as_written().unwrap_or_default().to_owned();
            let (first, last) = written.split_once("..").map_or((&*written, None), |(first, last)| (first, Some(last)));
            let mut before = None;
            for (text, field) in [(Some(first), "backoffSeconds"), (last, "maxLaunchDelaySeconds")] {
                if let Some(text) = text
                    && let Some(time) = self.read(at, units::whole_seconds(text.trim()))
                {
                    if time.as_u64() < before {
                        self.report(
                            at,
                            format!(
                                "the maximum in `{written}` is less than the minimum; write a range such as 1s..5m"
                            ),
                        );
                    }
                    before = time.as_u64();
                    self.put("restart", it.at, &[field], Node::number(at, time));
                }
            }
        }
    }

    /// Expands the rolling update settings.
    fn update(&mut self) {
        let Some(update) = self.take("update") else { return };
        let instances = self.get("autoscale").and_then(|it| it.get("min")).or_else(|| self.get("instances"));
        let instances = instances.and_then(|it| it.to_json().as_u64()).unwrap_or(1);
        for field in self.block(&update, names::UPDATE) {
            let at = field.node.at;
            let (name, of) = match field.name.as_str() {
                "canary" => {
                    self.canary(&field);
                    continue;
                }
                "minHealthy" => ("minimumHealthCapacity", CapacityKind::MinHealthy),
                _ => ("maximumOverCapacity", CapacityKind::MaxExtra),
            };
            if let Some(share) = self.read(at, units::fraction(&field.node, of, instances)) {
                self.put("update", field.at, &["upgradeStrategy", name], Node::number(at, share));
            }
        }
    }

    /// Expands `job: true` or a map of job options.
    fn job(&mut self) {
        let Some(job) = self.take("job") else { return };
        match job.node.data {
            Data::Bool(false) => return,
            Data::Bool(true) => {}
            _ => drop(self.block(&job, names::JOB)),
        }
        self.put("job", job.at, &settings::path(AppSettings::DECLARED.job.label), Node::text(job.node.at, "true"));
    }

    /// Expands `data: /staging-db` or a map with dump and restore commands.
    fn data(&mut self) {
        let Some(data) = self.take("data") else { return };
        if data.node.as_written().is_some() {
            let snapshot = &AppSettings::DECLARED.data_snapshot;
            self.set("data", snapshot, snapshot.label, &Field { at: data.node.at, ..data });
        } else {
            self.block(&data, names::DATA);
        }
    }

    /// Expands `backup: { schedule: "@daily", keep: 7 }`.
    fn backup(&mut self) {
        let Some(backup) = self.take("backup") else { return };
        if matches!(backup.node.data, Data::Map(_)) {
            self.block(&backup, names::BACKUP);
        }
        if ["schedule", "continuous"].iter().all(|key| backup.node.get(key).is_none_or(Node::is_null)) {
            let hint = "write `backup: { schedule: \"30 3 * * *\", keep: 7 }`";
            self.faults.push(Diagnostic::new(backup.at, "`backup` needs a `schedule`").hint(hint));
        }
    }
}

/// A port in short form.
struct Port {
    name: String,
    at: Position,
    /// The container port, or the host port on the host network.
    number: u16,
    extra: Vec<(&'static str, Node)>,
}

impl Port {
    fn mapping(self) -> Node {
        self.fields("containerPort")
    }

    fn definition(self) -> Node {
        self.fields("port")
    }

    fn fields(self, number: &str) -> Node {
        let Self { name, at, number: inside, extra } = self;
        let own = [("name", Node::text(at, name)), (number, Node::number(at, inside))];
        let fields = own.into_iter().chain(extra);
        Node::new(at, Data::Map(fields.map(|(name, node)| Field { name: name.to_owned(), at, node }).collect()))
    }
}

/// Reports an unsupported or unknown field.
pub(super) fn unsupported_field(field: &Field, known: &[&str]) -> Diagnostic {
    match UNSUPPORTED.iter().find(|it| it.0 == field.name) {
        Some((name, instead)) => Diagnostic::new(field.at, format!("`{name}` is not supported here")).hint(*instead),
        None => unknown_field(field, known),
    }
}

/// Reports an unknown field, suggesting the closest match.
pub(super) fn unknown_field(field: &Field, known: &[&str]) -> Diagnostic {
    let fault = Diagnostic::new(field.at, format!("unknown field `{}`", field.name)).ignorable();
    let similar = || nearest(&field.name, known).map(|it| format!("did you mean `{it}`?"));
    match foreign_keys::hint(&field.name, known).map(str::to_owned).or_else(similar) {
        Some(hint) => fault.hint(hint),
        None => fault,
    }
}

/// Reads a string or a list of strings.
fn words(node: &Node) -> Vec<String> {
    let items = if let Data::List(items) = &node.data { &items[..] } else { std::slice::from_ref(node) };
    items.iter().filter_map(Node::as_written).map(str::to_owned).collect()
}

fn constraint(at: Position, words: &[&str]) -> Node {
    Node::list(at, words.iter().map(|it| Node::text(at, *it)).collect())
}

/// Returns whether the `IS` operator allows this character.
const fn is_plain(it: u8) -> bool {
    it.is_ascii_alphanumeric() || matches!(it, b'_' | b'/' | b'.' | b'-')
}

/// Returns a regular expression that matches exactly these strings.
fn pattern(among: &[String]) -> String {
    const SPECIAL: &str = r"\.+*?()|[]{}^$";
    let escaped = |text: &String| -> String {
        text.chars().flat_map(|it| SPECIAL.contains(it).then_some('\\').into_iter().chain([it])).collect()
    };
    among.iter().map(escaped).collect::<Vec<_>>().join("|")
}
