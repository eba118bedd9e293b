//! `ekiden convert`.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::file::{self, AppFileOptions};
use crate::output::table::Tone;
use clap::{Args, ValueEnum};
use serde_json::Value;

/// Convert between app files and Marathon definitions.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Convert {
    /// An app file or Marathon definitions, in YAML or JSON; `-` reads stdin
    #[arg(default_value = "-")]
    file: String,
    /// The format to convert to
    #[arg(long, value_enum, default_value_t)]
    to: Form,
    #[command(flatten)]
    reading: AppFileOptions,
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
The output is equivalent to the input. Fields that have their default value, as in the output of `ekiden app show -o \
json`, are omitted. If the file has `environments`, only the one that --env selects is applied.";

impl Convert {
    pub(crate) fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let source = file::apps(session, &self.file, &self.reading)?;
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
        let mut apps = Vec::new();
        for app in source.apps() {
            let Value::Object(definition) = app.definition.to_json() else { continue };
            let mut short = appfile::shorten(&definition).map_err(|problems| {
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
        let file = appfile::to_yaml(&appfile::build_app_file(apps));
        session.data(&file)
    }
}
