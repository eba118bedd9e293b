//! The command line's grammar: three roles of a process, and every verb of the operators.

use crate::admission::{AgentVerb, ServerVerb};
use crate::config::{AgentArgs, DevArgs, ServerArgs};
use clap::{ArgAction, Parser, Subcommand};
use std::process::ExitCode;

/// Exit code of a wrong command line; `sysexits.h` calls it `EX_USAGE`.
const USAGE: u8 = 64;

/// Runs containers on many machines, as Marathon did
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
Try it: `ekiden dev --data-dir ~/.ekiden-dev` in one terminal; in another `ekiden init web --image nginx --port 80` and `ekiden deploy --wait`.

`ekiden help exit-codes` says what each exit code means, `ekiden help app-file` what can stand in an app file.";

/// Everything that the program can do.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run everything in one process, on the local Docker engine: to try out and to develop
    #[command(display_order = 1)]
    Dev(Box<DevArgs>),
    /// Run a member of the control plane; found a cluster, and invite others
    #[command(display_order = 2)]
    Server(Box<Server>),
    /// Run a machine's agent, or have it join
    #[command(display_order = 3)]
    Agent(Agent),
    #[command(flatten)]
    Verb(ctl::Verb),
}

/// A member of the control plane: it runs, unless something else is said.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Server {
    #[command(subcommand)]
    pub(crate) verb: Option<ServerVerb>,
    #[command(flatten)]
    pub(crate) args: ServerArgs,
}

/// A machine's agent: it runs, unless something else is said.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Agent {
    #[command(subcommand)]
    pub(crate) verb: Option<AgentVerb>,
    #[command(flatten)]
    pub(crate) args: AgentArgs,
}

/// Prints help, the version or what is wrong with the command line.
pub(crate) fn refuse(err: &clap::Error) -> ExitCode {
    // A closed pipe behind `--help` is no failure.
    let _ = err.print();
    if err.use_stderr() { ExitCode::from(USAGE) } else { ExitCode::SUCCESS }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_grammar_has_no_contradictions() {
        Cli::command().debug_assert();
    }

    #[test]
    fn global_options_stand_before_and_after_a_verb() {
        for line in ["ekiden -o json app list", "ekiden app list -o json", "ekiden app -o json list"] {
            let cli = Cli::try_parse_from(line.split(' ')).unwrap();
            assert_eq!(cli.global.output, ctl::Output::Json, "{line}");
        }
    }

    /// `docs/cli.md`, which users read in place of this.
    const REFERENCE: &str = include_str!("../../../docs/cli.md");

    #[test]
    fn the_reference_names_every_verb() {
        let cli = Cli::command();
        // The daemons, the same verbs behind another word, and what is printed here in its own way.
        let others = ["dev", "server", "agent", "marathon", "exit-codes", "app-file"];
        assert!(REFERENCE.contains("marathon"));
        for verb in cli.get_subcommands().filter(|it| !others.contains(&it.get_name())) {
            let below: Vec<_> = verb.get_subcommands().filter(|it| !it.is_hide_set()).collect();
            let nouns = below.iter().map(|it| format!("{} {}", verb.get_name(), it.get_name()));
            let lines = if below.is_empty() { vec![verb.get_name().to_owned()] } else { nouns.collect() };
            for line in lines {
                assert!(REFERENCE.contains(&format!("`{line}")), "docs/cli.md does not name `{line}`");
            }
        }
    }

    #[test]
    fn help_names_no_file_that_only_a_clone_has() {
        fn check(command: &mut clap::Command) {
            let help = command.render_long_help().to_string();
            let named = help.split_whitespace().find(|it| it.contains("docs/") || it.contains("deploy/"));
            assert_eq!(named, None, "{}", command.get_name());
            command.get_subcommands_mut().for_each(check);
        }
        check(&mut Cli::command());
    }

    #[test]
    fn the_reference_names_every_exit_code() {
        use ctl::error::Kind;
        let help = Cli::command().find_subcommand_mut("exit-codes").unwrap().render_help().to_string();
        let named = |code: u8| REFERENCE.contains(&format!("\n| {code} | ")) && help.contains(&format!(" {code}  "));
        for code in Kind::ALL.map(Kind::code) {
            assert!(named(code), "docs/cli.md or --help does not name exit code {code}");
        }
    }
}
