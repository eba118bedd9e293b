//! Resource quantities.

use serde::{Deserialize, Serialize};

/// An amount of CPU, memory and disk. The API converts floats to these integers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Resources {
    /// Thousandths of a core.
    pub cpu_milli: u64,
    /// Bytes of memory.
    pub memory_bytes: u64,
    /// Bytes of disk.
    pub disk_bytes: u64,
}

impl Resources {
    /// Whether `wanted` fits into this amount.
    pub const fn covers(&self, wanted: &Self) -> bool {
        self.cpu_milli >= wanted.cpu_milli
            && self.memory_bytes >= wanted.memory_bytes
            && self.disk_bytes >= wanted.disk_bytes
    }

    /// Returns the saturating sum.
    #[must_use]
    pub const fn plus(&self, other: &Self) -> Self {
        Self {
            cpu_milli: self.cpu_milli.saturating_add(other.cpu_milli),
            memory_bytes: self.memory_bytes.saturating_add(other.memory_bytes),
            disk_bytes: self.disk_bytes.saturating_add(other.disk_bytes),
        }
    }

    /// Returns this amount clamped to `limit`.
    #[must_use]
    pub fn at_most(&self, limit: &Self) -> Self {
        Self {
            cpu_milli: self.cpu_milli.min(limit.cpu_milli),
            memory_bytes: self.memory_bytes.min(limit.memory_bytes),
            disk_bytes: self.disk_bytes.min(limit.disk_bytes),
        }
    }

    /// Returns the saturating difference.
    #[must_use]
    pub const fn minus(&self, other: &Self) -> Self {
        Self {
            cpu_milli: self.cpu_milli.saturating_sub(other.cpu_milli),
            memory_bytes: self.memory_bytes.saturating_sub(other.memory_bytes),
            disk_bytes: self.disk_bytes.saturating_sub(other.disk_bytes),
        }
    }
}
