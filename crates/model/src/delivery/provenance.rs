//! The origin of a version: its requester, commit and build, and the outcome of its deployment.

use crate::{ClusterTime, DeploymentId, Outcome, Timestamp};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// The caller that requested a change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requester {
    /// The caller's stated name, or empty.
    #[serde(default)]
    pub name: String,
    /// The caller's address. Empty for the control plane.
    #[serde(default)]
    pub address: String,
}

impl Requester {
    /// Maximum length of a user name.
    pub const NAME_CHARS_MAX: usize = 64;

    /// Returns whether `text` is a valid user name: up to [`Self::NAME_CHARS_MAX`] printable characters, with single
    /// spaces between words.
    pub fn is_name(text: &str) -> bool {
        let is_seen = |it: char| matches!(it, '"' | '\'' | '\\') || it.escape_debug().len() == 1;
        (1..=Self::NAME_CHARS_MAX).contains(&text.chars().count())
            && text.split(' ').all(|it| !it.is_empty() && it.chars().all(is_seen))
    }
}

impl fmt::Display for Requester {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&*self.name, &*self.address) {
            ("", "") => f.write_str("the control plane"),
            ("", address) => f.write_str(address),
            (name, "") => f.write_str(name),
            (name, address) => write!(f, "{name} ({address})"),
        }
    }
}

/// The source of a change, as stated by the caller. Informational only.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provenance {
    /// The caller.
    #[serde(default)]
    pub by: Requester,
    /// The caller's comment, or empty.
    #[serde(default)]
    pub comment: String,
    /// The commit.
    #[serde(default)]
    pub git: Commit,
    /// The build.
    #[serde(default)]
    pub ci: Build,
    /// The release deployed, such as `/pay/1.4.0`, or empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub release: String,
    /// The app file's environment, such as `production`, or empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub environment: String,
    /// Milliseconds spent waiting for locks and other deployments.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub waited_ms: u64,
}

/// A commit. Unknown fields are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commit {
    /// Its hash.
    #[serde(default)]
    pub sha: String,
    /// The branch or tag that was built.
    #[serde(default)]
    pub branch: String,
    /// The first line of its message.
    #[serde(default)]
    pub subject: String,
    /// The pull request that it belongs to.
    #[serde(default)]
    pub pr: String,
    /// The repository.
    #[serde(default)]
    pub repo: String,
}

/// A CI build. Unknown fields are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Build {
    #[serde(default)]
    pub url: String,
    /// Its number or name.
    #[serde(default)]
    pub build: String,
    /// The user who triggered it.
    #[serde(default)]
    pub actor: String,
}

/// How a version was deployed. Retained as long as the version, even after the deployment is pruned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionOrigin {
    /// The last deployment responsible for it.
    pub deployment: DeploymentId,
    /// The source of the change.
    pub provenance: Arc<Provenance>,
    /// Set if the deployment ended unsuccessfully for this app.
    pub failed: Option<VersionFailure>,
}

/// How a deployment ended unsuccessfully for an app.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VersionFailure {
    /// It failed and was not rolled back.
    Failed,
    /// It was rolled back, manually or automatically.
    RolledBack,
    /// A later change took over.
    Superseded,
    /// A user cancelled it.
    Cancelled,
}

impl VersionFailure {
    /// Classifies an outcome for an unfinished app. Returns `None` on success.
    pub const fn of(outcome: &Outcome) -> Option<Self> {
        Some(match outcome {
            Outcome::Succeeded => return None,
            Outcome::Superseded { .. } => Self::Superseded,
            Outcome::RolledBack { .. } | Outcome::Failed { rolled_back_by: Some(_), .. } => Self::RolledBack,
            Outcome::Failed { rolled_back_by: None, .. } => Self::Failed,
            Outcome::Cancelled => Self::Cancelled,
        })
    }
}

/// Records who paused a deployment, and when.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pause {
    /// The user who paused it.
    pub by: Requester,
    /// The wall-clock time.
    pub at: Timestamp,
    /// The cluster time.
    pub since: ClusterTime,
}
