//! `ekiden convert`.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::compat::Compat;
use crate::manifest::file::{self, AppFileOptions, Source};
use crate::manifest::service_templates;
use crate::output::table::Tone;
use appfile::Version;
use clap::{Args, ValueEnum};
use serde_json::Value;
use std::path::Path;

/// Upgrade an app file to version 2, or convert between app files and Marathon definitions.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Convert {
    /// An app file or Marathon definitions, in YAML or JSON; `-` reads stdin
    #[arg(default_value = "-")]
    file: String,
    /// The format to convert to
    #[arg(long, value_enum, default_value_t)]
    to: Form,
    /// Upgrade the app file in place instead of printing it
    #[arg(long, conflicts_with_all = ["to", "env", "images"])]
    write: bool,
    #[command(flatten)]
    reading: AppFileOptions,
    #[command(flatten)]
    compat: Compat,
}

/// The target format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum Form {
    /// An ekiden.yaml, with short forms where possible
    #[default]
    Native,
    /// JSON for Marathon's API
    Marathon,
}

const AFTER_HELP: &str = "\
The output deploys the same apps as the input.

An app file without `version` keeps its comments and environments, and gets the earlier defaults written out; delete \
those that you do not need. For any other input, and with --env, --image or --compat 0.3, each app is written in full, without the \
fields that have their default value.

  ekiden convert ekiden.yaml --write
  ekiden app show web -o json | ekiden convert";

impl Convert {
    pub(crate) fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let reading = AppFileOptions { keeps_sources: self.to == Form::Native, ..self.reading.clone() };
        let source = file::apps(session, &self.file, &reading)?;
        if self.to == Form::Marathon {
            for (app, build) in source.apps().iter().filter_map(|it| Some((it, it.build.as_ref()?))) {
                let warning = format!(
                    "a deploy would build {} from `{}`, but Marathon definitions have no `build`; run `ekiden build --push` \
                     and pass the result with `--image`",
                    app.id,
                    build.recipe.context.display()
                );
                session.note_toned("warning: ", Tone::Busy, &warning);
            }
            return session.json(&source.json());
        }
        let version = self.compat.file_version();
        if self.write && version == Version::V1 {
            let error = Error::new(Kind::Usage, "--write upgrades a file to version 2, which 0.3 cannot read");
            return Err(error.hint("remove `--write` to print a file for 0.3, or pass `--compat 0.4` to upgrade"));
        }
        let is_whole = version == Version::V2 && self.reading.env.is_none() && self.reading.images.is_empty();
        match if is_whole { self.upgraded(session, &source) } else { Ok(None) } {
            upgraded if self.write => return self.replace_file(session, &source, upgraded?),
            Ok(Some(text)) => return session.data(&text),
            Ok(None) => {}
            Err(err) => {
                let warning = format!("{}; writing each app in full, without `environments`", err.message);
                session.note_toned("warning: ", Tone::Busy, &warning);
            }
        }
        let mut apps = Vec::new();
        for app in source.apps() {
            let Value::Object(definition) = app.definition.to_json() else { continue };
            let mut short = appfile::export_as(&definition, version).map_err(|problems| {
                let violations = problems.details().into_iter();
                let violations =
                    violations.flat_map(|it| it.errors.into_iter().map(move |error| (it.path.clone(), error)));
                let err = Error::new(Kind::Invalid, format!("{} is not valid", app.id));
                file::locate_errors(Error { violations: violations.collect(), ..err }, std::slice::from_ref(&source))
            })?;
            if let Some(build) = &app.build {
                if build.image.is_none() {
                    short.shift_remove("image");
                }
                short.insert("build".to_owned(), build.written.clone());
                short = appfile::in_order(short);
                session.note(&format!("a deploy would build {} from `{}`", app.id, build.recipe.context.display()));
            }
            apps.push((app.id.clone(), short));
        }
        let file = appfile::to_yaml(&appfile::build_app_file_as(apps, version));
        session.data(&file)
    }

    fn upgraded(&self, session: &Session<'_>, source: &Source) -> Result<Option<String>> {
        let path = session.path(&self.file);
        let templates = service_templates::load_within(session, None, path.parent().unwrap_or(Path::new("/")))?;
        appfile::upgrade_file(source.text(), &templates)
            .map_err(|fault| Error::in_file(&source.file, source.text(), &[fault]))
    }

    fn replace_file(&self, session: &mut Session<'_>, source: &Source, upgraded: Option<String>) -> Result<()> {
        let name = &source.file;
        if self.file == "-" {
            return Err(
                Error::new(Kind::Usage, "--write needs a file").hint("run `ekiden convert ekiden.yaml --write`")
            );
        }
        if source.apps().iter().all(|app| app.version == Version::V2) {
            session.note(&format!("{name} already has version 2"));
            return Ok(());
        }
        let Some(text) = upgraded else {
            let err = Error::new(Kind::Invalid, format!("{name} has no map of `apps` to upgrade in place"));
            return Err(err.hint("run the command without `--write`, and save its output as a new file"));
        };
        let written = std::fs::write(session.path(&self.file), text);
        written.map_err(|err| Error::new(Kind::Unexpected, format!("cannot write {name}: {err}")))?;
        session.note(&format!("upgraded {name} to version 2; it deploys the same apps as before"));
        Ok(())
    }
}
