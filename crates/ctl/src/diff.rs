//! Formats field-level differences between two definitions.

mod files;

use serde_json::{Map, Value};
use wire::definition::READ_ONLY_FIELDS;
use wire::v3::FieldChange;

/// Longer values are omitted.
const VALUE_MAX: usize = 40;

/// Further changes are only counted.
const LINES_MAX: usize = 12;

/// The path under which a plan lists the digest of each image.
const DIGESTS: &str = "/digests/";

/// Diffs two apps as the API returns them, ignoring status fields.
pub(crate) fn between(before: &Value, after: &Value) -> Vec<String> {
    lines(&wire::diff::changes(&definition(before), &definition(after)))
}

/// Formats changes as `~ cpus 0.5 → 0.75`, `+ env.FOO` or `- healthChecks(0).path /ok`. Environment values are omitted,
/// because CI logs are widely readable.
pub(crate) fn lines(changes: &[FieldChange]) -> Vec<String> {
    let (digests, fields): (Vec<_>, Vec<_>) = changes.iter().partition(|change| change.path.starts_with(DIGESTS));
    // A digest that comes or goes with its image needs no line of its own.
    let is_news = |change: &&FieldChange| fields.is_empty() || (change.before.is_some() && change.after.is_some());
    let digests = digests.into_iter().filter(is_news).map(digest_line);
    let of_field = |change: &&FieldChange| files::lines(change).unwrap_or_else(|| vec![line(change)]);
    let mut described = fields.iter().map(of_field).chain(digests.map(|line| vec![line]));
    let mut lines: Vec<String> = described.by_ref().take(LINES_MAX).flatten().collect();
    if let more @ 1.. = described.count() {
        lines.push(format!("and {more} more changes"));
    }
    lines
}

fn line(change: &FieldChange) -> String {
    let path = change.path.trim_start_matches('/').replace('/', ".");
    let path = appfile::key_path(&path).unwrap_or(path);
    let is_told = |it: &Value| !path.starts_with("env.") && plain(it).len() <= VALUE_MAX;
    let value = |it: &Value| if is_told(it) { format!(" {}", plain(it)) } else { String::new() };
    match (&change.before, &change.after) {
        (Some(old), Some(new)) if is_told(old) && is_told(new) => format!("~ {path} {} → {}", plain(old), plain(new)),
        (Some(_), Some(_)) | (None, None) => format!("~ {path}"),
        (Some(old), None) => format!("- {path}{}", value(old)),
        (None, Some(new)) => format!("+ {path}{}", value(new)),
    }
}

/// Formats a change in the digest that an image's tag resolves to.
fn digest_line(change: &FieldChange) -> String {
    let short = |digest: &Option<Value>| match digest {
        Some(digest) => plain(digest).trim_start_matches("sha256:").chars().take(12).collect(),
        None => "none".to_owned(),
    };
    let image = &change.path[DIGESTS.len()..];
    format!("~ image {image} (digests differ: {} → {})", short(&change.before), short(&change.after))
}

fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Returns an app's definition without status fields. It may be partial, as in a file.
fn definition(app: &Value) -> Map<String, Value> {
    let fields = app.as_object().into_iter().flatten().filter(|it| !READ_ONLY_FIELDS.contains(&it.0.as_str()));
    fields.map(|(name, it)| (name.clone(), it.clone())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn change(path: &str, before: Value, after: Value) -> FieldChange {
        let value = |it: Value| Some(it).filter(|it| !it.is_null());
        FieldChange { path: path.to_owned(), before: value(before), after: value(after) }
    }

    #[test]
    fn lists_changed_fields_without_env_values() {
        let changes = [
            change("/cpus", json!(0.5), json!(0.75)),
            change("/env/A", json!("old"), json!("new")),
            change("/healthChecks(0)/path", json!("/ok"), Value::Null),
            change("/env/B", Value::Null, json!("x")),
            change("/cmd", json!("x"), json!("x".repeat(41))),
            change("/labels/EKIDEN_INGRESS_0_HOST", Value::Null, json!("a.b")),
        ];
        let expect =
            ["~ cpus 0.5 → 0.75", "~ env.A", "- healthChecks(0).path /ok", "+ env.B", "~ cmd", "+ ingress.host a.b"];
        assert_eq!(lines(&changes), expect);
    }

    #[test]
    fn shows_a_digest_only_if_the_image_name_stays() {
        let (one, two) = (json!(format!("sha256:{}", "1".repeat(64))), json!(format!("sha256:{}", "2".repeat(64))));
        let renamed = [
            change("/container/docker/image", json!("r:5000/web:1"), json!("r:5000/web:2")),
            change("/digests/r:5000/web:1", one.clone(), Value::Null),
            change("/digests/r:5000/web:2", Value::Null, two.clone()),
        ];
        assert_eq!(lines(&renamed), ["~ container.docker.image r:5000/web:1 → r:5000/web:2"]);
        let moved = [change("/digests/r:5000/web:1", one, two)];
        assert_eq!(lines(&moved), ["~ image r:5000/web:1 (digests differ: 111111111111 → 222222222222)"]);
    }

    #[test]
    fn ignores_status_fields() {
        let before = json!({ "id": "/web", "cpus": 0.5, "version": "1", "tasksRunning": 1 });
        let after = json!({ "id": "/web", "cpus": 0.75, "version": "2", "tasksRunning": 2 });
        assert_eq!(between(&before, &after), ["~ cpus 0.5 → 0.75"]);
        assert_eq!(between(&before, &before), [""; 0]);
    }

    #[test]
    fn diffs_partial_definitions() {
        let app = |image: &str| json!({ "id": "/web", "container": { "docker": { "image": image } } });
        let mut more = app("web:2");
        more["instances"] = json!(3);
        assert_eq!(between(&app("web:1"), &more), ["~ container.docker.image web:1 → web:2", "+ instances 3"]);
    }

    #[test]
    fn truncates_long_diffs() {
        let changes: Vec<_> = (0..20).map(|n| change(&format!("/labels/{n}"), Value::Null, json!("x"))).collect();
        let lines = lines(&changes);
        assert_eq!((lines.len(), lines[12].as_str()), (13, "and 8 more changes"));
    }
}
