//! Ports that are not published on the node: those with `host: false`, and on a named network those without a `host`.

use super::diagnostic::Diagnostic;
use super::tree::{Data, Field, Node, Position, insert_at};
use wire::settings::{Declaration, PortSettings};

/// Keeps a bridge port unpublished, whatever its labels say.
pub(super) fn keep_unpublished(mapping: &mut Vec<(&'static str, Node)>, at: Position) {
    let publish = &PortSettings::DECLARED.publish;
    if let Some(labels) = labels_of(mapping, at) {
        labels.retain(|label| label.name != publish.label);
    }
    add_setting(mapping, at, publish, "false");
}

/// Adds a setting to the fields of a port's mapping. Returns false if the port's labels already have it.
pub(super) fn add_setting(
    mapping: &mut Vec<(&'static str, Node)>,
    at: Position,
    setting: &Declaration,
    text: &str,
) -> bool {
    labels_of(mapping, at).is_none_or(|labels| insert_at(labels, at, &[setting.label], Node::text(at, text)))
}

/// Returns a mapping's labels, which it creates if needed. Returns `None` if they are not a map, which validation reports.
fn labels_of<'a>(mapping: &'a mut Vec<(&'static str, Node)>, at: Position) -> Option<&'a mut Vec<Field>> {
    if mapping.iter().all(|(name, _)| *name != "labels") {
        mapping.push(("labels", Node::new(at, Data::Map(Vec::new()))));
    }
    let (_, labels) = mapping.iter_mut().find(|(name, _)| *name == "labels")?;
    if let Data::Map(labels) = &mut labels.data { Some(labels) } else { None }
}

/// Returns whether an unexpanded app joins a named Docker network.
pub(super) fn is_on_named_network(fields: &[Field]) -> bool {
    let get = |name: &str| fields.iter().find(|it| it.name == name && !it.node.is_null()).map(|it| &it.node);
    match (get("network"), get("networks").map(Node::to_json)) {
        (Some(network), _) => !matches!(network.as_written(), Some("host" | "bridge")),
        (None, Some(networks)) => {
            networks[0].is_object() && networks[0]["mode"].as_str().is_none_or(|it| it == "container")
        }
        (None, None) => false,
    }
}

/// Returns a warning for each short-form port that is implicitly unpublished in a version 1 file, where most ports
/// are published.
pub(super) fn unpublished(app: &Node) -> Vec<Diagnostic> {
    if !is_on_named_network(app.fields().unwrap_or_default()) {
        return Vec::new();
    }
    let ports = app.get("ports").and_then(Node::fields).unwrap_or_default();
    let sets_port_variable = app.get("env").and_then(|it| it.get("PORT")).is_some();
    let warning = |(n, port): (usize, &Field)| {
        if port.node.get("host").is_some_and(|it| !it.is_null()) {
            return None;
        }
        let written = port.node.get("port").unwrap_or(&port.node).as_written().unwrap_or("0");
        let (number, protocol) = written.split_once('/').map_or((written, None), |(it, rest)| (it, Some(rest)));
        let (name, is_map) = (&port.name, port.node.fields().is_some());
        let protocol = protocol.map(|it| format!(", protocol: \"{it}\"")).unwrap_or_default();
        let publish = if is_map {
            "add `host: 0` to it".to_owned()
        } else {
            format!("write `{name}: {{ port: {number}, host: 0{protocol} }}`")
        };
        // Once the first port is published, $PORT is its host port.
        let variable = if n == 0 && number != "0" && !sets_port_variable {
            format!(" (and set `PORT: {number}` in `env` if the app listens on $PORT)")
        } else {
            String::new()
        };
        let what =
            format!("port `{name}` is not published on the node, so only containers on its network can reach it");
        let hint = format!("to publish it, {publish}{variable}; to keep it internal, use `host: false`");
        Some(Diagnostic::new(port.at, what).hint(hint))
    };
    ports.iter().enumerate().filter_map(warning).collect()
}

/// Returns a warning for each UDP port of an app with its defaults that is neither published nor on a named network.
pub(super) fn unreachable_udp(app: &Node) -> Vec<Diagnostic> {
    if is_on_named_network(app.fields().unwrap_or_default()) {
        return Vec::new();
    }
    let is_unreachable = |port: &&Field| {
        port.node.get("host").is_some_and(|it| it.data == Data::Bool(false))
            && port.node.get("protocol").and_then(Node::as_written).is_some_and(|it| it.contains("udp"))
    };
    let warning = |port: &Field| {
        let what = format!("UDP port `{}` is not published, and service names carry only TCP", port.name);
        Diagnostic::new(port.at, what).hint("publish it with `host: 0`, or put its clients on the same named `network`")
    };
    app.get("ports").and_then(Node::fields).unwrap_or_default().iter().filter(is_unreachable).map(warning).collect()
}

#[cfg(test)]
mod tests {
    use crate::{Overrides, check, read, shorten};
    use serde_json::{Value, json};

    /// Returns the warnings and port mappings of an app with these fields.
    fn read_app(fields: &str) -> (Vec<String>, Value) {
        let (apps, faults) = read(&format!("apps: {{ web: {{ image: x, {fields} }} }}"), &Overrides::default());
        assert_eq!((faults, check(&apps[0])), (vec![], vec![]), "{fields}");
        let warnings = apps[0].warnings.iter().map(|it| it.line("f")).collect();
        (warnings, apps[0].definition.to_json()["container"]["portMappings"].clone())
    }

    #[test]
    fn warns_only_about_ports_that_are_unpublished_by_default_or_unreachable() {
        for (fields, count) in [
            ("network: shop, ports: { http: 8000, dns: 53/udp, admin: { port: 9000 } }", 3),
            ("networks: [{ mode: container, name: shop }], ports: { http: 8000 }", 1),
            ("networks: [{ name: shop }], ports: { http: 8000 }", 1),
            ("network: shop, ports: { a: { port: 1, host: 0 }, b: { port: 2, host: 8080 } }", 0),
            ("network: shop, container: { portMappings: [{ containerPort: 8000 }] }", 0),
            ("network: bridge, ports: { http: 8000 }", 0),
            ("network: host, ports: { http: 8000 }", 0),
            ("ports: { http: 8000 }", 0),
            ("ports: { dns: { port: 53, protocol: udp, host: false }, db: { port: 1, host: false } }", 1),
            ("network: shop, ports: { dns: { port: 53, protocol: udp, host: false } }", 0),
        ] {
            assert_eq!(read_app(fields).0.len(), count, "{fields}");
        }
    }

    #[test]
    fn suggested_fix_publishes_port_and_keeps_protocol() {
        for (port, expect) in [
            ("8000", json!({ "name": "p", "containerPort": 8000, "hostPort": 0 })),
            ("\"53/udp,tcp\"", json!({ "name": "p", "containerPort": 53, "hostPort": 0, "protocol": "udp,tcp" })),
        ] {
            let (warnings, mappings) = read_app(&format!("network: shop, ports: {{ p: {port} }}"));
            assert_eq!(mappings[0].get("hostPort"), None);
            let fix = warnings[0].split("write `").nth(1).unwrap().split('`').next().unwrap();
            assert_eq!(read_app(&format!("network: shop, ports: {{ {fix} }}")), (vec![], json!([expect])));
        }
    }

    #[test]
    fn host_false_silences_the_warning_and_changes_nothing() {
        let (_, implicit) = read_app("network: shop, ports: { db: 5432 }");
        assert_eq!(read_app("network: shop, ports: { db: { port: 5432, host: false } }"), (vec![], implicit));
    }

    #[test]
    fn host_false_is_rejected_on_the_host_network() {
        let text = "id: web\nimage: x\nnetwork: host\nports: { db: { port: 1, host: false } }";
        let (_, faults) = read(text, &Overrides::default());
        assert!(faults[0].message.contains("does not work on the host network"), "{faults:?}");
    }

    #[test]
    fn host_false_on_a_bridge_survives_an_export() {
        let port = json!({ "port": 5432, "host": false, "labels": { "a": "b" } });
        let (_, mappings) = read_app(&format!("ports: {{ db: {port} }}"));
        assert_eq!(mappings[0]["labels"], json!({ "a": "b", "EKIDEN_PUBLISH": "false" }));
        let definition = json!({
            "id": "/db", "networks": [{ "mode": "container/bridge" }],
            "container": { "docker": { "image": "x" }, "portMappings": mappings },
        });
        assert_eq!(shorten(definition.as_object().unwrap()).unwrap()["ports"], json!({ "db": port }));
    }

    #[test]
    fn exported_apps_mark_internal_ports() {
        let definition = json!({
            "id": "/db", "networks": [{ "mode": "container", "name": "shop" }],
            "container": { "docker": { "image": "x" }, "portMappings": [{ "name": "db", "containerPort": 5432 }] },
        });
        let short = shorten(definition.as_object().unwrap()).unwrap();
        assert_eq!(short["ports"], json!({ "db": { "port": 5432, "host": false } }));
    }
}
