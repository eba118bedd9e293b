//! Nodes that somebody has closed: nothing new is placed there, and what is there may have to go.

use super::{Moment, Timestamp};
use serde::{Deserialize, Serialize};

/// A node's closure by a user, beside whatever its agent says of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cordon {
    /// Its instances move to other nodes, as far as they can.
    pub drains: bool,
    /// Who closed it.
    pub by: String,
    /// Why; empty: nobody said.
    pub reason: String,
    /// Since when, for people.
    pub since: Timestamp,
    /// When it opens by itself; absent: when somebody opens it.
    pub until: Option<Moment>,
}

/// What whoever closes a node says of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CordonTerms {
    /// Whether its instances are to move away.
    pub drains: bool,
    /// Why; empty: nobody says.
    pub reason: String,
    /// For how long, milliseconds; absent: until somebody opens it.
    pub for_ms: Option<u64>,
}

impl Cordon {
    /// In words, after the name of the node.
    pub fn told(&self) -> String {
        let what = if self.drains { "is drained" } else { "is cordoned" };
        let why = if self.reason.is_empty() { String::new() } else { format!(": {}", self.reason) };
        format!("{what} by {}{why}", self.by)
    }
}
