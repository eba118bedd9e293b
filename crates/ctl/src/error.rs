//! CLI errors and their exit codes.

use crate::text;
use std::fmt;
use std::process::ExitCode;

/// The kind of error, which determines the exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// An unexpected error.
    Unexpected,
    /// `plan --detailed-exit-code` or `drift` found changes.
    HasChanges,
    /// A deployment failed.
    Failed,
    /// The wait timed out. The deployment continues.
    TimedOut,
    /// A deployment failed or was abandoned, and was rolled back.
    RolledBack,
    /// Another deployment locks the app, or it was modified concurrently.
    Locked,
    /// A performance regression exceeds the allowed threshold.
    Regression,
    /// No node can run the instances.
    CannotPlace,
    /// A deployment was cancelled or superseded.
    Superseded,
    /// The command line is invalid.
    Usage,
    /// An app definition is invalid.
    Invalid,
    /// The named object does not exist.
    NotFound,
    /// No server is reachable, or there is no leader.
    Unreachable,
    /// A temporary failure. A retry may succeed.
    Temporary,
    /// Authentication or authorization failed.
    Denied,
    /// The user interrupted the command. The deployment continues.
    Interrupted,
    /// The output pipe was closed, which is not a failure.
    ClosedPipe,
    /// A command in a container exited with this code and printed its own error.
    ChildExit(u8),
}

impl Kind {
    /// All kinds in exit code order, except for the exit codes of other programs.
    pub const ALL: [Self; 17] = [
        Self::ClosedPipe,
        Self::Unexpected,
        Self::HasChanges,
        Self::Failed,
        Self::TimedOut,
        Self::RolledBack,
        Self::Locked,
        Self::Regression,
        Self::CannotPlace,
        Self::Superseded,
        Self::Usage,
        Self::Invalid,
        Self::NotFound,
        Self::Unreachable,
        Self::Temporary,
        Self::Denied,
        Self::Interrupted,
    ];

    /// Describes the exit code.
    pub const fn description(self) -> &'static str {
        match self {
            Self::ClosedPipe => "success, or nothing to change",
            Self::Unexpected => "unexpected error; for doctor, problems were found",
            Self::HasChanges => "plan --detailed-exit-code, drift: there are changes",
            Self::Failed => "the deployment failed or cannot succeed; with --fail-fast, an instance failed",
            Self::TimedOut => "--timeout expired; the deployment continues",
            Self::RolledBack => "the deployment failed or was abandoned, and was rolled back",
            Self::Locked => "locked by another deployment, modified concurrently, or already exists",
            Self::Regression => "perf: a regression exceeds the allowed threshold",
            Self::CannotPlace => "no node can run the instances",
            Self::Superseded => "the deployment was cancelled or superseded",
            Self::Usage => "invalid command line",
            Self::Invalid => "invalid app file or definition",
            Self::NotFound => "not found",
            Self::Unreachable => "no server is reachable, or the cluster has no leader",
            Self::Temporary => "temporary failure; try again later",
            Self::Denied => "the token is missing, expired or revoked, or lacks permission",
            Self::ChildExit(_) => "exec: the command's own exit code",
            Self::Interrupted => "interrupted, or a prompt was declined; a running deployment continues",
        }
    }

    /// Returns the process exit code.
    pub const fn code(self) -> u8 {
        match self {
            Self::ClosedPipe => 0,
            Self::Unexpected => 1,
            Self::HasChanges => 2,
            Self::Failed => 3,
            Self::TimedOut => 4,
            Self::RolledBack => 5,
            Self::Locked => 6,
            Self::Regression => 7,
            Self::CannotPlace => 8,
            Self::Superseded => 9,
            Self::Usage => 64,
            Self::Invalid => 65,
            Self::NotFound => 66,
            Self::Unreachable => 69,
            Self::Temporary => 75,
            Self::Denied => 77,
            Self::Interrupted => 130,
            Self::ChildExit(code) => code,
        }
    }
}

impl From<Kind> for ExitCode {
    fn from(kind: Kind) -> Self {
        kind.code().into()
    }
}

/// A command's error: a message with an optional location, details and hint.
#[derive(Clone, Debug)]
pub struct Error {
    /// Determines the exit code.
    pub kind: Kind,
    /// The server's error code, such as `E0142`, for `ekiden explain`.
    pub code: Option<Box<str>>,
    pub message: Box<str>,
    /// The location: a file position or a request.
    pub at: Option<Box<str>>,
    /// Additional lines of detail.
    pub details: Vec<String>,
    /// Validation errors, as pairs of path and message.
    pub violations: Vec<(String, String)>,
    /// A suggested fix.
    pub hint: Option<Box<str>>,
}

