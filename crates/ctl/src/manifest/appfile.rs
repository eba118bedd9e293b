//! App files: what users write of their apps, in YAML or JSON, and Marathon's definitions that it stands for.
//!
//! | read | to learn |
//! |---|---|
//! | `tree` | how a text becomes a tree in which everything knows its place |
//! | `document` | which forms a file has, its defaults and environments |
//! | `expand` | what each short form stands for |
//! | `ports` | which ports get a warning because they are not published |
//! | `release` | which job `release` stands for |
//! | `shorten` | how a definition is said in short forms |
//! | `names` | every name that a file knows |
//! | `units` | amounts, times and shares |
//! | `fault` | how what is wrong is shown |
//! | `schema` | what editors are told |
//!
//! All of it is a function of the text: no file is opened and nobody is asked.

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

/// Reads the apps of a file.
///
/// # Errors
/// Everything that is wrong with it, and whether it can be gone on without: then there are apps beside.
pub(crate) fn read(text: &str, wish: &Wish) -> (Vec<App>, Vec<Fault>) {
    let mut faults = Vec::new();
    match tree::parse(text) {
        Ok(root) => (document::apps(root, wish, &mut faults), faults),
        Err(fault) => (Vec::new(), vec![fault]),
    }
}

/// The definition of a job that runs a command once, with all that an app has as a server printed it.
///
/// # Errors
/// What is wrong with the command.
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

/// What a server would say of an app, by the same rules, as far as that hangs on nothing but the definition.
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
    /// What a server says of a place in the definition, said of the place in the file.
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

/// Marathon's codes for wrong types, as people say it.
fn in_words(error: &str) -> String {
    match error {
        "error.expected.jsstring" => "a text is expected",
        "error.expected.jsnumber" => "a number is expected",
        "error.expected.int" => "a whole number is expected",
        "error.expected.jsboolean" => "true or false is expected",
        "error.expected.jsobject" => "a map is expected",
        "error.expected.jsarray" => "a list is expected",
        "error.path.missing" => "it is missing",
        it if it.starts_with("Health check port indices") => {
            "there is no such port: name one, as in `ports: { http: 8080 }`"
        }
        other => other,
    }
    .to_owned()
}

#[cfg(test)]
mod tests;
