//! The top-level command line: the daemons and the client commands.

#[cfg(any(test, not(target_os = "linux")))]
mod client_only;
mod familiar;
mod help;
#[cfg(target_os = "linux")]
mod linux;

#[cfg(not(target_os = "linux"))]
pub(crate) use client_only::Command;
#[cfg(target_os = "linux")]
pub(crate) use linux::{Agent, Command, Gateway, Server, ServerSubcommand};

use clap::error::{ContextKind, ErrorKind};
use clap::{ArgAction, CommandFactory, FromArgMatches, Parser};
use std::ffi::OsString;
use std::process::ExitCode;
use std::sync::LazyLock;

/// Exit code for an invalid command line (`EX_USAGE` in `sysexits.h`).
const USAGE: u8 = 64;

static VERSION: LazyLock<String> = LazyLock::new(|| ctl::version_text(crate::COMMIT));

/// Ekiden is a container orchestrator with a Marathon-compatible API.
#[derive(Debug, Parser)]
#[command(name = "ekiden", version = VERSION.as_str())]
#[command(max_term_width = 100, after_help = AFTER_HELP, disable_help_flag = true)]
pub(crate) struct Cli {
    /// Print help
    #[arg(short, long, global = true, action = ArgAction::HelpShort, display_order = 1000)]
    help: Option<bool>,
    #[command(flatten)]
    pub(crate) global: ctl::Global,
    #[command(subcommand)]
    pub(crate) command: Command,
}

impl Cli {
    /// Parses a command line. Requests for help or the version are returned as errors.
    pub(crate) fn from_words(
        words: impl IntoIterator<Item = impl Into<OsString> + Clone>,
    ) -> clap::error::Result<Self> {
        let mut program = help::concise(Self::command());
        let words: Vec<OsString> = words.into_iter().map(Into::into).collect();
        let mut matches = match program.try_get_matches_from_mut(&words) {
            Err(err) if is_help_all(&err) => {
                let all = help::all(&Self::command());
                // Let clap choose the stream and the colors. Text in a template is not wrapped.
                let lister = clap::Command::new("ekiden").help_template(all);
                return Err(lister.try_get_matches_from(["ekiden", "--help"]).err().unwrap_or(err));
            }
            Err(err) => {
                let words: Vec<String> = words.iter().map(|it| it.to_string_lossy().into_owned()).collect();
                return Err(familiar::redirect(&program, &words, &err).unwrap_or(err));
            }
            Ok(matches) => matches,
        };
        Self::from_arg_matches_mut(&mut matches).map_err(|err| err.format(&mut program))
    }
}

/// Returns whether the error comes from `help --all`. The `help` command of clap reads every word as a command name.
fn is_help_all(err: &clap::Error) -> bool {
    err.kind() == ErrorKind::InvalidSubcommand
        && err.get(ContextKind::InvalidSubcommand).is_some_and(|it| it.to_string() == "--all")
}

#[cfg(not(target_os = "linux"))]
const AFTER_HELP: &str = "\
To get started, run `ekiden cluster create USER@HOST` for a Linux host, or `ekiden context add` for
an existing cluster. Then run `ekiden init` and `ekiden deploy --wait` in your project's directory.

More help: `ekiden help global-options`, `ekiden help app-file`, `ekiden help exit-codes`.";

#[cfg(target_os = "linux")]
const AFTER_HELP: &str = "\
To get started, run `ekiden dev --data-dir ~/.ekiden-dev`. Then, in another terminal, run
`ekiden init` and `ekiden deploy --wait` in your project's directory.

More help: `ekiden help global-options`, `ekiden help app-file`, `ekiden help exit-codes`.";

