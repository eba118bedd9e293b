//! Pod definitions and statuses.

use super::{AgentAttribute, EnvValue, Number, SecretSource, UnreachableStrategy, UpgradeStrategy};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A pod definition with all defaults filled in (RAML `Pod`).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Pod {
    /// Its absolute path.
    pub id: String,
    /// Labels.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// The version: the time at which this definition was accepted.
    pub version: String,
    /// Default user for the containers' processes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// Environment variables for all containers.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, EnvValue>,
    /// The pod's secrets, by the names that environments and volumes refer to.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secrets: BTreeMap<String, SecretSource>,
    /// The containers.
    pub containers: Vec<PodContainer>,
    /// Volumes that the containers can mount.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<PodVolume>,
    /// The networks that instances join.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub networks: Vec<PodNetwork>,
    /// Desired number of instances.
    #[serde(default)]
    pub scaling: PodScaling,
    /// How instances are placed and replaced.
    #[serde(default)]
    pub scheduling: PodScheduling,
    /// Always Marathon's default executor overhead. Ekiden does not reserve it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub executor_resources: Option<ExecutorResources>,
    /// The resource role. Default: `*`.
    #[serde(default)]
    pub role: String,
}

/// One container of a pod (RAML `PodContainer`).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodContainer {
    /// Its name, unique in the pod.
    pub name: String,
    /// The command to run. Defaults to the image's command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exec: Option<PodExec>,
    /// Requested resources.
    pub resources: PodResources,
    /// Its ports.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<PodEndpoint>,
    /// The image. Defaults to the cluster's image for plain commands.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<PodImage>,
    /// Environment variables, which override the pod's.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, EnvValue>,
    /// User of its process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// Its health check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health_check: Option<PodHealthCheck>,
    /// Volumes to mount.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volume_mounts: Vec<PodMount>,
    /// Files to download before the process starts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub artifacts: Vec<PodArtifact>,
    /// Labels.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Shutdown settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lifecycle: Option<PodLifecycle>,
    /// Whether its process gets a terminal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tty: Option<bool>,
}

/// A container's command (RAML `MesosExec`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodExec {
    /// The command.
    pub command: PodCommand,
    /// Whether the first element of `argv` replaces the image's entrypoint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub override_entrypoint: Option<bool>,
}

/// A command (RAML `MesosCommand`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum PodCommand {
    /// A command line for `/bin/sh -c`.
    Shell {
        /// The command line.
        shell: String,
    },
    /// An executable and its arguments.
    Argv {
        /// The argument list.
        argv: Vec<String>,
    },
}

/// A container's requested resources (RAML `Resources`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PodResources {
    /// CPU cores, with a precision of 0.001.
    pub cpus: Number,
    /// MiB of memory.
    pub mem: Number,
    /// MiB of disk.
    #[serde(default)]
    pub disk: Number,
    /// Always 0.
    #[serde(default)]
    pub gpus: u32,
}

/// A port of a container (RAML `Endpoint`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodEndpoint {
    /// Its name, unique in the pod.
    pub name: String,
    /// The container port. Absent for host networking.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container_port: Option<u16>,
    /// The host port. 0 means any port in the node's range, and absent means none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_port: Option<u16>,
    /// `tcp`, `udp` or both.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub protocol: Vec<String>,
    /// Labels.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
}

/// A container's image (RAML `Image`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodImage {
    /// Always `DOCKER`.
    pub kind: String,
    /// Image reference.
    pub id: String,
    /// Pull before every start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub force_pull: Option<bool>,
}

/// A health check of a container, all defaults filled in (RAML `HealthCheck`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodHealthCheck {
    /// An HTTP check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<PodHttpCheck>,
    /// A TCP check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tcp: Option<PodTcpCheck>,
    /// A command run in the container.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exec: Option<PodCommandCheck>,
    /// Time after the start during which failures are ignored.
    pub grace_period_seconds: u64,
    /// Interval between probes.
    pub interval_seconds: u64,
    /// Consecutive failures after which the instance is killed. 0 means never.
    pub max_consecutive_failures: u32,
    /// Timeout of each probe.
    pub timeout_seconds: u64,
    /// Delay before the first probe.
    pub delay_seconds: u64,
}

