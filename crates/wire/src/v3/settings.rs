//! The cluster settings.

use super::domain::DomainSettings;
use super::edge_dns::{EdgeDnsSettings, EdgeDnsSettingsChange};
use super::notification::{NotificationSettings, NotificationSettingsChange};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The settings that apply to every node whose own configuration does not override them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterSettings {
    /// The cluster's ID.
    pub cluster: String,
    /// Whether users may run commands, forward ports and copy files.
    pub exec: bool,
    /// The store for new snapshots and WAL. Without one, each node uses its own directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot_store: Option<SnapshotStore>,
    /// The stores that it has replaced, newest first. Nodes still restore from them.
    pub earlier_stores: Vec<SnapshotStore>,
    /// The IDs of the snapshot keys. The first encrypts new snapshots.
    pub snapshot_key_ids: Vec<String>,
    /// The backups of the cluster's state, keys and images in the store, if it has a recovery key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery: Option<RecoverySettings>,
    /// Whether the cluster is a restore drill, which only reads the store.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drill: bool,
    /// How the visitors of previews and other environments authenticate, if they must.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview_auth: Option<PreviewAuth>,
    /// The only client addresses and networks that reach them, if there are any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub preview_allow: Vec<String>,
    /// The domain of the web UI, the API and previews.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<DomainSettings>,
    /// How the cluster keeps its working edges in DNS, if it does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edge_dns: Option<EdgeDnsSettings>,
    /// Where the cluster sends notifications.
    #[serde(default)]
    pub notifications: NotificationSettings,
    /// What is in effect on each node, if `check` is set.
    pub nodes: Vec<NodeSettings>,
}

/// The recovery key, and what the current leader has copied to the store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RecoverySettings {
    /// The first digits of the SHA-256 hash of the public key.
    pub key_id: String,
    /// Whether a user has confirmed a copy of the key.
    pub key_confirmed: bool,
    /// The time of the last backup of the state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_backup: Option<String>,
    /// Why the last attempt failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup_error: Option<String>,
    /// The number of uploaded images that must still be copied to the store, or back from it.
    pub pending_images: u32,
    /// The uploaded images that neither a node nor the store has.
    pub missing_images: Vec<String>,
    /// Why an image could not be copied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image_error: Option<String>,
}

/// A recovery key. The cluster never gets its private half.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RecoveryKey {
    /// The public key from `age-keygen`, such as `age1…`.
    pub public_key: String,
    /// Whether the private key is saved outside the cluster and the store.
    #[serde(default)]
    pub confirmed: bool,
    /// Whether it may replace another recovery key. New backups then also get a new snapshot key.
    #[serde(default)]
    pub replace: bool,
}

/// The authentication of previews.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PreviewAuth {
    /// `basic` or `oidc`. In a request, `none` removes the authentication.
    pub method: String,
    /// With `basic`, the secret that lists the users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// With `oidc`, who is admitted: email addresses, `@DOMAIN` or `group:NAME`. Default: anyone who may view the app.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub users: Vec<String>,
}

/// A directory or a bucket for snapshots.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SnapshotStore {
    /// `s3://bucket/prefix`, or a directory that exists on every node. In a request, `none` unsets the store.
    pub url: String,
    /// The URL of an S3-compatible service. The default is Amazon S3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<String>,
    /// The S3 region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// The access key ID. Without one, nodes use their environment or IAM role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access_key_id: Option<String>,
    /// The secret access key. Only in requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_access_key: Option<String>,
}

/// The settings in effect on a node, and the result of checking its stores.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NodeSettings {
    /// The node's name.
    pub node: String,
    /// Whether exec is enabled.
    pub exec: bool,
    /// Which of `exec` and `snapshotStore` the node's own configuration sets.
    pub overrides: Vec<String>,
    /// The URL of its store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot_store: Option<String>,
    /// The ID of the key that encrypts its new snapshots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot_key_id: Option<String>,
    /// Why its stores were not checked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unchecked: Option<String>,
    /// Why it cannot write to its store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_error: Option<String>,
    /// Why it cannot list earlier stores.
    pub read_errors: Vec<String>,
    /// The stores that it has used, but that neither its configuration nor the cluster settings name any longer.
    pub unlisted_stores: Vec<String>,
    /// What its store lacks, although it is writable.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub limitations: Vec<String>,
}

/// Body of `PATCH /v3/settings`. Absent settings stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterSettingsChange {
    /// Whether users may run commands, forward ports and copy files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exec: Option<bool>,
    /// The new store. The current one becomes an earlier store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot_store: Option<SnapshotStore>,
    /// Keys to add, each of at least 32 characters. The first encrypts from now on. No request returns them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub snapshot_keys: Vec<String>,
    /// Encrypt everything in the store, and also keep the cluster's state, keys and images there, for this key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery_key: Option<RecoveryKey>,
    /// The URL of an earlier store that nodes must no longer read. Its data is not deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forget_store: Option<String>,
    /// How the visitors of previews and other environments authenticate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview_auth: Option<PreviewAuth>,
    /// The only client addresses and networks that reach them. An empty list admits all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview_allow: Option<Vec<String>>,
    /// The domain of the web UI, the API and previews, such as `example.net`. `none` unsets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<String>,
    /// A change of how the cluster keeps its working edges in DNS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edge_dns: Option<EdgeDnsSettingsChange>,
    /// A change of the notification channels or the heartbeat.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notifications: Option<NotificationSettingsChange>,
}
