//! Where a version comes from: who asked for it, of which commit and build, and how its deployment ended.

use super::{DeploymentId, Moment, Outcome, Timestamp};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// Who asked for something, as it is kept with what came of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Asker {
    /// Who they say they are; empty where they say nothing.
    #[serde(default)]
    pub name: String,
    /// Where they asked from; empty for the control plane itself.
    #[serde(default)]
    pub address: String,
}

impl fmt::Display for Asker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&*self.name, &*self.address) {
            ("", "") => f.write_str("the control plane"),
            ("", address) => f.write_str(address),
            (name, "") => f.write_str(name),
            (name, address) => write!(f, "{name} ({address})"),
        }
    }
}

/// What a change was made of, as whoever asked for it says. Nothing is decided by it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provenance {
    /// Who asked.
    #[serde(default)]
    pub by: Asker,
    /// Why, in their words; empty where they say nothing.
    #[serde(default)]
    pub comment: String,
    /// The commit.
    #[serde(default)]
    pub git: Commit,
    /// The build.
    #[serde(default)]
    pub ci: Build,
    /// The release that it brings, such as `/pay/1.4.0`; empty: none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub release: String,
    /// The environment of the app file that it is for, such as `production`; empty where nobody says it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub environment: String,
    /// For how long it had waited for what others held, milliseconds.
    #[serde(default, skip_serializing_if = "crate::is_none_yet")]
    pub waited_ms: u64,
}

/// A commit, as far as it is known; what is not is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commit {
    /// Its name.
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

/// A build in a CI, as far as it is known; what is not is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Build {
    /// Where it is shown.
    #[serde(default)]
    pub url: String,
    /// Its number or name.
    #[serde(default)]
    pub build: String,
    /// Who made the CI begin.
    #[serde(default)]
    pub actor: String,
}

/// How a version came to its app. Kept as long as the version is, also when its deployment is forgotten.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arrival {
    /// The deployment that brings it: of several that took over from each other, the last.
    pub deployment: DeploymentId,
    /// What it was made of.
    pub provenance: Arc<Provenance>,
    /// How it ended for this app, if not well; absent also while it is under way.
    pub failed: Option<Failing>,
}

/// How a deployment ended for an app that did not get what it was to get, or did not keep it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Failing {
    /// It failed, and what it had done stays.
    Failed,
    /// It was taken back, by a user or because it failed.
    RolledBack,
    /// A later change took over.
    Superseded,
    /// A user ended it where it stood.
    Cancelled,
}

impl Failing {
    /// What an outcome means for an app that the deployment was not done with; none if it ended well.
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

/// Since when a deployment does nothing, and by whose wish.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pause {
    /// Who wished it.
    pub by: Asker,
    /// When.
    pub at: Timestamp,
    /// The same, to count by.
    pub since: Moment,
}
