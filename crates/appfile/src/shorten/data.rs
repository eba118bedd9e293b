//! Turns the labels for data snapshots and backups back into `data` and `backup`.

use super::super::names::{BACKUP_LABELS, DATA_LABELS};
use serde_json::{Map, Value, json};

type Fields = Map<String, Value>;

pub(super) fn data(app: &Fields) -> Option<Fields> {
    from_labels(app, "data", &DATA_LABELS)
}

pub(super) fn backup(app: &Fields) -> Option<Fields> {
    let mut app = from_labels(app, "backup", &BACKUP_LABELS)?;
    // The labels for verification can exist without a schedule, but `backup` cannot.
    app["backup"].get("schedule")?;
    if let Some(keep) = app["backup"].get_mut("keep") {
        *keep = json!(keep.as_str()?.parse::<u32>().ok()?);
    }
    Some(app)
}

/// Moves the labels in `keys` into a map called `form`.
fn from_labels(app: &Fields, form: &str, keys: &[(&str, &str)]) -> Option<Fields> {
    let mut app = app.clone();
    let labels = app.get_mut("labels")?.as_object_mut()?;
    let short: Fields =
        keys.iter().filter_map(|(key, label)| Some(((*key).to_owned(), labels.shift_remove(*label)?))).collect();
    if short.is_empty() {
        return None;
    }
    if labels.is_empty() {
        app.shift_remove("labels");
    }
    app.insert(form.to_owned(), Value::Object(short));
    Some(app)
}
