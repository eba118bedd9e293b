//! Events, as `/v2/events` sends them.

use super::{App, DeploymentPlan, DeploymentStep, HealthCheck, IpAddress};
use schemars::JsonSchema;
use serde::Serialize;

/// An event with its timestamp and type-specific fields.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Event {
    /// When it happened.
    pub timestamp: String,
    /// The event. Its variant determines `eventType`.
    #[serde(flatten)]
    pub body: EventBody,
}

/// The event types. Only Marathon's names are used.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[serde(tag = "eventType", rename_all = "snake_case", rename_all_fields = "camelCase")]
pub enum EventBody {
    /// The first event of every stream.
    EventStreamAttached { remote_address: String },
    /// Another stream ended.
    EventStreamDetached { remote_address: String },
    /// A callback URL was subscribed.
    SubscribeEvent { client_ip: String, callback_url: String },
    /// A callback URL was unsubscribed.
    UnsubscribeEvent { client_ip: String, callback_url: String },
    /// A user created or changed an app.
    ApiPostEvent { client_ip: String, uri: String, app_definition: Box<App> },
    /// A user created a pod.
    PodCreatedEvent { client_ip: String, uri: String },
    /// A user changed a pod.
    PodUpdatedEvent { client_ip: String, uri: String },
    /// A user deleted a pod.
    PodDeletedEvent { client_ip: String, uri: String },
    /// A deleted app's last instance terminated.
    AppTerminatedEvent { app_id: String },
    /// The set of apps was changed.
    GroupChangeSuccess { group_id: String, version: String },
    /// A deployment or one of its steps started.
    DeploymentInfo { plan: DeploymentPlan, current_step: DeploymentStep },
    /// A step completed.
    DeploymentStepSuccess { plan: DeploymentPlan, current_step: DeploymentStep },
    /// A deployment succeeded.
    DeploymentSuccess { id: String, plan: DeploymentPlan },
    /// A deployment ended without succeeding.
    DeploymentFailed { id: String, plan: DeploymentPlan, reason: String },
    /// An instance's state changed.
    StatusUpdateEvent {
        slave_id: String,
        task_id: String,
        task_status: String,
        message: String,
        app_id: String,
        host: String,
        ip_addresses: Vec<IpAddress>,
        ports: Vec<u16>,
        version: String,
    },
    /// The newer form of `status_update_event`.
    InstanceChangedEvent {
        instance_id: String,
        condition: String,
        run_spec_id: String,
        agent_id: String,
        host: String,
        run_spec_version: String,
    },
    /// An instance's health changed.
    HealthStatusChangedEvent { app_id: String, instance_id: String, task_id: String, version: String, alive: bool },
    /// The newer form of `health_status_changed_event`. `healthy` is absent while unknown.
    InstanceHealthChangedEvent {
        instance_id: String,
        run_spec_id: String,
        run_spec_version: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        healthy: Option<bool>,
    },
    /// An app has a new health check.
    AddHealthCheckEvent { app_id: String, version: String, health_check: HealthCheck },
    /// An app's health checks were removed or replaced.
    RemoveHealthCheckEvent { app_id: String },
    /// A health check started failing.
    FailedHealthCheckEvent { app_id: String, task_id: String, instance_id: String, health_check: HealthCheck },
    /// An instance is replaced because its checks failed too often.
    UnhealthyInstanceKillEvent {
        app_id: String,
        task_id: String,
        instance_id: String,
        version: String,
        reason: String,
        host: String,
        slave_id: String,
    },
    /// An unreachable instance was expunged.
    UnknownInstanceTerminatedEvent { instance_id: String, run_spec_id: String, condition: String },
}

impl EventBody {
    /// The name that `event_type` filters by.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::EventStreamAttached { .. } => "event_stream_attached",
            Self::EventStreamDetached { .. } => "event_stream_detached",
            Self::SubscribeEvent { .. } => "subscribe_event",
            Self::UnsubscribeEvent { .. } => "unsubscribe_event",
            Self::ApiPostEvent { .. } => "api_post_event",
            Self::PodCreatedEvent { .. } => "pod_created_event",
            Self::PodUpdatedEvent { .. } => "pod_updated_event",
            Self::PodDeletedEvent { .. } => "pod_deleted_event",
            Self::AppTerminatedEvent { .. } => "app_terminated_event",
            Self::GroupChangeSuccess { .. } => "group_change_success",
            Self::DeploymentInfo { .. } => "deployment_info",
            Self::DeploymentStepSuccess { .. } => "deployment_step_success",
            Self::DeploymentSuccess { .. } => "deployment_success",
            Self::DeploymentFailed { .. } => "deployment_failed",
            Self::StatusUpdateEvent { .. } => "status_update_event",
            Self::InstanceChangedEvent { .. } => "instance_changed_event",
            Self::HealthStatusChangedEvent { .. } => "health_status_changed_event",
            Self::InstanceHealthChangedEvent { .. } => "instance_health_changed_event",
            Self::AddHealthCheckEvent { .. } => "add_health_check_event",
            Self::RemoveHealthCheckEvent { .. } => "remove_health_check_event",
            Self::FailedHealthCheckEvent { .. } => "failed_health_check_event",
            Self::UnhealthyInstanceKillEvent { .. } => "unhealthy_instance_kill_event",
            Self::UnknownInstanceTerminatedEvent { .. } => "unknown_instance_terminated_event",
        }
    }
}
