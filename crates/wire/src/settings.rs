//! Ekiden's settings as the labels of a `/v2` definition.
//!
//! The server works with [`AppSettings`]. Clients, which send and receive Marathon's JSON, read and write a setting
//! with these functions and its [`Declaration`], never by the name of its label.

use serde_json::{Map, Value};

pub use model::settings::*;

/// Returns the settings in the labels of an app or pod.
pub fn from_labels(labels: &Labels) -> AppSettings {
    collect(labels.iter().map(|(label, text)| (label.as_str(), text.as_str())))
}

/// Returns the settings of an app or pod in Marathon's JSON format.
pub fn of(definition: &Value) -> AppSettings {
    let labels = definition["labels"].as_object().into_iter().flatten();
    collect(labels.filter_map(|(label, text)| Some((label.as_str(), text.as_str()?))))
}

fn collect<'a>(labels: impl Iterator<Item = (&'a str, &'a str)>) -> AppSettings {
    let mut settings = AppSettings::default();
    for (label, text) in labels {
        settings.set_label(label, text);
    }
    settings
}

/// Returns the text of a setting of `owner`, which is an app, a pod or a port.
pub fn get<'a>(owner: &'a Map<String, Value>, setting: &Declaration) -> Option<&'a str> {
    owner.get("labels")?.get(setting.label)?.as_str()
}

/// Sets a setting of `owner`, which is an app, a pod or a port. Does nothing if its `labels` are not an object.
pub fn set(owner: &mut Map<String, Value>, setting: &Declaration, text: impl Into<String>) {
    let labels = owner.entry("labels").or_insert(Value::Null);
    if labels.is_null() {
        *labels = Map::new().into();
    }
    if let Some(labels) = labels.as_object_mut() {
        labels.insert(setting.label.to_owned(), text.into().into());
    }
}

/// Removes a setting of `owner`, and returns its value.
pub fn remove(owner: &mut Map<String, Value>, setting: &Declaration) -> Option<Value> {
    owner.get_mut("labels")?.as_object_mut()?.shift_remove(setting.label)
}

/// Removes a setting of an app's `n`th route, and returns its value.
pub fn remove_from_route(app: &mut Map<String, Value>, n: usize, setting: &Declaration) -> Option<Value> {
    app.get_mut("labels")?.as_object_mut()?.shift_remove(&route_label(n, setting))
}

/// Returns the JSON path of a setting's label in an app's definition, as errors give it.
pub fn path(label: &str) -> String {
    format!("/labels/{label}")
}

/// Words the warning for a write that left out these labels.
pub fn dropped_warning(labels: &[String]) -> String {
    /// The warning must fit in a response header.
    const NAMED_MAX: usize = 12;
    let named = labels[..labels.len().min(NAMED_MAX)].join(", ");
    let more = if labels.len() > NAMED_MAX { format!(" and {} more", labels.len() - NAMED_MAX) } else { String::new() };
    format!(
        "this write removed the settings {named}{more}, because it replaces all labels; to keep them, send them too, or \
         PATCH with the content type application/merge-patch+json"
    )
}

#[cfg(test)]
mod tests;
