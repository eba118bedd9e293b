//! Cordons, which stop placement on a node and optionally drain it.

use crate::{ClusterTime, Timestamp};
use serde::{Deserialize, Serialize};

/// The cordon reason that marks a node as part of a consolidation. It is the only record of one in progress.
pub const CONSOLIDATION_REASON: &str = "consolidation";

/// A cordon set by a user, independent of the node's health.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cordon {
    /// Its instances move to other nodes if they can.
    pub drains: bool,
    /// The user who set it.
    pub by: String,
    /// The reason, or empty.
    pub reason: String,
    /// When it was set.
    pub since: Timestamp,
    /// When it expires, if ever.
    pub until: Option<ClusterTime>,
}

/// The options for a cordon.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CordonOptions {
    /// Whether to drain the node.
    pub drains: bool,
    /// The reason, or empty.
    pub reason: String,
    /// The TTL in milliseconds, if any.
    pub for_ms: Option<u64>,
}

impl Cordon {
    /// Describes the cordon, in a phrase that follows the node's name.
    pub fn describe(&self) -> String {
        let what = if self.drains { "is being drained" } else { "is cordoned" };
        let why = if self.reason.is_empty() { String::new() } else { format!(": {}", self.reason) };
        format!("{what} by {}{why}", self.by)
    }
}
