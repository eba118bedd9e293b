//! The list of the cluster's problems, and their mutes. [`super::Problem`] is the body of an error response instead.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Response of `GET /v3/problems`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProblemList {
    /// The causes, most severe first, each with its effects. Muted ones are included.
    pub problems: Vec<ClusterProblem>,
    /// Conditions that have not lasted long enough to be problems, such as an instance that is starting.
    pub pending: Vec<ClusterProblem>,
    /// The checks that lack their facts. Their problems may exist although they are not listed.
    pub not_checked: Vec<NotChecked>,
    /// The checks that found nothing, each with a summary. Empty if the list is limited to a path or scope.
    pub passed: BTreeMap<String, String>,
    /// The mutes that have not expired, whether or not their problems exist.
    pub mutes: Vec<ProblemMute>,
    /// When the list was computed.
    pub checked_at: String,
}

/// Something that is wrong. `docs/reference/problems.md` lists the codes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterProblem {
    /// `CODE:SUBJECT`, which is unique in the list and the same on every leader.
    pub key: String,
    /// Its kind, such as `node-lost`.
    pub code: String,
    /// A heading for its kind.
    pub title: String,
    /// Its severity, or that of its worst effect.
    pub severity: Severity,
    /// The object that has the problem.
    pub subject: ProblemSubject,
    /// The apps that it concerns, without those of its effects.
    pub apps: Vec<String>,
    /// When it began, or else when this leader first saw it.
    pub since: String,
    /// A sentence that names the subject. It may quote an app's output.
    pub message: String,
    /// What to do, the preferred fix first.
    pub fixes: Vec<ProblemFix>,
    /// The problems that it causes. They have no effects of their own.
    pub effects: Vec<ClusterProblem>,
    /// Its mute, or that of its cause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mute: Option<ProblemMute>,
    /// The name under which `ekiden cluster doctor` reports it.
    pub check: String,
    /// Its `status` in the output of `ekiden status`.
    pub status: String,
}

/// `notice` is advice, `warning` needs attention the same day, and `critical` needs it now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    Notice,
    #[default]
    Warning,
    Critical,
}

/// The object that has a problem.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProblemSubject {
    /// `cluster`, `server`, `node`, `app`, `group`, `secret`, `certificate` or `channel`.
    pub kind: String,
    /// Its name, path or address, or `/` for the cluster.
    pub id: String,
}

/// A step toward solving a problem.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProblemFix {
    /// Its type: `manual` has no command, `inspect` changes nothing, and others, such as `restart-app`, make a change.
    pub action: String,
    /// What to do, as a sentence that contains `command` in backticks.
    pub description: String,
    /// The CLI command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// The equivalent API request, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<FixRequest>,
    /// Whether following it can lose data.
    pub can_lose_data: bool,
}

/// An API request that applies a fix.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FixRequest {
    /// A label for a button, such as `Restart`.
    pub label: String,
    /// The HTTP method.
    pub method: String,
    /// The path.
    pub path: String,
    /// The JSON body, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<BTreeMap<String, String>>,
}

/// A check that lacks its facts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NotChecked {
    /// The name under which `ekiden cluster doctor` reports it.
    pub check: String,
    /// The kinds of problem that it would find.
    pub codes: Vec<String>,
    /// The object that was not checked.
    pub subject: ProblemSubject,
    /// For a node, the apps on it whose problems the check would find.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub apps: Vec<String>,
    /// The reason.
    pub reason: String,
}

/// Keeps a problem and its effects out of `status`, alerts and notifications.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProblemMute {
    /// The problem's code.
    pub code: String,
    /// The ID of the problem's subject.
    pub subject: String,
    /// When it expires.
    pub until: String,
    /// The reason.
    pub reason: String,
    /// The user who set it.
    pub by: String,
}

/// Body of `POST /v3/problems/mutes`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(example = MuteRequest::example())]
pub struct MuteRequest {
    /// The problem's code.
    pub code: String,
    /// The ID of the problem's subject.
    pub subject: String,
    /// The reason.
    pub reason: String,
    /// The duration, such as `2h`, up to 366 days. Give either this or `until`.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub ttl: Option<String>,
    /// The expiry time in RFC 3339 format.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
}

impl ProblemList {
    /// Returns each cause, followed by its effects.
    pub fn all(&self) -> impl Iterator<Item = &ClusterProblem> {
        self.problems.iter().flat_map(ClusterProblem::with_effects)
    }
}

impl ClusterProblem {
    /// Returns whether it is neither a notice nor muted.
    pub fn needs_attention(&self) -> bool {
        self.severity > Severity::Notice && self.mute.is_none()
    }

    /// Returns this problem, followed by its effects.
    pub fn with_effects(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.effects)
    }
}

impl Severity {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Notice => "notice",
            Self::Warning => "warning",
            Self::Critical => "critical",
        }
    }
}

impl MuteRequest {
    fn example() -> Self {
        let [code, subject, reason, ttl] = ["node-lost", "vm-2", "disk replacement", "2h"].map(str::to_owned);
        Self { code, subject, reason, ttl: Some(ttl), until: None }
    }
}
