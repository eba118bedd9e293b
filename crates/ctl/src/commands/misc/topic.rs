//! Help topics that are not commands: `ekiden help exit-codes`, `app-file` and `global-options`.

use crate::Global;
use crate::error::Kind;
use clap::Args;
use std::fmt::Write as _;

/// A help topic. It only has text, which `ekiden help` also prints.
#[derive(Clone, Debug, Args)]
#[command(help_template = "{about}")]
pub struct Topic {}

/// Returns the text of `ekiden help exit-codes`.
pub(crate) fn exit_codes() -> String {
    let mut text = "Exit codes (the same for all commands):\n\n".to_owned();
    for kind in Kind::ALL {
        writeln!(text, "  {:>3}  {}", kind.code(), kind.description()).expect("writing to a String cannot fail");
    }
    text + "\n`ekiden exec` exits with the exit code of the command it ran.\n"
}

/// Returns the text of `ekiden help global-options`.
pub(crate) fn global_options() -> String {
    let command = clap::Command::new("ekiden").disable_help_flag(true).max_term_width(100);
    let template = "Global options (accepted before or after the command):\n\n{options}";
    Global::augment_args(command).help_template(template).render_help().to_string()
}

/// Returns the text of `ekiden help app-file`.
pub(crate) fn app_file() -> String {
    let mut text = "An app file defines apps in YAML or JSON. It accepts these keys, and every Marathon app \
             field:\n\n"
        .to_owned();
    for table in appfile::TABLES {
        writeln!(text, "{}", table.heading).expect("writing to a String cannot fail");
        for appfile::Key { name, help } in table.keys() {
            writeln!(text, "  {name:<14} {help}").expect("writing to a String cannot fail");
        }
        text.push('\n');
    }
    text + "`ekiden init` creates an app file, `ekiden validate` checks one, `ekiden convert` upgrades or \
             expands one,\nand `ekiden schema` prints the JSON Schema for editor completion.\n"
}
