//! The `ekiden` binary: server, agent, gateway and CLI.
//!
//! [`main`] dispatches the commands, and `config` parses and validates their settings. `dev`, `server`, `agent` and
//! `gateway` start and stop the daemons. `bootstrap` creates and joins clusters, `restore` restores one from a
//! snapshot, `ca` manages the CA, and `certificate` renews the API's certificate. `enrollment` gets the first
//! certificate of a process that starts without `init` or `join`.

mod admin_token;
mod agent;
mod bootstrap;
mod ca;
mod certificate;
mod cli;
#[cfg(test)]
mod compatibility_tests;
mod config;
mod dev;
mod enrollment;
mod files;
mod gateway;
mod leftovers;
mod logs;
mod panics;
mod process;
mod restore;
mod server;
mod ui;

use clap::CommandFactory;
use cli::{Agent, Cli, Command, Gateway, Server, ServerSubcommand};
use mimalloc::MiMalloc;
use std::process::ExitCode;

/// Each command makes a few hundred small allocations, which are often freed on another thread. With the libc
/// allocator, that takes a quarter of a server's time.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    ctl::complete(Cli::command);
    let cli = match Cli::from_words(std::env::args_os()) {
        Ok(cli) => cli,
        Err(err) => return cli::report_clap_error(&err),
    };
    let client = |verb| process::run_client(ctl::Args { global: cli.global, verb }, &Cli::command());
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
