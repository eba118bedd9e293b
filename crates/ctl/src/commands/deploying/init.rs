//! `ekiden init`: creates an app file from a project's source, a Compose file or a template.

mod app_file;
mod compose;
mod dockerfile;
mod dockerignore;
mod procfile;
pub(crate) mod project;
mod stack;
mod starter;
mod template;

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::compat::Compat;
use crate::manifest::file;
use crate::text;
use appfile::compose::relative_path;
use clap::Args;
use compose::Compose;
use starter::StarterOptions;
use std::fs::OpenOptions;
use std::io::{ErrorKind, Write as _};
use std::path::Path;
use template::TemplateOptions;

/// Create the app file and Dockerfile of this project, import a Compose file, or generate a new project.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Init {
    /// The project's name [default: this directory's name]. With a slash or with --image: the app's ID, such as
    /// `/demo/web`. With --template: the target directory
    #[arg(value_name = "ID|DIR")]
    id: Option<String>,
    #[command(flatten)]
    begin: StarterOptions,
    #[command(flatten)]
    compose: Compose,
    #[command(flatten)]
    folder: TemplateOptions,
    /// The project's name [default: the directory's name]
    #[arg(long)]
    name: Option<String>,
    /// The app file to write; `-` prints to stdout
    #[arg(short, long, default_value = file::DEFAULT_NAMES[0])]
    file: String,
    /// Print the result without writing any files
    #[arg(long)]
    dry_run: bool,
    /// Overwrite the app file, or a template's files
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    compat: Compat,
}

const AFTER_HELP: &str = "\
If this directory has no Dockerfile, one is written for a Python, Node.js, Go, Ruby or static project, with a \
.dockerignore. An existing Dockerfile is kept, and the port and health check are read from it. Each process type of a \
Procfile becomes an app, and its `release` becomes the release command.

  ekiden init
  ekiden init --image nginx --port 80
  ekiden init --from compose.yaml
  ekiden init --template backend hello

In a project generated from a template, `ekiden init --update` merges later template changes with your own. Conflicts \
get Git-style markers.";

impl Init {
    pub(crate) fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if let Some(from) = &self.compose.from {
            return self.import(from, session);
        }
        if self.folder.is_wanted() {
            return self.folder.run(self, session);
        }
        self.begin.run(self, None, session)
    }

    fn import(&self, from: &str, session: &mut Session<'_>) -> Result<()> {
        if from.rsplit(['/', '\\']).next().is_some_and(|it| it.to_ascii_lowercase().starts_with("procfile")) {
            return self.begin.run(self, Some(from), session);
        }
        if file::is_env_file(from) {
            let err = Error::new(Kind::Usage, format!("{from} has variables, not apps"));
            return Err(err.hint(format!("run `ekiden init`, then `ekiden config import {}`", text::shell_path(from))));
        }
        if self.id.is_some() || self.begin.is_customized() {
            let err = Error::new(Kind::Usage, "an ID, --image, --port and --health do not apply to a Compose file");
            return Err(err.hint("remove them; `--name` sets the project's name"));
        }
        self.compose.run(from, self, session)
    }

    fn has_default_name(&self) -> bool {
        file::DEFAULT_NAMES.contains(&self.file.as_str())
    }

    /// Fails if the app file exists and must not be overwritten.
    fn check_writable(&self, session: &Session<'_>) -> Result<()> {
        let is_kept = !self.force && !self.dry_run && self.file != "-" && session.path(&self.file).exists();
        if is_kept { Err(already_exists(&self.file)) } else { Ok(()) }
    }

    /// Returns the command that deploys the app file.
    fn deploy_command(&self) -> String {
        if self.has_default_name() {
            return "ekiden deploy --wait".to_owned();
        }
        format!("ekiden deploy {} --wait", text::shell_path(&self.file))
    }

    /// Returns the working directory as a path relative to the app file.
    fn working_dir_from_file(&self, session: &Session<'_>) -> String {
        relative_path(&session.path("."), session.path(&self.file).parent().unwrap_or(Path::new(".")))
    }

    /// Writes or prints the app file. Returns whether it was written.
    fn save(&self, session: &mut Session<'_>, text: &str) -> Result<bool> {
        if self.dry_run || self.file == "-" {
            return session.data(text).map(|()| false);
        }
        write(&session.path(&self.file), &self.file, text, self.force).map(|()| true)
    }
}

/// Writes a file. Fails if it exists, unless `force` is set.
fn write(path: &Path, name: &str, text: &str, force: bool) -> Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).create_new(!force).truncate(force);
    let written = options.open(path).and_then(|mut it| it.write_all(text.as_bytes()));
    written.map_err(|err| match err.kind() {
        ErrorKind::AlreadyExists => already_exists(name),
        _ => Error::new(Kind::Unexpected, format!("cannot write {name}: {err}")),
    })
}

fn already_exists(name: &str) -> Error {
    Error::new(Kind::Locked, format!("{name} already exists")).hint("use `--force` to overwrite it")
}
