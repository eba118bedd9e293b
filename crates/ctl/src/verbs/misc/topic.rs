//! `ekiden help exit-codes` and `ekiden help app-file`: what belongs to no verb, where people look for it.

use crate::error::Kind;
use crate::manifest::appfile;
use clap::Args;
use std::fmt::Write as _;

/// Nothing but its text, which `ekiden help` prints too.
#[derive(Clone, Debug, Args)]
#[command(help_template = "{about}")]
pub struct Topic {}

/// What each exit code means.
pub(crate) fn exit_codes() -> String {
    let mut text = "Exit codes, the same for every verb:\n\n".to_owned();
    for kind in Kind::ALL {
        writeln!(text, "  {:>3}  {}", kind.code(), kind.meaning()).expect("a String takes all");
    }
    text + "\n`ekiden exec` ends with the code of the command that it ran.\n"
}

/// What can stand in an app file.
pub(crate) fn app_file() -> String {
    let mut text = "\
An app file says which apps there are, in YAML or JSON. Every field of a Marathon app is a field here; these are shorter:

".to_owned();
    for (place, names) in appfile::names() {
        writeln!(text, "{place}").expect("a String takes all");
        for (name, what) in names {
            writeln!(text, "  {name:<13} {what}").expect("a String takes all");
        }
        text.push('\n');
    }
    text + "\
`ekiden init` writes one to begin with, `ekiden validate` checks one, `ekiden convert` prints what it stands for, and
`ekiden schema` prints what editors need to complete it.
"
}
