//! `ekiden init`: from nothing, from a compose file or from a template to something that can be deployed.

mod begin;
mod compose;
mod dockerfile;
mod folder;
pub(crate) mod project;

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::file;
use crate::text;
use begin::Begin;
use clap::Args;
use compose::Compose;
use folder::Folder;
use std::fs::OpenOptions;
use std::io::{ErrorKind, Write as _};
use std::path::Path;

/// Write an app file to begin with, with a word about each field; or one that says what a compose file does; or a whole
/// folder with program, image, app file and CI recipe.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Init {
    /// The app, such as `web` or `/demo/web`; by default it is called as this directory. Of a template, the directory that
    /// is filled
    #[arg(value_name = "ID|DIR")]
    id: Option<String>,
    #[command(flatten)]
    begin: Begin,
    #[command(flatten)]
    compose: Compose,
    #[command(flatten)]
    folder: Folder,
    /// What the app is called that a template has, or the project of a compose file; by default as the directory
    #[arg(long)]
    name: Option<String>,
    /// Where the app file is written; `-` is stdout
    #[arg(short, long, default_value = file::NAMES[0])]
    file: String,
    /// Show what would be written, and write nothing
    #[arg(long)]
    dry_run: bool,
    /// Write over files that are there
    #[arg(long)]
    force: bool,
}

const AFTER_HELP: &str = "\
Where a Dockerfile is in this directory, the port and the health check are taken from it.

  ekiden init web --image nginx --port 80
  ekiden init --from compose.yaml
  ekiden init --template backend hello

A folder of a template knows what it was made of: `ekiden init --update` there brings what a later release has newer, beside \
what you have changed. Where both have changed the same lines they are marked, as git does.";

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

    /// The command that deploys the app file.
    fn deploy_command(&self) -> String {
        if file::NAMES.contains(&self.file.as_str()) {
            return "ekiden deploy --wait".to_owned();
        }
        format!("ekiden deploy {} --wait", text::shell_path(&self.file))
    }

    /// Writes the app file, or prints it where that is wanted; false then.
    fn save(&self, session: &mut Session<'_>, text: &str) -> Result<bool> {
        if self.dry_run || self.file == "-" {
            return session.data(text).map(|()| false);
        }
        write(&session.path(&self.file), &self.file, text, self.force).map(|()| true)
    }
}

/// Writes a file, unless one is there that is not to be written over.
fn write(path: &Path, name: &str, text: &str, force: bool) -> Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).create_new(!force).truncate(force);
    let written = options.open(path).and_then(|mut it| it.write_all(text.as_bytes()));
    written.map_err(|err| match err.kind() {
        ErrorKind::AlreadyExists => {
            Error::new(Kind::Locked, format!("{name} is there already")).hint("`--force` writes over it")
        }
        _ => Error::new(Kind::Unexpected, format!("cannot write {name}: {err}")),
    })
}
