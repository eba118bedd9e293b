//! How an app file writes each kind of declared setting.
//!
//! The settings themselves are declared in [`wire::settings`]. A new one needs no code in this crate.

mod collections;

use super::tree::{Data, Field, Node, Position, insert_at};
use super::units::{self, time};
use serde_json::{Value, json};
use wire::settings::{Declaration, Kind, PortSettings, SECONDS_MAX, SettingsTable as _, Target};

/// Returns the path of a setting's label in the definition of an app or a port.
pub(crate) const fn path(label: &str) -> [&str; 2] {
    ["labels", label]
}

/// Sets a setting in the fields of a definition, unless it is already set. Returns whether it did.
pub(crate) fn insert(fields: &mut Vec<Field>, at: Position, setting: &Declaration, text: &str) -> bool {
    insert_at(fields, at, &path(setting.label), Node::text(at, text))
}

/// Converts a value in an app file to the setting's text. Its range is checked later, with the whole definition.
pub(crate) fn read(setting: &Declaration, field: &Field) -> Result<String, String> {
    let Field { name, node, .. } = field;
    let written = node.as_written();
    match setting.kind {
        Kind::Text | Kind::Command => {
            written.map(str::to_owned).ok_or_else(|| format!("`{name}` must be a string, but is {}", node.kind()))
        }
        Kind::Flag => match node.data {
            Data::Bool(flag) => Ok(flag.to_string()),
            _ => Err(format!("`{name}` must be true or false")),
        },
        Kind::Choice(words) => {
            let word = written.filter(|word| words.contains(word));
            word.map(str::to_owned).ok_or_else(|| format!("`{name}` must be {}", alternatives(words)))
        }
        Kind::Count { .. } => Ok(written.unwrap_or_default().to_owned()),
        Kind::Seconds { .. } => units::seconds(node).map(|seconds| seconds.to_string()),
        // A plain 1 could mean the whole or 1%.
        Kind::Percent { .. } => match written.and_then(|text| text.trim().strip_suffix('%')) {
            Some(number) => Ok(number.trim().to_owned()),
            None => Err(format!("`{name}` must be a percentage, such as 70%")),
        },
        Kind::Bytes => collections::read_bytes(field),
        Kind::List => collections::read_list(field),
        Kind::Headers => collections::read_headers(field),
        Kind::Page => collections::read_page(field),
    }
}

/// Converts a setting's text to its value in an app file, or returns `None` if [`read`] would not give that text back.
pub(crate) fn write(setting: &Declaration, text: &str) -> Option<Value> {
    let number = text.parse::<u64>().ok().filter(|number| number.to_string() == text);
    match setting.kind {
        Kind::Text => Some(number.map_or_else(|| text.into(), Value::from)),
        Kind::Command | Kind::Choice(_) => Some(text.into()),
        Kind::Flag => text.parse::<bool>().ok().map(Value::from),
        Kind::Count { .. } => number.map(Value::from),
        Kind::Seconds { .. } => number.map(|seconds| time(seconds).into()),
        Kind::Percent { .. } => number.map(|percent| format!("{percent}%").into()),
        Kind::Bytes => number.map(collections::write_bytes),
        Kind::List => collections::write_list(text),
        Kind::Headers => collections::write_headers(text),
        Kind::Page => Some(collections::write_page(text)),
    }
}

/// Returns the JSON Schema of the values that [`read`] accepts.
pub(crate) fn schema(setting: &Declaration) -> Value {
    let mut schema = match setting.kind {
        Kind::Text => json!({ "type": ["string", "number", "boolean"] }),
        Kind::Command | Kind::Percent { .. } | Kind::Bytes => json!({ "type": "string" }),
        Kind::List => json!({ "type": ["array", "string"], "items": { "type": "string" } }),
        Kind::Headers => {
            json!({ "type": "object", "additionalProperties": { "type": ["string", "number", "boolean"] } })
        }
        Kind::Page => json!({ "type": ["string", "object"], "required": ["content"], "maxProperties": 1 }),
        Kind::Flag => json!({ "type": "boolean" }),
        Kind::Choice(words) => json!({ "enum": words }),
        Kind::Count { min, max } => json!({ "type": "integer", "minimum": min, "maximum": max }),
        Kind::Seconds { .. } => json!({ "type": ["string", "number"] }),
    };
    if let Some(default) = setting.default.and_then(|text| write(setting, text)) {
        schema["default"] = default;
    }
    schema
}

/// Returns a setting's help with its range and default.
pub(crate) fn describe(setting: &Declaration) -> String {
    let shown = |text: &str| match write(setting, text) {
        Some(Value::String(value)) => format!("`{value}`"),
        _ => format!("`{text}`"),
    };
    let range = match setting.kind {
        Kind::Text
        | Kind::Command
        | Kind::Flag
        | Kind::Choice(_)
        | Kind::Seconds { max: SECONDS_MAX, .. }
        | Kind::Bytes
        | Kind::List
        | Kind::Headers
        | Kind::Page => None,
        // This limit only keeps the number within its type.
        Kind::Count { max, .. } if max >= u64::from(u32::MAX) => None,
        Kind::Count { min, max } | Kind::Seconds { min, max } | Kind::Percent { min, max } => {
            Some(format!("From {} to {}.", shown(&min.to_string()), shown(&max.to_string())))
        }
    };
    let default = setting.default.map(|text| format!("Defaults to {}.", shown(text)));
    let sentences: Vec<String> = [Some(setting.help.to_owned()), range, default].into_iter().flatten().collect();
    sentences.join(" ")
}

/// Lists words as in "`a`, `b` or `c`".
fn alternatives(words: &[&str]) -> String {
    match words {
        [] => "omitted".to_owned(),
        [only] => format!("`{only}`"),
        [others @ .., last] => format!("`{}` or `{last}`", others.join("`, `")),
    }
}

/// Replaces the label at the end of a dotted path with its app file key, so that a diff shows what the user wrote.
/// Returns `None` if the path does not end with the label of a setting that has a key.
pub fn key_path(path: &str) -> Option<String> {
    let (owner, label) = path.split_once("labels.")?;
    match (owner, Target::of(label)) {
        ("", Target::App(setting)) => setting.key.map(str::to_owned),
        ("", Target::Route(0, setting)) => Some(format!("ingress.{}", setting.key?)),
        ("", Target::Route(n, setting)) => Some(format!("ingress({n}).{}", setting.key?)),
        (port, _) if port.ends_with(").") => Some(format!("{port}{}", PortSettings::declaration(label)?.key?)),
        _ => None,
    }
}

#[cfg(test)]
mod reference_tests;
#[cfg(test)]
mod round_trip_tests;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_become_keys() {
        for (path, expect) in [
            ("labels.EKIDEN_INGRESS_0_HOST", Some("ingress.host")),
            ("labels.EKIDEN_INGRESS_12_STRIP_PATH", Some("ingress(12).stripPath")),
            ("labels.EKIDEN_INGRESS_1_TLS_SECRET", Some("ingress(1).tls.secret")),
            ("labels.EKIDEN_SCHEDULE", Some("job.schedule")),
            ("portDefinitions(1).labels.EKIDEN_APP_PROTOCOL", Some("portDefinitions(1).appProtocol")),
            ("labels.EKIDEN_INGRESS_x_HOST", None),
            ("labels.team", None),
            ("env.labels.EKIDEN_JOB", None),
        ] {
            assert_eq!(key_path(path).as_deref(), expect, "{path}");
        }
    }
}
