//! App files: parses YAML or JSON app files into Marathon app definitions.
//!
//! | Module | Purpose |
//! |---|---|
//! | `tree` | parses text into a tree with source positions |
//! | `document` | file layouts, defaults and environments |
//! | `expand` | expands short forms |
//! | `build` | parses `build` |
//! | `sources` | labels the apps that share a build context |
//! | `ports` | warns about unpublished ports |
//! | `release` | generates the job for `release` |
//! | `services` | expands `use` |
//! | `shorten` | converts a definition to short forms |
//! | `patch` | edits keys in place, as a diff |
//! | `names` | lists and describes the keys |
//! | `units` | sizes, durations and percentages |
//! | `diagnostic` | formats errors |
//! | `schema` | the JSON Schema for editors |
//!
//! This module does no I/O.

mod build;
mod diagnostic;
mod document;
mod expand;
mod names;
mod patch;
mod ports;
mod release;
mod report;
mod schema;
mod services;
mod shorten;
mod sources;
mod tree;
mod units;

pub(crate) use build::{Build, BuildArg, BuildSecret, LOCAL_REGISTRY, Recipe, is_remote_context, local_repository};
pub(crate) use diagnostic::Diagnostic;
pub(crate) use document::{App, Overrides, has_environments, project_of, set_image};
pub(crate) use expand::{SCHEDULE, is_job};
pub(crate) use names::all as names;
pub(crate) use patch::Patch;
pub(crate) use report::{diagnostics_error, in_file_terms};
pub(crate) use schema::schema;
pub(crate) use services::{Declaration, Templates};
pub(crate) use shorten::{in_order, shorten, size, time, to_yaml};
pub(crate) use sources::BuildSources;
pub(crate) use tree::{Data, Field, Node, Position, parse};
pub(crate) use units::mebibytes;

use serde_json::Value;
use wire::definition;

/// Parses the apps in a file. Returns them with all diagnostics, some of which may be ignorable.
pub(crate) fn read(text: &str, requested: &Overrides) -> (Vec<App>, Vec<Diagnostic>) {
    let mut faults = Vec::new();
    match tree::parse(text) {
        Ok(root) => (document::apps(root, requested, &mut faults), faults),
        Err(fault) => (Vec::new(), vec![fault]),
    }
}

/// Returns the definition of a job that runs `command` once, based on an app as the API returns it.
///
/// # Errors
///
/// Fails if the command is invalid.
pub(crate) fn one_off_job(app: &Value, command: &[String]) -> Result<Value, String> {
    let mut faults = Vec::new();
    let mut app = Node::from_json(Position::default(), app);
    if let Data::Map(fields) = &mut app.data {
        fields.retain(|it| !definition::READ_ONLY_FIELDS.contains(&it.name.as_str()));
    }
    let words = command.iter().map(|it| Node::text(Position::default(), it.as_str())).collect();
    let run = Field { name: "run".to_owned(), at: Position::default(), node: Node::list(Position::default(), words) };
    let job = release::job(&app, &run, &mut faults);
    faults.first().map_or_else(|| Ok(job.to_json()), |it| Err(it.message.clone()))
}

/// Runs the server's validation rules that depend only on the definition.
pub(crate) fn check(app: &App) -> Vec<Diagnostic> {
    let Value::Object(definition) = app.definition.to_json() else { return Vec::new() };
    match definition::check(&definition) {
        Ok((_, warnings)) => warnings
            .iter()
            .filter(|it| it.has_no_effect)
            .map(|it| app.diagnostic_at(&it.path, &it.message).ignorable())
            .collect(),
        Err(problems) => {
            let details = problems.details();
            details.iter().flat_map(|it| it.errors.iter().map(|error| app.diagnostic_at(&it.path, error))).collect()
        }
    }
}

impl App {
    /// Maps a server error at a definition path to its position in the file.
    pub(crate) fn diagnostic_at(&self, path: &str, error: &str) -> Diagnostic {
        let at = self.definition.position_of(path);
        let error = readable_error(error);
        if path.trim_matches('/').is_empty() {
            Diagnostic::new(at, error)
        } else {
            Diagnostic::new(at, format!("{path}: {error}"))
        }
    }
}

/// Translates Marathon's type error codes into readable messages.
pub(crate) fn readable_error(error: &str) -> String {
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
