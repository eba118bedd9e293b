//! History lost when a cluster is restored from a backup.

use crate::InstanceId;
use serde::{Deserialize, Serialize};

/// A range of log entries written after the backup. Containers that they launched may still be running.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// The last entry in the backup.
    pub after: u64,
    /// The first entry of the restored cluster.
    pub until: u64,
}

impl Gap {
    /// Returns whether an instance was launched in this gap.
    pub const fn contains(self, instance: InstanceId) -> bool {
        let entry = instance.index();
        self.after < entry && entry < self.until
    }
}
