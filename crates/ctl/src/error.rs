//! What can go wrong, as people read it and as a CI counts it.

use crate::text;
use std::fmt;
use std::process::ExitCode;

/// Decides the exit code; `docs/cli.md` lists them, and one test holds each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Something that should not happen.
    Unexpected,
    /// A plan has changes, and was asked to say so by its end.
    Differs,
    /// A deployment failed.
    Failed,
    /// The client waited long enough; the deployment goes on.
    TimedOut,
    /// A deployment failed or was given up, and what was before it is back.
    RolledBack,
    /// A deployment under way holds the app, or it was changed meanwhile.
    Locked,
    /// A build is worse than the one before, by more than is allowed.
    Slower,
    /// No node takes what is wanted.
    CannotPlace,
    /// A deployment was cancelled, or a newer one took over.
    Overtaken,
    /// The command line is wrong.
    Usage,
    /// An app definition is wrong.
    Invalid,
    /// What was named does not exist.
    NotFound,
    /// No server answers, or none of them leads.
    Unreachable,
    /// Not now; the same again later may do.
    Temporary,
    /// The server does not know who asks, or does not let him.
    Denied,
    /// The user interrupted; the deployment goes on.
    Interrupted,
    /// Who reads our output has closed it: no error at all.
    ClosedPipe,
    /// A command that ran inside of a container ended with this code, and has said itself why.
    Inside(u8),
}

impl Kind {
    /// All that there are, by their codes, but those of other programs.
    pub const ALL: [Self; 17] = [
        Self::ClosedPipe,
        Self::Unexpected,
        Self::Differs,
        Self::Failed,
        Self::TimedOut,
        Self::RolledBack,
        Self::Locked,
        Self::Slower,
        Self::CannotPlace,
        Self::Overtaken,
        Self::Usage,
        Self::Invalid,
        Self::NotFound,
        Self::Unreachable,
        Self::Temporary,
        Self::Denied,
        Self::Interrupted,
    ];

    /// What its code says, for people.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::ClosedPipe => "done, or already as wanted (unchanged)",
            Self::Unexpected => "something unexpected; of doctor: something is wrong",
            Self::Differs => "plan --detailed-exit-code: something would change",
            Self::Failed => "the deployment failed; with --fail-fast, an instance failed",
            Self::TimedOut => "--timeout is over; the deployment goes on",
            Self::RolledBack => "the deployment failed or was given up, and what was before is back",
            Self::Locked => "held by another deployment, changed meanwhile, or there already",
            Self::Slower => "perf: the build is slower, or takes more, than is allowed",
            Self::CannotPlace => "no node takes what is wanted",
            Self::Overtaken => "the deployment was cancelled, or a newer one took over",
            Self::Usage => "the command line is wrong",
            Self::Invalid => "an app file or a definition is wrong",
            Self::NotFound => "what was named does not exist",
            Self::Unreachable => "no server answers, or the cluster has no leader",
            Self::Temporary => "not now: the same again later may do",
            Self::Denied => "the token is missing, not good any more, or does not allow it",
            Self::Inside(_) => "of exec: the command's own",
            Self::Interrupted => "interrupted, or a question was answered with no; a deployment under way goes on",
        }
    }

    /// The process's exit code.
    pub const fn code(self) -> u8 {
        match self {
            Self::ClosedPipe => 0,
            Self::Unexpected => 1,
            Self::Differs => 2,
            Self::Failed => 3,
            Self::TimedOut => 4,
            Self::RolledBack => 5,
            Self::Locked => 6,
            Self::Slower => 7,
            Self::CannotPlace => 8,
            Self::Overtaken => 9,
            Self::Usage => 64,
            Self::Invalid => 65,
            Self::NotFound => 66,
            Self::Unreachable => 69,
            Self::Temporary => 75,
            Self::Denied => 77,
            Self::Interrupted => 130,
            Self::Inside(code) => code,
        }
    }
}

impl From<Kind> for ExitCode {
    fn from(kind: Kind) -> Self {
        kind.code().into()
    }
}

/// Why a verb did not do as asked: what failed, where, why, and what may help.
#[derive(Clone, Debug)]
pub struct Error {
    /// Decides the exit code.
    pub kind: Kind,
    /// The server's code for it, such as `E0142`: `ekiden explain` has its page.
    pub code: Option<Box<str>>,
    /// What failed, and why.
    pub what: Box<str>,
    /// Where it failed: a file with line and column, or a request.
    pub at: Option<Box<str>>,
    /// More of why, one thing a line.
    pub details: Vec<String>,
    /// What is wrong with what was sent: a place in it, and why.
    pub violations: Vec<(String, String)>,
    /// What may help.
    pub hint: Option<Box<str>>,
}

/// The result of all that a verb does.
pub type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    /// An error without place, details or hint.
    pub fn new(kind: Kind, what: impl Into<String>) -> Self {
        Self {
            kind,
            code: None,
            what: what.into().into(),
            at: None,
            details: Vec::new(),
            violations: Vec::new(),
            hint: None,
        }
    }

    /// Says where.
    #[must_use]
    pub fn at(self, place: impl Into<String>) -> Self {
        Self { at: Some(place.into().into()), ..self }
    }

    /// Adds one more line of why.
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
        Self::new(Kind::Inside(141), format!("the output pipe was closed; {consequence}"))
    }

    /// Says what may help.
    #[must_use]
    pub fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into().into()), ..self }
    }
}

impl fmt::Display for Error {
    /// Several lines, each ended, with nothing in them that could steer a terminal.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let code = self.code.as_ref().map(|it| format!(" {}", text::line(it))).unwrap_or_default();
        writeln!(f, "error{code}: {}", text::block(&grouped(&self.what)))?;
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
            std::io::ErrorKind::BrokenPipe => Self::new(Kind::ClosedPipe, "the reader of the output is gone"),
            _ => Self::new(Kind::Unexpected, format!("cannot write the output: {err}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_that_several_apps_share_is_printed_once() {
        let list = "app '/a' names x: wrong; see y; app '/b' names z; app '/c' names x: wrong; see y; and 3 more";
        let expect = "app '/a' names x: wrong; see y\n    also in: /c\n  app '/b' names z\n  and 3 more";
        assert_eq!(grouped(list), expect);
        for other in ["app '/a' names x; and 3 more", "something else; app '/b' names z"] {
            assert_eq!(grouped(other), other);
        }
    }
}
