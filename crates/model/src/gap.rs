//! What a cluster that was restored does not know.

use super::InstanceId;
use serde::{Deserialize, Serialize};

/// Entries of the log that a backup did not have, because they came later. What they made may be there still.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// The last entry that the backup had.
    pub after: u64,
    /// The first one of the cluster that was restored from it.
    pub until: u64,
}

impl Gap {
    /// Whether an instance was launched by one of them.
    pub const fn has(self, instance: InstanceId) -> bool {
        let entry = instance.index();
        self.after < entry && entry < self.until
    }
}
