//! The process environment that commands run in.

use crate::platform;
use std::fmt;
use std::future::Future;
use std::io::{self, IsTerminal, Read, Write};
use std::path::PathBuf;
use std::pin::Pin;
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Looks up an environment variable.
pub type Variables = Box<dyn Fn(&str) -> Option<String>>;

/// The streams, terminal state, clock and signals of a process.
pub struct Io {
    /// Input for prompts and for files named `-`.
    pub stdin: Box<dyn Read + Send>,
    /// Receives data.
    pub stdout: Box<dyn Write>,
    /// Receives progress, hints and errors.
    pub stderr: Box<dyn Write>,
    /// Whether the user can be prompted.
    pub stdin_is_terminal: bool,
    /// Whether stdout is a terminal.
    pub stdout_is_terminal: bool,
    /// Whether progress can be drawn in place.
    pub stderr_is_terminal: bool,
    /// Whether color is disabled by `NO_COLOR` or a dumb terminal.
    pub no_color: bool,
    /// The commit that the binary was built from, if it is known.
    pub commit: Option<&'static str>,
    /// The user who triggered the CI job, or else the logged-in user.
    pub user: Option<String>,
    /// Whether this is a CI job, where progress is one line per change even on a terminal.
    pub ci: bool,
    /// The working directory.
    pub dir: PathBuf,
    /// The user's configuration directory.
    pub config_dir: PathBuf,
    /// Opens a URL in the browser. Returns false if there is none.
    pub browse: fn(&str) -> bool,
    /// Looks up an environment variable.
    pub var: Variables,
    /// Completes when the user presses Ctrl-C or a CI system cancels the job.
    pub interrupted: Pin<Box<dyn Future<Output = ()>>>,
    /// Returns milliseconds since the Unix epoch.
    pub now_ms: fn() -> u64,
    /// Polling intervals.
    pub intervals: PollIntervals,
}

/// How often a running deployment is polled and reported.
#[derive(Clone, Copy, Debug)]
pub struct PollIntervals {
    /// The initial poll interval. It grows to six times this value.
    pub poll: Duration,
    /// How often to print a line when nothing changes and progress is not drawn in place. CI systems kill jobs that
    /// produce no output.
    pub heartbeat: Duration,
}

/// Variables that name the user. CI variables come first, because jobs run under a generic account.
const USER_VARIABLES: [&str; 8] = [
    "GITHUB_ACTOR",
    "GITLAB_USER_LOGIN",
    "CIRCLE_USERNAME",
    "BUILDKITE_BUILD_CREATOR",
    "BUILD_USER_ID",
    "USER",
    "LOGNAME",
    "USERNAME",
];

impl Default for PollIntervals {
    fn default() -> Self {
        Self { poll: Duration::from_millis(100), heartbeat: Duration::from_secs(30) }
    }
}

impl Io {
    /// Returns the environment of the current process.
    pub fn from_process() -> Self {
        let set = |name| std::env::var_os(name).is_some_and(|it| !it.is_empty());
        // Ignore values that are not valid user names.
        let name = |it: &&str| std::env::var(it).ok().filter(|it| wire::user::is_name(it));
        let has_escape_sequences = platform::enable_escape_sequences();
        Self {
            stdin: Box::new(io::stdin()),
            stdout: Box::new(io::stdout()),
            stderr: Box::new(io::stderr()),
            stdin_is_terminal: io::stdin().is_terminal(),
            stdout_is_terminal: io::stdout().is_terminal(),
            stderr_is_terminal: io::stderr().is_terminal(),
            no_color: set("NO_COLOR") || !has_escape_sequences,
            commit: None,
            user: USER_VARIABLES.iter().find_map(name),
            ci: std::env::var("CI").is_ok_and(|it| !matches!(it.as_str(), "" | "0" | "false")),
            dir: std::env::current_dir().unwrap_or_default(),
            config_dir: platform::config_dir().unwrap_or_default(),
            browse,
            var: Box::new(|name| std::env::var(name).ok()),
            interrupted: Box::pin(super::interruption::watch()),
            now_ms: system_now_ms,
            intervals: PollIntervals::default(),
        }
    }
}

fn browse(address: &str) -> bool {
    let open = |words: &&[&str]| {
        let mut command = Command::new(words[0]);
        command.args(&words[1..]).arg(address).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        command.status().is_ok_and(|it| it.success())
    };
    platform::URL_OPENERS.iter().any(open)
}

fn system_now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |it| it.as_millis() as u64)
}

impl fmt::Debug for Io {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Io").field("ci", &self.ci).field("pace", &self.intervals).finish_non_exhaustive()
    }
}