/// Prints help, the version or a usage error, and returns the exit code.
pub(crate) fn report_clap_error(err: &clap::Error) -> ExitCode {
    // A closed pipe after `--help` is not an error.
    let _ = err.print();
    if err.use_stderr() { ExitCode::from(USAGE) } else { ExitCode::SUCCESS }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clap_definition_is_valid() {
        Cli::command().debug_assert();
        help::concise(Cli::command()).debug_assert();
    }

    #[test]
    fn accepts_global_options_in_any_position() {
        for line in ["ekiden -o json app list", "ekiden app list -o json", "ekiden app -o json list"] {
            let cli = Cli::try_parse_from(line.split(' ')).unwrap();
            assert_eq!(cli.global.output, ctl::Output::Json, "{line}");
        }
    }

    /// Returns what a command line does, in a form that can be compared.
    fn meaning(line: &str) -> String {
        let cli = Cli::from_words(format!("ekiden {line}").split(' ')).unwrap_or_else(|err| panic!("{line}: {err}"));
        let command = match cli.command {
            Command::Client(it) => format!("{:?}", it.canonical()),
            Command::Server(server) => match server.subcommand {
                Some(ServerSubcommand::Client(it)) => format!("{:?}", ctl::CliCommand::Server(it)),
                other => format!("{other:?}"),
            },
            other => format!("{other:?}"),
        };
        format!("{command} {:?}", cli.global)
    }

    #[test]
    fn old_spellings_parse_to_the_same_commands() {
        for (group, lines) in [
            (
                "cluster",
                &["doctor", "events web", "leader show", "snapshot inspect a", "migrate http://a", "runbook"][..],
            ),
            ("auth", &["login", "logout", "whoami", "token list", "policy show /a", "audit"]),
            ("node", &["rebalance", "breaker show", "orphan list"]),
            ("release", &["promote 1.0 --to production"]),
        ] {
            for line in lines {
                assert_eq!(meaning(line), meaning(&format!("{group} {line}")));
            }
        }
        for (old, new) in [
            ("member list -o json", "server list -o json"),
            ("member rm 3 --yes", "server remove 3 --yes"),
            ("server invite member --id 2 --for 5m", "server join-token server --id 2 --ttl 5m"),
            ("server join-token member", "server join-token server"),
            ("server invite agent", "server join-token agent"),
            ("server ca rotate --within 10m", "server ca rotate --grace-period 10m"),
            ("node forget a", "node remove a"),
            ("node cordon a --for 1h", "node cordon a --ttl 1h"),
            ("node drain a --for 1h", "node drain a --ttl 1h"),
            ("leader abdicate", "cluster leader step-down"),
            ("deployment continue 1", "deployment resume 1"),
            ("deployment stop 1", "deployment cancel 1"),
            ("delay reset web", "app reset-backoff web"),
            ("flow --days 7", "release stats --days 7"),
            ("preview sleep 1", "preview suspend 1"),
            ("preview wake 1", "preview resume 1"),
            ("lock web --reason a --for 1h", "lock web --reason a --ttl 1h"),
            ("pin web --for 1h", "pin web --ttl 1h"),
            ("rollback web --for 1h", "rollback web --ttl 1h"),
            ("token create a --role admin --for 1h", "auth token create a --role admin --ttl 1h"),
            ("deploy --wait-for-manual", "deploy --wait-for-user-locks"),
            ("group remove /a --removes 2", "group remove /a --expect-count 2"),
            ("group update /a a=1 --removes 2", "group update /a a=1 --expect-count 2"),
            ("policy set /a --environments-each 2", "auth policy set /a --max-environments-per-user 2"),
            ("logs web --times", "logs web --timestamps"),
            ("perf run --app a --child b --for 1m", "perf run --app a --child b --duration 1m"),
            ("logs web -t", "logs web --timestamps"),
            ("scale web 2", "app scale web 2"),
            ("restart web", "app restart web"),
            ("ps", "task list"),
            ("shell web", "exec web"),
            ("dashboard", "open"),
        ] {
            assert_eq!(meaning(old), meaning(new));
        }
    }

    #[test]
    fn promote_accepts_wait_for_lock() {
        for line in [
            "ekiden promote 1.0 --to production --wait-for-lock 10m",
            "ekiden --wait-for-lock 10m release promote 1.0 --to production",
        ] {
            let cli = Cli::from_words(line.split(' ')).unwrap();
            assert_eq!(cli.global.wait_for_lock, Some(std::time::Duration::from_mins(10)), "{line}");
        }
    }

    /// An argument with the ID of a global option shares its value, and clap panics if their types differ.
    #[test]
    fn arguments_do_not_clash_with_global_options() {
        fn check(root: &clap::Command, command: &clap::Command) {
            for arg in command.get_arguments() {
                if let Some(global) = root.get_arguments().find(|it| it.is_global_set() && it.get_id() == arg.get_id())
                {
                    let types = [global, arg].map(|it| it.get_value_parser().type_id());
                    assert_eq!(types[0], types[1], "{} {}", command.get_name(), arg.get_id());
                }
            }
            command.get_subcommands().for_each(|it| check(root, it));
        }
        let mut cli = Cli::command();
        cli.build();
        check(&cli, &cli);
    }

    #[test]
    fn help_all_succeeds() {
        let help = Cli::from_words(["ekiden", "help", "--all"]).unwrap_err();
        assert!(!help.use_stderr() && help.to_string().contains("\n  pod list "), "{help}");
        assert!(Cli::from_words(["ekiden", "help", "--none"]).unwrap_err().use_stderr());
    }

    const REFERENCE: &str = include_str!("../../../docs/reference/cli.md");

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
