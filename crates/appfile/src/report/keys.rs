//! Rewrites errors about Marathon's fields in terms of the keys that the app file uses.

use super::super::names;
use super::super::tree::{Data, Node, Position};
use super::Diagnostic;

/// Marathon's field names, and the keys that set them inside the same short form.
const KEYS: [(&str, &str); 20] = [
    ("containerPort", "port"),
    ("hostPort", "host"),
    ("servicePort", "service"),
    ("protocol", "protocol"),
    ("portIndex", "port"),
    ("containerPath", "path"),
    ("hostPath", "from"),
    ("size", "size"),
    ("intervalSeconds", "interval"),
    ("timeoutSeconds", "timeout"),
    ("gracePeriodSeconds", "grace"),
    ("maxConsecutiveFailures", "maxFailures"),
    ("minimumHealthCapacity", "minHealthy"),
    ("maximumOverCapacity", "maxExtra"),
    ("maxLaunchDelaySeconds", "backoff"),
    ("backoffSeconds", "backoff"),
    ("healthChecks", "health"),
    ("portDefinitions", "ports"),
    ("container.portMappings", "ports"),
    ("container.docker.image", "image"),
];

/// Messages that need more than a renamed field, by prefix.
const MESSAGES: [(&str, &str); 3] = [
    ("must be an absolute path; a hostPath", "must be an absolute path"),
    ("MAX_PER requires", "must be an integer of at least 1"),
    ("AppDefinition must either contain", "the app needs an `image`, or a command in `run`"),
];

/// Rewrites a diagnostic of the form `/marathon/path: message`. Returns other diagnostics unchanged, including those
/// about fields that the file writes in Marathon's form.
pub(super) fn translate(fault: &Diagnostic, root: &Node) -> Diagnostic {
    let Some((path, message)) = fault.message.strip_prefix('/').and_then(|it| it.split_once(": ")) else {
        let what = reworded(&fault.message).filter(|_| uses_short_forms(root)).unwrap_or(&fault.message).to_owned();
        return Diagnostic { message: what, ..fault.clone() };
    };
    let parts: Vec<&str> = path.split(['/', '(', ')']).filter(|it| !it.is_empty()).collect();
    let Some((keys, node)) = find(root, fault.at) else { return fault.clone() };
    let mut keys = within_app(&keys).to_vec();
    let is_short_form = |key: &&str| names::APP.names().contains(key) && parts.first() != Some(key);
    if !keys.first().is_some_and(is_short_form) {
        return fault.clone();
    }
    // The fields of a port or a volume all carry the position of its name.
    let key = KEYS.iter().find(|it| parts.last() == Some(&it.0)).map(|it| it.1);
    let field = node.fields().unwrap_or_default().iter().find(|it| Some(it.name.as_str()) == key);
    keys.extend(field.map(|it| it.name.as_str()));
    let what = format!("{}: {}", keys.join("."), in_file_terms(message));
    Diagnostic { at: field.map_or(fault.at, |it| it.at), message: what, ..fault.clone() }
}

/// Replaces Marathon's field names in a message with the app file's keys.
pub(super) fn in_file_terms(message: &str) -> String {
    if let Some(message) = reworded(message) {
        return message.to_owned();
    }
    let message = message
        .replace("set a 'hostPort'", "set a fixed host port, as in `ports: { NAME: { port: 5432, host: 15432 } }`")
        .replace("a network of mode 'container/bridge'", "`network: bridge`")
        .replace("use mode 'host' or 'container/bridge'", "use `network: host` or `network: bridge`");
    KEYS.iter().fold(message, |message, (field, key)| message.replace(field, key))
}

fn reworded(message: &str) -> Option<&'static str> {
    MESSAGES.iter().find(|it| message.starts_with(it.0)).map(|it| it.1)
}

/// Whether a file is written in the app file format, as opposed to plain Marathon definitions.
pub(super) fn uses_short_forms(root: &Node) -> bool {
    root.get("image").is_some()
        || root.get("build").is_some()
        || root.get("apps").is_some_and(|it| it.fields().is_some())
}

