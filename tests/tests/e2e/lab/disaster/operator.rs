//! An operator who types Ekiden's commands into a shell, and finds the next one in its output.

use super::hosts::program;
use crate::harness::process::Scratch;
use crate::harness::{eventually, seconds};
use crate::lab::{N, address};
use serde_json::Value;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Mutex;

/// What `ekiden status` prints when it has found no problem.
const GREEN: &str = "Nothing needs attention";

pub(super) struct Operator<'a> {
    scratch: &'a Scratch,
    token: Mutex<String>,
}

/// Returns the commands that a text has in backticks or on a line of their own.
pub(super) fn commands_in(text: &str) -> impl Iterator<Item = &str> {
    let quoted = text.lines().flat_map(|line| line.split('`').skip(1).step_by(2));
    quoted.chain(text.lines().map(str::trim)).filter(|part| part.starts_with("ekiden ") || part.starts_with("tar "))
}

/// Returns the first printed command that starts with `start`.
pub(super) fn printed(text: &str, start: &str) -> Result<String, String> {
    let found = commands_in(text).find(|command| command.starts_with(start));
    found.map(str::to_owned).ok_or_else(|| format!("no `{start}` in:\n{text}"))
}

impl<'a> Operator<'a> {
    pub(super) const fn new(scratch: &'a Scratch) -> Self {
        Self { scratch, token: Mutex::new(String::new()) }
    }

    /// Uses the token that a command has printed from now on.
    pub(super) fn use_token(&self, output: &str) {
        let token = output.lines().find(|line| line.starts_with("ekiden_")).expect("a token");
        token.clone_into(&mut self.token.lock().expect("lock is not poisoned"));
    }

    /// Runs a command line, and returns its output as `Ok` if it succeeded.
    pub(super) fn attempt(&self, line: &str) -> Result<String, String> {
        self.output_of(Command::new("sh").args(["-c", line]))
    }

    /// Runs a command line that must succeed, and confirms what it asks.
    #[track_caller]
    pub(super) fn run(&self, line: &str) -> String {
        log(line, self.attempt(&format!("{line} --yes")))
    }

    /// Runs a command line that must succeed on a host, with the configuration of its server or agent.
    #[track_caller]
    pub(super) fn run_on(&self, n: u64, role: &str, line: &str) -> String {
        let config = format!("{}/{n}/{role}.toml", std::env::var("LAB").expect("LAB is set by `scripts/lab`"));
        let mut command = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("lab/machines"));
        let script = format!("cd '{}' && {line}", self.scratch.path("").display());
        command.args(["in", &n.to_string(), "sh", "-c", &script]).env("EKIDEN_CONFIG", config);
        log(&format!("(host {n}) {line}"), self.output_of(&mut command))
    }

    /// Runs a command with JSON output until it succeeds.
    #[track_caller]
    pub(super) fn json(&self, line: &str) -> Value {
        eventually(line, seconds(60), || {
            let output = self.attempt(&format!("{line} -o json 2>/dev/null"))?;
            serde_json::from_str(&output).map_err(|error| format!("{error}: {output}"))
        })
    }

    /// Returns the output of a command that reports problems, whatever its exit code.
    pub(super) fn read(&self, line: &str) -> String {
        self.attempt(line).unwrap_or_else(|output| output)
    }

    /// Waits until `report` prints a command that starts with `start`, and returns that command.
    #[track_caller]
    pub(super) fn advice(&self, report: &str, start: &str) -> String {
        eventually(&format!("`{report}` advises `{start}`"), seconds(120), || printed(&self.read(report), start))
    }

    /// Returns `Ok` if `ekiden status` finds no problem.
    pub(super) fn is_green(&self) -> Result<String, String> {
        let status = self.attempt("ekiden status")?;
        if status.contains(GREEN) { Ok(status) } else { Err(status) }
    }

    fn output_of(&self, command: &mut Command) -> Result<String, String> {
        let servers: Vec<String> = (1..=N).map(|n| format!("http://{}", address(n, 8080))).collect();
        let programs = program().with_file_name("");
        command.env("PATH", format!("{}:{}", programs.display(), std::env::var("PATH").unwrap_or_default()));
        command.env("EKIDEN_URL", servers.join(",")).env("XDG_CONFIG_HOME", self.scratch.path("config"));
        command.env("EKIDEN_TOKEN", &*self.token.lock().expect("lock is not poisoned"));
        let output = command.current_dir(self.scratch.path("")).stdin(Stdio::null()).output().expect("start a shell");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() { Ok(text) } else { Err(text) }
    }
}

/// Adds a command to the test's transcript, and panics if it failed.
#[track_caller]
fn log(line: &str, result: Result<String, String>) -> String {
    let output = result.unwrap_or_else(|output| panic!("`{line}` failed:\n{output}"));
    let _ = writeln!(std::io::stderr(), "$ {line}\n{output}");
    output
}
