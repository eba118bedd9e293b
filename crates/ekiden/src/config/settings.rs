//! Cluster-wide settings.

use super::aliases::variable;
use super::{Violations, duration, range};
use agent::config::PortArgs;
use scheduler::{PortRange, Settings};
use serde::Deserialize;
use std::collections::BTreeSet;

/// Cluster-wide settings. The leader's values apply, so set the same ones on all servers.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct SettingsArgs {
    /// Fail a deployment that makes no progress for this long; 0s disables [default: 10m]
    #[arg(long, env = "EKIDEN_DEPLOYMENT_DEADLINE", value_name = "TIME", help_heading = "Deployments")]
    pub(crate) deployment_deadline: Option<String>,
    /// How long a new instance must stay healthy and ready before it counts [default: 5s]
    #[arg(long, alias = "min-live", env = variable("EKIDEN_MIN_HEALTHY_TIME"), value_name = "TIME", help_heading = "Deployments")]
    #[serde(alias = "min_live")]
    pub(crate) min_healthy_time: Option<String>,
    /// Deregister an instance from service discovery after this many consecutive health check failures [default: 2]
    #[arg(long, alias = "leave-after", env = variable("EKIDEN_DEREGISTER_AFTER_FAILURES"), value_name = "N", help_heading = "Service discovery")]
    #[serde(alias = "leave_after")]
    pub(crate) deregister_after_failures: Option<u32>,
    /// Roll back failed deployments [default: false]
    #[arg(long, env = "EKIDEN_DEPLOYMENT_ROLLBACK", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL", help_heading = "Deployments")]
    pub(crate) deployment_rollback: Option<bool>,
    /// Pin an app to the version that a failed deployment rolls back to [default: false]
    #[arg(long, env = "EKIDEN_DEPLOYMENT_PIN", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL", help_heading = "Deployments")]
    pub(crate) deployment_pin: Option<bool>,
    /// Replace instances even if only labels, constraints, health checks or other policy changed, as Marathon does
    /// [default: false]
    #[arg(long, env = "EKIDEN_RESTART_ON_POLICY_CHANGE", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL", help_heading = "Deployments")]
    pub(crate) restart_on_policy_change: Option<bool>,
    /// Replace an instance that is not running this long after its last status update; 0s disables [default: 5m]
    #[arg(long, env = "EKIDEN_LAUNCH_TIMEOUT", value_name = "TIME", help_heading = "Deployments")]
    pub(crate) launch_timeout: Option<String>,
    /// The maximum number of concurrent deployments [default: 100]
    #[arg(long, env = "EKIDEN_MAX_DEPLOYMENTS", value_name = "N", help_heading = "Deployments")]
    pub(crate) max_deployments: Option<u32>,
    /// The image for apps that have a command but no container; if unset, such apps are rejected
    #[arg(long, env = "EKIDEN_COMMAND_IMAGE", value_name = "IMAGE", help_heading = "Marathon compatibility")]
    pub(crate) command_image: Option<String>,
    /// A role that apps may use or accept, limited to nodes whose `role` attribute names it; repeatable or
    /// comma-separated
    #[arg(
        long = "role",
        env = "EKIDEN_ROLES",
        value_delimiter = ',',
        value_name = "NAME",
        help_heading = "Marathon compatibility"
    )]
    pub(crate) roles: Option<Vec<String>>,
    /// The range of automatically assigned service ports [default: 10000-19999]
    #[arg(long, env = "EKIDEN_SERVICE_PORTS", value_name = "FIRST-LAST", help_heading = "Marathon compatibility")]
    pub(crate) service_ports: Option<String>,
    /// Reject an app whose Consul service name is used by another app, instead of only warning [default: false]
    #[arg(long, env = "EKIDEN_UNIQUE_SERVICES", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL", help_heading = "Service discovery")]
    pub(crate) unique_services: Option<bool>,
    /// Make updates wait until new instances are registered in Consul [default: true]
    #[arg(long, env = "EKIDEN_WAIT_FOR_CONSUL", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL", help_heading = "Service discovery")]
    pub(crate) wait_for_consul: Option<bool>,
    /// Expand `${service.NAME}` to a Consul name even if the nodes have gateways [default: false]
    #[arg(long, env = "EKIDEN_CONSUL_REFERENCES", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL", help_heading = "Service discovery")]
    pub(crate) consul_references: Option<bool>,
    /// Keep the volumes of removed apps and replaced volumes for this time; 0s destroys them immediately [default: 7d]
    #[arg(long, env = "EKIDEN_VOLUME_RETENTION", value_name = "TIME", help_heading = "Volumes")]
    pub(crate) volume_retention: Option<String>,
    /// A marathon-lb group (`HAPROXY_GROUP`) whose apps the gateway serves; repeatable or comma-separated [default:
    /// external]
    #[arg(
        long = "haproxy-group",
        env = "EKIDEN_HAPROXY_GROUPS",
        value_delimiter = ',',
        value_name = "NAME",
        help_heading = "Marathon compatibility"
    )]
    pub(crate) haproxy_groups: Option<Vec<String>>,
    /// The domain under which previews get their URLs, such as `preview.example.com` [default: none; `localhost` for
    /// `ekiden dev`]
    #[arg(long, env = "EKIDEN_PREVIEW_DOMAIN", value_name = "DOMAIN", help_heading = "Previews")]
    pub(crate) preview_domain: Option<String>,
    /// The percentage of a node's price that pays for its CPU; the rest pays for its memory [default: 50]
    #[arg(long, env = "EKIDEN_COST_CPU_PERCENT", value_name = "N", help_heading = "Cost")]
    pub(crate) cost_cpu_percent: Option<u8>,
}

