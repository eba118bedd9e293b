//! Locks, which block changes by other users, and pins, which hold an app at one version.
//!
//! Both protect only the desired state. They never block recovery from failures.

use crate::{ClusterTime, LockId, PathId, Timestamp, Version};
use serde::{Deserialize, Serialize};

/// Maximum number of locks, and of pins.
pub const LOCKS_MAX: usize = 1_000;

/// Maximum size of a reason or link.
pub const LOCK_TEXT_BYTES_MAX: usize = 1_000;

/// The default TTL, short enough that a forgotten lock expires the same day.
pub const LOCK_MS: u64 = 2 * 60 * 60 * 1000;

/// The maximum TTL: one week.
pub const LOCK_MS_MAX: u64 = 7 * 24 * 60 * 60 * 1000;

/// A lock or pin on an app, a pod or a whole group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lock {
    pub id: LockId,
    /// The locked path.
    pub path: PathId,
    /// For a pin, the version that no user may change. `None` for a lock, which still lets its owner make changes.
    pub pinned: Option<Version>,
    /// The user who holds it.
    pub owner: String,
    pub reason: String,
    /// A related URL, such as an issue or build, or empty.
    pub link: String,
    /// When it was acquired.
    pub since: Timestamp,
    /// When it expires, if ever.
    pub until: Option<ClusterTime>,
}

/// The options for a lock or pin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockOptions {
    pub reason: String,
    /// A related URL, or empty.
    pub link: String,
    /// The TTL in milliseconds. Defaults to [`LOCK_MS`] for a lock and no expiry for a pin.
    pub for_ms: Option<u64>,
}

/// How a lock ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LockEnd {
    /// It expired.
    Expired,
    /// Its owner released it, or any user released a pin.
    Released {
        /// The user who released it.
        by: String,
    },
    /// Another user broke it.
    Broken {
        /// The user who broke it.
        by: String,
        reason: String,
    },
    /// Its target was removed or pinned again.
    Gone,
}

impl Lock {
    /// Returns whether it has not expired.
    pub fn is_live(&self, now: ClusterTime) -> bool {
        self.until.is_none_or(|it| now < it)
    }

    /// Estimates the expiry in wall-clock time. Cluster time stops while there is no leader.
    pub fn until_time(&self, time: Timestamp, now: ClusterTime) -> Option<Timestamp> {
        self.until.map(|it| time.plus_ms(it.since_ms(now)))
    }
}
