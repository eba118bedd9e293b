//! App definitions and app responses.

use super::{HealthCheck, Number, ReadinessCheck, ReadinessResult, Task, TaskFailure, TaskStatsByVersion};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// An app definition with all defaults filled in (RAML `App`).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct App {
    /// The app's absolute path.
    pub id: String,
    /// Resource roles that the app accepts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted_resource_roles: Option<Vec<String>>,
    /// Arguments for the image's entrypoint.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub args: Vec<String>,
    /// Multiplier applied to the launch delay after each failure.
    pub backoff_factor: Number,
    /// The first launch delay after a failure.
    pub backoff_seconds: u64,
    /// Command line for `/bin/sh -c`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cmd: Option<String>,
    /// `[field, operator]` or `[field, operator, value]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub constraints: Vec<Vec<String>>,
    /// The container to run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<Container>,
    /// CPU cores, with a precision of 0.001.
    pub cpus: Number,
    /// Apps and groups that a deployment updates before this app.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dependencies: Vec<String>,
    /// MiB of disk.
    pub disk: Number,
    /// Environment variables.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, EnvValue>,
    /// Always empty.
    pub executor: String,
    /// Files to download before the process starts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fetch: Vec<Artifact>,
    /// Small files and directories to mount read-only, by their path in the container.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, super::MountedFile>,
    /// Always 0.
    pub gpus: u32,
    /// Health checks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub health_checks: Vec<HealthCheck>,
    /// Desired number of instances.
    pub instances: u32,
    /// `YOUNGEST_FIRST` or `OLDEST_FIRST`.
    pub kill_selection: String,
    /// Labels.
    pub labels: BTreeMap<String, String>,
    /// Maximum launch delay.
    pub max_launch_delay_seconds: u64,
    /// MiB of memory.
    pub mem: Number,
    /// The networks that instances join.
    pub networks: Vec<Network>,
    /// Ports for host networking. Absent for other network modes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port_definitions: Option<Vec<PortDefinition>>,
    /// Checks that a new instance must pass before it replaces an old one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub readiness_checks: Vec<ReadinessCheck>,
    /// Whether `portDefinitions` specifies exact host ports.
    pub require_ports: bool,
    /// Marathon's node-loss settings for apps with persistent volumes. Stored but ignored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub residency: Option<Residency>,
    /// Present if instances may use more memory than `mem`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resource_limits: Option<ResourceLimits>,
    /// The resource role. Default: `*`.
    pub role: String,
    /// The app's secrets, by the names that `env` and volumes refer to.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secrets: BTreeMap<String, SecretSource>,
    /// Time between the stop signal and SIGKILL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_kill_grace_period_seconds: Option<u64>,
    /// Whether the process has a terminal. Absent if false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tty: Option<bool>,
    /// How to handle instances on a lost node.
    pub unreachable_strategy: UnreachableStrategy,
    /// Limits of a rolling update.
    pub upgrade_strategy: UpgradeStrategy,
    /// User of the container's process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The version: the time at which this definition was accepted.
    pub version: String,
    /// Times of the last scaling and the last configuration change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version_info: Option<VersionInfo>,
}

/// Limits that differ from the reserved resources (RAML `ResourceLimits`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ResourceLimits {
    /// `unlimited`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mem: Option<serde_json::Value>,
}

/// An environment variable's value (RAML `EnvVarValueOrSecret`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum EnvValue {
    /// A literal value.
    Text(String),
    /// A secret reference.
    Secret {
        /// A key of `secrets`.
        secret: String,
    },
}

/// A secret reference (RAML `SecretDef`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SecretSource {
    /// The secret's path.
    pub source: String,
}

/// A container definition (RAML `Container`).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Container {
    /// `DOCKER` or `MESOS`. Docker runs both.
    #[serde(rename = "type")]
    pub kind: String,
    /// The image and its options.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub docker: Option<DockerContainer>,
    /// Ports for container networking. Absent for host networking.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port_mappings: Option<Vec<PortMapping>>,
    /// Volumes to mount.
    #[serde(default)]
    pub volumes: Vec<Volume>,
}

