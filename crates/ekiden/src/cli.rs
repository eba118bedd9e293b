//! The top-level command line: the three daemons and the client commands.

use crate::bootstrap::{AgentCommand, ServerCommand};
use crate::config::{AgentArgs, DevArgs, ServerArgs};
use clap::{ArgAction, Parser, Subcommand};
use std::process::ExitCode;

/// Exit code for an invalid command line (`EX_USAGE` in `sysexits.h`).
const USAGE: u8 = 64;

/// Ekiden is a container orchestrator with a Marathon-compatible API.
#[derive(Debug, Parser)]
#[command(name = "ekiden", version, max_term_width = 100, after_help = AFTER_HELP, disable_help_flag = true)]
pub(crate) struct Cli {
    /// Print help
    #[arg(short, long, global = true, action = ArgAction::HelpShort)]
    help: Option<bool>,
    #[command(flatten)]
    pub(crate) global: ctl::Global,
    #[command(subcommand)]
    pub(crate) command: Command,
}

const AFTER_HELP: &str = "\
To get started, run `ekiden dev --data-dir ~/.ekiden-dev`. In another terminal, run \
`ekiden init web --image nginx --port 80` and `ekiden deploy --wait`.

See `ekiden help exit-codes` for the exit codes and `ekiden help app-file` for the keys of an app file.";

/// All top-level commands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a single-process cluster for development
    #[command(display_order = 1)]
    Dev(Box<DevArgs>),
    /// Run or administer a control plane server
    #[command(display_order = 2)]
    Server(Box<Server>),
    /// Run a node agent
    #[command(display_order = 3)]
    Agent(Agent),
    #[command(flatten)]
    Verb(ctl::CliCommand),
}

/// Runs a server unless a subcommand is given.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Server {
    #[command(subcommand)]
    pub(crate) verb: Option<ServerCommand>,
    #[command(flatten)]
    pub(crate) args: ServerArgs,
}

/// Runs an agent unless a subcommand is given.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Agent {
    #[command(subcommand)]
    pub(crate) verb: Option<AgentCommand>,
    #[command(flatten)]
    pub(crate) args: AgentArgs,
}

/// Prints help, the version or a usage error, and returns the exit code.
pub(crate) fn report_clap_error(err: &clap::Error) -> ExitCode {
    // A closed pipe after `--help` is not an error.
    let _ = err.print();
    if err.use_stderr() { ExitCode::from(USAGE) } else { ExitCode::SUCCESS }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn clap_definition_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn accepts_global_options_in_any_position() {
        for line in ["ekiden -o json app list", "ekiden app list -o json", "ekiden app -o json list"] {
            let cli = Cli::try_parse_from(line.split(' ')).unwrap();
            assert_eq!(cli.global.output, ctl::Output::Json, "{line}");
        }
    }

    /// The command reference.
    const REFERENCE: &str = include_str!("../../../docs/reference/cli.md");

    #[test]
    fn reference_lists_every_command() {
        let cli = Cli::command();
        // Skip the daemons, the `marathon` aliases and the help topics.
        let others = ["dev", "server", "agent", "marathon", "exit-codes", "app-file"];
        assert!(REFERENCE.contains("marathon"));
        for command in cli.get_subcommands().filter(|it| !others.contains(&it.get_name())) {
            let below: Vec<_> = command.get_subcommands().filter(|it| !it.is_hide_set()).collect();
            let nouns = below.iter().map(|it| format!("{} {}", command.get_name(), it.get_name()));
            let lines = if below.is_empty() { vec![command.get_name().to_owned()] } else { nouns.collect() };
            for line in lines {
                assert!(REFERENCE.contains(&format!("`{line}")), "the CLI reference does not mention `{line}`");
            }
        }
    }

    #[test]
    fn help_mentions_no_repository_paths() {
        fn check(command: &mut clap::Command) {
            let help = command.render_long_help().to_string();
            let named = help.split_whitespace().find(|it| it.contains("docs/") || it.contains("deploy/"));
            assert_eq!(named, None, "{}", command.get_name());
            command.get_subcommands_mut().for_each(check);
        }
        check(&mut Cli::command());
    }

    #[test]
    fn reference_lists_every_exit_code() {
        use ctl::error::Kind;
        let help = Cli::command().find_subcommand_mut("exit-codes").unwrap().render_help().to_string();
        let named = |code: u8| REFERENCE.contains(&format!("\n| {code} | ")) && help.contains(&format!(" {code}  "));
        for code in Kind::ALL.map(Kind::code) {
            assert!(named(code), "the CLI reference or --help does not list exit code {code}");
        }
    }
}
