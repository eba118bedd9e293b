//! Mutes, which silence a known problem until a time.

use crate::{PathId, Timestamp};
use serde::{Deserialize, Serialize};

/// Maximum number of mutes on paths, and of other mutes. They count separately, so that deployers cannot use up the
/// operators' share.
pub const MUTES_MAX: usize = 1000;

/// The problem that a mute applies to. It need not exist yet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct MutedProblem {
    /// The code of its kind. The state machine does not interpret it, so a new kind needs no format version.
    pub code: String,
    /// The name, path or address of its subject.
    pub subject: String,
}

/// A stored mute.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mute {
    pub problem: MutedProblem,
    pub until: Timestamp,
    pub reason: String,
    /// The user who set it.
    pub by: String,
}

impl MutedProblem {
    /// Returns the subject if it is an app, group or secret, and otherwise the root.
    pub fn path(&self) -> PathId {
        PathId::parse(&self.subject).ok().filter(|_| self.subject.starts_with('/')).unwrap_or_else(PathId::root)
    }

    /// Returns the problem's key: `CODE:SUBJECT`.
    pub fn key(&self) -> String {
        format!("{}:{}", self.code, self.subject)
    }
}
