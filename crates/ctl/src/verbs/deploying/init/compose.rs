//! An app file of a compose file.

use super::Init;
use super::project::{ComposeOptions, ComposeProject};
use crate::client::session::Session;
use crate::error::Result;
use crate::manifest::compose::{Fate, Remark};
use crate::output::table::Tone;
use crate::text;
use clap::Args;

/// The compose file, and which of its services are wanted.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct Compose {
    /// Say what this compose file says, and tell of each key what is different here
    #[arg(long, value_name = "FILE", conflicts_with_all = ["id", "image", "port", "health"])]
    pub(super) from: Option<String>,
    #[command(flatten)]
    options: ComposeOptions,
}

impl Compose {
    pub(super) fn run(&self, from: &str, init: &Init, session: &mut Session<'_>) -> Result<()> {
        let project = ComposeProject { file: from, name: init.name.as_deref(), options: &self.options };
        let import = project.load(session)?;
        let is_written = init.save(session, &import.text)?;
        // Who only looks is told of everything.
        for it in import.remarks.iter().filter(|it| !is_written || it.fate != Fate::Taken) {
            tell(session, from, it);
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
        for it in &import.faults {
            session.note_toned("✗ ", Tone::Bad, &format!("{}; mend this before it is deployed", it.line(file)));
        }
        if is_written {
            let apps = text::count(import.n_apps, "app");
            session.note(&format!("{file} is written, with {apps}; `{}` makes it so", init.deploy_command()));
            if !import.secrets.is_empty() {
                session.note("set its secrets first:");
                session.note(&format!("  {}", project.import_command()));
            }
        }
        Ok(())
    }
}

fn tell(session: &mut Session<'_>, file: &str, it: &Remark) {
    let place = format!("{file}:{}:{}: {}", it.at.line, it.at.column, it.key);
    let (mark, tone, said) = match it.fate {
        Fate::Taken => ("✓ ", Tone::Good, place),
        Fate::Differs => ("! ", Tone::Busy, format!("{place}: {}", it.what)),
        Fate::Left => ("✗ ", Tone::Bad, format!("{place} is left out: {}", it.what)),
    };
    session.note_toned(mark, tone, &said);
}
