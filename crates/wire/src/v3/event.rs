//! What happens, as it happens.

use super::{AppSummary, Deployment, Lock, Node};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A part of `GET /v3/stream`: what it names is so now, and all else is as it was told before.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct StreamPart {
    /// It is all there is: what a reader knows besides is gone.
    pub whole: bool,
    /// Apps and pods, in short.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub apps: Vec<AppSummary>,
    /// Apps and pods that are no more.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub gone_apps: Vec<String>,
    /// Apps and pods to which something happened that their summary does not say: who shows their instances reads them again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub touched_apps: Vec<String>,
    /// Deployments.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub deployments: Vec<Deployment>,
    /// Nodes, without their tasks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<Node>,
    /// Nodes that are no more.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub gone_nodes: Vec<String>,
    /// All locks and pins, where one has changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub locks: Option<Vec<Lock>>,
}

/// Something that happened: the data of an event of `GET /v3/events` and `GET /v3/deployments/{deployment}/events`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterEvent {
    /// What it is called, as `instance-exited`.
    #[serde(rename = "type")]
    pub kind: String,
    /// When.
    pub at: String,
    /// What, in a sentence.
    pub message: String,
    /// Of which app or group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    /// Of which instance, as a task's id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// On which node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Of which deployment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment: Option<String>,
    /// Who asked for it; absent: it came about by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
}
