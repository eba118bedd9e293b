//! `ekiden init --from`: imports a Compose file.

use super::Init;
use super::project::{ComposeOptions, ComposeProject};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use crate::text;
use appfile::compose::{Import, KeyOutcome, Remark};
use clap::Args;

/// The options for importing a Compose file.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct Compose {
    /// Import this Procfile, or this Compose file and report the keys that behave differently
    #[arg(long, value_name = "FILE")]
    pub(super) from: Option<String>,
    #[command(flatten)]
    options: ComposeOptions,
    /// With --from: write the app file without the keys that cannot work, instead of failing
    #[arg(long, requires = "from")]
    skip_unsupported: bool,
}

impl Compose {
    pub(super) fn run(&self, from: &str, init: &Init, session: &mut Session<'_>) -> Result<()> {
        let project =
            ComposeProject { file: from, name: init.name.as_deref(), app_file: &init.file, options: &self.options };
        let import = project.load(session)?;
        if !self.skip_unsupported && !init.compat.is_0_3() {
            check(from, &import)?;
        }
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

/// Fails with every reason why the imported apps could not work.
fn check(from: &str, import: &Import) -> Result<()> {
    let mut problems: Vec<String> = import.blockers().iter().map(|it| it.line(from)).collect();
    problems.extend(import.diagnostics.iter().map(|it| format!("the app file would be invalid: {}", it.message)));
    if problems.is_empty() {
        return Ok(());
    }
    let count = text::count(problems.len(), "problem");
    let error =
        Error::new(Kind::Invalid, format!("{from} cannot run on Ekiden because of {count}; nothing was written"));
    let hint =
        "change the Compose file, or use `--skip-unsupported` to import the rest and finish the app file by hand";
    Err(problems.into_iter().fold(error, Error::detail).hint(hint))
}

fn print_remark(session: &mut Session<'_>, file: &str, it: &Remark) {
    let place = format!("{file}:{}:{}: {}", it.at.line, it.at.column, it.key);
    let (mark, tone, output) = match it.outcome {
        KeyOutcome::Imported => ("✓ ", Tone::Good, place),
        KeyOutcome::Differs => ("! ", Tone::Busy, format!("{place}: {}", it.message)),
        KeyOutcome::Skipped => ("! ", Tone::Busy, format!("{place} was skipped: {}", it.message)),
        KeyOutcome::Blocked => ("✗ ", Tone::Bad, format!("{place} was skipped: {}", it.message)),
    };
    session.note_toned(mark, tone, &output);
}
