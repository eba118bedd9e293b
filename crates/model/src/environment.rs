//! Environments: groups that somebody has for a while, such as the preview of a pull request.
//!
//! An environment is whole: what is in it comes with it and goes with it. What it does not have, its apps find in its base.

use super::{AppId, Moment, PathId, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// So many environments there are at once.
pub const ENVIRONMENTS_MAX: usize = 1_000;

/// An environment that has an end has it no later than this, from when that was said last, milliseconds: 90 days.
pub const ENVIRONMENT_MS_MAX: u64 = 90 * 24 * 60 * 60 * 1000;

/// So long before its end it is said that an environment goes, milliseconds.
pub const ENVIRONMENT_NOTICE_MS: u64 = 60 * 60 * 1000;

/// A group that goes as a whole, with all that is in it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Environment {
    /// The group.
    pub path: PathId,
    /// The group whose apps stand in for those that it does not have; absent: nobody does.
    pub base: Option<PathId>,
    /// Who has made it.
    pub owner: String,
    /// Where to read more, such as a pull request; empty: nowhere.
    pub link: String,
    /// Since when it is there.
    pub since: Timestamp,
    /// Until when; absent: until somebody ends it. Once that is over, it goes.
    pub until: Option<Moment>,
    /// When its end is announced; absent: it was, or it is here for so short that who made it knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notice: Option<Moment>,
    /// When it runs nothing for a while.
    #[serde(default, skip_serializing_if = "Rest::is_none")]
    pub rest: Rest,
}

/// When an environment runs nothing for a while.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rest {
    /// After how long without a change its apps are put to sleep, milliseconds; absent: only when somebody says so.
    pub after_ms: Option<u64>,
    /// When that is the case; absent: not while they sleep.
    pub due: Option<Moment>,
    /// With how many instances its apps wake that were put to sleep.
    pub awake: BTreeMap<AppId, u32>,
}

/// What is said of an environment that is made, or goes on. What is not said stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnvironmentTerms {
    /// Its base: that of one that is there stays.
    pub base: Option<PathId>,
    /// Where to read more; empty: as before.
    pub link: String,
    /// For how long from now on, milliseconds; absent: as before, and a new one until somebody ends it.
    pub for_ms: Option<u64>,
    /// After how long without a change its apps are put to sleep, milliseconds, 0: never; absent: as before, and a new one never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sleep_after_ms: Option<u64>,
    /// Put its apps to sleep, or wake those that sleep.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub asleep: Option<bool>,
}

impl Rest {
    /// Whether nothing was ever said of it.
    pub fn is_none(&self) -> bool {
        *self == Self::default()
    }

    /// The same, when somebody has changed something at `now`.
    #[must_use]
    pub fn put_off(self, now: Moment) -> Self {
        Self { due: self.after_ms.map(|it| now.plus_ms(it)), ..self }
    }
}

impl Environment {
    /// Whether it is to be there.
    pub fn holds(&self, now: Moment) -> bool {
        self.until.is_none_or(|it| now < it)
    }

    /// When something comes to pass without anybody's word: its apps are put to sleep, its end is announced, it ends.
    pub fn due(&self) -> Option<Moment> {
        [self.until, self.notice, self.rest.due].into_iter().flatten().min()
    }

    /// Until when on the calendar, as far as that can be said: the cluster's own time stands still while nobody leads.
    pub fn until_time(&self, time: Timestamp, now: Moment) -> Option<Timestamp> {
        self.until.map(|it| time.plus_ms(it.since_ms(now)))
    }
}
