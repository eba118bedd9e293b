//! `ekiden schema`.

use crate::client::session::Session;
use crate::error::Result;
use clap::Args;

/// Print the JSON Schema of app files, for completion and validation in editors.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Schema {}

const AFTER_HELP: &str = "\
Save it next to the app file with `ekiden schema > ekiden.schema.json`, and start the app file with the line `# \
yaml-language-server: $schema=ekiden.schema.json`.";

impl Schema {
    pub(crate) fn run(session: &mut Session<'_>) -> Result<()> {
        session.json(&appfile::schema())
    }
}
