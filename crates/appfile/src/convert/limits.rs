//! Limits the work that one conversion can cause on a server.

use crate::{Data, Diagnostic, Node, Position};
use serde_json::{Map, Value};

/// The most apps, and the most entries of `use`, in a file.
const MAX_APPS: usize = 1000;
/// The most text that a file may expand to, counting the settings that apps share once for each app.
const MAX_EXPANDED_BYTES: usize = 4 << 20;
/// About how much an entry of `use` adds to an app.
const SERVICE_BYTES: usize = 256;

/// Shortening validates the definition twice for each field, so its time is quadratic.
const MAX_SHORTENED_VALUES: usize = 1000;
const MAX_SHORTENED_BYTES: usize = 128 << 10;

/// Parses an app file, and checks its size before its defaults are copied to each app.
pub(super) fn parse(text: &str, environment: Option<&str>) -> Result<Node, Diagnostic> {
    let root = crate::parse(text)?;
    let overrides = environment.and_then(|it| root.get("environments")?.get(it));
    let layers = || std::iter::once(&root).chain(overrides);
    let apps = entries(Some(&root)).max(layers().map(|it| entries(it.get("apps"))).sum());
    let shared: usize = layers().filter_map(|it| it.get("defaults")).map(bytes).sum();
    let exceeded = if apps.max(services(&root)) > MAX_APPS {
        format!("the file has more than {MAX_APPS} apps or services")
    } else if bytes(&root).saturating_add(shared.saturating_mul(apps)) > MAX_EXPANDED_BYTES {
        format!("the file expands to more than {} MiB", MAX_EXPANDED_BYTES >> 20)
    } else {
        return Ok(root);
    };
    Err(Diagnostic::new(Position::default(), exceeded).hint("use the CLI, which has higher limits"))
}

/// Returns whether a definition is small enough to shorten.
pub(super) fn can_shorten(app: &Map<String, Value>) -> bool {
    // Shortening leaves the files out.
    let fields = || app.iter().filter(|(name, _)| *name != crate::files::KEY).map(|(_, value)| value);
    fields().map(values).sum::<usize>() <= MAX_SHORTENED_VALUES
        && fields().map(|value| value.to_string().len()).sum::<usize>() <= MAX_SHORTENED_BYTES
}

fn entries(node: Option<&Node>) -> usize {
    match node.map(|it| &it.data) {
        Some(Data::List(items)) => items.len(),
        Some(Data::Map(fields)) => fields.len(),
        _ => 0,
    }
}

fn bytes(node: &Node) -> usize {
    node.to_json().to_string().len() + services(node) * SERVICE_BYTES
}

/// Counts the entries of `use` at any depth.
fn services(node: &Node) -> usize {
    match &node.data {
        Data::List(items) => items.iter().map(services).sum(),
        Data::Map(fields) => entries(node.get("use")) + fields.iter().map(|it| services(&it.node)).sum::<usize>(),
        _ => 0,
    }
}

fn values(value: &Value) -> usize {
    1 + match value {
        Value::Array(items) => items.iter().map(values).sum(),
        Value::Object(fields) => fields.values().map(values).sum(),
        _ => 0,
    }
}
