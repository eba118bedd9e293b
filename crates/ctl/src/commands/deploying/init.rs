//! `ekiden init`: creates an app file from scratch, a Compose file or a template.

mod compose;
mod dockerfile;
pub(crate) mod project;
mod starter;
mod template;

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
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

/// Create a commented app file, import a Compose file, or generate a project with source code, Dockerfile, app file and
/// CI configuration.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Init {
    /// The app ID, such as `web` or `/demo/web`, or with --template the target directory [default: this directory's
    /// name]
    #[arg(value_name = "ID|DIR")]
    id: Option<String>,
    #[command(flatten)]
    begin: StarterOptions,
    #[command(flatten)]
    compose: Compose,
    #[command(flatten)]
    folder: TemplateOptions,
    /// The app name for a template, or the project name for a Compose file [default: the directory's name]
    #[arg(long)]
    name: Option<String>,
    /// The app file to write; `-` prints to stdout
    #[arg(short, long, default_value = file::DEFAULT_NAMES[0])]
    file: String,
    /// Print the result without writing any files
    #[arg(long)]
    dry_run: bool,
    /// Overwrite existing files
    #[arg(long)]
    force: bool,
}

const AFTER_HELP: &str = "\
If this directory has a Dockerfile, the port and health check are read from it. Without --image, the app file \
builds it.

  ekiden init web --image nginx --port 80
  ekiden init --from compose.yaml
  ekiden init --template backend hello

In a project generated from a template, `ekiden init --update` merges later template changes with your own. Conflicts \
get Git-style markers.";

impl Init {
    pub(crate) fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if let Some(from) = &self.compose.from {
            return self.compose.run(from, self, session);
        }
        if self.folder.is_wanted() {
            return self.folder.run(self, session);
        }
        self.begin.run(self, session)
    }

    /// Returns the command that deploys the app file.
    fn deploy_command(&self) -> String {
        if file::DEFAULT_NAMES.contains(&self.file.as_str()) {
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
        ErrorKind::AlreadyExists => {
            Error::new(Kind::Locked, format!("{name} already exists")).hint("use `--force` to overwrite it")
        }
        _ => Error::new(Kind::Unexpected, format!("cannot write {name}: {err}")),
    })
}
