//! Snapshots of apps' data.

use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/data`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct DataList {
    /// The snapshots, newest first.
    pub snapshots: Vec<DataSnapshot>,
    /// The periods to which continuous backups can be restored, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub windows: Vec<RecoveryWindow>,
    /// Nodes whose snapshot stores could not be queried.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreachable: Vec<UnreachableStore>,
}

/// A point-in-time copy of an app's data.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DataSnapshot {
    /// The name and time, such as `/staging-db@2026-12-24T13:05:00.000Z`.
    pub id: String,
    /// The name. Apps in the same group or its subgroups can be initialized from the snapshot.
    pub name: String,
    /// When it was taken.
    pub taken: String,
    /// The source app.
    pub app: String,
    /// Container paths of the source volumes. Absent if the app's dump command produced the data.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<String>,
    /// The ID of the source volume. Absent if the app has none, or if an earlier release took the snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_volume: Option<String>,
    /// MiB of data.
    pub size: Number,
    /// MiB used in the store. For an incremental snapshot, the MiB that it added.
    pub kept_size: Number,
    /// `incremental` (encrypted), `archive` or `dump`. Absent until the snapshot is stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<String>,
    /// Why it is an archive and not incremental.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive_reason: Option<String>,
    /// The file with its encryption key, on the node that took it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_file: Option<String>,
    /// `kept` (ready), `making` (in progress), `failed`, or `broken` (part of the stored data, or its key, is missing).
    pub status: String,
    /// Why the snapshot is unusable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The nodes that store the snapshot and can initialize apps from it.
    pub nodes: Vec<String>,
    /// Whether a backup schedule took it, as opposed to a user.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub scheduled: bool,
    /// Whether another cluster that uses the same store took it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub other_cluster: bool,
    /// Its most recent verification.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<Verification>,
    /// The ID of its operation, in the response that starts it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<String>,
}

/// A test restore of a snapshot into a temporary, isolated instance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Verification {
    /// The ID of the snapshot.
    pub snapshot: String,
    /// `running`, `passed`, `readable` (the data is complete, but the app could not be checked on it), `failed`, or
    /// `skipped` (it could not run to its end).
    pub status: String,
    /// The cause of the status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// When it started.
    pub started: String,
    /// How long it took. 0 while it runs.
    pub duration_ms: u64,
    /// The node that ran it.
    pub node: String,
    /// The ID of its operation, in the response that starts it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<String>,
}

/// Body of `POST /v3/verifications`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = VerificationRequest { snapshot: "/shop/db".to_owned() })]
pub struct VerificationRequest {
    /// `NAME@TIME`, or a name or an app for its newest snapshot.
    pub snapshot: String,
}

/// The verification of an app's scheduled backups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BackupVerification {
    /// `off`, `pending`, `running`, `passed`, `readable`, `skipped` (one is due but cannot run), or `failed`.
    pub status: String,
    /// The cause of the status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The result for the newest backup that has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<Verification>,
}

/// An app that has data and no backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnprotectedApp {
    /// The app.
    pub app: String,
    /// Whether it has a backup schedule, whose first backup is still to come.
    pub scheduled: bool,
    /// Whether it is a backing service.
    pub service: bool,
}

/// Response of `GET /v3/backups`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BackupList {
    /// One entry for each app that has a backup schedule, sorted by app.
    pub backups: Vec<AppBackup>,
    /// The apps with continuous backups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub continuous: Vec<ContinuousBackup>,
    /// The apps that have data and no backup, apart from previews.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unprotected: Vec<UnprotectedApp>,
}

/// The status of an app's scheduled backups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppBackup {
    /// The app. Its backups are the scheduled snapshots with this name.
    pub app: String,
    /// The cron schedule.
    pub schedule: String,
    /// The schedule's time zone.
    pub zone: String,
    /// The number of backups that are kept.
    pub keep: u32,
    /// `ok`, `pending` (none yet, or about to start), `running`, `paused` (the app is stopped), `late`, `failed`, or
    /// `unknown` (the app's node has not responded).
    pub status: String,
    /// The cause of the status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The ID of the newest intact backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<String>,
    /// When that backup was taken.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_taken: Option<String>,
    /// The next scheduled time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// The app's node, if the newest backup is stored nowhere else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only_on_node: Option<String>,
    /// Whether its backups can be restored. Older servers omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<BackupVerification>,
}

/// A node whose snapshot store could not be queried.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "SilentStore")]
pub struct UnreachableStore {
    /// The node.
    pub node: String,
    /// The error.
    pub reason: String,
}

/// Body of `POST /v3/data`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = DataRequest { app: "/staging/db".to_owned(), name: Some("/staging-db".to_owned()), ..DataRequest::default() })]
pub struct DataRequest {
    /// The app to snapshot.
    pub app: String,
    /// The snapshot's name. Defaults to the app's path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The instance to snapshot, if several have their own data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// Number of snapshots with this name to retain, from 1 to 1000. Default: 5.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep: Option<u32>,
}

/// A period to any time of which a database can be restored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RecoveryWindow {
    /// The database.
    pub app: String,
    /// The name that selects this database among those that have had the app's ID, such as `/shop/db.5f0c2a9e`.
    pub source: String,
    /// The earliest time.
    pub from: String,
    /// The latest time.
    pub until: String,
    /// The nodes whose stores have it.
    pub nodes: Vec<String>,
    /// Whether another cluster that uses the same store wrote it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub other_cluster: bool,
}

/// The status of an app's continuous backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ContinuousBackup {
    /// The database.
    pub app: String,
    /// `ok`, `pending` (it is starting, or has no base backup yet), `paused` (it is not running), `unknown` or `failed`.
    pub status: String,
    /// The cause of `unknown` and `failed`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The latest time that can be restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// The WAL that the database keeps because it is not archived yet.
    pub backlog_bytes: u64,
}
