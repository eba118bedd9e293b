//! Claims: what an operation needs. Two operations meet only if their claims conflict.

use crate::{AppId, NodeId};
use serde::{Deserialize, Serialize};
use std::fmt;

/// An app or a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Subject {
    App(AppId),
    Node(NodeId),
}

/// The part of a subject that is claimed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Resource {
    /// The instances of an app, or those on a node.
    Instances,
    /// An app's volumes, or the contents of a database.
    Data,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Claim {
    pub subject: Subject,
    pub resource: Resource,
    /// Shared claims do not conflict with each other.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub is_shared: bool,
}

impl Subject {
    pub const fn app(&self) -> Option<&AppId> {
        if let Self::App(app) = self { Some(app) } else { None }
    }

    pub const fn node(&self) -> Option<&NodeId> {
        if let Self::Node(node) = self { Some(node) } else { None }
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

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::App(app) => write!(f, "{app}"),
            Self::Node(node) => write!(f, "node {node}"),
        }
    }
}

impl Claim {
    pub fn exclusive(subject: impl Into<Subject>, resource: Resource) -> Self {
        Self { subject: subject.into(), resource, is_shared: false }
    }

    pub fn shared(subject: impl Into<Subject>, resource: Resource) -> Self {
        Self { subject: subject.into(), resource, is_shared: true }
    }

    pub fn conflicts_with(&self, other: &Self) -> bool {
        !(self.is_shared && other.is_shared) && self.resource == other.resource && self.subject == other.subject
    }
}
