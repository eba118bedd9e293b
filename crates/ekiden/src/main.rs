//! Ekiden: one binary for the control plane, the machines and the operators.
//!
//! [`main`] lists everything it can do. `config/*` says what is typed, in which places, and what it means;
//! `dev`, `server` and `agent` put the parts of a process together and take them apart again; `admission` is how members
//! and agents come to a cluster, `restore` how that comes back from a snapshot, `ca` by whom they are known, `certificate` what the API shows its clients.
//! `enrollment` gets the first certificate of a process that starts without `init` or `join`.

mod admission;
mod agent;
mod ca;
mod certificate;
mod cli;
#[cfg(test)]
mod compatibility_tests;
mod config;
mod dev;
mod enrollment;
mod estate;
mod files;
mod leftovers;
mod logs;
mod panics;
mod process;
mod restore;
mod server;
mod ui;

use clap::{CommandFactory, Parser};
use cli::{Agent, Cli, Command, Server};
use mimalloc::MiMalloc;
use std::process::ExitCode;

/// A command makes and drops some hundred small things, the last of them often on another thread than the one that
/// made them; the C library's allocator takes a quarter of a member's time with that (docs/decisions/0039).
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    ctl::complete(Cli::command);
    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        Err(err) => return cli::refuse(&err),
    };
    match cli.command {
        Command::Dev(args) => process::daemon(|| dev::prepare(*args), dev::run),
        Command::Server(it) => match *it {
            Server { verb: Some(verb), .. } => process::once(admission::server(verb)),
            Server { args, .. } => process::daemon(|| server::prepare(args), server::run),
        },
        Command::Agent(Agent { verb: Some(verb), .. }) => process::once(admission::agent(verb)),
        Command::Agent(Agent { args, .. }) => {
            process::daemon(|| agent::prepare(args), |config, _, shutdown| agent::run(config, shutdown))
        }
        Command::Verb(verb) => process::verb(ctl::Args { global: cli.global, verb }, &Cli::command()),
    }
}