/// An HTTP check (RAML `HttpCheck`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PodHttpCheck {
    /// The name of the endpoint to check.
    pub endpoint: String,
    /// Path and query.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// `HTTP` or `HTTPS`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scheme: Option<String>,
}

/// A TCP check (RAML `TcpCheck`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PodTcpCheck {
    /// The name of the endpoint to check.
    pub endpoint: String,
}

/// A command check (RAML `CommandCheck`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PodCommandCheck {
    /// The command.
    pub command: PodCommand,
}

/// A volume mount (RAML `VolumeMount`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodMount {
    /// The volume's name.
    pub name: String,
    /// Mount path in the container. Without a leading slash, it is relative to the sandbox.
    pub mount_path: String,
    /// Whether the mount is read-only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_only: Option<bool>,
}

/// A file to download (RAML `Artifact`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodArtifact {
    /// The source URI.
    pub uri: String,
    /// Extract the file if it is an archive.
    pub extract: bool,
    /// Make the file executable.
    pub executable: bool,
    /// Cache the file on the node for later instances.
    pub cache: bool,
    /// Path inside the sandbox.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dest_path: Option<String>,
}

/// A container's shutdown settings (RAML `Lifecycle`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodLifecycle {
    /// Time between the stop signal and SIGKILL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kill_grace_period_seconds: Option<Number>,
}

/// A pod volume (RAML `PodHostVolume`, `PodEphemeralVolume` and `PodSecretVolume`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PodVolume {
    /// Its name, unique in the pod.
    pub name: String,
    /// Path of a directory on the node. Absent for an ephemeral volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// A key of `secrets`, mounted as a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
}

/// A network attachment (RAML `Network`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PodNetwork {
    /// The Docker network's name, for mode `container`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// `host`, `container/bridge` or `container`.
    pub mode: String,
    /// Labels.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
}

/// A pod's scaling policy (RAML `FixedPodScalingPolicy`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PodScaling {
    /// Always `fixed`.
    pub kind: String,
    /// Desired number of instances.
    pub instances: u32,
}

/// How instances are placed and replaced (RAML `PodSchedulingPolicy`).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodScheduling {
    /// Launch delays after failures.
    pub backoff: PodBackoff,
    /// Limits of a rolling update.
    pub upgrade: UpgradeStrategy,
    /// Where instances may run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<PodPlacement>,
    /// `YOUNGEST_FIRST` or `OLDEST_FIRST`.
    pub kill_selection: String,
    /// How to handle instances on a lost node.
    pub unreachable_strategy: UnreachableStrategy,
}

/// Launch delays after failures (RAML `PodSchedulingBackoffStrategy`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodBackoff {
    /// The initial delay in seconds.
    pub backoff: Number,
    /// Multiplier applied after each failure.
    pub backoff_factor: Number,
    /// The maximum delay in seconds.
    pub max_launch_delay: Number,
}

/// Where instances may run (RAML `PodPlacementPolicy`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodPlacement {
    /// Placement constraints.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub constraints: Vec<PodConstraint>,
    /// Resource roles that the pod accepts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted_resource_roles: Vec<String>,
}

/// A placement constraint (RAML `Constraint`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodConstraint {
    /// `hostname`, or a node's attribute.
    pub field_name: String,
    /// The constraint operator.
    pub operator: String,
    /// The operator's argument.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
}

/// The resources of Marathon's executor (RAML `ExecutorResources`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ExecutorResources {
    /// Cores.
    pub cpus: Number,
    /// MiB of memory.
    pub mem: Number,
    /// MiB of disk.
    pub disk: Number,
}

/// A pod and its instances (RAML `PodStatus`).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodStatus {
    /// Its path.
    pub id: String,
    /// Its definition.
    pub spec: Pod,
    /// `STABLE`, `DEGRADED`, or `TERMINAL` while it is being removed.
    pub status: String,
    /// When the status last changed.
    pub status_since: String,
    /// A readable reason for the status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Instances that have not terminated.
    #[serde(default)]
    pub instances: Vec<PodInstanceStatus>,
    /// Recently terminated instances.
    #[serde(default)]
    pub termination_history: Vec<TerminationHistory>,
    /// The time of this report.
    pub last_updated: String,
    /// When it last changed.
    pub last_changed: String,
}

