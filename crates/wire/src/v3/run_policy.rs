//! Run policies: what apps of a group may ask for, and how much they may take together.

use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Answer of `GET /v3/policies`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RunPolicyList {
    /// The run policies, by path.
    pub policies: Vec<RunPolicy>,
}

/// What an admin allows the apps of a group, and of groups in it. What is absent allows everything; those of the groups
/// around it hold as well.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RunPolicy {
    /// For which group, app or pod; not in a request.
    #[serde(default)]
    pub path: String,
    /// The registries that images may come from; `docker.io` for those that name none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub registries: Option<Vec<String>>,
    /// Whether each image must be known by its digest: by its name, or because its registry told it.
    #[serde(default)]
    pub digests: bool,
    /// `host`, `bridge`, and Docker's networks by name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub networks: Option<Vec<String>>,
    /// Docker's options that reach beyond a container, such as `privileged`, `cap-add` or `cap-add=NET_ADMIN`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parameters: Option<Vec<String>>,
    /// Whether apps must name a user, and another one than root.
    #[serde(default)]
    pub no_root: bool,
    /// Directories of nodes below which volumes may lie.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_volumes: Option<Vec<String>>,
    /// How much all apps may take together.
    #[serde(default)]
    pub quota: Quota,
    /// How much they take, of all that there is a quota of or might be; not in a request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used: Option<Quota>,
}

/// Amounts, as apps are defined: while they are updated there may be more for a while.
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
    /// Environments of each person there; how many there are in all is not told.
    #[serde(default, rename = "environmentsEach", skip_serializing_if = "Option::is_none")]
    pub environments_each: Option<u64>,
}
