//! Groups.

use super::{App, AppInfo, DeploymentStep, PodStatus};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A group and its contents (RAML `GroupInfo`). Parts that were not requested are absent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct GroupInfo {
    /// Its absolute path.
    pub id: String,
    /// The apps directly in this group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<App>>")]
    pub apps: Option<Vec<AppInfo>>,
    /// The pods directly in this group, with their instances.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pods: Option<Vec<PodStatus>>,
    /// The subgroups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups: Option<Vec<GroupInfo>>,
    /// Apps and groups that a deployment updates before this group's apps.
    #[serde(default)]
    pub dependencies: Vec<String>,
    /// When the group or its contents last changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
}

/// Response of a dry run (RAML `DeploymentSteps`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeploymentSteps {
    /// The planned steps, in order.
    pub steps: Vec<DeploymentStep>,
}
