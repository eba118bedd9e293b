//! Cluster-wide settings. They are replicated so that all servers make the same decisions.

use crate::PortRange;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Cluster-wide settings, taken from the leader's configuration when it is elected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    /// A deployment fails after this many milliseconds without progress. 0 disables the deadline. An app's
    /// `update.deadline` overrides it.
    pub deployment_deadline_ms: u64,
    /// How long a new instance must stay healthy and ready before it counts, in milliseconds. An app's
    /// `update.minHealthyTime` overrides it.
    pub min_live_ms: u64,
    /// Consecutive health check failures after which an instance is deregistered. An app's own setting
    /// overrides it.
    pub leave_after: u32,
    /// Roll back failed deployments. An app's `update.autoRollback` overrides it.
    pub deployment_rollback: bool,
    /// Pin apps after an automatic rollback, so that redeploying requires an explicit unpin.
    pub deployment_pin: bool,
    /// Replace instances when labels, constraints, health checks or other policy change, as Marathon does.
    pub restart_on_policy_change: bool,
    /// An instance is replaced if it is not running this many milliseconds after its launch or last progress report;
    /// Marathon's `task_launch_timeout`.
    pub launch_timeout_ms: u64,
    /// Maximum number of active deployments; Marathon's `max_running_deployments`.
    pub max_deployments: u32,
    /// The image for apps with a command but no container. If empty, such apps are rejected.
    pub command_image: String,
    /// The roles that apps may use. Each restricts an app to nodes with that `role` attribute.
    pub roles: BTreeSet<String>,
    /// The range for service ports; Marathon's `local_port_min` and `local_port_max`.
    pub service_ports: PortRange,
    /// Reject, rather than warn about, an app whose Consul service name is already in use.
    pub unique_services: bool,
    /// Count a new instance only once it is registered in Consul, so that an update never replaces discoverable
    /// instances with undiscoverable ones.
    pub wait_for_consul: bool,
    /// The heartbeat timeout in milliseconds. Replicated so that a new leader knows the agents' reconnect timing.
    pub node_loss_after_ms: u64,
    /// How long the volumes of removed apps and replaced volumes are kept, in milliseconds. 0 destroys them immediately.
    #[serde(skip_serializing_if = "is_default_retention")]
    pub volume_retention_ms: u64,
    /// The values of `HAPROXY_GROUP` whose apps the gateway serves. `*` stands for every group.
    #[serde(skip_serializing_if = "is_default_groups")]
    pub haproxy_groups: BTreeSet<String>,
    /// The domain under which the apps of previews get host names. Without it, they have no routes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preview_domain: Option<String>,
    /// Expand `${service.NAME}` to a Consul name even if the nodes' gateways provide service addresses.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub consul_references: bool,
    /// The percentage of a node's price that pays for its CPU. The rest pays for its memory.
    #[serde(skip_serializing_if = "is_default_cpu_percent")]
    pub cost_cpu_percent: u8,
}

/// The default for [`Settings::volume_retention_ms`]: seven days.
const VOLUME_RETENTION_MS: u64 = 7 * 24 * 3_600_000;

/// The default is not written, so that older servers can read the settings.
#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_default_retention(ms: &u64) -> bool {
    *ms == VOLUME_RETENTION_MS
}

/// The default for [`Settings::cost_cpu_percent`].
const COST_CPU_PERCENT: u8 = 50;

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_default_cpu_percent(percent: &u8) -> bool {
    *percent == COST_CPU_PERCENT
}

/// The group that marathon-lb's public instance serves.
const HAPROXY_GROUP: &str = "external";

fn is_default_groups(groups: &BTreeSet<String>) -> bool {
    groups.iter().eq([HAPROXY_GROUP])
}

/// Marathon's default service port range.
const SERVICE_PORTS: PortRange = PortRange { first: 10_000, last: 19_999 };

impl Default for Settings {
    fn default() -> Self {
        Self {
            deployment_deadline_ms: 600_000,
            // Most bad versions fail within their first seconds.
            min_live_ms: 5_000,
            // One failure may be a glitch. Two is still below Marathon's three, which kill the instance.
            leave_after: 2,
            deployment_rollback: false,
            deployment_pin: false,
            restart_on_policy_change: false,
            launch_timeout_ms: 300_000,
            max_deployments: 100,
            command_image: String::new(),
            roles: BTreeSet::new(),
            service_ports: SERVICE_PORTS,
            unique_services: false,
            wait_for_consul: true,
            node_loss_after_ms: 10_000,
            volume_retention_ms: VOLUME_RETENTION_MS,
            haproxy_groups: [HAPROXY_GROUP.to_owned()].into(),
            preview_domain: None,
            consul_references: false,
            cost_cpu_percent: COST_CPU_PERCENT,
        }
    }
}
