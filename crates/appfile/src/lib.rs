//! App files: parses YAML or JSON app files into Marathon app definitions.
//!
//! | Module | Purpose |
//! |---|---|
//! | `tree` | parses text into a tree with source positions |
//! | `document` | file layouts, defaults and environments |
//! | `version` | adds the defaults of version 2 |
//! | `upgrade` | rewrites version 1 files for version 2 |
//! | `expand` | expands short forms |
//! | `settings` | reads, writes and describes the settings that `wire::settings` declares |
//! | `build` | parses `build` |
//! | [`files`] | inlines the sources in `files` |
//! | `sources` | labels the apps that share a build context |
//! | `ports` | warns about unpublished ports |
//! | `release` | generates the job for `release` |
//! | `services` | expands `use` |
//! | `shorten`, `export` | convert a definition to short forms |
//! | `patch` | edits keys in place, as a diff |
//! | [`text_edit`] | sets and removes keys in a file's text |
//! | `foreign_keys` | hints for the keys of other tools |
//! | `secrets` | checks how an app declares and uses secrets |
//! | `names`, `aliases` | list and describe the keys, and their former names |
//! | `units` | sizes, durations and percentages |
//! | `diagnostic` | formats errors |
//! | `schema` | the JSON Schema for editors |
//! | [`compose`] | imports Compose files |
//! | [`promotion`] | reads the app file of a release |
//! | [`convert`] | the conversions that servers perform for the web UI |
//! | [`input`], [`text`] | decodes files, and escapes text |
//!
//! This crate opens no files and no connections.

pub mod compose;
pub mod convert;
pub mod files;
pub mod input;
pub mod promotion;
pub mod text;
pub mod text_edit;

mod aliases;
mod build;
mod diagnostic;
mod document;
mod expand;
mod export;
mod foreign_keys;
mod names;
mod patch;
mod ports;
mod release;
mod report;
mod schema;
mod secrets;
mod services;
mod settings;
mod shorten;
mod sources;
mod tree;
mod units;
mod upgrade;
mod version;

pub use build::{Build, BuildArg, BuildSecret, LOCAL_REGISTRY, Recipe, is_remote_context, local_repository};
pub use diagnostic::Diagnostic;
pub use document::{App, Overrides, has_environments, project_of, set_image};
pub use export::{export, export_as};
pub use names::{Key, TABLES, Table};
pub use patch::Patch;
pub use report::{FileError, diagnostics_error, in_file_terms};
pub use schema::schema;
pub use services::{Declaration, Templates};
pub use settings::key_path;
pub use shorten::{build_app_file, build_app_file_as, in_order, shorten, size, to_yaml};
pub use sources::BuildSources;
pub use tree::{Data, Field, Node, Position, aliased_values, parse};
pub use units::{mebibytes, time};
pub use upgrade::upgrade_file;
pub use version::Version;

use serde_json::Value;
use std::time::Duration;
use wire::definition;
use wire::settings::AppSettings;

/// Parses the apps in a file. Returns them with all diagnostics, some of which may be ignorable.
pub fn read(text: &str, requested: &Overrides) -> (Vec<App>, Vec<Diagnostic>) {
    let mut faults = Vec::new();
    match tree::parse(text) {
        Ok(root) => (document::apps(root, requested, &mut faults), faults),
        Err(fault) => (Vec::new(), vec![fault]),
    }
}

/// Returns a service of each built-in type, with and without replicas if it has them.
pub fn built_in_services() -> Vec<App> {
    let overrides = Overrides::default();
    let declarations = services::all_declarations(&overrides.templates);
    let apps = |declaration: &String| read(&format!("id: /app\nuse: {{ service: {{ {declaration} }} }}"), &overrides).0;
    declarations.iter().flat_map(apps).filter(|app| app.service.is_some()).collect()
}

/// Returns the definition of a job that runs `command` once, based on an app as the API returns it.
///
/// # Errors
///
/// Fails if the command is invalid.
pub fn one_off_job(app: &Value, command: &[String], timeout: Duration) -> Result<Value, String> {
    let mut faults = Vec::new();
    let mut app = Node::from_json(Position::default(), app);
    if let Data::Map(fields) = &mut app.data {
        fields.retain(|it| !definition::READ_ONLY_FIELDS.contains(&it.name.as_str()));
    }
    let words = command.iter().map(|it| Node::text(Position::default(), it.as_str())).collect();
    let run = Field { name: "run".to_owned(), at: Position::default(), node: Node::list(Position::default(), words) };
    let job = release::job(&app, &run, &mut faults);
    if let Some(fault) = faults.first() {
        return Err(fault.message.clone());
    }
    let mut job = job.to_json();
    if let Some(job) = job.as_object_mut() {
        wire::settings::set(job, &AppSettings::DECLARED.job_timeout_s, timeout.as_secs().max(1).to_string());
    }
    Ok(job)
}

/// Runs the server's validation rules that depend only on the definition.
pub fn check(app: &App) -> Vec<Diagnostic> {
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

/// Returns a server's warnings about the labels of a valid app, such as a misspelled setting. They are never errors,
/// because earlier releases accept any label.
pub fn label_warnings(app: &App) -> Vec<Diagnostic> {
    let Value::Object(definition) = app.definition.to_json() else { return Vec::new() };
    let warnings = definition::check(&definition).map(|(_, warnings)| warnings).unwrap_or_default();
    let of_labels = warnings.iter().filter(|warning| !warning.has_no_effect && warning.path.contains("/labels/"));
    of_labels.map(|warning| Diagnostic::new(app.definition.position_of(&warning.path), &warning.message)).collect()
}

impl App {
    /// Maps a server error at a definition path to its position in the file.
    pub fn diagnostic_at(&self, path: &str, error: &str) -> Diagnostic {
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
pub fn readable_error(error: &str) -> String {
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
