//! Locks: what somebody holds against the changes of others, and what stays at one version.
//!
//! A lock holds what is *wanted*: definitions, numbers, what there is. What makes things as wanted again is never held:
//! whatever is locked is healed.

use super::{LockId, Moment, PathId, Timestamp, Version};
use serde::{Deserialize, Serialize};

/// So many locks there are at once, and so many pins.
pub const LOCKS_MAX: usize = 1_000;

/// A reason has no more bytes, nor has a link.
pub const LOCK_TEXT_BYTES_MAX: usize = 1_000;

/// A lock holds for so long where nobody says for how long, milliseconds: what is forgotten is free on the same day.
pub const LOCK_MS: u64 = 2 * 60 * 60 * 1000;

/// A lock holds for no longer, from when it was taken or extended last, milliseconds: a week.
pub const LOCK_MS_MAX: u64 = 7 * 24 * 60 * 60 * 1000;

/// Somebody's hand on an app, a pod, or a group and everything in it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lock {
    /// Its name.
    pub id: LockId,
    /// What it is on.
    pub path: PathId,
    /// The version at which an app or a pod stays, whoever asks; absent: it is its owner's alone to change.
    pub pinned: Option<Version>,
    /// Who has it.
    pub owner: String,
    /// Why.
    pub reason: String,
    /// Where to read more, such as an issue or a build; empty: nowhere.
    pub link: String,
    /// Since when.
    pub since: Timestamp,
    /// Until when; absent: until somebody ends it.
    pub until: Option<Moment>,
}

/// What whoever takes a lock says of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockTerms {
    /// Why.
    pub reason: String,
    /// Where to read more; empty: nowhere.
    pub link: String,
    /// For how long, milliseconds; absent: [`LOCK_MS`], and for a pin until somebody ends it.
    pub for_ms: Option<u64>,
}

/// How a lock came to its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LockEnd {
    /// Its time was over.
    Expired,
    /// Its owner ended it, or somebody a pin.
    Released {
        /// Who.
        by: String,
    },
    /// Somebody else ended it.
    Broken {
        /// Who.
        by: String,
        /// Why.
        reason: String,
    },
    /// What it was on is no more, or has another pin.
    Gone,
}

impl Lock {
    /// Whether it is still in force.
    pub fn holds(&self, now: Moment) -> bool {
        self.until.is_none_or(|it| now < it)
    }

    /// Until when on the calendar, as far as that can be said: the cluster's own time stands still while nobody leads.
    pub fn until_time(&self, time: Timestamp, now: Moment) -> Option<Timestamp> {
        self.until.map(|it| time.plus_ms(it.since_ms(now)))
    }
}
