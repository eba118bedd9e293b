//! The operators' verbs: what people and CI jobs do to a cluster, by its HTTP API alone.
//!
//! | read | to learn |
//! |---|---|
//! | [`Verb`] | everything there is to do |
//! | `verbs/*` | how each is done: one verb, one file |
//! | `session` | what all verbs share: the cluster, the streams, how to print |
//! | `follow`, `progress` | how a deployment is watched until its end |
//! | [`error`] | which exit code means what |
//!
//! Data goes to stdout, progress and hints to stderr. What a verb needs of the process (streams, terminal, clock,
//! interruption) comes in by [`Io`], so that tests see exactly what a user sees.

mod changes;
mod client;
mod complete;
mod diff;
pub mod error;
mod follow;
mod manifest;
mod output;
mod progress;
mod text;
mod verbs;

use clap::{Args as _, ValueEnum};
use http_client::tls::Fingerprint;
use std::future::{Future, pending};
use std::path::PathBuf;
use std::pin::Pin;
use std::time::Duration;

pub use complete::complete;
pub use output::Output;
pub use output::io::{Io, Pace, Variables};
pub use verbs::Verb;
pub use wire::time::parse_duration;

use client::session::Session;
use error::Kind;

/// Options of every verb, as typed.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Options of every verb")]
pub struct Global {
    /// The cluster's servers, separated by commas; the first that answers is used [env: EKIDEN_URL]
    #[arg(long, global = true, value_name = "URL,…")]
    pub url: Option<String>,
    /// The cluster of this name, as `ekiden context` knows it [env: EKIDEN_CONTEXT]
    #[arg(long, global = true, value_name = "NAME")]
    pub context: Option<String>,
    /// The CA that https:// servers are known by, in PEM; otherwise those that the system trusts [env: EKIDEN_CA_FILE]
    #[arg(long, global = true, value_name = "FILE", conflicts_with = "ca_fingerprint")]
    pub ca_file: Option<PathBuf>,
    /// The same by its SHA-256; that of a cluster's own is told by `ekiden server ca` [env: EKIDEN_CA_FINGERPRINT]
    #[arg(long, global = true, value_name = "HEX")]
    pub ca_fingerprint: Option<Fingerprint>,
    /// A file with your token; a token itself is taken from EKIDEN_TOKEN [env: EKIDEN_TOKEN_FILE]
    #[arg(long, global = true, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// How data is printed on stdout
    #[arg(short, long, global = true, value_parser = output::Forms, default_value = "table", value_name = "FORM")]
    pub output: Output,
    /// As in the DC/OS CLI: the same as `-o json`
    #[arg(long, global = true, hide = true)]
    pub json: bool,
    /// Tables without their heading
    #[arg(long, global = true)]
    pub no_headers: bool,
    /// Neither progress nor hints; errors only
    #[arg(short, long, global = true)]
    pub quiet: bool,
    /// Colour on terminals (auto); NO_COLOR turns it off too
    #[arg(long, global = true, value_enum, default_value_t, value_name = "WHEN")]
    pub color: Color,
    /// Ask no questions
    #[arg(short, long, global = true)]
    pub yes: bool,
    /// Where others hold what is to be changed by a deployment: wait so long for them, in the order of asking, instead of
    /// ending with 6
    #[arg(long, global = true, env = "EKIDEN_WAIT_FOR_LOCK", value_name = "TIME", value_parser = wire::time::parse_duration)]
    pub wait_for_lock: Option<Duration>,
    /// With --wait-for-lock: wait also for somebody's lock
    #[arg(long, global = true)]
    pub wait_for_manual: bool,
    /// Who you are to others: changes and locks have your name. In CI whoever set the job off, else who is logged in. With
    /// a token you are who it is for, whatever is said here [env: EKIDEN_USER]
    #[arg(long = "as", global = true, value_name = "NAME", value_parser = text::user)]
    pub user: Option<String>,
}

/// When output is coloured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Color {
    /// On terminals
    #[default]
    Auto,
    /// Always
    Always,
    /// Never
    Never,
}

/// A command line, as typed.
#[derive(Clone, Debug)]
pub struct Args {
    /// Options of every verb.
    pub global: Global,
    /// What to do.
    pub verb: Verb,
}

/// Does what was typed and returns the process's exit code.
///
/// `program` is the whole command line's grammar, of which the verbs are a part: completions are made of it.
pub async fn run(args: Args, program: &clap::Command, io: &mut Io) -> u8 {
    let mut session = Session::new(&args.global, io);
    let mut interrupted: Pin<Box<dyn Future<Output = ()>>> =
        if args.verb.minds_interruption() { Box::pin(pending()) } else { session.interrupted() };
    let done = tokio::select! {
        done = verbs::run(&args.verb, program, &mut session) => done,
        () = &mut interrupted => Err(session.interruption()),
    };
    match done {
        Ok(()) => 0,
        Err(err) => report(&err, io),
    }
}

fn report(err: &error::Error, io: &mut Io) -> u8 {
    if !matches!(err.kind, Kind::ClosedPipe | Kind::Differs) && !err.what.is_empty() {
        // Where not even stderr is left, the exit code says it.
        let _ = write!(io.stderr, "{err}");
        let _ = io.stderr.flush();
    }
    err.kind.code()
}

/// The grammar of the verbs alone, for programs that have nothing else, and for tests.
pub fn grammar(name: &'static str) -> clap::Command {
    let command = clap::Command::new(name).subcommand_required(true).arg_required_else_help(true);
    <Verb as clap::Subcommand>::augment_subcommands(Global::augment_args(command))
}