/// An image and its run options (RAML `DockerContainer`).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DockerContainer {
    /// Image reference.
    pub image: String,
    /// Pull before every start.
    #[serde(default)]
    pub force_pull_image: bool,
    /// Whether the container is privileged. The node must allow this.
    #[serde(default)]
    pub privileged: bool,
    /// Extra options for Docker.
    #[serde(default)]
    pub parameters: Vec<DockerParameter>,
    /// Registry credentials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_config: Option<PullConfig>,
}

/// Registry credentials (RAML `DockerPullConfig`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PullConfig {
    /// A key of `secrets`. The secret contains a Docker `config.json`.
    pub secret: String,
}

/// An extra option for Docker (RAML `DockerParameter`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DockerParameter {
    /// The option's name, without dashes.
    pub key: String,
    /// Its value.
    pub value: String,
}

/// A port of a container (RAML `ContainerPortMapping`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PortMapping {
    /// The container port. 0 means the same as the host port.
    pub container_port: u16,
    /// The host port. 0 means any port in the node's range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_port: Option<u16>,
    /// Labels.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// Name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// `tcp`, `udp` or `udp,tcp`.
    pub protocol: String,
    /// The service port for load balancers.
    pub service_port: u16,
}

/// A host, persistent, shared, external or secret volume (RAML `AppVolume`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Volume {
    /// Mount path in the container.
    pub container_path: String,
    /// A volume from a Docker volume driver.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external: Option<ExternalVolume>,
    /// Path of a directory on the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_path: Option<String>,
    /// `RW` or `RO`; absent for a secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<String>,
    /// A persistent directory on the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub persistent: Option<PersistentVolume>,
    /// A key of `secrets`, mounted as a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// A persistent volume of another app. Not part of Marathon.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shared: Option<SharedVolume>,
}

/// A persistent volume of another app.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SharedVolume {
    /// The name of the app in the same group that owns the volume.
    pub app: String,
    /// The `containerPath` of the owner's persistent volume.
    pub name: String,
}

/// A persistent directory on the node (RAML `PersistentVolumeInfo`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PersistentVolume {
    /// Size in MiB.
    pub size: u64,
    /// Always `root`.
    #[serde(rename = "type")]
    pub kind: String,
}

/// A volume from a Docker volume driver (RAML `DVDIExternalVolumeInfo`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ExternalVolume {
    /// The volume's name in the driver.
    pub name: String,
    /// Driver options. `dvdi/driver` selects the driver.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub options: BTreeMap<String, String>,
    /// Always `dvdi`.
    pub provider: String,
    /// Whether several apps may mount it.
    #[serde(default)]
    pub shared: bool,
    /// Size in MiB, if specified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<u64>,
}

/// A network attachment (RAML `Network`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Network {
    /// Labels of a named network.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// `host`, `container/bridge` or `container`.
    pub mode: String,
    /// The network's name, for mode `container`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}

/// A file to download before the container starts (RAML `Artifact`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Artifact {
    /// Cache the file on the node for later instances.
    pub cache: bool,
    /// Path inside the sandbox.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dest_path: Option<String>,
    /// Make the file executable.
    pub executable: bool,
    /// Extract the file if it is an archive.
    pub extract: bool,
    /// The source URI.
    pub uri: String,
}

/// Marathon's node-loss settings for apps with persistent volumes (RAML `AppResidency`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Residency {
    /// The escalation timeout in seconds.
    pub relaunch_escalation_timeout_seconds: u64,
    /// `WAIT_FOREVER` or `RELAUNCH_AFTER_TIMEOUT`.
    pub task_lost_behavior: String,
}

/// A port of an app on the host network (RAML `PortDefinition`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PortDefinition {
    /// Labels.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The service port. With `requirePorts`, also the host port.
    pub port: u16,
    /// `tcp`, `udp` or `udp,tcp`.
    pub protocol: String,
}

