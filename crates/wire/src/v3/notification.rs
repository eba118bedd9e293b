//! Notification channels, and the messages that webhooks receive.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Where the cluster sends notifications. It has no channel's URL, because a URL is a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NotificationSettings {
    /// The channels, ordered by name.
    pub channels: Vec<NotificationChannel>,
    /// The state of the heartbeat, if it has a URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heartbeat: Option<DeliveryStatus>,
    /// How long a problem must stay away before it is reported as resolved.
    pub resolve_after_seconds: u64,
    /// The address of the web UI in links, if it is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ui_url: Option<String>,
}

/// A destination of notifications.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NotificationChannel {
    /// Its name.
    pub name: String,
    /// `slack`, `discord`, `ntfy`, `email` or `webhook`.
    pub kind: String,
    /// The only projects that it is notified of. If empty, all projects and the cluster itself.
    pub projects: Vec<String>,
    /// The lowest severity that it is notified of: `warning` or `critical`.
    pub severity: String,
    /// The number of events that it has not received yet.
    pub pending: u64,
    /// The results of the current leader's attempts.
    pub delivery: DeliveryStatus,
    /// A webhook's generated signing secret. Only in the response to the request that generated it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signing_secret: Option<String>,
}

/// The results of the current leader's attempts to reach a channel or the heartbeat URL.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeliveryStatus {
    /// When an attempt last succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_success: Option<String>,
    /// Why the last attempt failed, if it did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// A change of the notification settings. Absent settings stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NotificationSettingsChange {
    /// A channel to add or change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub channel: Option<NotificationChannelChange>,
    /// The name of a channel to remove.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remove_channel: Option<String>,
    /// The URL that the leader requests every minute while it has a quorum. `none` removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heartbeat: Option<String>,
    /// How long a problem must stay away before it is reported as resolved, from 1 to 86400. The default is 300.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolve_after_seconds: Option<u64>,
    /// The address of the web UI in links. `none` restores the default, which is the leader's address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ui_url: Option<String>,
}

/// A new channel, or a change of the channel with the same name. Absent fields stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NotificationChannelChange {
    /// The default is the name of the channel with the same URL, or else a new name such as `slack` or `slack-2`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Where messages go, which also selects their format. A new channel needs one. No request returns it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The only projects to notify it of. An empty list selects all projects and the cluster itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub projects: Option<Vec<String>>,
    /// The lowest severity to notify it of: `warning`, which is the default, or `critical`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub severity: Option<String>,
    /// A webhook's signing secret: `whsec_` and 24 to 64 bytes in Base64. By default, the server generates one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signing_secret: Option<String>,
}

/// The result of a test message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NotificationTest {
    /// The channel's name.
    pub channel: String,
    /// Whether the channel's service accepted the message.
    pub delivered: bool,
    /// Why it did not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The body of a request to a webhook.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Notification {
    /// The type of its events, or `digest` if they differ.
    #[serde(rename = "type")]
    pub kind: String,
    /// When the message was created.
    pub timestamp: String,
    /// Its content.
    pub data: NotificationData,
}

/// The content of a message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NotificationData {
    /// The cluster's name.
    pub cluster: String,
    /// What happened.
    pub events: Vec<NotificationEvent>,
    /// The number of further events that did not fit.
    pub omitted: u64,
}

/// One thing that happened.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NotificationEvent {
    /// `problem.opened`, `problem.escalated`, `problem.resolved`, `deployment.failed`, `job.failed`, `job.recovered`,
    /// `database.failover` or `test`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Identifies the incident. A resolution has the same ID as the event that it resolves.
    pub incident: String,
    /// The problem's code, if it is about a problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// The app, node or other object that it is about.
    pub subject: String,
    /// `warning` or `critical`.
    pub severity: String,
    /// When the incident began.
    pub since: String,
    /// A heading.
    pub title: String,
    /// What happened, and why.
    pub summary: String,
    /// Some of the consequences.
    pub effects: Vec<String>,
    /// What to do about it.
    pub fixes: Vec<String>,
    /// The page of the web UI that shows it.
    pub link: String,
}
