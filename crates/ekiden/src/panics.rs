//! Aborts a daemon on any panic outside a request handler.
//!
//! A panicking thread leaves inconsistent state that other threads would keep using, such as a half-applied log entry
//! or a dead leader task. An aborted process is restarted and replays its log. Request handlers are the exception
//! ([`api::transport::panics`]).

use std::panic::{PanicHookInfo, set_hook, take_hook};

/// Installs a hook that aborts the process on panic.
pub(crate) fn abort_on_panic() {
    let print = take_hook();
    set_hook(Box::new(move |panic: &PanicHookInfo<'_>| {
        print(panic);
        if !api::transport::panics::is_contained() {
            std::process::abort();
        }
    }));
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::process::ExitStatusExt;
    use std::process::{Command, ExitStatus};

    /// Selects the scenario in the child process.
    const SCENARIO_VAR: &str = "EKIDEN_TEST_PANICS";
    const ABORTED: i32 = 6;

    /// Runs the named test in a child process.
    fn run(name: &str, what: &str) -> ExitStatus {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args([&format!("panics::tests::{name}"), "--exact"]).env(SCENARIO_VAR, what).output().unwrap().status
    }

    #[test]
    fn panic_aborts_on_any_thread() {
        let name = "panic_aborts_on_any_thread";
        let Ok(what) = std::env::var(SCENARIO_VAR) else {
            for what in ["thread", "task", "blocking"] {
                assert_eq!(run(name, what).signal(), Some(ABORTED), "in a {what}");
            }
            return;
        };
        abort_on_panic();
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).build().unwrap();
        match what.as_str() {
            "thread" => drop(std::thread::spawn(|| panic!("injected")).join()),
            "task" => drop(runtime.block_on(runtime.spawn(async { panic!("injected") }))),
            _ => drop(runtime.block_on(runtime.spawn_blocking(|| panic!("injected")))),
        }
    }

    #[test]
    fn request_panic_does_not_abort() {
        let name = "request_panic_does_not_abort";
        if std::env::var(SCENARIO_VAR).is_err() {
            assert!(run(name, "request").success());
            return;
        }
        abort_on_panic();
        assert!(api::transport::panics::contain(|| panic!("injected")).is_err());
    }
}
