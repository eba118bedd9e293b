//! What a verb needs of the process it runs in.

use std::fmt;
use std::future::Future;
use std::io::{self, IsTerminal, Read, Write};
use std::path::PathBuf;
use std::pin::Pin;
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::signal::unix::{SignalKind, signal};

/// What the environment says of a variable.
pub type Variables = Box<dyn Fn(&str) -> Option<String>>;

/// Streams, terminal, clock and interruption.
pub struct Io {
    /// Where files named `-` and answers to questions come from.
    pub stdin: Box<dyn Read + Send>,
    /// Takes data.
    pub stdout: Box<dyn Write>,
    /// Takes progress, hints and errors.
    pub stderr: Box<dyn Write>,
    /// Whether somebody can be asked.
    pub stdin_is_terminal: bool,
    /// Whether a person reads the data.
    pub stdout_is_terminal: bool,
    /// Whether progress can be drawn in place.
    pub stderr_is_terminal: bool,
    /// Whether the user wants no colour: `NO_COLOR` is set, or the terminal has none.
    pub no_color: bool,
    /// Who runs this, where it is known: in a CI job who set that off, elsewhere who is logged in.
    pub user: Option<String>,
    /// Whether a CI job runs this: then progress is one line per change, also on a terminal.
    pub ci: bool,
    /// Where the user is, and files that are named without a directory.
    pub dir: PathBuf,
    /// Where the person's configuration is.
    pub config_dir: PathBuf,
    /// Shows an address in the person's browser; false where there is none.
    pub browse: fn(&str) -> bool,
    /// What the environment says; CI systems tell there what is built.
    pub var: Variables,
    /// Ends when the user presses Ctrl-C, or a CI system cancels the job.
    pub interrupted: Pin<Box<dyn Future<Output = ()>>>,
    /// Milliseconds since 1970 in UTC.
    pub now_ms: fn() -> u64,
    /// How often to look.
    pub pace: Pace,
}

/// How often a deployment under way is looked at and spoken of.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// From one look to the next, at first; later up to six times as long.
    pub look: Duration,
    /// Without a change, and where progress is not drawn in place, a line is printed so often all the same: CI
    /// systems end jobs that are silent.
    pub heartbeat: Duration,
}

/// Variables that name who runs a program: those of CI systems first, for their jobs run as anybody.
const ACTORS: [&str; 7] = [
    "GITHUB_ACTOR",
    "GITLAB_USER_LOGIN",
    "CIRCLE_USERNAME",
    "BUILDKITE_BUILD_CREATOR",
    "BUILD_USER_ID",
    "USER",
    "LOGNAME",
];

impl Default for Pace {
    fn default() -> Self {
        Self { look: Duration::from_millis(100), heartbeat: Duration::from_secs(30) }
    }
}

impl Io {
    /// The process's own.
    pub fn of_process() -> Self {
        let set = |name| std::env::var_os(name).is_some_and(|it| !it.is_empty());
        // What is no name here is none that anybody knows him by.
        let name = |it: &&str| std::env::var(it).ok().filter(|it| wire::user::is_name(it));
        let interrupted = async {
            tokio::select! {
                () = first(SignalKind::interrupt()) => {}
                () = first(SignalKind::terminate()) => {}
            }
        };
        Self {
            stdin: Box::new(io::stdin()),
            stdout: Box::new(io::stdout()),
            stderr: Box::new(io::stderr()),
            stdin_is_terminal: io::stdin().is_terminal(),
            stdout_is_terminal: io::stdout().is_terminal(),
            stderr_is_terminal: io::stderr().is_terminal(),
            no_color: set("NO_COLOR") || std::env::var_os("TERM").is_some_and(|it| it == "dumb"),
            user: ACTORS.iter().find_map(name),
            ci: std::env::var("CI").is_ok_and(|it| !matches!(it.as_str(), "" | "0" | "false")),
            dir: std::env::current_dir().unwrap_or_default(),
            config_dir: config_dir(),
            browse,
            var: Box::new(|name| std::env::var(name).ok()),
            interrupted: Box::pin(interrupted),
            now_ms: now_ms_of_system,
            pace: Pace::default(),
        }
    }
}

/// Ends with the first signal of this kind; never where none can be caught.
async fn first(kind: SignalKind) {
    match signal(kind) {
        Ok(mut signals) => drop(signals.recv().await),
        Err(_) => std::future::pending().await,
    }
}

/// What desktops open addresses with: Linux, Linux in Windows, macOS.
const OPENERS: [&str; 3] = ["xdg-open", "wslview", "open"];

fn browse(address: &str) -> bool {
    let open = |program: &&str| {
        let mut command = Command::new(program);
        command.arg(address).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        command.status().is_ok_and(|it| it.success())
    };
    OPENERS.iter().any(open)
}

/// By the XDG base directory specification.
fn config_dir() -> PathBuf {
    let dir = |name| std::env::var_os(name).map(PathBuf::from).filter(|it| it.is_absolute());
    dir("XDG_CONFIG_HOME").or_else(|| Some(dir("HOME")?.join(".config"))).unwrap_or_default()
}

fn now_ms_of_system() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |it| it.as_millis() as u64)
}

impl fmt::Debug for Io {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Io").field("ci", &self.ci).field("pace", &self.pace).finish_non_exhaustive()
    }
}
