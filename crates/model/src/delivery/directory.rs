//! Records of the apps, secrets and policies that `ekiden apply` applied from a directory.

use crate::{AppId, AppVersion, PathId, Requester, RunPolicy, Timestamp, Version};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// Identifies a directory, as applied for one environment.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Directory {
    /// The name that the client gives it, such as `git.example/shop//deploy`.
    pub name: String,
    /// The environment of its app files, or empty.
    pub environment: String,
}

impl fmt::Display for Directory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.environment {
            "" => write!(f, "'{}'", self.name),
            environment => write!(f, "'{}' with the environment '{environment}'", self.name),
        }
    }
}

/// The kinds of objects that a directory defines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ObjectKind {
    /// An app.
    App,
    /// A secret.
    Secret,
    /// A run policy.
    Policy,
}

impl ObjectKind {
    /// Returns its name in messages and in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::App => "app",
            Self::Secret => "secret",
            Self::Policy => "policy",
        }
    }
}

/// An app, secret or policy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ObjectId {
    pub kind: ObjectKind,
    pub path: PathId,
}

impl ObjectId {
    /// Identifies an app.
    pub fn app(id: &AppId) -> Self {
        Self { kind: ObjectKind::App, path: PathId::from(id) }
    }

    /// Identifies a secret.
    pub fn secret(path: &PathId) -> Self {
        Self { kind: ObjectKind::Secret, path: path.clone() }
    }

    /// Identifies a run policy.
    pub fn policy(path: &PathId) -> Self {
        Self { kind: ObjectKind::Policy, path: path.clone() }
    }
}

/// The file that defines an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceFile {
    /// Its path within the directory, or empty if unknown.
    pub name: String,
    /// Its `project`, if it has one.
    pub project: Option<PathId>,
}

/// What one directory last applied to one object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedRecord {
    pub directory: Directory,
    /// The file that defined the object.
    pub file: SourceFile,
    /// Whether the directory created or adopted the object. Only then may it prune it.
    pub owned: bool,
    /// The applied content.
    pub content: AppliedContent,
}

/// The content of an object after an apply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppliedContent {
    /// An app's version. The app's own history may no longer have it.
    App(Arc<AppVersion>),
    /// The version of a secret's value.
    Secret(Version),
    /// A policy.
    Policy {
        /// The applied rules.
        rules: Arc<RunPolicy>,
        /// Who changed them since, because policies have no history.
        changed: Option<ChangeAuthor>,
    },
    /// The object has since been removed. A new one with its path does not belong to the directory.
    Removed(ChangeAuthor),
}

/// Who made a change, and when.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeAuthor {
    /// The caller.
    pub by: Requester,
    /// The wall-clock time.
    pub at: Timestamp,
}