/// How to handle instances on a lost node (RAML `UnreachableStrategy`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum UnreachableStrategy {
    /// The string `disabled`: instances are never replaced.
    Disabled(String),
    /// Instances are replaced and later expunged.
    #[serde(rename_all = "camelCase")]
    Enabled {
        /// Time from node loss until the instance is expunged.
        expunge_after_seconds: u64,
        /// Time from node loss until the instance is replaced.
        inactive_after_seconds: u64,
    },
}

impl Default for UnreachableStrategy {
    fn default() -> Self {
        Self::Enabled { expunge_after_seconds: 0, inactive_after_seconds: 0 }
    }
}

/// Limits of a rolling update (RAML `UpgradeStrategy`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UpgradeStrategy {
    /// Fraction of extra instances allowed during an update.
    pub maximum_over_capacity: Number,
    /// Fraction of instances that must stay healthy during an update.
    pub minimum_health_capacity: Number,
}

/// Times of an app's last changes (RAML `VersionInfo`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VersionInfo {
    /// When the instance count last changed.
    pub last_scaling_at: String,
    /// When anything else last changed, or the app was restarted.
    pub last_config_change_at: String,
}

/// An app and the state of its instances (RAML `AppInfo`).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppInfo {
    /// The definition, flattened into this object.
    #[serde(flatten)]
    pub app: App,
    /// Instances that are starting.
    #[serde(default)]
    pub tasks_staged: u32,
    /// Running instances.
    #[serde(default)]
    pub tasks_running: u32,
    /// Instances that pass all health checks.
    #[serde(default)]
    pub tasks_healthy: u32,
    /// Instances with a failing check.
    #[serde(default)]
    pub tasks_unhealthy: u32,
    /// The app's active deployments.
    #[serde(default)]
    pub deployments: Vec<DeploymentRef>,
    /// The instances, if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tasks: Option<Vec<Task>>,
    /// The last failure, if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_task_failure: Option<TaskFailure>,
    /// Readiness results of a deployment's new instances, if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readiness_check_results: Option<Vec<ReadinessResult>>,
    /// Counts by version, if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_stats: Option<TaskStatsByVersion>,
}

/// Optional data included with an app's definition on request.
#[derive(Clone, Debug, Default, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "AppBeside")]
pub struct AppEmbeds {
    /// Instances that are starting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tasks_staged: Option<u32>,
    /// Running instances.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tasks_running: Option<u32>,
    /// Instances that pass all health checks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tasks_healthy: Option<u32>,
    /// Instances with a failing check.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tasks_unhealthy: Option<u32>,
    /// The app's active deployments.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deployments: Option<Vec<DeploymentRef>>,
    /// Its instances.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tasks: Option<Vec<Task>>,
    /// The last failure, if there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_task_failure: Option<TaskFailure>,
    /// Readiness results of a deployment's new instances.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub readiness_check_results: Option<Vec<ReadinessResult>>,
    /// Counts by version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub task_stats: Option<TaskStatsByVersion>,
}

/// A reference to a deployment (RAML `Identifiable`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeploymentRef {
    /// The deployment ID.
    pub id: String,
}

/// Response of `GET /v2/apps` (RAML `AppList`).
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct AppList {
    /// The apps, sorted by ID.
    pub apps: Vec<AppInfo>,
}

/// Response of `GET /v2/apps/{group}/*`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct AppStar {
    /// The apps in the group and its subgroups, sorted by ID.
    #[serde(rename = "*")]
    pub apps: Vec<AppInfo>,
}

/// Response of `GET /v2/apps/{id}`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AppSingle {
    /// The app.
    pub app: AppInfo,
}

/// Response of `GET /v2/apps/{id}/versions` (RAML `VersionList`).
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct VersionList {
    /// The versions, newest first.
    pub versions: Vec<String>,
}
