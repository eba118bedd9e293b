//! Event and state streams.

use super::{AppSummary, Deployment, Lock, Node};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One update from `GET /v3/stream`. Anything that it does not mention is unchanged.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[schemars(rename = "StreamPart")]
pub struct StreamUpdate {
    /// Whether this is a full snapshot, which replaces the client's state.
    pub whole: bool,
    /// Summaries of apps and pods.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub apps: Vec<AppSummary>,
    /// Removed apps and pods.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub gone_apps: Vec<String>,
    /// Apps and pods that changed in ways their summary does not show. Reload their instances.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub touched_apps: Vec<String>,
    /// Deployments.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub deployments: Vec<Deployment>,
    /// Nodes, without their tasks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<Node>,
    /// Removed nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub gone_nodes: Vec<String>,
    /// All locks and pins, if any has changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub locks: Option<Vec<Lock>>,
}

/// An event from `GET /v3/events` or `GET /v3/deployments/{deployment}/events`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterEvent {
    /// The event type, such as `instance-exited`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The time of the event.
    pub at: String,
    /// A readable description.
    pub message: String,
    /// The related app or group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    /// The related instance, as a task ID.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// The related node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The related deployment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment: Option<String>,
    /// The related operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<String>,
    /// The user who caused it. Absent for automatic events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
}
