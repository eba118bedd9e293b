//! The versions of the app file language, and the defaults that version 2 adds.
//!
//! A version only selects defaults. They are written into an app before it is expanded, so the resulting definition
//! means the same to every client. [`crate::upgrade`] does the reverse, and must follow each change here.

use super::diagnostic::Diagnostic;
use super::ports::is_on_named_network;
use super::tree::{Data, Field, Node, Position, insert_at};
use super::units;
use serde_json::json;
use wire::settings::{AppSettings, PortSettings};

/// The CPU share of an app. It is not a limit, so a small one only lets more apps fit on a node.
const CPUS: f64 = 0.1;

/// The time between health checks.
const INTERVAL_S: u64 = 10;

/// A version of the app file language.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Version {
    /// Marathon's defaults, for a file without `version`.
    #[default]
    V1,
    /// Defaults for apps that are reached through the gateway.
    V2,
}

impl Version {
    /// Reads the `version` of a file.
    pub(super) fn of(root: &Node, faults: &mut Vec<Diagnostic>) -> Self {
        let Some(version) = root.get("version") else { return Self::V1 };
        match version.as_written() {
            Some("2") => Self::V2,
            Some("1") => Self::V1,
            // In a Marathon definition, the field is the time of the last change.
            _ if root.get("id").is_some() || root.get("services").is_some() => Self::V1,
            Some(number) if number.parse::<u32>().is_ok() => {
                let fault = Diagnostic::new(version.at, format!("unsupported app file version {number}"));
                faults.push(fault.hint("write `version: 2`, or upgrade the CLI"));
                Self::V1
            }
            _ => {
                faults.push(
                    Diagnostic::new(version.at, "`version` must be 1 or 2").hint("write `version: 2`").ignorable(),
                );
                Self::V1
            }
        }
    }

    /// Writes this version's defaults into an unexpanded app.
    pub(super) fn add_defaults(self, app: &mut Node) {
        if self == Self::V1 {
            return;
        }
        let (at, check) = (app.at, check_of_route(app));
        let Data::Map(fields) = &mut app.data else { return };
        insert_at(fields, at, &["cpus"], Node::from_json(at, &json!(CPUS)));
        default_runtime_env(fields, at);
        seed_volumes(fields);
        if is_on_bridge(fields) {
            for port in entries_of(fields, "ports") {
                unpublish(&mut port.node);
            }
        }
        if let Some(check) = check {
            insert_at(fields, at, &["health"], check);
        }
        match fields.iter_mut().find(|field| field.name == "health").map(|field| &mut field.node) {
            Some(Node { data: Data::List(checks), .. }) => checks.iter_mut().for_each(hasten),
            Some(check) => hasten(check),
            None => {}
        }
    }
}

fn value_of<'a>(fields: &'a [Field], name: &str) -> Option<&'a Node> {
    fields.iter().find(|field| field.name == name).map(|field| &field.node).filter(|node| !node.is_null())
}

fn entries_of<'a>(fields: &'a mut [Field], name: &str) -> &'a mut [Field] {
    match fields.iter_mut().find(|field| field.name == name).map(|field| &mut field.node.data) {
        Some(Data::Map(entries)) => entries,
        _ => &mut [],
    }
}

fn default_runtime_env(app: &mut Vec<Field>, at: Position) {
    const KEY: &str = "runtimeEnv";
    let label = AppSettings::DECLARED.runtime_env.label;
    match value_of(app, KEY).map(Node::as_text) {
        // A definition without the setting means the same, so an upgraded file changes no app.
        Some(Some("marathon")) => app.retain(|field| field.name != KEY),
        None if value_of(app, "labels").is_none_or(|labels| labels.get(label).is_none()) => {
            insert_at(app, at, &[KEY], Node::text(at, "port"));
        }
        _ => {}
    }
}

/// Adds `seed: true` to each persistent volume, unless the app's label already lists them.
fn seed_volumes(app: &mut [Field]) {
    if value_of(app, "labels").is_some_and(|labels| labels.get(AppSettings::DECLARED.seeded_volumes.label).is_some()) {
        return;
    }
    for volume in entries_of(app, "volumes").iter_mut().filter(|volume| volume.node.get("size").is_some()) {
        if let Data::Map(keys) = &mut volume.node.data {
            insert_at(keys, volume.at, &["seed"], Node::new(volume.at, Data::Bool(true)));
        }
    }
}

fn is_on_bridge(app: &[Field]) -> bool {
    let is_on_host = value_of(app, "network").and_then(Node::as_text) == Some("host")
        || value_of(app, "networks").is_some_and(|networks| networks.to_json()[0]["mode"] == "host");
    !is_on_host && !is_on_named_network(app)
}

/// Adds `host: false` to a port that does not say whether it is published.
fn unpublish(port: &mut Node) {
    let at = port.at;
    if let Some(written) = port.as_written() {
        let (number, protocol) = written.split_once('/').map_or((written, None), |(it, rest)| (it, Some(rest)));
        // `expand` reports anything else.
        let Ok(number) = number.parse::<u16>() else { return };
        *port = Node::from_json(at, &json!({ "port": number, "protocol": protocol }));
    }
    let has_label = port.get("labels").is_some_and(|labels| labels.get(PortSettings::DECLARED.publish.label).is_some());
    if !has_label && let Data::Map(fields) = &mut port.data {
        insert_at(fields, at, &["host"], Node::new(at, Data::Bool(false)));
    }
}

/// Returns a check of the port behind the first route, if the app has no checks. Without one, a deploy would succeed
/// although nothing listens there. The user has not asked for the check, so it never kills an instance.
fn check_of_route(app: &Node) -> Option<Node> {
    if ["health", "healthChecks", "readinessChecks"].iter().any(|name| app.get(name).is_some()) {
        return None;
    }
    let routes = app.get("ingress")?;
    let route = if let Data::List(routes) = &routes.data { routes.first()? } else { routes };
    let named = route.get("port").and_then(Node::as_written);
    let is_routed = |port: &&Field| {
        let written = port.node.get("port").unwrap_or(&port.node).as_written().unwrap_or_default();
        let (number, protocol) = written.split_once('/').unwrap_or((written, "tcp"));
        let protocol = port.node.get("protocol").and_then(Node::as_text).unwrap_or(protocol);
        protocol.contains("tcp") && named.is_none_or(|named| named == port.name || named == number)
    };
    let port = app.get("ports")?.fields()?.iter().find(is_routed)?;
    Some(Node::from_json(route.at, &json!({ "tcp": port.name, "maxFailures": 0 })))
}

/// Makes a health check start at once and repeat within seconds.
fn hasten(check: &mut Node) {
    let at = check.at;
    if let Some(path) = check.as_text() {
        *check = Node::map(at, [("http", Node::text(at, path))]);
    }
    let timeout_s = check.get("timeout").and_then(|timeout| units::seconds(timeout).ok()?.as_u64());
    let (has_interval, is_command) = (check.get("every").is_some(), check.get("command").is_some());
    let Data::Map(fields) = &mut check.data else { return };
    if !has_interval {
        insert_at(fields, at, &["interval"], Node::number(at, timeout_s.unwrap_or(0).max(INTERVAL_S)));
    }
    // Other checks have no delay.
    if is_command {
        insert_at(fields, at, &["delay"], Node::number(at, 0));
    }
}

#[cfg(test)]
mod tests;
