//! `ekiden validate`.

use crate::builds::Builds;
use crate::client::session::Session;
use crate::error::Result;
use crate::manifest::file::{self, AppFileOptions};
use crate::output::table::Tone;
use crate::text;
use appfile::Diagnostic;
use clap::Args;
use serde_json::json;

/// Validate app files offline, with the same rules as a server.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Validate {
    /// App files, or `-` for stdin [default: ekiden.yaml in the current directory]
    #[arg(value_name = "FILE")]
    files: Vec<String>,
    #[command(flatten)]
    reading: AppFileOptions,
}

const AFTER_HELP: &str = "Checks that need a cluster are skipped: free capacity, whether a role exists, and node policies. Exit code \
         65 means that a file is invalid.";

impl Validate {
    pub(crate) fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let files = if self.files.is_empty() { vec![file::default_app_file(session)?] } else { self.files.clone() };
        let mut valid = Vec::new();
        for name in files {
            let source = file::apps(session, &name, &self.reading)?;
            let faults: Vec<Diagnostic> = source.apps().iter().flat_map(appfile::check).collect();
            file::report_diagnostics(session, &source, faults, self.reading.care.lenient)?;
            for warning in source.apps().iter().flat_map(appfile::label_warnings) {
                session.note_toned("warning: ", Tone::Busy, &warning.line(&source.file));
            }
            let builds = Builds::find(session, std::slice::from_ref(&source), |_| true)?;
            let ids: Vec<_> = source.apps().iter().map(|it| it.id.clone()).collect();
            let output = format!("{}  {}: {}", source.file, text::count(ids.len(), "app"), ids.join(", "));
            session.note_toned("✓ ", Tone::Good, &output);
            builds.describe(session);
            let mut result = json!({ "file": source.file, "apps": ids });
            builds.add_to(&mut result);
            valid.push(result);
        }
        if session.is_json() { session.json(&valid) } else { Ok(()) }
    }
}
