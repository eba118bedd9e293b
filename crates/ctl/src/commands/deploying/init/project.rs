//! Loads a Compose project from disk. `ekiden init --from` and `ekiden secret import` share this, so they read the same values.

use crate::client::session::Session;
use crate::error::{Error, Result};
use crate::manifest::file;
use crate::output::table::Tone;
use crate::text::{input, shell_path, shell_word};
use appfile::compose::{self, Import, ImportContext};
use clap::Args;
use std::fs::File;
use std::path::Path;

/// Options that decide which services and secrets a Compose project has.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct ComposeOptions {
    /// With --from: also import the services of this profile, or of all with `*`; repeatable
    #[arg(long = "profile", value_name = "NAME", requires = "from")]
    profiles: Vec<String>,
    /// With --from: read variables from this file instead of .env; repeatable
    #[arg(long = "env-file", value_name = "FILE", requires = "from")]
    env_files: Vec<String>,
    /// With --from: store this variable as a secret even if the Compose file has its value; repeatable
    #[arg(long = "secret", value_name = "VARIABLE", requires = "from")]
    secret_names: Vec<String>,
    /// With --from: write this variable of an env file or the environment to the app file, not to a secret; repeatable
    #[arg(long = "plain", value_name = "VARIABLE", requires = "from", value_delimiter = ',')]
    plain_names: Vec<String>,
}

/// A Compose project as the user specified it.
pub(crate) struct ComposeProject<'a> {
    pub(crate) file: &'a str,
    pub(crate) name: Option<&'a str>,
    /// The app file that it becomes.
    pub(crate) app_file: &'a str,
    pub(crate) options: &'a ComposeOptions,
}

impl ComposeProject<'_> {
    /// Reads the project and converts it.
    pub(crate) fn load(&self, session: &Session<'_>) -> Result<Import> {
        let text = file::read_file(session, self.file)?;
        let path = std::path::absolute(session.path(self.file)).unwrap_or_else(|_| session.path(self.file));
        let output = std::path::absolute(session.path(self.app_file)).unwrap_or_else(|_| session.path(self.app_file));
        let env_files: Vec<_> = self.options.env_files.iter().map(|it| (it.clone(), session.path(it))).collect();
        let around = ImportContext {
            file: self.file,
            dir: path.parent().unwrap_or(&path),
            output_dir: output.parent().unwrap_or(&output),
            name: self.name,
            profiles: &self.options.profiles,
            env_files: &env_files,
            secret_names: &self.options.secret_names,
            plain_names: &self.options.plain_names,
            import_command: &self.import_command(),
            var: &|name| session.raw_var(name),
            read_tree: &crate::manifest::mounted_files::read,
            read: &|path| File::open(path).and_then(input::read),
        };
        compose::import(&text, &around).map_err(|faults| Error::in_file(self.file, &text, &faults))
    }

    /// Returns the command that sets this project's secrets.
    pub(crate) fn import_command(&self) -> String {
        let ComposeOptions { profiles, env_files, secret_names, plain_names } = self.options;
        let option = |option: &str, value: &str| {
            let separator = if value.starts_with('-') { '=' } else { ' ' };
            format!("--{option}{separator}{}", shell_word(value))
        };
        let mut words = vec![format!("ekiden secret import --from {}", shell_path(self.file))];
        words.extend(self.name.map(|it| option("name", it)));
        for (name, values) in
            [("profile", profiles), ("env-file", env_files), ("secret", secret_names), ("plain", plain_names)]
        {
            words.extend(values.iter().map(|it| option(name, it)));
        }
        words.join(" ")
    }

    /// Prints warnings about env files, and names the override files that Compose would merge.
    pub(crate) fn print_warnings(&self, session: &mut Session<'_>, import: &Import) {
        for warning in &import.warnings {
            session.note_toned("! ", Tone::Busy, warning);
        }
        let path = Path::new(self.file);
        let mut stems = vec![path.file_stem().and_then(|it| it.to_str()).unwrap_or_default()];
        match stems[0] {
            "compose" => stems.push("docker-compose"),
            "docker-compose" => stems.push("compose"),
            _ => {}
        }
        for name in stems.iter().flat_map(|stem| ["yaml", "yml"].map(|it| format!("{stem}.override.{it}"))) {
            let other = path.with_file_name(name).display().to_string();
            if session.path(&other).exists() {
                let message = format!(
                    "{other} is not read; to include it, run `docker compose -f {} -f {} config --no-interpolate \
                     --no-env-resolution` and import the output",
                    shell_path(self.file),
                    shell_path(&other)
                );
                session.note_toned("✗ ", Tone::Bad, &message);
            }
        }
    }
}
