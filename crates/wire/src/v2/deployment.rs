//! Deployments in Marathon's format: sequential steps of concurrent actions.

use super::ReadinessResult;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response to a change (RAML `DeploymentResult`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeploymentResult {
    /// The deployment that applies the change.
    pub deployment_id: String,
    /// The target version.
    pub version: String,
}

/// A deployment in progress (RAML `DeploymentStepInfo`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Deployment {
    /// The deployment ID.
    pub id: String,
    /// The target version.
    pub version: String,
    /// Apps it changes.
    pub affected_apps: Vec<String>,
    /// Pods it changes.
    pub affected_pods: Vec<String>,
    /// All its steps.
    pub steps: Vec<DeploymentStep>,
    /// The actions of the current step.
    pub current_actions: Vec<DeploymentActionInfo>,
    /// The current step, starting at 1.
    pub current_step: u32,
    /// The number of steps.
    pub total_steps: u32,
}

/// Actions that run concurrently (RAML `DeploymentStep`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeploymentStep {
    /// The actions.
    pub actions: Vec<DeploymentAction>,
}

/// An action on one app or pod (RAML `DeploymentAction`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeploymentAction {
    /// `StartApplication`, `StopApplication`, `ScaleApplication` or `RestartApplication`, or `…Pod`.
    pub action: String,
    /// The app, if the action is on an app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    /// The pod, if the action is on a pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod: Option<String>,
}

/// An action in progress (RAML `DeploymentActionInfo`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeploymentActionInfo {
    /// The action.
    #[serde(flatten)]
    pub action: DeploymentAction,
    /// Readiness results of the new instances.
    pub readiness_check_results: Vec<ReadinessResult>,
}

/// A deployment as it appears in events (RAML `DeploymentPlan`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeploymentPlan {
    /// The deployment ID.
    pub id: String,
    /// The target version.
    pub version: String,
    /// All its steps.
    pub steps: Vec<DeploymentStep>,
    /// A placeholder for the root group before the change. Omitted from light plans.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original: Option<EmptyGroup>,
    /// A placeholder for the root group after the change. Omitted from light plans.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<EmptyGroup>,
}

/// An empty group, which some clients require in every plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EmptyGroup {
    /// `/`.
    pub id: String,
    /// The plan's version.
    pub version: String,
    /// Empty.
    pub apps: Vec<()>,
    /// Empty.
    pub groups: Vec<()>,
    /// Empty.
    pub pods: Vec<()>,
    /// Empty.
    pub dependencies: Vec<()>,
}
