//! The CLI's client commands, which use only the cluster's HTTP API.
//!
//! | Module | Purpose |
//! |---|---|
//! | `commands` | One file per command; [`CliCommand`] lists them |
//! | `client` | The API client, contexts, credentials and event streams |
//! | `manifest` | Reading app files and directories, and project templates |
//! | `builds` | Building and pushing images with the Docker CLI |
//! | `hosts` | Setting up, upgrading and uninstalling hosts over SSH |
//! | `follow`, `progress` | Watching a deployment until it finishes |
//! | `output`, `text`, `diff` | Output formats, tables and differences between definitions |
//! | `changelog` | Version bumps and release notes |
//! | `platform` | What differs between Linux, macOS and Windows |
//! | `complete` | Shell completion |
//! | [`error`] | Errors and exit codes |
//!
//! Data goes to stdout, and progress and hints go to stderr. Commands access the streams, terminal, clock and signals
//! through [`Io`], so that tests see exactly what a user sees.

mod builds;
mod changelog;
mod client;
mod commands;
mod complete;
mod diff;
pub mod error;
mod follow;
mod hosts;
mod manifest;
mod output;
mod platform;
mod progress;
mod text;

use clap::{Args as _, ValueEnum};
use http_client::tls::Fingerprint;
use std::future::{Future, pending};
use std::path::PathBuf;
use std::pin::Pin;
use std::time::Duration;

pub use commands::CliCommand;
pub use commands::admin::server::ServerAdmin;
pub use complete::complete;
pub use output::Output;
pub use output::io::{Io, PollIntervals, Variables};
pub use wire::build::version_text;
pub use wire::time::parse_duration;

use client::session::Session;
use error::Kind;

/// Options that all commands accept.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Global options")]
pub struct Global {
    /// Server URLs, comma-separated; the first that responds is used [env: EKIDEN_URL]
    #[arg(long, global = true, value_name = "URL,…")]
    pub url: Option<String>,
    /// The context to use; see `ekiden context` [env: EKIDEN_CONTEXT]
    #[arg(long, global = true, value_name = "NAME")]
    pub context: Option<String>,
    /// Verify https:// servers with this PEM CA certificate instead of the system's [env: EKIDEN_CA_FILE]
    #[arg(long, global = true, value_name = "FILE", conflicts_with = "ca_fingerprint")]
    pub ca_file: Option<PathBuf>,
    /// Verify servers by their CA's SHA-256 fingerprint, as printed by `ekiden server ca` [env: EKIDEN_CA_FINGERPRINT]
    #[arg(long, global = true, value_name = "HEX")]
    pub ca_fingerprint: Option<Fingerprint>,
    /// Read the token from this file; to pass it directly, set EKIDEN_TOKEN [env: EKIDEN_TOKEN_FILE]
    #[arg(long, global = true, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// The output format
    #[arg(short, long, global = true, value_parser = output::OutputParser, default_value = "table", value_name = "FORMAT")]
    pub output: Output,
    /// Same as `-o json`, as in the DC/OS CLI
    #[arg(long, global = true, hide = true)]
    pub json: bool,
    /// Omit table headers
    #[arg(long, global = true)]
    pub no_headers: bool,
    /// Suppress progress and hints
    #[arg(short, long, global = true)]
    pub quiet: bool,
    /// When to use color; NO_COLOR also disables it
    #[arg(long, global = true, value_enum, default_value_t, value_name = "WHEN")]
    pub color: Color,
    /// Skip confirmation prompts
    #[arg(short, long, global = true)]
    pub yes: bool,
    /// If another deployment holds a lock, queue for up to this long instead of exiting with code 6
    #[arg(long, global = true, env = "EKIDEN_WAIT_FOR_LOCK", hide_env_values = true, value_name = "TIME", value_parser = wire::time::parse_duration)]
    pub wait_for_lock: Option<Duration>,
    /// With --wait-for-lock, also wait for locks set by users
    #[arg(long = "wait-for-user-locks", alias = "wait-for-manual", global = true)]
    pub wait_for_manual: bool,
    /// The user name to record on changes and locks; ignored if you use a token. Defaults to the CI job's user or the
    /// logged-in user [env: EKIDEN_USER]
    #[arg(long = "as", global = true, value_name = "NAME", value_parser = text::user)]
    pub user: Option<String>,
}

/// When to color the output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Color {
    /// Only on terminals
    #[default]
    Auto,
    /// Always
    Always,
    /// Never
    Never,
}

/// A parsed command line.
#[derive(Clone, Debug)]
pub struct Args {
    /// The global options.
    pub global: Global,
    /// The command to run.
    pub verb: CliCommand,
}

/// Runs a command and returns the process exit code.
///
/// `program` is the definition of the whole command line, which is used to generate completions.
pub async fn run(args: Args, program: &clap::Command, io: &mut Io) -> u8 {
    let mut session = Session::new(&args.global, io);
    let mut interrupted: Pin<Box<dyn Future<Output = ()>>> =
        if args.verb.handles_interruption() { Box::pin(pending()) } else { session.interrupted() };
    let done = tokio::select! {
        done = commands::run(&args.verb, program, &mut session) => done,
        () = &mut interrupted => Err(session.interruption()),
    };
    match done {
        Ok(()) => 0,
        Err(err) => report(&err, io),
    }
}

fn report(err: &error::Error, io: &mut Io) -> u8 {
    if !matches!(err.kind, Kind::ClosedPipe | Kind::HasChanges) && !err.message.is_empty() {
        // If stderr is closed too, the exit code still reports the error.
        let _ = write!(io.stderr, "{err}");
        let _ = io.stderr.flush();
    }
    err.kind.code()
}

/// Returns a command line with only the client commands, for standalone clients and tests. Its `server` command has
/// only the subcommands of [`ServerAdmin`].
pub fn client_cli(name: &'static str) -> clap::Command {
    let command = clap::Command::new(name).subcommand_required(true).arg_required_else_help(true);
    <CliCommand as clap::Subcommand>::augment_subcommands(Global::augment_args(command))
        .mut_subcommand("member", |it| it.alias("server"))
}
