//! The layout of `ekiden --help` and `ekiden help --all`.
//!
//! Only the parser uses this layout. Man pages and shell completion use the plain definition, in which every command
//! has the global options.

use clap::Command;
use clap::builder::StyledStr;
use std::fmt::Write as _;

/// The commands that `ekiden --help` shows, by heading.
const HEADINGS: [(&str, &[&str]); 5] = [
    ("Deploy", &["init", "plan", "deploy", "apply", "rollback", "release", "preview"]),
    ("Inspect", &["status", "logs", "explain", "top", "exec", "open"]),
    ("Manage", &["app", "config", "secret", "run", "service", "data", "deployment", "route"]),
    ("Administer", &["node", "cluster", "auth", "context", "cost"]),
    ("Run", &["dev", "server", "agent", "gateway"]),
];

/// The heading in `ekiden help --all` for the remaining commands.
const OTHER: &str = "Other";

const GLOBAL_OPTIONS: &str = "Run `ekiden help global-options` for the options that all commands accept.";

/// Returns the definition with a short overview as its help, and without the global options in each command's help.
pub(super) fn concise(program: Command) -> Command {
    let mut overview = StyledStr::new();
    let width = HEADINGS.iter().flat_map(|it| it.1).map(|it| it.len()).max().unwrap_or(0);
    for (heading, names) in HEADINGS {
        let commands = names.iter().filter_map(|it| program.find_subcommand(it));
        section(&mut overview, &program, heading, commands.map(|it| (it.get_name().to_owned(), it)), width);
    }
    overview.push_str("Run `ekiden help --all` to list every command, or `ekiden COMMAND --help` for details.\n\n");
    overview.push_str(super::AFTER_HELP);
    program
        .help_template("{about-with-newline}\n{usage-heading} {usage}{after-help}")
        .override_usage("ekiden [OPTIONS] <COMMAND>")
        .after_help(overview)
        .mut_args(|it| if it.is_global_set() && it.get_id() != "help" { it.hide(true) } else { it })
        .mut_subcommands(|it| match it.get_name() {
            // The daemons and the commands that work on their data directories ignore the global options.
            "dev" | "agent" | "gateway" => it,
            "server" => it.mut_subcommands(|it| {
                if <ctl::ServerAdmin as clap::Subcommand>::has_subcommand(it.get_name()) {
                    mention_global_options(it)
                } else {
                    it
                }
            }),
            _ => mention_global_options(it),
        })
}

fn mention_global_options(command: Command) -> Command {
    let text = command
        .get_after_help()
        .map_or_else(|| GLOBAL_OPTIONS.to_owned(), |it| format!("{}\n\n{GLOBAL_OPTIONS}", it.to_string().trim_end()));
    command.after_help(text).mut_subcommands(mention_global_options)
}

/// Returns the text of `ekiden help --all`.
pub(super) fn all(program: &Command) -> StyledStr {
    let has_heading = |name: &str| HEADINGS.iter().any(|it| it.1.contains(&name));
    let others: Vec<&str> = program.get_subcommands().map(Command::get_name).filter(|it| !has_heading(it)).collect();
    let width = program.get_subcommands().flat_map(|it| visible("", it)).map(|it| it.0.len()).max().unwrap_or(0);
    let mut text = StyledStr::new();
    for (heading, names) in HEADINGS.into_iter().chain([(OTHER, &others[..])]) {
        let commands = names.iter().filter_map(|it| program.find_subcommand(it));
        section(&mut text, program, heading, commands.flat_map(|it| visible("", it)), width);
    }
    text.push_str(GLOBAL_OPTIONS);
    text
}

/// Returns a command and all commands below it, each with its full name. Skips hidden commands.
fn visible<'a>(parent: &str, command: &'a Command) -> Vec<(String, &'a Command)> {
    if command.is_hide_set() {
        return Vec::new();
    }
    let name = format!("{parent} {}", command.get_name()).trim_start().to_owned();
    let below = command.get_subcommands().flat_map(|it| visible(&name, it));
    std::iter::once((name.clone(), command)).chain(below).collect()
}

/// Appends a heading, a line for each command and a blank line.
fn section<'a>(
    text: &mut StyledStr,
    program: &Command,
    heading: &str,
    commands: impl Iterator<Item = (String, &'a Command)>,
    width: usize,
) {
    let (header, literal) = (program.get_styles().get_header(), program.get_styles().get_literal());
    // Writing to a string cannot fail.
    let _ = writeln!(text, "{header}{heading}:{header:#}");
    for (name, command) in commands {
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        let _ = writeln!(text, "  {literal}{name:<width$}{literal:#}  {about}");
    }
    text.push_str("\n");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Cli;
    use clap::CommandFactory;

    fn help(line: &str) -> String {
        Cli::from_words(line.split(' ')).unwrap_err().to_string()
    }

    /// Returns the name and description on each line that lists a command.
    fn listed(text: &str) -> Vec<(String, String)> {
        let lines = text.lines().filter_map(|it| it.strip_prefix("  ")?.split_once("  "));
        lines.map(|(name, about)| (name.to_owned(), about.trim().to_owned())).collect()
    }

    #[test]
    fn overview_lists_each_main_command_once() {
        let program = Cli::command();
        let text = concise(program.clone()).term_width(100).render_help().to_string();
        let mut names: Vec<&str> = HEADINGS.iter().flat_map(|it| it.1).copied().collect();
        let about = |name: &str| program.find_subcommand(name).unwrap().get_about().unwrap().to_string();
        assert_eq!(listed(&text), names.iter().map(|it| ((*it).to_owned(), about(it))).collect::<Vec<_>>());
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), listed(&text).len());
        assert!(text.contains("`ekiden help --all`"), "{text}");
    }

    #[test]
    fn help_all_lists_each_visible_command_once() {
        let program = Cli::command();
        let names: Vec<String> = listed(&all(&program).to_string()).into_iter().map(|it| it.0).collect();
        let count = |name: &str| names.iter().filter(|it| *it == name).count();
        for command in program.get_subcommands() {
            assert_eq!(count(command.get_name()), usize::from(!command.is_hide_set()), "{}", command.get_name());
        }
        for name in ["pod list", "auth token create", "server list", "server join-token server", "server ca rotate"] {
            assert_eq!(count(name), 1, "{name}");
        }
        assert_eq!((count("token create"), count("app version list")), (0, 0));
    }

    #[test]
    fn dev_help_starts_with_the_few_common_options() {
        let text = help("ekiden dev --help");
        let (common, _) = text.split_once("\nGateway:\n").unwrap();
        assert!(common.contains("--data-dir") && common.matches("\n      --").count() <= 5, "{text}");
        assert!(text.contains("\nDeployments:\n") && text.contains("\nCertificates:\n"), "{text}");
    }

    #[test]
    fn command_help_refers_to_the_global_options() {
        for line in ["ekiden deploy --help", "ekiden help auth token create", "ekiden server list -h"] {
            let text = help(line);
            assert!(text.contains("global-options") && !text.contains("--ca-file"), "{line}: {text}");
        }
        let topic = help("ekiden help global-options");
        for arg in Cli::command().get_arguments().filter(|it| !it.is_hide_set() && it.get_id() != "help") {
            assert!(topic.contains(&format!("--{}", arg.get_long().unwrap())), "{arg:?}");
        }
    }
}