/// Returns the key path and the value at a position.
fn find(node: &Node, at: Position) -> Option<(Vec<&str>, &Node)> {
    let inner = match &node.data {
        Data::Map(fields) => fields.iter().find_map(|field| {
            let (mut keys, node) = if field.at == at { (Vec::new(), &field.node) } else { find(&field.node, at)? };
            keys.insert(0, field.name.as_str());
            Some((keys, node))
        }),
        Data::List(items) => items.iter().find_map(|it| find(it, at)),
        _ => None,
    };
    inner.or_else(|| (node.at == at).then(|| (Vec::new(), node)))
}

/// Drops the keys that lead to the app itself.
fn within_app<'a, 'b>(keys: &'a [&'b str]) -> &'a [&'b str] {
    match keys {
        ["environments", _, rest @ ..] => within_app(rest),
        ["apps", _, rest @ ..] | ["defaults", rest @ ..] => rest,
        [anchor, rest @ ..] if anchor.starts_with("x-") => rest,
        _ => keys,
    }
}

#[cfg(test)]
mod tests {
    use crate::{Diagnostic, Overrides, check, diagnostics_error, read};

    /// Returns the output of `ekiden validate` for a file.
    fn validate(text: &str) -> String {
        let (apps, faults) = read(text, &Overrides::default());
        assert_eq!(faults, [], "{text}");
        let faults: Vec<Diagnostic> = apps.iter().flat_map(check).collect();
        format!("error: {}", diagnostics_error("f.yaml", text, &faults))
    }

    #[test]
    fn errors_use_app_file_keys() {
        for (fields, expect) in [
            ("run: ''", "run: must not be empty"),
            ("ports: { http: { port: 80, host: 99999 } }", "ports.http.host: must be 65535 or less"),
            ("ports: { http: { port: 80, service: -1 } }", "ports.http.service: must be 0 or more"),
            ("ports: { a: { port: 1, host: 5 }, b: { port: 2, host: 5 } }", "ports: Ports must be unique"),
            ("ports: { HTTP: 80 }", "ports.HTTP: must fully match"),
            ("health: { command: x, interval: 0s }", "health.interval: must be 1 or more"),
            ("health: [{ command: x, max_failures: -1 }]", "health.max_failures: must be 0 or more"),
            ("health: [{ command: x, maxFailures: -1 }]", "health.maxFailures: must be 0 or more"),
            ("health: { command: x, every: 0s }", "health.every: must be 1 or more"),
            ("health: [{ command: x, fails: -1 }]", "health.fails: must be 0 or more"),
            ("volumes: { d: { path: d2, size: 1MiB } }", "volumes.d.path: must be an absolute path\n"),
            ("volumes: { d: { path: /d, from: d } }", "volumes.d.from: must be an absolute path\n"),
            ("place: { max: { rack: x } }", "place.max.rack: must be an integer"),
            ("restart: { factor: 0.5 }", "restart.factor: must be between"),
            ("backup: { schedule: nightly }", "backup.schedule: must be 'MINUTE HOUR"),
            ("backup: { schedule: '@daily', keep: 0 }", "backup.keep: must be a whole number from 1 to 1000"),
            ("backup: { schedule: '@daily', verify: 0d }", "backup.verify: must be an interval"),
            ("backup: { schedule: '@daily', zone: Mars }", "backup.zone: unknown time zone"),
            ("backup: { schedule: '@daily' }", "backup.schedule: the app has no data to back up"),
            ("data: { anonymize: scrub }", "data.anonymize: the app has no persistent volume"),
            ("job: { attempts: 0 }", "job.attempts: must be a whole number"),
            ("healthChecks: [{ protocol: COMMAND, command: { value: x }, intervalSeconds: 0 }]", "/healthChecks(0)/"),
        ] {
            for text in [
                format!("apps:\n  web:\n    image: web\n    {fields}\n"),
                format!("defaults:\n  {fields}\napps:\n  web: {{ image: web }}\n"),
                format!("{fields}\nid: web\nimage: web\n"),
            ] {
                let printed = validate(&text);
                assert!(printed.contains(&format!(": {expect}")), "{text}\n{printed}");
            }
        }
    }

    #[test]
    fn inherited_error_is_printed_once() {
        let printed = validate("defaults: { image: x, mem: 1MiB }\napps: { a: {}, b: {}, c: {} }\n");
        assert_eq!(printed.matches("must be at least 6 (MiB)").count(), 1, "{printed}");
    }
}
