//! Run policies: the features that a group's apps may use, and their total quota.

use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/policies`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RunPolicyList {
    /// The run policies, sorted by path.
    pub policies: Vec<RunPolicy>,
}

/// Restrictions on the apps in a group and its subgroups. An absent field allows everything. The policies of parent
/// groups also apply.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RunPolicy {
    /// The group, app or pod that it applies to. Only in responses.
    #[serde(default)]
    pub path: String,
    /// Allowed image registries. Images without a registry count as `docker.io`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub registries: Option<Vec<String>>,
    /// Whether every image must have a digest, either in its reference or resolved from the registry.
    #[serde(default)]
    pub digests: bool,
    /// Allowed networks: `host`, `bridge`, or Docker network names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub networks: Option<Vec<String>>,
    /// Allowed Docker options that weaken isolation, such as `privileged`, `cap-add` or `cap-add=NET_ADMIN`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parameters: Option<Vec<String>>,
    /// Whether apps must specify a non-root user.
    #[serde(default)]
    pub no_root: bool,
    /// Host directories under which volumes are allowed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_volumes: Option<Vec<String>>,
    /// Whether only apps in the group, in environments based on it and in `allowFrom` may call its apps.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub isolated: bool,
    /// Groups whose apps may call into the isolated group.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allow_from: Vec<String>,
    /// Domains that routes may use, including their subdomains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domains: Option<Vec<String>>,
    /// What all apps together may cost in a month, in the currency of the nodes' prices.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budget: Option<Number>,
    /// Whether changes that raise the cost beyond `budget` are rejected. Otherwise the budget only alerts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub enforce_budget: bool,
    /// Limits on the total resources of all apps.
    #[serde(default)]
    pub quota: Quota,
    /// Current usage of each resource, whether or not it has a quota. Only in responses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used: Option<Quota>,
}

/// Resource totals by app definition. Actual usage may be higher during a rolling update.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Quota {
    /// Instances.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instances: Option<u64>,
    /// Cores.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpus: Option<Number>,
    /// Memory, MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mem: Option<Number>,
    /// Disk, MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<Number>,
    /// Maximum environments per user. Not reported in usage.
    #[serde(default, rename = "environmentsEach", skip_serializing_if = "Option::is_none")]
    pub environments_per_user: Option<u64>,
}
