//! `ekiden convert`.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::appfile;
use crate::manifest::file::{self, Reading};
use clap::{Args, ValueEnum};
use serde_json::{Map, Value, json};

/// Print the apps of a file in the other form: in short forms, or as Marathon's definitions.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Convert {
    /// Apps, in YAML or JSON, in any form; `-`, the default, is stdin
    #[arg(default_value = "-")]
    file: String,
    /// In which form they are printed
    #[arg(long, value_enum, default_value_t)]
    to: Form,
    #[command(flatten)]
    reading: Reading,
}

/// How apps are written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum Form {
    /// An ekiden.yaml, with short forms where there are any
    #[default]
    Native,
    /// JSON as Marathon's API reads it
    Marathon,
}

const AFTER_HELP: &str = "\
Nothing is lost: what is printed means the same to a cluster. Defaults that a definition says out loud, as what `ekiden \
app show -o json` prints does, are left out. Of `environments` the one that --env names is printed.";

impl Convert {
    pub(crate) fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let source = file::apps(session, &self.file, &self.reading)?;
        if self.to == Form::Marathon {
            return session.json(&source.json());
        }
        let mut apps = Vec::new();
        for app in source.apps() {
            let Value::Object(definition) = app.definition.to_json() else { continue };
            let short = appfile::shorten(&definition).map_err(|problems| {
                let violations = problems.details().into_iter();
                let violations =
                    violations.flat_map(|it| it.errors.into_iter().map(move |error| (it.path.clone(), error)));
                let err = Error::new(Kind::Invalid, format!("{} is not valid", app.id));
                file::blame(Error { violations: violations.collect(), ..err }, std::slice::from_ref(&source))
            })?;
            apps.push((app.id.clone(), short));
        }
        let file = appfile::to_yaml(&native(apps));
        session.data(&file)
    }
}

/// An app file of these apps, said in short forms; where all are in one group, that is its project.
pub(crate) fn native(apps: Vec<(String, Map<String, Value>)>) -> Value {
    let group = |id: &str| id.rsplit_once('/').map(|it| it.0.to_owned()).unwrap_or_default();
    let first = apps.first().map(|it| group(&it.0)).unwrap_or_default();
    let is_project = !first.is_empty() && apps.iter().all(|it| group(&it.0) == first);
    let named = apps.into_iter().map(|(id, mut app)| {
        app.shift_remove("id");
        let name = if is_project { id[first.len() + 1..].to_owned() } else { id };
        (name, Value::Object(app))
    });
    let apps: Map<String, Value> = named.collect();
    if is_project { json!({ "project": first.trim_start_matches('/'), "apps": apps }) } else { json!({ "apps": apps }) }
}
