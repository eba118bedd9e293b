//! The self-reported status of servers.

use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/members`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberList {
    /// The servers, sorted by address.
    pub members: Vec<Member>,
    /// The format version that the cluster writes, which every server must support.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format_version: Option<u32>,
}

/// A control plane server and its status.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Member {
    /// The API address, `host:port`.
    pub address: String,
    /// The server ID, used to remove it. Also set for unreachable servers; absent if not yet known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<u64>,
    /// `leading`, `following`, `leaderless` (it knows no leader) or `unreachable`.
    pub status: String,
    /// Why it is unreachable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Self-reported details. Absent if the server is unreachable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<MemberState>,
}

/// A server's self-reported details.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberState {
    /// The server ID.
    pub id: u64,
    /// `voter`, or `learner` while it is catching up.
    #[serde(default)]
    pub role: String,
    /// Ekiden's version.
    pub version: String,
    /// The commit that its binary was built from, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The newest format version that it supports, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format_version: Option<u32>,
    /// Its wall clock.
    pub time: String,
    /// Offset from the median of the servers' clocks, in milliseconds. Negative if it is behind.
    pub clock_ahead_ms: i64,
    /// The current Raft term.
    pub term: u64,
    /// The last applied log index.
    pub applied: u64,
    /// Number of log entries behind the most advanced server queried.
    pub behind: u64,
    /// The data directory.
    pub data_dir: String,
    /// Free MiB on the data disk. Absent if the query timed out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_free: Option<Number>,
    /// Size of the data disk in MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_size: Option<Number>,
    /// Whether the disk is full, so that changes are rejected.
    pub disk_full: bool,
    /// The status of scheduled backups, if configured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupState>,
}

/// The status of a server's scheduled backups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BackupState {
    /// Where they are written.
    pub directory: String,
    /// The backup interval.
    pub every_seconds: u64,
    /// When the last one was written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<String>,
    /// The error, if the last attempt failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}
