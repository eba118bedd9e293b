//! What members have said of their states.

use super::{Moment, Sum};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

/// What members say of their states after one entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Comparison {
    /// The entry; 0: there was none yet.
    pub index: u64,
    /// When it was written.
    pub asked: Moment,
    /// The sum of the state right after it, by member.
    pub sums: OrdMap<u64, Sum>,
}

impl Comparison {
    pub fn is_none(&self) -> bool {
        self.index == 0
    }
}
