//! Generates a page for each top-level command from the parser's definition.

use super::pages::{assert_current, prose};
use crate::cli::Cli;
use clap::{Arg, Command, CommandFactory};
use std::collections::BTreeMap;

/// Pages in `docs/how-to`, and the commands whose pages link to them.
const GUIDES: &[(&str, &[&str])] = &[
    ("access-control", &["auth"]),
    ("apply", &["apply", "drift"]),
    ("backing-services", &["service"]),
    ("control-cost", &["cost"]),
    ("deploy-from-ci", &["deploy", "deployment", "plan", "release"]),
    ("deploy-without-a-registry", &["build", "image"]),
    ("expose-apps", &["route", "gateway"]),
    ("https", &["cert"]),
    ("jobs", &["job", "run"]),
    ("locks", &["lock", "locks", "pin", "rollback", "unlock", "unpin"]),
    ("maintain-nodes", &["node"]),
    ("monitoring", &["cp", "exec", "logs", "port-forward", "problem", "status", "top"]),
    ("notifications", &["notification"]),
    ("performance-gates", &["perf"]),
    ("previews", &["env", "preview"]),
    ("right-size", &["consolidate", "recommend"]),
    ("secrets", &["config", "secret"]),
    ("set-up-a-cluster", &["agent", "cluster", "server"]),
    ("troubleshooting", &["explain", "operation", "queue"]),
    ("volumes-and-snapshots", &["data", "volume"]),
];

#[test]
fn command_pages_are_current() {
    let mut program = Cli::command();
    program.build();
    let (mut pages, mut rows) = (BTreeMap::new(), Vec::new());
    for command in subcommands(&program) {
        let name = command.get_name();
        rows.push(format!("| [`{name}`]({name}.md) | {} |", prose(&command.get_about().unwrap().to_string())));
        let mut blocks = describe(&program, command, "#", "ekiden");
        if let Some((guide, _)) = GUIDES.iter().find(|(_, commands)| commands.contains(&name)) {
            blocks.insert(2, format!("See the [guide](../../how-to/{guide}.md) for examples."));
        }
        pages.insert(format!("{name}.md"), blocks);
    }
    rows.sort();
    let mut index = vec![
        "# Commands".to_owned(),
        "The [CLI overview](../cli.md) describes contexts, output formats, aliases and exit codes.".to_owned(),
        format!("| Command | Purpose |\n|---|---|\n{}", rows.join("\n")),
        "## Global options".to_owned(),
        "Client commands accept these options before or after their name.".to_owned(),
    ];
    index.extend(program.get_arguments().filter(|arg| arg.is_global_set() && !arg.is_hide_set()).map(list_item));
    pages.insert("README.md".to_owned(), index);
    assert_current("docs/reference/commands", &pages);
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|below| !below.is_hide_set() && below.get_name() != "help")
}

/// Returns the Markdown blocks for a command and all commands below it.
fn describe(program: &Command, command: &Command, level: &str, parent: &str) -> Vec<String> {
    let name = format!("{parent} {}", command.get_name());
    let about = command.get_long_about().or(command.get_about()).unwrap_or_else(|| panic!("`{name}` has no help"));
    let usage = command.clone().render_usage().to_string();
    let usage: Vec<&str> = usage.trim_start_matches("Usage:").lines().map(str::trim).collect();
    let mut blocks = vec![format!("{level} {name}")];
    blocks.extend(about.to_string().split("\n\n").map(paragraph));
    blocks.push(format!("```text\n{}\n```", usage.join("\n")));
    if let Some(details) = command.get_after_help() {
        blocks.extend(details.to_string().trim_end().split("\n\n").map(paragraph));
    }
    let is_global =
        |arg: &Arg| arg.is_global_set() && program.get_arguments().any(|root| root.get_id() == arg.get_id());
    let mut groups = vec![("Arguments", Vec::new()), ("Options", Vec::new())];
    for arg in command.get_arguments().filter(|arg| !arg.is_hide_set() && !is_global(arg)) {
        let heading = arg.get_help_heading().unwrap_or(if arg.is_positional() { "Arguments" } else { "Options" });
        match groups.iter_mut().find(|(known, _)| *known == heading) {
            Some((_, items)) => items.push(list_item(arg)),
            None => groups.push((heading, vec![list_item(arg)])),
        }
    }
    for (heading, items) in groups.iter().filter(|(_, items)| !items.is_empty()) {
        blocks.extend([format!("**{heading}**"), items.join("\n")]);
    }
    blocks.extend(subcommands(command).flat_map(|below| describe(program, below, "##", &name)));
    blocks
}

/// Converts a paragraph of help. One with indented lines is an example or a table, and keeps its layout.
fn paragraph(text: &str) -> String {
    if text.lines().any(|line| line.starts_with("  ")) { format!("```text\n{text}\n```") } else { sentence(text) }
}

fn sentence(text: &str) -> String {
    let line = prose(text);
    if line.ends_with(['.', ':']) { line } else { line + "." }
}

fn list_item(arg: &Arg) -> String {
    let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
    // The help text has the defaults and variables that the parser does not apply itself.
    let (help, variable) = split_note(&help, " [env: ");
    let (help, default) = split_note(help, " [default: ");
    let mut sentences = vec![help.to_owned()];
    if arg.get_action().takes_values() {
        let values = arg.get_possible_values().into_iter().filter(|value| !value.is_hide_set());
        let values: Vec<String> = values.map(|value| format!("`{}`", value.get_name())).collect();
        if !values.is_empty() && values != ["`true`", "`false`"] {
            sentences.push(format!("Values: {}", values.join(", ")));
        }
        let defaults: Vec<_> = arg.get_default_values().iter().map(|value| value.to_string_lossy()).collect();
        if !defaults.concat().is_empty() && !arg.is_hide_default_value_set() {
            sentences.push(format!("Default: `{}`", defaults.join(",")));
        }
    }
    sentences.extend(default.map(|value| format!("Default: {value}")));
    sentences.extend(variable.or_else(|| arg.get_env()?.to_str()).map(|name| format!("Variable: `{name}`")));
    sentences.extend(arg.get_visible_aliases().into_iter().flatten().map(|alias| format!("Alias: `--{alias}`")));
    let short = arg.get_long().and(arg.get_short()).map(|letter| format!("-{letter}, ")).unwrap_or_default();
    format!("- `{short}{arg}`: {}", sentences.iter().map(|text| sentence(text)).collect::<Vec<_>>().join(" "))
}

/// Splits off the value of a final note in brackets.
fn split_note<'a>(help: &'a str, opening: &str) -> (&'a str, Option<&'a str>) {
    let parts = help.strip_suffix(']').and_then(|rest| rest.rsplit_once(opening));
    parts.map_or((help, None), |(text, value)| (text, Some(value)))
}
