//! Members of the control plane, as they say themselves.

use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Answer of `GET /v3/members`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct MemberList {
    /// The members, by address.
    pub members: Vec<Member>,
}

/// A member of the control plane, as it says itself; or that it says nothing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Member {
    /// Where its API is, `host:port`.
    pub address: String,
    /// Its number among the members, by which it is removed, also where it says nothing; absent where nobody knows it yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<u64>,
    /// `leading`, `following`, `leaderless` where it knows no leader, or `unreachable`.
    pub status: String,
    /// Why it is unreachable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The rest is what it says itself; absent where it says nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<MemberState>,
}

/// What a member says of itself.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberState {
    /// Its number among the members.
    pub id: u64,
    /// `voter`, or `learner` as long as it lacks some of what the others have.
    #[serde(default)]
    pub role: String,
    /// Ekiden's version.
    pub version: String,
    /// Its wall clock.
    pub time: String,
    /// By how much that is ahead of the middle one of the members' clocks, milliseconds; less than nothing where it is behind.
    pub clock_ahead_ms: i64,
    /// The term it is in.
    pub term: u64,
    /// The last entry of the log that it has applied.
    pub applied: u64,
    /// By how many entries it is behind the most advanced one that was asked.
    pub behind: u64,
    /// Where its log is.
    pub data_dir: String,
    /// MiB that are free there; absent where the disk does not say it in time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_free: Option<Number>,
    /// MiB of that disk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_size: Option<Number>,
    /// Whether there is no room for more of the log, and changes are refused.
    pub disk_full: bool,
    /// The backups that it writes by itself; absent where it writes none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupState>,
}

/// How the backups of a member are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BackupState {
    /// Where they are written.
    pub directory: String,
    /// From one to the next, seconds.
    pub every_seconds: u64,
    /// When the last one was written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<String>,
    /// Why the last attempt failed; absent where it did not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}
