//! Runtime setup for the client commands.

use std::io::Write as _;
use std::process::ExitCode;
use tokio::runtime;

/// Runs a client command and returns its exit code.
pub(crate) fn run(args: ctl::Args, program: &clap::Command) -> ExitCode {
    let runtime = match runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(err) => {
            let _ = writeln!(std::io::stderr(), "error: cannot start the async runtime: {err}");
            return ExitCode::FAILURE;
        }
    };
    let code = runtime.block_on(async {
        let mut io = ctl::Io { commit: crate::COMMIT, ..ctl::Io::from_process() };
        ctl::run(args, program, &mut io).await
    });
    // A read from stdin or a DNS lookup may still be in progress.
    runtime.shutdown_background();
    ExitCode::from(code)
}
