//! The `ekiden` binary: server, agent, gateway and CLI.
//!
//! [`main`] dispatches the commands, and `config` parses and validates their settings. `dev`, `server`, `agent` and
//! `gateway` start and stop the daemons. `bootstrap` creates and joins clusters, `restore` restores one from a
//! snapshot, `ca` manages the CA, and `certificate` renews the API's certificate. `enrollment` gets the first
//! certificate of a process that starts without `init` or `join`.
//!
//! On macOS and Windows it has only the client commands, which `client` runs.

#[cfg(target_os = "linux")]
mod admin_token;
#[cfg(target_os = "linux")]
mod agent;
#[cfg(target_os = "linux")]
mod bootstrap;
#[cfg(target_os = "linux")]
mod ca;
#[cfg(target_os = "linux")]
mod certificate;
mod cli;
mod client;
#[cfg(all(test, target_os = "linux"))]
mod compatibility_tests;
#[cfg(target_os = "linux")]
mod config;
#[cfg(target_os = "linux")]
mod dev;
#[cfg(target_os = "linux")]
mod domain_certificate;
#[cfg(target_os = "linux")]
mod enrollment;
#[cfg(target_os = "linux")]
mod files;
#[cfg(target_os = "linux")]
mod gateway;
#[cfg(target_os = "linux")]
mod leftovers;
#[cfg(target_os = "linux")]
mod logs;
#[cfg(target_os = "linux")]
mod panics;
#[cfg(target_os = "linux")]
mod process;
#[cfg(all(test, target_os = "linux"))]
mod reference_tests;
#[cfg(target_os = "linux")]
mod restore;
#[cfg(target_os = "linux")]
mod server;
#[cfg(target_os = "linux")]
mod server_files;
#[cfg(target_os = "linux")]
mod ui;

use clap::CommandFactory;
use cli::Cli;
use std::process::ExitCode;

/// Each command makes a few hundred small allocations, which are often freed on another thread. With the libc
/// allocator, that takes a quarter of a server's time.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The commit that this binary was built from, if the build knew it.
const COMMIT: Option<&str> = option_env!("EKIDEN_BUILT_FROM");

/// The stack of the main thread on Linux and macOS. On Windows it has an eighth of this, too little for the parser.
const STACK_BYTES: usize = 8 << 20;

fn main() -> ExitCode {
    if !cfg!(windows) {
        return run();
    }
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(run);
    thread.ok().and_then(|thread| thread.join().ok()).unwrap_or(ExitCode::FAILURE)
}

fn run() -> ExitCode {
    ctl::complete(Cli::command);
    match Cli::from_words(std::env::args_os()) {
        Ok(cli) => dispatch(cli),
        Err(err) => cli::report_clap_error(&err),
    }
}

#[cfg(target_os = "linux")]
fn dispatch(cli: Cli) -> ExitCode {
    use cli::{Agent, Command, Gateway, Server, ServerSubcommand};
    let client = |verb| client::run(ctl::Args { global: cli.global, verb }, &Cli::command());
    match cli.command {
        Command::Dev(args) => process::daemon(|| dev::prepare(*args), dev::run),
        Command::Server(it) => match *it {
            Server { subcommand: Some(ServerSubcommand::Local(it)), .. } => process::run_local(bootstrap::server(it)),
            Server { subcommand: Some(ServerSubcommand::Client(it)), .. } => client(ctl::CliCommand::Server(it)),
            Server { args, .. } => process::daemon(|| server::prepare(args), server::run),
        },
        Command::Agent(Agent { subcommand: Some(it), .. }) => process::run_local(bootstrap::agent(it)),
        Command::Agent(Agent { args, .. }) => {
            process::daemon(|| agent::prepare(args), |config, _, shutdown| agent::run(config, shutdown))
        }
        Command::Gateway(it) => match *it {
            Gateway { subcommand: Some(it), .. } => process::run_local(gateway::command(it)),
            Gateway { args, .. } => {
                process::daemon(|| args.check(), |config, _, shutdown| gateway::run(config, shutdown))
            }
        },
        Command::Client(it) => client(it),
    }
}

#[cfg(not(target_os = "linux"))]
fn dispatch(cli: Cli) -> ExitCode {
    match cli.command.into_client() {
        Ok(verb) => client::run(ctl::Args { global: cli.global, verb }, &Cli::command()),
        Err(err) => cli::report_clap_error(&err),
    }
}
