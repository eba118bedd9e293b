//! App files: parses YAML or JSON app files into Marathon app definitions.
//!
//! | Module | Purpose |
//! |---|---|
//! | `tree` | parses text into a tree with source positions |
//! | `document` | file layouts, defaults and environments |
//! | `expand` | expands short forms |
//! | `ports` | warns about unpublished ports |
//! | `release` | generates the job for `release` |
//! | `shorten` | converts a definition to short forms |
//! | `names` | lists and describes the keys |
//! | `units` | sizes, durations and percentages |
//! | `diagnostic` | formats errors |
//! | `schema` | the JSON Schema for editors |
//!
//! This module does no I/O.

mod document;
mod expand;
mod fault;
mod names;
mod ports;
mod release;
mod schema;
mod shorten;
mod tree;
mod units;

pub(crate) use document::{App, Wish, has_environments, project_of, set_image};
pub(crate) use expand::{SCHEDULE, is_job};
pub(crate) use fault::{Fault, refuse};
pub(crate) use names::all as names;
pub(crate) use schema::schema;
pub(crate) use shorten::{in_order, shorten, size, time, to_yaml};
pub(crate) use tree::{Data, Field, Node, Place, parse};

use serde_json::Value;
use wire::definition;

/// Parses the apps in a file. Returns them with all diagnostics, some of which may be ignorable.
pub(crate) fn read(text: &str, wish: &Wish) -> (Vec<App>, Vec<Fault>) {
    let mut faults = Vec::new();
    match tree::parse(text) {
        Ok(root) => (document::apps(root, wish, &mut faults), faults),
        Err(fault) => (Vec::new(), vec![fault]),
    }
}

/// Returns the definition of a job that runs `command` once, based on an app as the API returns it.
///
/// # Errors
///
/// Fails if the command is invalid.
pub(crate) fn once(app: &Value, command: &[String]) -> Result<Value, String> {
    let mut faults = Vec::new();
    let mut app = Node::of(Place::default(), app);
    if let Data::Map(fields) = &mut app.data {
        fields.retain(|it| !definition::BESIDE.contains(&it.name.as_str()));
    }
    let words = command.iter().map(|it| Node::text(Place::default(), it.as_str())).collect();
    let run = Field { name: "run".to_owned(), at: Place::default(), node: Node::list(Place::default(), words) };
    let job = release::job(&app, &run, &mut faults);
    faults.first().map_or_else(|| Ok(job.to_json()), |it| Err(it.what.clone()))
}

/// Runs the server's validation rules that depend only on the definition.
pub(crate) fn check(app: &App) -> Vec<Fault> {
    let Value::Object(definition) = app.definition.to_json() else { return Vec::new() };
    match definition::check(&definition) {
        Ok((_, warnings)) => {
            warnings.iter().filter(|it| it.is_void).map(|it| app.fault(&it.path, &it.message).void()).collect()
        }
        Err(problems) => {
            let details = problems.details();
            details.iter().flat_map(|it| it.errors.iter().map(|error| app.fault(&it.path, error))).collect()
        }
    }
}

impl App {
    /// Maps a server error at a definition path to its position in the file.
    pub(crate) fn fault(&self, path: &str, error: &str) -> Fault {
        let at = self.definition.place_of(path);
        let error = in_words(error);
        if path.trim_matches('/').is_empty() {
            Fault::new(at, error)
        } else {
            Fault::new(at, format!("{path}: {error}"))
        }
    }
}

/// Translates Marathon's type error codes into readable messages.
fn in_words(error: &str) -> String {
    match error {
        "error.expected.jsstring" => "expected a string",
        "error.expected.jsnumber" => "expected a number",
        "error.expected.int" => "expected an integer",
        "error.expected.jsboolean" => "expected true or false",
        "error.expected.jsobject" => "expected a map",
        "error.expected.jsarray" => "expected a list",
        "error.path.missing" => "is required",
        it if it.starts_with("Health check port indices") => "no such port; define one, as in `ports: { http: 8080 }`",
        other => other,
    }
    .to_owned()
}

#[cfg(test)]
mod tests;
