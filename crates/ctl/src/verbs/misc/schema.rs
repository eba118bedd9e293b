//! `ekiden schema`.

use crate::client::session::Session;
use crate::error::Result;
use crate::manifest::appfile;
use clap::Args;

/// Print the JSON Schema of app files, by which editors complete and check them.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Schema {}

const AFTER_HELP: &str = "\
Keep it beside the file, and name it in the file's first line: `ekiden schema > ekiden.schema.json` and \
`# yaml-language-server: $schema=ekiden.schema.json`.";

impl Schema {
    pub(crate) fn run(session: &mut Session<'_>) -> Result<()> {
        session.json(&appfile::schema())
    }
}