/// The result of a command.
pub type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    /// Creates an error with only a message.
    pub fn new(kind: Kind, what: impl Into<String>) -> Self {
        Self {
            kind,
            code: None,
            message: what.into().into(),
            at: None,
            details: Vec::new(),
            violations: Vec::new(),
            hint: None,
        }
    }

    /// Sets the location.
    #[must_use]
    pub fn at(self, place: impl Into<String>) -> Self {
        Self { at: Some(place.into().into()), ..self }
    }

    /// Adds a line of detail.
    #[must_use]
    pub fn detail(mut self, line: impl Into<String>) -> Self {
        self.details.push(line.into());
        self
    }

    /// Turns a closed pipe into a failure, for commands whose work it cuts short. The exit code is that of a process
    /// killed by SIGPIPE.
    #[must_use]
    pub(crate) fn fail_on_closed_pipe(self, consequence: &str) -> Self {
        if self.kind != Kind::ClosedPipe {
            return self;
        }
        Self::new(Kind::ChildExit(141), format!("the output pipe was closed; {consequence}"))
    }

    /// Sets the hint.
    #[must_use]
    pub fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into().into()), ..self }
    }

    /// Combines a file's diagnostics into one error.
    pub(crate) fn in_file(file: &str, text: &str, faults: &[appfile::Diagnostic]) -> Self {
        appfile::diagnostics_error(file, text, faults).into()
    }
}

impl From<appfile::FileError> for Error {
    fn from(error: appfile::FileError) -> Self {
        let mut converted = Self::new(Kind::Invalid, error.message);
        if let Some(at) = error.at {
            converted = converted.at(at);
        }
        error.details.into_iter().fold(converted, Self::detail)
    }
}

impl fmt::Display for Error {
    /// Writes newline-terminated lines, with terminal control characters removed.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let code = self.code.as_ref().map(|it| format!(" {}", text::line(it))).unwrap_or_default();
        writeln!(f, "error{code}: {}", text::block(&grouped(&self.message)))?;
        if let Some(at) = &self.at {
            writeln!(f, "  at: {}", text::line(at))?;
        }
        for detail in &self.details {
            writeln!(f, "  {}", text::line(detail))?;
        }
        for (path, error) in &self.violations {
            writeln!(f, "  {}: {}", text::line(path), text::line(error))?;
        }
        if let Some(hint) = &self.hint {
            writeln!(f, "  hint: {}", text::line(hint))?;
        }
        if let Some(code) = &self.code {
            writeln!(f, "  more: `ekiden explain {}`", text::line(code))?;
        }
        Ok(())
    }
}

/// Rewrites a server's list of the form `app 'A' PROBLEM; app 'B' PROBLEM` so that each problem appears once, on a line of
/// its own and followed by its apps.
fn grouped(message: &str) -> String {
    let items = message.strip_prefix("app '").map(|it| it.split("; app '").map(|it| it.split_once("' ")));
    let items: Vec<_> = items.and_then(Iterator::collect::<Option<_>>).unwrap_or_default();
    if items.len() < 2 {
        return message.to_owned();
    }
    let mut problems: Vec<(&str, &str, Vec<&str>)> = Vec::new();
    for (app, problem) in items {
        // The server ends a long list with a count of the rest.
        let problem = problem.rsplit_once("; and ").filter(|it| it.1.ends_with(" more")).map_or(problem, |it| it.0);
        // What follows the first clause is advice, which may vary with the app.
        match problems.iter_mut().find(|it| it.0.split("; ").next() == problem.split("; ").next()) {
            Some((_, _, others)) => others.push(app),
            None => problems.push((problem, app, Vec::new())),
        }
    }
    let lines = problems.iter().map(|(problem, app, others)| match &others[..] {
        [] => format!("app '{app}' {problem}"),
        _ => format!("app '{app}' {problem}\n    also in: {}", others.join(", ")),
    });
    let rest = message.rsplit_once("; ").map(|it| it.1).filter(|it| it.starts_with("and ") && it.ends_with(" more"));
    lines.chain(rest.map(str::to_owned)).collect::<Vec<_>>().join("\n  ")
}

impl From<std::io::Error> for Error {
    /// For writes to stdout.
    fn from(err: std::io::Error) -> Self {
        match err.kind() {
            std::io::ErrorKind::BrokenPipe => Self::new(Kind::ClosedPipe, "the output pipe was closed"),
            _ => Self::new(Kind::Unexpected, format!("cannot write the output: {err}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_apps_with_the_same_problem() {
        let list = "app '/a' names x: wrong; see y; app '/b' names z; app '/c' names x: wrong; see y; and 3 more";
        let expect = "app '/a' names x: wrong; see y\n    also in: /c\n  app '/b' names z\n  and 3 more";
        assert_eq!(grouped(list), expect);
        for other in ["app '/a' names x; and 3 more", "something else; app '/b' names z"] {
            assert_eq!(grouped(other), other);
        }
    }
}
