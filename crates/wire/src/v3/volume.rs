//! Persistent volumes and imports.

use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/volumes`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VolumeList {
    /// The volumes, sorted by app and then by age.
    pub volumes: Vec<StoredVolume>,
    /// How long the volumes of a removed app are retained. If it is 0, they are destroyed with the app.
    pub retention_seconds: u64,
}

/// The persistent data of one instance.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StoredVolume {
    /// Its id.
    pub id: String,
    /// The app that it belongs or belonged to.
    pub app: String,
    /// The node that stores it.
    pub node: String,
    /// Where it is mounted in the container.
    pub paths: Vec<String>,
    /// Its declared size in MiB.
    pub size: Number,
    /// The disk space that it uses. Absent until its node has measured it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used_bytes: Option<u64>,
    /// `in-use`, `unused`, `importing`, `fallback`, `incoming`, `retained` or `destroying`.
    pub status: String,
    /// Why its data cannot be used: `missing` from the disk of its node, or `unreachable` because that node is lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
    /// The node to which it is being moved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moving_to: Option<String>,
    /// The instance that holds it, which may be stopping.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// The other apps that mount it and are not healthy on it yet, such as after an import.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending_sharers: Vec<String>,
    /// Whether the instance that holds it is running and passes its health checks. If only sharers use it, whether they do.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub healthy: bool,
    /// Why it is retained: `app-removed`, `replaced`, `import-failed`, `moved`, `cluster-restore`, `node-lost`,
    /// `node-rejoined` or `forced-switchover`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Whether other volumes of its app have been restored since it was retained, or it has been copied to another node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub superseded: bool,
    /// When it was retained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retained_at: Option<String>,
    /// When it is destroyed, unless it is restored before. Absent if it does not expire.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<String>,
}

/// Body of `POST /v3/volumes/restore`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = VolumeRestoreRequest {
    volumes: vec!["00e1de40-e1de-8000-8000-000010000000".to_owned()],
    ..VolumeRestoreRequest::default()
})]
pub struct VolumeRestoreRequest {
    /// The ids of retained or unused volumes.
    pub volumes: Vec<String>,
    /// The app that gets them. The default is the app that they belonged to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    /// The app's current volumes that they replace. Needed only if there is more than one possibility.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replace: Vec<String>,
    /// Replace a volume even if its instance may still be running on a lost or degraded node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
}

/// Response of `POST /v3/volumes/restore`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VolumeRestore {
    /// The app that has the volumes now.
    pub app: String,
    /// The restored volumes.
    pub volumes: Vec<String>,
    /// The volumes that they replaced, which are now retained.
    pub replaced: Vec<String>,
    /// The deployment that re-creates the app, if it had been removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment_id: Option<String>,
}

/// Body of `POST /v3/moves`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = VolumeMoveRequest { volume: "00e1de40-e1de-8000-8000-000010000000".to_owned(), to: None })]
pub struct VolumeMoveRequest {
    /// The id of one of an app's volumes.
    pub volume: String,
    /// The new node. The default is the best one that has room.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
}

/// The latest move of one of an app's volumes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VolumeMove {
    /// The app.
    pub app: String,
    /// The id of the volume that is copied.
    pub source: String,
    /// The id of the copy, which the app has once the move has succeeded.
    pub target: String,
    /// The old node.
    pub from: String,
    /// The new node.
    pub to: String,
    /// `copying` while the app runs, `finishing` while it is stopped, `succeeded`, `failed` or `cancelled`.
    pub status: String,
    /// What a running move waits for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting: Option<String>,
    /// The size of the files that the current pass copies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed_bytes: Option<u64>,
    /// The bytes that the current pass has transferred.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub received_bytes: Option<u64>,
    /// Why it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// When it started.
    pub started_at: String,
    /// The ID of its operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<String>,
}

/// Body of `POST /v3/imports/{id}`. Set exactly one of `snapshot`, `reset` and `empty`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = ImportRequest { snapshot: Some("/staging-db".to_owned()), ..ImportRequest::default() })]
pub struct ImportRequest {
    /// The snapshot to load: `/staging-db` for the latest, or `/staging-db@2026-12-24T13:05:00.000Z`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot: Option<String>,
    /// Restore a continuous backup to this time, such as `2026-12-24T13:05:00Z`. `snapshot` then names its source,
    /// which defaults to the app, or to the original of a preview's app. `latest` is the end of its archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
    /// Load the snapshot that was last imported, or else the one that the app's definition names.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reset: bool,
    /// Give the app empty volumes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub empty: bool,
    /// Replace only this volume, instead of those of all instances.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume: Option<String>,
    /// Replace a volume even if its instance may still be running on a lost or degraded node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
}

/// The latest import of an app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Import {
    /// Its id.
    pub id: String,
    /// The app.
    pub app: String,
    /// The snapshot that it loads. Absent if the app gets empty volumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot: Option<String>,
    /// `running`, `succeeded`, `failed` or `cancelled`.
    pub status: String,
    /// What a running import is doing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress: Option<String>,
    /// Whether the import waits because the app is stopped, or is a job that is not running.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waits_for_start: bool,
    /// Why it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// When it started.
    pub started_at: String,
    /// The volumes that the app used before.
    pub previous_volumes: Vec<String>,
    /// The ID of its operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<String>,
}
