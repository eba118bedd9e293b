//! A problem as a check reports it.

use crate::fix::Fix;
use model::{AppId, NodeId, PathId, Timestamp};
use wire::problem_kinds::Kind;
use wire::shell::clip;
use wire::v3::{self, Severity};

/// Messages quote agents and apps, so their length is limited.
const MESSAGE_BYTES_MAX: usize = 2000;

/// Further fixes of merged reports are dropped.
const FIXES_MAX: usize = 10;

/// The object that has a problem. Only callers without a scope see those that have no path and concern no app.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Cluster,
    /// By API address.
    Server(String),
    /// A node, its agent or its gateway.
    Node(NodeId),
    App(AppId),
    Group(PathId),
    Secret(PathId),
    Certificate(String),
    /// A notification channel.
    Channel(String),
}

/// Identifies a problem.
pub(crate) type Key = (Kind, Subject);

/// A condition that a check has found.
#[derive(Clone, Debug)]
#[must_use]
pub struct Problem {
    pub kind: Kind,
    pub subject: Subject,
    pub(crate) severity: Severity,
    pub(crate) hold_s: u64,
    /// Its possible causes. The first that is listed wins.
    pub(crate) causes: Vec<Key>,
    pub(crate) fixes: Vec<Fix>,
    message: String,
    since: Option<Timestamp>,
    status: &'static str,
    apps: Vec<String>,
}

impl Subject {
    pub(crate) fn render(&self) -> v3::ProblemSubject {
        let (kind, id) = match self {
            Self::Cluster => ("cluster", "/".to_owned()),
            Self::Server(address) => ("server", address.clone()),
            Self::Node(node) => ("node", node.to_string()),
            Self::App(app) => ("app", app.to_string()),
            Self::Group(path) => ("group", path.to_string()),
            Self::Secret(path) => ("secret", path.to_string()),
            Self::Certificate(name) => ("certificate", name.clone()),
            Self::Channel(name) => ("channel", name.clone()),
        };
        v3::ProblemSubject { kind: kind.to_owned(), id }
    }
}

impl From<&AppId> for Subject {
    fn from(app: &AppId) -> Self {
        Self::App(app.clone())
    }
}

impl From<&NodeId> for Subject {
    fn from(node: &NodeId) -> Self {
        Self::Node(node.clone())
    }
}

impl Problem {
    /// `message` names the subject, starts in lower case and has no full stop.
    pub fn new(kind: Kind, subject: impl Into<Subject>, message: impl Into<String>) -> Self {
        let (declared, subject) = (kind.declaration(), subject.into());
        Self {
            kind,
            apps: if let Subject::App(app) = &subject { vec![app.to_string()] } else { Vec::new() },
            subject,
            severity: declared.severity,
            hold_s: declared.hold_s,
            causes: Vec::new(),
            fixes: Vec::new(),
            message: message.into(),
            since: None,
            status: declared.status,
        }
    }

    /// Adds a fix. The preferred one comes first.
    pub fn fix(mut self, fix: Fix) -> Self {
        self.fixes.push(fix);
        self
    }

    /// Overrides the declared severity.
    pub fn severity(self, severity: Severity) -> Self {
        Self { severity, ..self }
    }

    /// Overrides the declared hold, for example while planned work explains the condition.
    pub fn hold_s(self, hold_s: u64) -> Self {
        Self { hold_s, ..self }
    }

    /// Overrides the declared status.
    pub fn status(self, status: &'static str) -> Self {
        Self { status, ..self }
    }

    /// Sets the start time, if the state records it.
    pub fn since(self, since: impl Into<Option<Timestamp>>) -> Self {
        Self { since: since.into(), ..self }
    }

    /// Names the apps that use the subject. Everyone who may see one of them sees the problem.
    pub fn concerning(self, apps: Vec<String>) -> Self {
        Self { apps, ..self }
    }

    /// Makes it an effect of that problem whenever that is listed.
    pub fn caused_by(mut self, kind: Kind, subject: impl Into<Subject>) -> Self {
        self.causes.push((kind, subject.into()));
        self
    }

    /// Makes it an effect of this node being lost or unresponsive.
    pub fn caused_by_loss_of(self, node: &NodeId) -> Self {
        self.caused_by(Kind::NodeLost, node).caused_by(Kind::NodeSilent, node)
    }

    pub(crate) fn key(&self) -> Key {
        (self.kind, self.subject.clone())
    }

    /// Adds another report with the same key.
    pub(crate) fn merge(&mut self, other: Self) {
        if self.message.len() < MESSAGE_BYTES_MAX && !self.message.contains(&other.message) {
            self.message = format!("{}; {}", self.message, other.message);
        }
        self.severity = self.severity.max(other.severity);
        self.hold_s = self.hold_s.min(other.hold_s);
        self.causes.extend(other.causes);
        for fix in other.fixes {
            if self.fixes.len() < FIXES_MAX && !self.fixes.contains(&fix) {
                self.fixes.push(fix);
            }
        }
    }

    pub(crate) fn render(&self, first_seen: Timestamp) -> v3::ClusterProblem {
        let (declared, subject) = (self.kind.declaration(), self.subject.render());
        v3::ClusterProblem {
            key: format!("{}:{}", declared.code, subject.id),
            code: declared.code.to_owned(),
            title: self.kind.title().to_owned(),
            severity: self.severity,
            subject,
            apps: self.apps.clone(),
            since: self.since.unwrap_or(first_seen).to_string(),
            message: clip(&self.message, MESSAGE_BYTES_MAX),
            fixes: self.fixes.iter().map(Fix::render).collect(),
            effects: Vec::new(),
            mute: None,
            check: declared.check.to_owned(),
            status: self.status.to_owned(),
        }
    }
}
