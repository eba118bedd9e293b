//! `ekiden init --from`: imports a Compose file.

use super::Init;
use super::project::{ComposeOptions, ComposeProject};
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::Tone;
use crate::text;
use appfile::compose::{KeyOutcome, Remark};
use clap::Args;

/// The options for importing a Compose file.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct Compose {
    /// Import this Compose file and report the keys that behave differently
    #[arg(long, value_name = "FILE", conflicts_with_all = ["id", "image", "port", "health"])]
    pub(super) from: Option<String>,
    #[command(flatten)]
    options: ComposeOptions,
}

impl Compose {
    pub(super) fn run(&self, from: &str, init: &Init, session: &mut Session<'_>) -> Result<()> {
        let project =
            ComposeProject { file: from, name: init.name.as_deref(), app_file: &init.file, options: &self.options };
        let import = project.load(session)?;
        let is_written = init.save(session, &import.text)?;
        // When only printing, also list the keys that were imported unchanged.
        for it in import.remarks.iter().filter(|it| !is_written || it.outcome != KeyOutcome::Imported) {
            print_remark(session, from, it);
        }
        project.print_warnings(session, &import);
        for (origin, names) in &import.copied {
            let names = names.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
            let message = format!(
                "values from {origin} are copied to the app file in plain text: {names}; use `--secret NAME` for any that is \
                 confidential"
            );
            session.note_toned("! ", Tone::Busy, &message);
        }
        let file = if is_written { &*init.file } else { "the app file" };
        for it in &import.diagnostics {
            session.note_toned("✗ ", Tone::Bad, &format!("{}; fix this before you deploy", it.line(file)));
        }
        if is_written {
            let apps = text::count(import.n_apps, "app");
            session.note(&format!("wrote {file} with {apps}; deploy it with `{}`", init.deploy_command()));
            if !import.secrets.is_empty() {
                session.note("set its secrets first:");
                session.note(&format!("  {}", project.import_command()));
            }
        }
        Ok(())
    }
}

fn print_remark(session: &mut Session<'_>, file: &str, it: &Remark) {
    let place = format!("{file}:{}:{}: {}", it.at.line, it.at.column, it.key);
    let (mark, tone, output) = match it.outcome {
        KeyOutcome::Imported => ("✓ ", Tone::Good, place),
        KeyOutcome::Differs => ("! ", Tone::Busy, format!("{place}: {}", it.message)),
        KeyOutcome::Skipped => ("✗ ", Tone::Bad, format!("{place} was skipped: {}", it.message)),
    };
    session.note_toned(mark, tone, &output);
}
