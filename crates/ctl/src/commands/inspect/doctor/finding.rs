//! The lines of `ekiden cluster doctor`.

use crate::commands::inspect::problem::report;
use crate::error::{self, Error};
use serde::Serialize;
use std::collections::BTreeSet;
use wire::problem_kinds::Kind;
use wire::v3::{ClusterProblem, ProblemList, Severity};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Status {
    Well,
    Odd,
    Wrong,
}

/// The result of a check.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Finding {
    pub(super) check: String,
    pub(super) status: Status,
    pub(super) what: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) remedy: Option<String>,
    #[serde(flatten)]
    pub(super) problem: Option<Listed>,
    /// For an effect, the check of its cause.
    #[serde(skip)]
    pub(super) cause: Option<String>,
}

/// Identifies a problem of the server's list.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Listed {
    code: String,
    subject: String,
    severity: Severity,
}

impl Status {
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Well => "well",
            Self::Odd => "odd",
            Self::Wrong => "wrong",
        }
    }
}

impl Finding {
    /// [`arrange`] drops it if the same check has found anything.
    pub(super) fn passed(check: &str, what: impl Into<String>) -> Self {
        Self {
            check: check.to_owned(),
            status: Status::Well,
            what: what.into(),
            remedy: None,
            problem: None,
            cause: None,
        }
    }

    pub(super) fn new(check: &str, status: Status, what: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { status, remedy: Some(remedy.into()), ..Self::passed(check, what) }
    }

    pub(super) fn unchecked(check: &str, error: &Error) -> Self {
        let (status, remedy) = match error.kind {
            error::Kind::Denied => (Status::Odd, "check your access with `ekiden auth whoami`, then try again"),
            error::Kind::NotFound => (Status::Odd, "upgrade the servers"),
            _ => (Status::Wrong, "try again; if it keeps failing, see the leader's log"),
        };
        Self::new(check, status, format!("not checked: {}", error.message), remedy)
    }

    fn of_problem(problem: &ClusterProblem) -> Self {
        let can_fail = Kind::parse(&problem.code).is_none_or(|kind| kind.declaration().fails_doctor);
        let (status, remedy) = match &problem.mute {
            Some(mute) => (Status::Odd, format!("muted until {} by {}: {}", mute.until, mute.by, mute.reason)),
            None if can_fail && problem.severity == Severity::Critical => (Status::Wrong, report::fixes(problem)),
            None => (Status::Odd, report::fixes(problem)),
        };
        let listed =
            Listed { code: problem.code.clone(), subject: problem.subject.id.clone(), severity: problem.severity };
        Self { problem: Some(listed), ..Self::new(&problem.check, status, &problem.message, remedy) }
    }
}

pub(super) fn of_list(list: &ProblemList) -> Vec<Finding> {
    let mut findings: Vec<_> = list.passed.iter().map(|(check, summary)| Finding::passed(check, summary)).collect();
    if list.passed.is_empty() {
        findings.push(Finding::passed("apps", "no problems"));
    }
    for problem in &list.problems {
        findings.push(Finding::of_problem(problem));
        let effects = problem.effects.iter().map(Finding::of_problem);
        findings.extend(effects.map(|effect| Finding { cause: Some(problem.check.clone()), ..effect }));
    }
    for problem in list.pending.iter().filter(|problem| problem.needs_attention()) {
        let what = format!("pending: {}", problem.message);
        findings.push(Finding::new(&problem.check, Status::Odd, what, report::fixes(problem)));
    }
    for entry in &list.not_checked {
        let remedy = "start or upgrade the process that reports it, and try again";
        findings.push(Finding::new(&entry.check, Status::Odd, format!("not checked: {}", entry.reason), remedy));
    }
    findings
}

/// Puts the most fundamental checks first, with each effect after its cause.
pub(super) fn arrange(findings: &mut Vec<Finding>) {
    let failed = findings.iter().filter(|finding| finding.status != Status::Well);
    let failed: BTreeSet<String> = failed.map(|finding| finding.check.clone()).collect();
    findings.retain(|finding| finding.status != Status::Well || !failed.contains(&finding.check));
    findings.sort_by_key(|finding| {
        let mut order = std::iter::once("servers").chain(Kind::ALL.iter().map(|kind| kind.declaration().check));
        order.position(|check| check == finding.cause.as_ref().unwrap_or(&finding.check)).unwrap_or(usize::MAX)
    });
}