/// Checks a domain that must leave room for one more label.
fn preview_domain(text: &str, wrong: &mut Violations) -> Option<String> {
    let domain = text.strip_prefix("*.").unwrap_or(text);
    let longest = cluster::gateway::parse_host(&format!("{}.{domain}", "a".repeat(63)));
    if longest.is_err() {
        wrong.add("settings.preview_domain", "must be a domain such as preview.example.com, of at most 189 characters");
    }
    Some(longest.ok()?.split_once('.')?.1.to_owned())
}

impl SettingsArgs {
    /// Fills unset fields from `file`.
    pub(crate) fn or(self, file: Self) -> Self {
        Self {
            deployment_deadline: self.deployment_deadline.or(file.deployment_deadline),
            min_healthy_time: self.min_healthy_time.or(file.min_healthy_time),
            deregister_after_failures: self.deregister_after_failures.or(file.deregister_after_failures),
            deployment_rollback: self.deployment_rollback.or(file.deployment_rollback),
            deployment_pin: self.deployment_pin.or(file.deployment_pin),
            restart_on_policy_change: self.restart_on_policy_change.or(file.restart_on_policy_change),
            launch_timeout: self.launch_timeout.or(file.launch_timeout),
            max_deployments: self.max_deployments.or(file.max_deployments),
            command_image: self.command_image.or(file.command_image),
            roles: self.roles.or(file.roles),
            service_ports: self.service_ports.or(file.service_ports),
            unique_services: self.unique_services.or(file.unique_services),
            wait_for_consul: self.wait_for_consul.or(file.wait_for_consul),
            consul_references: self.consul_references.or(file.consul_references),
            volume_retention: self.volume_retention.or(file.volume_retention),
            haproxy_groups: self.haproxy_groups.or(file.haproxy_groups),
            preview_domain: self.preview_domain.or(file.preview_domain),
            cost_cpu_percent: self.cost_cpu_percent.or(file.cost_cpu_percent),
        }
    }

    pub(crate) fn check(self, wrong: &mut Violations) -> Settings {
        let defaults = Settings::default();
        let mut ms = |name: &str, typed: Option<String>, default: u64| match typed {
            Some(typed) => duration(name, &typed, wrong).as_millis() as u64,
            None => default,
        };
        let deployment_deadline_ms =
            ms("settings.deployment_deadline", self.deployment_deadline, defaults.deployment_deadline_ms);
        let min_live_ms = ms("settings.min_healthy_time", self.min_healthy_time, defaults.min_live_ms);
        let launch_timeout_ms = ms("settings.launch_timeout", self.launch_timeout, defaults.launch_timeout_ms);
        let volume_retention_ms = ms("settings.volume_retention", self.volume_retention, defaults.volume_retention_ms);
        let max_deployments = self.max_deployments.unwrap_or(defaults.max_deployments);
        if max_deployments == 0 {
            wrong.add("settings.max_deployments", "must be at least 1");
        }
        let roles: BTreeSet<String> = self.roles.unwrap_or_default().into_iter().collect();
        for role in roles.iter().filter(|it| it.trim().is_empty() || *it == "*") {
            wrong.add("settings.roles", format!("`{role}` is not a valid role name; every app already has `*`"));
        }
        let service_ports = self.service_ports.map_or(defaults.service_ports, |it| {
            let PortArgs { first, last } = range("settings.service_ports", &it, wrong);
            PortRange { first: first.unwrap_or(1), last: last.unwrap_or(1) }
        });
        let deregister_after_failures = self.deregister_after_failures.unwrap_or(defaults.leave_after);
        if deregister_after_failures == 0 {
            wrong.add(
                "settings.deregister_after_failures",
                "must be at least 1, which deregisters an instance on its first failure",
            );
        }
        let haproxy_groups = self
            .haproxy_groups
            .map_or(defaults.haproxy_groups, |it| it.into_iter().filter(|it| !it.is_empty()).collect());
        let preview_domain = self.preview_domain.filter(|it| !it.is_empty()).and_then(|it| preview_domain(&it, wrong));
        let cost_cpu_percent = self.cost_cpu_percent.unwrap_or(defaults.cost_cpu_percent);
        if cost_cpu_percent > 100 {
            wrong.add("settings.cost_cpu_percent", "must be from 0 to 100");
        }
        Settings {
            deployment_deadline_ms,
            cost_cpu_percent,
            min_live_ms,
            leave_after: deregister_after_failures,
            deployment_rollback: self.deployment_rollback.unwrap_or(defaults.deployment_rollback),
            deployment_pin: self.deployment_pin.unwrap_or(defaults.deployment_pin),
            restart_on_policy_change: self.restart_on_policy_change.unwrap_or(defaults.restart_on_policy_change),
            launch_timeout_ms,
            max_deployments,
            command_image: self.command_image.unwrap_or_default(),
            roles,
            service_ports,
            unique_services: self.unique_services.unwrap_or(defaults.unique_services),
            wait_for_consul: self.wait_for_consul.unwrap_or(defaults.wait_for_consul),
            volume_retention_ms,
            haproxy_groups,
            preview_domain,
            consul_references: self.consul_references.unwrap_or(defaults.consul_references),
            // Set by the caller.
            node_loss_after_ms: defaults.node_loss_after_ms,
        }
    }
}
