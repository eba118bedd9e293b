//! State checksums reported by servers.

use crate::{ClusterTime, Hash128};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

/// The servers' state checksums at one entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Comparison {
    /// The entry's index, or 0 before the first comparison.
    pub index: u64,
    /// When it was written.
    pub asked: ClusterTime,
    /// The checksum after that entry, by server.
    pub sums: OrdMap<u64, Hash128>,
}

impl Comparison {
    /// Whether no comparison is set.
    pub fn is_none(&self) -> bool {
        self.index == 0
    }
}
