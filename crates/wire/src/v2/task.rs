//! Tasks, Marathon's term for an instance's container.

use super::{Health, Number};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One instance (RAML `Task`).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Task {
    /// Its app.
    pub app_id: String,
    /// Health check results. Absent until there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health_check_results: Option<Vec<Health>>,
    /// The node's address.
    pub host: String,
    /// `<path>.<uuid>`, with underscores for the path's slashes. The UUID is the instance ID.
    pub id: String,
    /// The instance's IP addresses.
    #[serde(default)]
    pub ip_addresses: Vec<IpAddress>,
    /// Its persistent volumes.
    #[serde(default)]
    pub local_volumes: Vec<LocalVolume>,
    /// Its host ports.
    #[serde(default)]
    pub ports: Vec<u16>,
    /// The resource role.
    #[serde(default)]
    pub role: String,
    /// The app's service ports.
    #[serde(default)]
    pub service_ports: Vec<u16>,
    /// Its node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slave_id: Option<String>,
    /// When it was placed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub staged_at: Option<String>,
    /// When it was first reported running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<String>,
    /// The Mesos task state, such as `TASK_RUNNING`.
    pub state: String,
    /// The app version that it was launched for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
}

/// A persistent volume of an instance (RAML `LocalVolumeId`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LocalVolume {
    /// Its app.
    pub run_spec_id: String,
    /// Mount path in the container.
    pub container_path: String,
    /// The reservation ID, which the instance's replacement keeps.
    pub uuid: String,
    /// `<path>#<containerPath>#<uuid>`, with underscores for the path's slashes.
    pub persistence_id: String,
}

/// An address of an instance (RAML `IpAddr`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct IpAddress {
    /// The address.
    pub ip_address: String,
    /// `IPv4` or `IPv6`.
    pub protocol: String,
}

/// Response to listing or killing tasks (RAML `TaskList`).
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct TaskList {
    /// The tasks.
    pub tasks: Vec<Task>,
}

/// Response to killing one task (RAML `TaskSingle`).
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TaskSingle {
    /// The task.
    pub task: Task,
}

/// Body of `POST /v2/tasks/delete` (RAML `DeleteTasks`).
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DeleteTasks {
    /// Task IDs.
    pub ids: Vec<String>,
}

/// An instance failure (RAML `TaskFailure`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TaskFailure {
    /// Its app.
    pub app_id: String,
    /// The node's address.
    pub host: String,
    /// The reason for the failure.
    pub message: String,
    /// Its node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slave_id: Option<String>,
    /// The final Mesos task state.
    pub state: String,
    /// The task ID.
    pub task_id: String,
    /// The time of the failure.
    pub timestamp: String,
    /// The app version that it was launched for.
    pub version: String,
}

/// Instance statistics by version (RAML `TaskStatsByVersion`). Empty categories are absent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TaskStatsByVersion {
    /// Instances started since the last scaling.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_after_last_scaling: Option<Stats>,
    /// Instances with the current configuration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub with_latest_config: Option<Stats>,
    /// Instances with an older configuration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub with_outdated_config: Option<Stats>,
    /// All instances.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total_summary: Option<Stats>,
}

/// Marathon's wrapper for statistics (RAML `Stats`).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Stats {
    /// The statistics.
    pub stats: TaskStats,
}

/// Counts and ages (RAML `TaskStats`).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TaskStats {
    /// Instance counts.
    pub counts: TaskCounts,
    /// The age of the running instances.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub life_time: Option<LifeTime>,
}

/// Instance counts (RAML `TaskCounts`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TaskCounts {
    /// Starting.
    pub staged: u32,
    /// Running.
    pub running: u32,
    /// Passing all health checks.
    pub healthy: u32,
    /// With a failing check.
    pub unhealthy: u32,
}

/// Instance ages in seconds (RAML `TaskLifeTime`).
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LifeTime {
    /// Mean.
    pub average_seconds: Number,
    /// Median.
    pub median_seconds: Number,
}
