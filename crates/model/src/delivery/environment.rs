//! Environments: temporary groups, such as the preview of a pull request.
//!
//! An environment's contents are created and deleted with it. Apps that it lacks resolve to those of its base.

use crate::{AppId, ClusterTime, PathId, SnapshotName, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of environments.
pub const ENVIRONMENTS_MAX: usize = 1_000;

/// Maximum TTL of an environment: 90 days.
pub const ENVIRONMENT_MS_MAX: u64 = 90 * 24 * 60 * 60 * 1000;

/// How long before an environment expires the notice is sent.
pub const ENVIRONMENT_NOTICE_MS: u64 = 60 * 60 * 1000;

/// The variable in which a preview's copies get the preview's public host.
pub const PREVIEW_HOST_VARIABLE: &str = "EKIDEN_PREVIEW_HOST";

/// A group that is deleted as a whole, with all its contents.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Environment {
    /// The group.
    pub path: PathId,
    /// The group that provides the apps that it lacks, if any.
    pub base: Option<PathId>,
    /// The app whose service names and isolation its apps share, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network_of: Option<AppId>,
    /// The user who created it.
    pub owner: String,
    /// A related URL, such as a pull request, or empty.
    pub link: String,
    /// When it was created.
    pub since: Timestamp,
    /// When it expires, if ever.
    pub until: Option<ClusterTime>,
    /// When to send the expiry notice. `None` if it was sent or the TTL is too short to need one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notice: Option<ClusterTime>,
    /// Its suspension settings and state.
    #[serde(default, skip_serializing_if = "Suspension::is_none")]
    pub rest: Suspension,
    /// The apps of its bases whose data it has or had its own copy of. Its apps may not reach them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub copied_data: BTreeSet<AppId>,
    /// Whether its jobs and release commands may change the data that it shares with its bases.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allows_base_migration: bool,
}

/// An environment's suspension settings and state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suspension {
    /// Milliseconds without a change or traffic before it sleeps. `None` disables automatic suspension.
    pub after_ms: Option<u64>,
    /// When it sleeps, unless it has had traffic since the last change. `None` while it is asleep or suspended.
    pub due: Option<ClusterTime>,
    /// The instance counts to restore when it resumes.
    pub awake: BTreeMap<AppId, u32>,
    /// No traffic that a leader has seen is later than this. It lies ahead, so that traffic rarely enters the log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used_until: Option<ClusterTime>,
}

/// The options for creating or updating an environment. Omitted values stay unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnvironmentOptions {
    /// The base. It cannot change once the environment exists.
    pub base: Option<PathId>,
    /// The app whose service names and isolation its apps share. It cannot change once the environment exists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network_of: Option<AppId>,
    /// A related URL. Empty keeps the current one.
    pub link: String,
    /// The TTL from now in milliseconds. By default a new environment never expires.
    pub for_ms: Option<u64>,
    /// Milliseconds without a change or traffic before it sleeps. 0 means never, the default for a new environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sleep_after_ms: Option<u64>,
    /// Suspends or resumes it.
    #[serde(rename = "asleep", default, skip_serializing_if = "Option::is_none")]
    pub suspended: Option<bool>,
    /// Sets [`Environment::allows_base_migration`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allows_base_migration: Option<bool>,
}

impl Suspension {
    /// Returns whether nothing is set.
    pub fn is_none(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the latest time at which it sleeps if nothing else happens.
    pub fn sleeps_by(&self) -> Option<ClusterTime> {
        let after_traffic = self.used_until.zip(self.after_ms).map(|(used, after_ms)| used.plus_ms(after_ms));
        self.due.map(|due| after_traffic.map_or(due, |it| it.max(due)))
    }

    /// Restarts the idle timer at `now`.
    #[must_use]
    pub fn postpone(self, now: ClusterTime) -> Self {
        Self { due: self.after_ms.map(|it| now.plus_ms(it)), ..self }
    }
}

impl Environment {
    /// Returns whether it has not expired.
    pub fn is_live(&self, now: ClusterTime) -> bool {
        self.until.is_none_or(|it| now < it)
    }

    /// Returns the time of its next suspension, expiry notice or expiry.
    pub fn due(&self) -> Option<ClusterTime> {
        [self.until, self.notice, self.rest.due].into_iter().flatten().min()
    }

    /// Estimates the expiry in wall-clock time. Cluster time stops while there is no leader.
    pub fn until_time(&self, time: Timestamp, now: ClusterTime) -> Option<Timestamp> {
        self.until.map(|it| time.plus_ms(it.since_ms(now)))
    }
}

/// Overrides for a copied app.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopyOptions {
    /// A different image.
    pub image: Option<String>,
    /// The instance count. Defaults to the existing copy's count, or 1 for a new copy.
    pub instances: Option<u32>,
    /// Environment variables to add or override.
    pub env: BTreeMap<String, String>,
    /// Files that replace those of the original.
    pub files: Option<crate::MountedFiles>,
    /// The snapshot that initializes its volumes.
    pub data: Option<SnapshotName>,
}

/// What a preview does with the jobs and release commands that it copies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReleaseMode {
    /// Run them, but reject a copy whose command could migrate a database of the base.
    #[default]
    OwnDatabaseOnly,
    /// Run them, even against a database of the base.
    AllowBase,
    /// Skip release commands, and suspend the jobs that could change data of the base.
    Skip,
}