/// One instance of a pod (RAML `PodInstanceStatus`).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodInstanceStatus {
    /// `<path>.marathon-<uuid>`, with underscores for the path's slashes.
    pub id: String,
    /// `STAGING`, `STABLE`, `DEGRADED` or `TERMINAL`.
    pub status: String,
    /// When the status last changed.
    pub status_since: String,
    /// A readable reason for the status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Health check results.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<StatusCondition>,
    /// The node's address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent_hostname: Option<String>,
    /// Its node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent_id: Option<String>,
    /// Allocated resources.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<PodResources>,
    /// Its addresses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub networks: Vec<NetworkStatus>,
    /// Its containers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub containers: Vec<ContainerStatus>,
    /// The URL path of the definition that it runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spec_reference: Option<String>,
    /// The time of this report.
    pub last_updated: String,
    /// When it last changed.
    pub last_changed: String,
    /// The resource role.
    #[serde(default)]
    pub role: String,
}

/// A status condition (RAML `StatusCondition`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusCondition {
    /// The condition's name: `healthy`.
    pub name: String,
    /// When its value last changed.
    pub last_changed: String,
    /// The time of this report.
    pub last_updated: String,
    /// `true` or `false`.
    pub value: String,
    /// The reason for the value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// Addresses in a network (RAML `NetworkStatus`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NetworkStatus {
    /// The network's name, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The addresses.
    #[serde(default)]
    pub addresses: Vec<String>,
}

/// One container of an instance (RAML `ContainerStatus`).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ContainerStatus {
    /// Its name.
    pub name: String,
    /// The Mesos task state, such as `TASK_RUNNING`.
    pub status: String,
    /// When the status last changed.
    pub status_since: String,
    /// A readable reason for the status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The health check result.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<StatusCondition>,
    /// The instance ID followed by the container name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container_id: Option<String>,
    /// Its ports.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<EndpointStatus>,
    /// Allocated resources.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<PodResources>,
    /// The time of this report.
    pub last_updated: String,
    /// When it last changed.
    pub last_changed: String,
}

/// A port of a running container (RAML `ContainerEndpointStatus`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EndpointStatus {
    /// Its name.
    pub name: String,
    /// The host port, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allocated_host_port: Option<u16>,
    /// The result of the health check on this port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub healthy: Option<bool>,
}

/// A terminated instance (RAML `TerminationHistory`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TerminationHistory {
    /// The instance ID.
    #[serde(rename = "instanceID")]
    pub instance_id: String,
    /// When it started.
    pub started_at: String,
    /// When it terminated, or when the cluster detected that.
    pub terminated_at: String,
    /// A readable reason for the termination.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Its containers.
    #[serde(default)]
    pub containers: Vec<ContainerTermination>,
}

/// A terminated container (RAML `ContainerTerminationHistory`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ContainerTermination {
    /// The instance ID followed by the container name.
    pub container_id: String,
    /// The final Mesos task state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_known_state: Option<String>,
    /// Termination details, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub termination: Option<TerminationState>,
}

/// A container's termination details (RAML `ContainerTerminationState`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TerminationState {
    /// The exit code, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i32>,
    /// A readable reason for the termination.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}

/// An instance that was killed (RAML `Instance`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodInstance {
    /// `<path>.marathon-<uuid>`, with underscores for the path's slashes.
    pub instance_id: String,
    /// The instance's state.
    pub state: InstanceState,
    /// The instance's node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent_info: Option<AgentInfo>,
    /// The version it was launched for.
    pub run_spec_version: String,
    /// What happens to it when its node is lost.
    pub unreachable_strategy: UnreachableStrategy,
}

/// An instance's state (RAML `InstanceState`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct InstanceState {
    /// Marathon's condition name, such as `Running`.
    pub condition: String,
    /// When the condition last changed.
    pub since: String,
    /// When it was first reported running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub active_since: Option<String>,
    /// The health check result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub healthy: Option<bool>,
    /// The desired state: `Running` or `Decommissioned`.
    pub goal: String,
}

/// An instance's node (RAML `AgentInfo`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AgentInfo {
    /// The node's address.
    pub host: String,
    /// The node's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent_id: Option<String>,
    /// Node attributes that constraints can refer to.
    #[serde(default)]
    pub attributes: Vec<AgentAttribute>,
}
