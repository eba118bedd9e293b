//! `ekiden config import`.

use super::selection::Selection;
use super::update::UpdateOptions;
use super::variables::{Wanted, is_variable_name, source};
use crate::client::session::Session;
use crate::commands::change;
use crate::error::{Error, Kind, Result};
use crate::manifest::file;
use crate::output::table::Tone;
use crate::text::input;
use appfile::compose::{EnvFile, EnvValue};
use clap::Args;
use std::fs::File;

/// Set the variables of a .env file, in the app file and on the running apps.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct Import {
    /// The file with NAME=VALUE lines; `-` reads stdin
    #[arg(id = "files", value_name = "FILE", default_value = ".env")]
    source: String,
    /// Store all values as secrets, which is the default
    #[arg(short, long)]
    secret: bool,
    /// Write all values to the app file in plain text, or with `--plain=NAME,NAME` only these
    #[arg(long, value_name = "NAME", num_args = 0..=1, require_equals = true, value_delimiter = ',', conflicts_with = "secret")]
    plain: Option<Vec<String>>,
    /// Also replace the secrets that are already set, whose values cannot be read back
    #[arg(long)]
    overwrite: bool,
    #[command(flatten)]
    update: UpdateOptions,
}

const AFTER_HELP: &str = "\
Values are stored as secrets, which nobody can read back, and the app file only refers to them. PORT, \
existing secrets, URLs of local databases and the variables that `use` provides are skipped. The file is read as Compose reads it, so put a value that has `$` \
in single quotes.

  ekiden config import --plain=LOG_LEVEL,WORKERS
  heroku config --shell | ekiden config import -";

impl Import {
    /// Returns `ekiden config import --secret --no-deploy FILE`.
    pub(crate) fn of_secrets(file: &str, dry_run: bool) -> Self {
        let update = UpdateOptions { no_deploy: true, dry_run, ..UpdateOptions::default() };
        Self { source: file.to_owned(), secret: true, plain: None, overwrite: true, update }
    }

    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let selection = self.update.selection.select(session, true)?;
        let (name, bytes) = match self.source.as_str() {
            "-" => ("stdin", input::read(session.take_stdin())),
            name => (name, File::open(session.path(name)).and_then(input::read)),
        };
        let read = EnvFile::read(name, &bytes.map_err(|err| file::unreadable(name, &err))?);
        let EnvFile { values, warnings } = read.map_err(|what| Error::new(Kind::Invalid, what))?;
        // An unset variable would silently shorten a password, and nobody can read a secret to notice.
        if !warnings.is_empty() {
            let err = Error::new(Kind::Invalid, format!("cannot import {name}; nothing was changed"));
            return Err(warnings.into_iter().fold(err, Error::detail));
        }
        if values.is_empty() {
            return Err(Error::new(Kind::Invalid, format!("{name} has no variables")).hint("write NAME=VALUE lines"));
        }
        if let Some(unknown) =
            self.plain.iter().flatten().find(|plain| values.iter().all(|value| value.name != **plain))
        {
            return Err(Error::new(Kind::Usage, format!("`--plain` names {unknown}, which {name} does not have")));
        }
        let is_repeated = values.iter().any(|value| is_secret(&selection, &value.name));
        let wanted: Vec<_> = values.into_iter().filter_map(|it| self.wanted(session, &selection, it)).collect();
        if wanted.is_empty() && is_repeated {
            session.note(&format!("{name} has no new variables; nothing was changed"));
            return change::done(session, change::UNCHANGED);
        }
        if wanted.is_empty() {
            return Err(Error::new(
                Kind::Invalid,
                format!("every variable of {name} was skipped; nothing was changed"),
            ));
        }
        self.update.apply(session, &selection, wanted, !self.overwrite).await
    }

    fn wanted(&self, session: &mut Session<'_>, selection: &Selection, it: EnvValue) -> Option<(String, Wanted)> {
        let EnvValue { name, value, is_confidential } = it;
        let is_local = ["//localhost", "@localhost", "//127.0.0.1", "@127.0.0.1"].iter().any(|it| value.contains(it));
        let is_database = ["postgres", "mysql", "mariadb", "redis", "valkey"].iter().any(|it| value.starts_with(it));
        let reason = match name.as_str() {
            "PORT" => Some("Ekiden sets it to the app's port"),
            _ if selection.is_from_service(&name) => Some("a service in `use` provides it"),
            _ if !is_variable_name(&name) => Some("its name is not valid"),
            _ if is_local && is_database => {
                Some("it names a database on this machine; add one to the app file with `use: { db: postgres }`")
            }
            _ if is_secret(selection, &name) && !self.overwrite => {
                Some("it is already a secret; `--overwrite` replaces it")
            }
            _ => None,
        };
        if let Some(reason) = reason {
            session.note_toned("! ", Tone::Busy, &format!("{name} is skipped, because {reason}"));
            return None;
        }
        if is_local {
            session.note_toned("! ", Tone::Busy, &format!("{name} refers to localhost, which is the container itself"));
        }
        let is_plain = self.plain.as_ref().is_some_and(|names| names.is_empty() || names.contains(&name));
        // References are not expanded in a secret.
        let has_reference = value.contains("${service.") || value.contains("${secret.");
        let is_plain = is_plain || (has_reference && !is_confidential && !self.secret);
        Some((name, if is_plain { Wanted::Plain(value) } else { Wanted::Secret(value) }))
    }
}

fn is_secret(selection: &Selection, variable: &str) -> bool {
    selection.written.values().any(|definition| source(definition, variable).is_some())
}
